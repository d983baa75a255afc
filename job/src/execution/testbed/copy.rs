//! Starts a second testbed with the prepared data of the first.
//!
//! It gets a copy of the data and the files, and runs neither `--setup` nor `--prepare`. Those could yield other
//! IDs and tokens.

use fencepost_input::secrets::Secrets;

use super::{Pace, Testbed};
use crate::error::Error;
use crate::execution::placeholder::Identity;
use crate::guard::{Guard, Node};
use crate::operator::Operator;
use crate::record::JOB;
use crate::record::mask::Mask;
use crate::record::patch::Patch;
use crate::record::serial::Order;
use crate::runner::{Abort, Purpose, Runner};
use crate::servers::{Servers, Snapshot};
use crate::settings::Job;

/// All that another thread needs to run the same trials.
pub(crate) struct Blueprint<'a> {
    job: &'a Job,
    guard: &'a Guard,
    data: Snapshot,
    files: Node,
    mask: Mask,
    pace: Pace,
    identities: [Identity; 2],
    is_equal: bool,
    refuses_tls_in_url: bool,
    patch: Option<Patch>,
    derives_keys: bool,
}

impl<'a> Testbed<'a> {
    /// Returns to the prepared data, and copies it.
    pub(crate) fn blueprint(&mut self) -> Result<Blueprint<'a>, Error> {
        self.reset(false)?;
        Ok(Blueprint {
            job: self.job,
            guard: self.guard,
            data: self.servers.snapshot()?,
            files: self.workspace.save()?,
            mask: self.mask,
            pace: self.pace,
            identities: self.identities.clone(),
            is_equal: self.is_equal,
            refuses_tls_in_url: self.refuses_tls_in_url,
            // A constraint is part of the data.
            patch: self.patch.clone().filter(|patch| !matches!(patch, Patch::Constraint { .. })),
            derives_keys: self.servers.derives_keys(),
        })
    }

    /// Starts the servers and the services of a copy.
    pub(crate) fn start_copy(
        blueprint: &Blueprint<'a>,
        operator: &'a Operator<'a>,
        secrets: &'a mut Secrets,
    ) -> Result<Testbed<'a>, Error> {
        let Blueprint {
            job,
            guard,
            data,
            files,
            mask,
            pace,
            identities,
            is_equal,
            refuses_tls_in_url,
            patch,
            derives_keys,
        } = blueprint;
        let mut testbed = Testbed {
            mask: *mask,
            pace: *pace,
            identities: identities.clone(),
            is_equal: *is_equal,
            refuses_tls_in_url: *refuses_tls_in_url,
            is_copy: true,
            ..Testbed::on(Servers::start_copy(job, data, guard)?, job, &[], guard, operator, secrets)?
        };
        testbed.workspace.adopt(files)?;
        // A service sends more requests for its first call, and a patch that delays a release relies on Redis
        // having cached its script.
        let mut programs = vec![JOB, testbed.rival()];
        programs.retain(|program| {
            testbed.is_service(*program) || matches!(patch, Some(Patch::LateRelease { .. }))
        });
        testbed.serial(&Order::of(&programs), Purpose::Compare).map_err(Abort::into_error)?;

        if let Some(patch) = patch {
            testbed.apply(patch, *derives_keys)?;
        }
        Ok(testbed)
    }
}
