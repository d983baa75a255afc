//! One audit on one set of servers: the verdict, and then the search for a fix.

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::internal::job::{ConditionResult, Fix, JobAudit, Obstacle};

use super::execution::bench::Bench;
use super::fix::FixSearch;
use super::fix::candidates::candidates_for;
use super::record::exchange::Server;
use super::recording::{RECORD_TO, Recording};
use super::search::{Scope, Study, measure};
use super::servers::handshake::Demand;
use super::variants::{Variant, measure_variants};
use crate::process::lock;
use crate::{Error, ProcessError};

pub(crate) struct Attempt<'a> {
    pub(crate) bench: Bench<'a>,
    pub(crate) variants: &'a [Variant],
    pub(crate) progress: &'a dyn Fn(u64, u64),
}

impl Attempt<'_> {
    /// Returns the verdict, and what the search has learnt about each variant.
    pub(crate) fn judge(&mut self, untested: &JobAudit) -> Result<(JobAudit, Vec<Study>), Error> {
        let result = self.search(untested.clone());
        let demands = std::mem::take(&mut lock(&self.bench.servers.gate.handshakes).demands);
        let output = match &result {
            Ok((JobAudit { obstacle: Some(obstacle), .. }, _)) => obstacle.output.clone(),
            Err(Error::Process(ProcessError::Failed { tail, .. })) => tail.clone(),
            Err(Error::Refused(message)) => message.lines().map(str::to_owned).collect(),
            // Whatever the data showed, such requests were never held.
            Ok(_) if demands.contains(&Demand::Compression) => Vec::new(),
            _ => return result,
        };
        match demands.first() {
            None => result,
            Some(Demand::Tls(Server::Postgres)) if !self.bench.refuses_tls_in_url => {
                self.bench.refuses_tls_in_url = true;
                // A driver may also reject the parameter, and TLS is then still the problem.
                match self.judge(untested) {
                    Ok((audit, studies)) if audit.obstacle.is_none() || self.has_requests() => {
                        Ok((audit, studies))
                    }
                    Err(Error::Interrupted) => Err(Error::Interrupted),
                    _ => Ok((refused(untested, Demand::Tls(Server::Postgres), output), Vec::new())),
                }
            }
            Some(demand) => Ok((refused(untested, *demand, output), Vec::new())),
        }
    }

    fn has_requests(&self) -> bool {
        !self.bench.servers.gate.log().activity.is_empty()
    }

    fn search(&mut self, mut audit: JobAudit) -> Result<(JobAudit, Vec<Study>), Error> {
        self.bench.prepare()?;
        let search = |bench: &mut Bench<'_>, audit: &mut JobAudit| match std::env::var_os(RECORD_TO) {
            // Without pruning, so that a test can show that pruning changes no verdict.
            Some(path) => {
                let mut recording = Recording::of(bench);
                let study = measure(&mut recording, audit, Scope::Exhaustive, self.progress)?;
                recording.save(path.as_ref()).map(|()| study)
            }
            None => measure(bench, audit, Scope::Pruned, self.progress),
        };
        let result = measure_variants(&mut self.bench, self.variants, &mut audit, search);
        audit.interrupted = matches!(result, Err(Error::Interrupted));
        let studies = if audit.interrupted { Vec::new() } else { result? };
        let contacted = self.bench.servers.gate.log().contacted.clone();
        audit.servers = self.bench.servers.versions(&contacted);
        Ok((audit, studies))
    }

    /// Returns the fixes that were tried for a failure. Unless there are none, it first calls `announce`.
    pub(crate) fn try_fixes(
        &mut self,
        audit: &JobAudit,
        studies: &[Study],
        announce: impl FnOnce(&Secrets),
    ) -> Vec<Fix> {
        let failure = audit.failure().filter(|_| !audit.job.skips_fixes && audit.only.is_none());
        let (Some(ConditionResult { condition, finding: Some(finding), .. }), Some(study)) =
            (failure, studies.last())
        else {
            return Vec::new();
        };
        let candidates = candidates_for(finding, study);
        if !candidates.is_empty() {
            announce(self.bench.secrets);
        }
        let Attempt { bench, variants, progress } = self;
        FixSearch { bench, variants, studies, condition: *condition, progress: *progress }
            .run(&audit.job, candidates)
    }
}

fn refused(untested: &JobAudit, demand: Demand, output: Vec<String>) -> JobAudit {
    let [problem, advice] = demand.explain();
    JobAudit {
        obstacle: Some(Obstacle { problem, advice, output, differences: Vec::new() }),
        ..untested.clone()
    }
}
