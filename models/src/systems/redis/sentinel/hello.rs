//! How Sentinels agree on who the primary is.
//!
//! Source: `sentinelSendHello`, `sentinelProcessHelloMessage`. Each says every two seconds who it takes for the primary,
//! with the epoch of the failover that made it one. The later failover is right, whatever was written meanwhile.

use super::Sentinel;
use super::messages::Hello;

impl Sentinel {
    pub(super) fn hello(&self) -> Hello {
        let conf = &self.conf;
        Hello { epoch: conf.epoch, primary: conf.published, primary_epoch: conf.primary_epoch }
    }

    pub(super) fn take_hello(&mut self, hello: Hello, now_ms: i64) {
        self.conf.hear_of_epoch(hello.epoch);
        if hello.primary_epoch > self.conf.primary_epoch {
            self.switch_primary(hello.primary, hello.primary_epoch, now_ms);
        }
    }
}
