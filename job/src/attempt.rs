//! Conducts one audit on one set of servers: first the verdict, then its cause, and then a fix.
//!
//! `JobAuditor` starts the servers and calls [`Attempt::judge`], which prepares the data and runs the search
//! for each variant of the job. It also handles a driver that cannot talk to the proxies. One that requires
//! TLS gets a second try with `sslmode=disable`, and otherwise the report names the feature instead of
//! blaming the job.

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::{Error as ProcessError, lock};

use super::cause::investigate;
use super::execution::testbed::Testbed;
use super::explanation::Evidence;
use super::fix::FixSearch;
use super::fix::candidates::candidates_for;
use super::memory::remembered_values;
use super::record::exchange::Server;
use super::recording::RECORD_TO;
use super::repetition::{EarlySeries, audit_after_runs, audit_later_runs, period_of, run_series};
use super::search::{Scope, SearchResult};
use super::servers::handshake::{Handshakes, UnsupportedFeature};
use super::variants::{Variant, audit_variants, effective, search_on};
use crate::error::Error;
use crate::result::fix::Fix;
use crate::result::{ConditionResult, JobAudit, Obstacle};

/// The verdict, and the search's result for each variant that was tested.
type Judged = Result<(JobAudit, Vec<SearchResult>), Error>;

/// An audit in progress, with its running servers.
pub(crate) struct Attempt<'a> {
    pub(crate) testbed: Testbed<'a>,
    pub(crate) variants: &'a [Variant],
}

