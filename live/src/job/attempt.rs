//! One audit on one set of servers: the verdict, and then the search for a fix.

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::internal::job::{ConditionResult, Fix, JobAudit, Obstacle};

use super::execution::testbed::Testbed;
use super::fix::FixSearch;
use super::fix::candidates::candidates_for;
use super::record::exchange::Server;
use super::recording::{RECORD_TO, Recording};
use super::repetition::{audit_after_first_runs, audit_second_runs};
use super::search::{Scope, SearchResult, run_search};
use super::servers::handshake::{Handshakes, UnsupportedFeature};
use super::variants::{Variant, audit_variants, effective};
use crate::process::lock;
use crate::{Error, ProcessError};

/// The verdict, and what the search has learnt about each variant.
type Judged = Result<(JobAudit, Vec<SearchResult>), Error>;

pub(crate) struct Attempt<'a> {
    pub(crate) testbed: Testbed<'a>,
    pub(crate) variants: &'a [Variant],
}

impl Attempt<'_> {
    /// Audits the job, a second time if its driver has required TLS.
    pub(crate) fn judge(&mut self, untested: &JobAudit) -> Judged {
        let (mut result, mut handshakes) = self.watched_search(untested);
        if output_of_failure(&result).is_some()
            && handshakes.unsupported.contains(&UnsupportedFeature::Tls(Server::Postgres))
        {
            self.testbed.refuses_tls_in_url = true;
            let (second, later) = self.watched_search(untested);
            // A driver may also reject the parameter, and TLS is then still the problem.
            if later.logins > handshakes.logins || output_of_failure(&second).is_none() {
                (result, handshakes) = (second, later);
            }
        }
        // Whatever the data has shown, compressed requests were never held.
        let is_unread = result.is_ok() && handshakes.unsupported.contains(&UnsupportedFeature::Compression);
        let output = output_of_failure(&result).or(is_unread.then(Vec::new));
        let Some((feature, output)) = handshakes.unsupported.first().zip(output) else { return result };
        let [problem, advice] = feature.explain();
        let obstacle = Some(Obstacle { problem, advice, output, differences: Vec::new() });
        Ok((JobAudit { obstacle, ..untested.clone() }, Vec::new()))
    }

    fn watched_search(&mut self, untested: &JobAudit) -> (Judged, Handshakes) {
        let result = self.search(untested.clone());
        (result, std::mem::take(&mut lock(&self.testbed.servers.gate.handshakes)))
    }

    fn search(&mut self, mut audit: JobAudit) -> Judged {
        self.testbed.prepare()?;
        let result = self.run_search(&mut audit);
        audit.interrupted = matches!(result, Err(Error::Interrupted));
        let search_results = if audit.interrupted { Vec::new() } else { result? };
        let contacted = self.testbed.servers.gate.log().contacted.clone();
        audit.servers = self.testbed.servers.versions(&contacted);
        Ok((audit, search_results))
    }

    /// Tests each variant on the prepared data, and then the second runs of two different instances.
    fn run_search(&mut self, audit: &mut JobAudit) -> Result<Vec<SearchResult>, Error> {
        let progress = self.testbed.operator.progress;
        let search = |testbed: &mut Testbed<'_>, audit: &mut JobAudit| match std::env::var_os(RECORD_TO) {
            // Without pruning, so that a test can show that pruning changes no verdict.
            Some(path) => {
                let mut recording = Recording::of(testbed);
                let search_result = run_search(&mut recording, audit, Scope::Exhaustive, progress)?;
                recording.save(path.as_ref()).map(|()| search_result)
            }
            None => run_search(testbed, audit, Scope::Pruned, progress),
        };
        let first = &effective(self.variants, &self.testbed)[0];
        if let Some(schedule) = audit.only.filter(|schedule| schedule.has_run.contains(&true)) {
            return audit_after_first_runs(schedule.has_run, &mut self.testbed, first, audit);
        }
        let search_results = audit_variants(&mut self.testbed, self.variants, audit, search)?;
        let is_decided = audit.only.is_some() || audit.obstacle.is_some() || audit.failure().is_some();
        if is_decided || !first.job.has_rival() {
            return Ok(search_results);
        }
        let search_results = audit_second_runs(&mut self.testbed, first, audit)?;
        // Fixes are tried on the data on which the job has failed.
        self.variants = std::slice::from_ref(first);
        Ok(search_results)
    }

    /// Returns the fixes that were tried for a failure. Unless there are none, it first calls `announce`.
    pub(crate) fn try_fixes(
        &mut self,
        audit: &JobAudit,
        search_results: Vec<SearchResult>,
        announce: impl FnOnce(&Secrets),
    ) -> Vec<Fix> {
        let failure = audit.failure().filter(|_| !audit.job.skips_fixes && audit.only.is_none());
        let (Some(ConditionResult { condition, finding: Some(finding), .. }), Some(search_result)) =
            (failure, search_results.last())
        else {
            return Vec::new();
        };
        let candidates = candidates_for(finding, search_result);
        if !candidates.is_empty() {
            announce(self.testbed.secrets);
        }
        let Attempt { testbed, variants } = self;
        FixSearch { testbed, variants, search_results, condition: *condition }.run(&audit.job, candidates)
    }
}

/// Returns the job's last words if it could not be tested.
fn output_of_failure(result: &Judged) -> Option<Vec<String>> {
    match result {
        Ok((audit, _)) => audit.obstacle.as_ref().map(|obstacle| obstacle.output.clone()),
        Err(Error::Process(ProcessError::Failed { tail, .. })) => Some(tail.clone()),
        Err(Error::Refused(message)) => Some(message.lines().map(str::to_owned).collect()),
        Err(_) => None,
    }
}
