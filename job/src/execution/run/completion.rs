//! Runs instances to their ends, and adds the further runs that show whether the data repairs itself.
//!
//! Serial runs and trials both end this way, so that their data can be compared.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::{Halt, Run, STUCK_AFTER, Until};
use crate::record::serial::{ClockAdvance, RECOVERY_RUNS};
use crate::record::{Ending, Fault, JOB, Program};
use crate::runner::Abort;

impl Run<'_, '_> {
    /// Runs the instances to their ends. Each goes on for as long as it can, and the next takes over when it
    /// has to wait.
    pub(crate) fn complete(&mut self, instances: &[usize]) -> Result<(), Abort> {
        // A worker has finished only if no other instance has changed the data since it was found idle. This
        // maps each idle worker to the number of states that had been seen by then.
        let mut idle_at = BTreeMap::new();
        let is_done = |run: &Self, idle_at: &BTreeMap<_, _>, index| {
            run.ending(index).is_some() || idle_at.get(&index) == Some(&run.idle_detector.count())
        };
        let hang_time = self.hang_time();
        while !instances.iter().all(|index| is_done(self, &idle_at, *index)) {
            for &index in instances {
                if idle_at.get(&index) == Some(&self.idle_detector.count()) {
                    continue;
                }
                match self.advance(index, hang_time.map_or(Until::End, Until::Sleep))? {
                    Halt::Idle => _ = idle_at.insert(index, self.idle_detector.count()),
                    Halt::Arrived | Halt::Blocked(_)
                        if hang_time.is_some_and(|time| Instant::now() > time) =>
                    {
                        self.kill(index);
                    }
                    _ => {}
                }
            }
        }
        for index in idle_at.into_keys() {
            self.retire(index);
        }
        Ok(())
    }

    /// Returns the time after which an instance that starts now and then waits is killed, if runs are known to hang.
    pub(crate) fn hang_time(&self) -> Option<Instant> {
        self.testbed.pace.hangs_after.map(|length| Instant::now() + length)
    }

    /// Stops an instance that has not ended by itself, and records it as an idle worker.
    pub(crate) fn retire(&mut self, index: usize) {
        if self.ending(index).is_none() {
            self.stop(index, Ending::Idle);
        }
    }

    /// Runs an instance to its end while no other is running. Kills it and returns `false` if it is still
    /// blocked `timeout` after it first was, as behind a lock that is never released.
    pub(crate) fn finish_alone(&mut self, index: usize, timeout: Duration) -> Result<bool, Abort> {
        let mut blocked_since = None;
        while let Halt::Blocked(_) = self.advance(index, Until::End)? {
            if blocked_since.get_or_insert_with(Instant::now).elapsed() > timeout {
                self.kill(index);
                return Ok(false);
            }
        }
        self.retire(index);
        Ok(true)
    }

    /// Runs a program once more, after all instances have ended.
    pub(crate) fn run_again(&mut self, program: Program) -> Result<(), Abort> {
        self.note(Fault::NextRun(program));
        let index = self.add(program, 1);
        self.complete(&[index])
    }

    /// Lets time pass and the job run again, as it would in production. The rival, which may be a sweeper,
    /// comes first.
    pub(crate) fn recovery(&mut self, clock_advance: &ClockAdvance) -> Result<(), Abort> {
        self.note(Fault::Recovery);
        // An instance that was started early and not needed still occupies a client.
        for index in 0..self.instances.len() {
            if self.ending(index).is_none() && !self.is_service(index) {
                self.kill(index);
            }
        }
        for program in [self.testbed.rival(), JOB].into_iter().cycle().take(RECOVERY_RUNS as usize) {
            self.age(clock_advance)?;
            let index = self.add(program, 1);
            self.finish_alone(index, STUCK_AFTER)?;
        }
        Ok(())
    }
}