impl Attempt<'_> {
    /// Audits the job, and does so a second time if it has failed after its driver asked PostgreSQL for TLS,
    /// or if its service keeps something in memory from one run to the next.
    pub(crate) fn judge(&mut self, untested: &JobAudit) -> Judged {
        let (mut result, mut handshakes) = self.search_with_handshakes(untested);
        if output_of_failure(&result).is_some()
            && handshakes.unsupported.contains(&UnsupportedFeature::Tls(Server::Postgres))
        {
            self.testbed.refuses_tls_in_url = true;
            let (retry, retry_handshakes) = self.search_with_handshakes(untested);
            // A driver may also reject the parameter, and TLS is then still the problem.
            if retry_handshakes.logins > handshakes.logins || output_of_failure(&retry).is_none() {
                (result, handshakes) = (retry, retry_handshakes);
            }
        }
        if output_of_failure(&result).is_some() && self.testbed.may_have_stateful_service() {
            self.testbed.pace.restarts_services = true;
            (result, handshakes) = self.search_with_handshakes(untested);
            if let Ok((audit @ JobAudit { obstacle: None, .. }, _)) = &mut result {
                let note = "The job's process behaved differently after the data was reset, so it was restarted for each run.";
                audit.notes.push(note.to_owned());
            }
        }
        // The proxies cannot read compressed requests, and so never held them. No verdict then stands.
        let was_compressed =
            result.is_ok() && handshakes.unsupported.contains(&UnsupportedFeature::Compression);
        let output = output_of_failure(&result).or(was_compressed.then(Vec::new));
        let Some((feature, output)) = handshakes.unsupported.first().zip(output) else { return result };
        let [problem, advice] = feature.explain();
        let obstacle = Some(Obstacle { problem, advice, output, differences: Vec::new() });
        Ok((JobAudit { obstacle, ..untested.clone() }, Vec::new()))
    }

    /// Runs the search, and also returns the logins and the unsupported features that the proxies saw
    /// meanwhile.
    fn search_with_handshakes(&mut self, untested: &JobAudit) -> (Judged, Handshakes) {
        let result = self.search(untested.clone());
        (result, std::mem::take(&mut lock(&self.testbed.servers.gate.handshakes)))
    }

    /// Prepares the data and fills in the audit. An interrupted audit keeps the results that it has.
    fn search(&mut self, mut audit: JobAudit) -> Judged {
        let result = self.testbed.prepare().and_then(|()| self.run_search(&mut audit));
        let is_cut_short = matches!(result, Err(Error::Interrupted));
        audit.is_out_of_budget = is_cut_short && self.testbed.is_out_of_budget();
        audit.interrupted = is_cut_short && !audit.is_out_of_budget;
        if is_cut_short {
            let has_plan =
                !audit.untried.is_empty() || audit.results.iter().any(|result| result.schedules > 0);
            audit.untried.push(
                if has_plan {
                    "whatever would have followed, such as a race at a quota"
                } else {
                    "all schedules"
                }
                .to_owned(),
            );
        }
        let search_results = if is_cut_short { Vec::new() } else { result? };

        let contacted = self.testbed.servers.gate.log().contacted.clone();
        audit.servers = self.testbed.servers.versions(&contacted);
        Ok((audit, search_results))
    }

    /// Tests each variant on the prepared data, and then on that of earlier runs.
    fn run_search(&mut self, audit: &mut JobAudit) -> Result<Vec<SearchResult>, Error> {
        let variants = effective(self.variants, &self.testbed);
        // The user's `--schedule` is one that needs the data of earlier runs.
        if let Some(schedule) =
            audit.only.filter(|schedule| schedule.has_run.contains(&true) || schedule.earlier_runs > 0)
        {
            return audit_after_runs(schedule, Scope::Pruned, &mut self.testbed, &variants[0], audit);
        }

        // A recording is not pruned, so that a test can show that pruning changes no verdict.
        let scope = if std::env::var_os(RECORD_TO).is_some() { Scope::Exhaustive } else { Scope::Pruned };
        let (period, mut early_series, untested) = (period_of(&audit.job), EarlySeries::new(), audit.clone());
        let search_results = audit_variants(&mut self.testbed, self.variants, audit, |testbed, audit| {
            // After an error, the series is run again in its own turn, which reports that.
            search_on(testbed, audit, scope, "racing", &mut |testbed, profile| {
                early_series
                    .extend(run_series(testbed, profile, period).map(|runs| (testbed.is_equal, runs)));
            })
        })?;
        if audit.obstacle.is_some() || audit.failure().is_some() {
            return Ok(search_results);
        }
        for (variant, search_result) in variants.iter().zip(&search_results) {
            variant.select(&mut self.testbed);
            let remembered = remembered_values(&mut self.testbed, &search_result.profile.normaliser)?;
            if let Some(name) = remembered.first() {
                (*audit, self.testbed.pace.restarts_services) = (untested, true);
                let result = self.run_search(audit);
                audit.notes.push(format!(
                    "The job's process was restarted for each run, because only then did {name} repeat in serial runs."
                ));
                return result;
            }
        }
        if audit.only.is_some() {
            return Ok(search_results);
        }

        let Some((variant, search_results)) =
            audit_later_runs(&mut self.testbed, variants, &search_results, early_series, audit)?
        else {
            return Ok(Vec::new());
        };
        // Fixes are tried on the data on which the job has failed.
        self.variants = std::slice::from_ref(variant);
        Ok(search_results)
    }

    /// Rewrites the explanation of the audit's failure, with further runs if it `may_run` those.
    pub(crate) fn explain(
        &mut self,
        audit: &mut JobAudit,
        search_results: &[SearchResult],
        may_run: bool,
    ) -> Evidence {
        let condition = audit.failure().map(|failure| failure.condition);
        let failure = audit.results.iter_mut().find(|result| Some(result.condition) == condition);
        match (failure.and_then(|failure| failure.finding.as_mut()), search_results.last()) {
            (Some(finding), Some(search_result)) => {
                investigate(&mut self.testbed, finding, search_result, may_run)
            }
            _ => Evidence::default(),
        }
    }

    /// Tries fixes for the audit's failure, and returns them with their results.
    ///
    /// That takes many more runs, so it first calls `announce` to show the verdict, unless there is nothing
    /// to try, and calls it again after each fix.
    pub(crate) fn try_fixes(
        &mut self,
        audit: &JobAudit,
        search_results: Vec<SearchResult>,
        evidence: Evidence,
        announce: impl Fn(&[Fix], &Secrets),
    ) -> Vec<Fix> {
        let failure = audit.failure().filter(|_| !audit.job.skips_fixes && audit.only.is_none());
        let (Some(ConditionResult { condition, finding: Some(finding), .. }), Some(search_result)) =
            (failure, search_results.last())
        else {
            return Vec::new();
        };
        let candidates = candidates_for(&audit.job, finding, search_result, evidence);
        if candidates.is_empty() {
            return Vec::new();
        }
        announce(&[], self.testbed.secrets);
        let Attempt { testbed, variants } = self;
        FixSearch { testbed, variants, job: &audit.job, condition: *condition, finding }.run(
            search_results,
            candidates,
            announce,
        )
    }
}

/// Returns the end of the job's output, or the audit's error, if the job could not be tested.
fn output_of_failure(result: &Judged) -> Option<Vec<String>> {
    match result {
        Ok((audit, _)) => audit.obstacle.as_ref().map(|obstacle| obstacle.output.clone()),
        Err(Error::Process(ProcessError::Failed { tail, .. })) => Some(tail.clone()),
        Err(Error::Refused(message)) => Some(message.lines().map(str::to_owned).collect()),
        Err(_) => None,
    }
}
