//! Configuration gossip between Sentinels.
//!
//! Source: `sentinelSendHello`, `sentinelProcessHelloMessage`. Every 2 s, each Sentinel announces its primary
//! and the epoch of that promotion. The higher epoch wins, regardless of which writes each server has.

use super::Sentinel;
use super::messages::Hello;

impl Sentinel {
    pub(super) fn hello(&self) -> Hello {
        let conf = &self.conf;
        Hello { epoch: conf.epoch, primary: conf.published, primary_epoch: conf.primary_epoch }
    }

    pub(super) fn on_hello(&mut self, hello: Hello, now_ms: i64) {
        self.conf.observe_epoch(hello.epoch);
        // `epoch` also rises with failed attempts, so only `primary_epoch` orders configurations.
        if hello.primary_epoch > self.conf.primary_epoch {
            self.switch_primary(hello.primary, hello.primary_epoch, now_ms);
        }
    }
}
