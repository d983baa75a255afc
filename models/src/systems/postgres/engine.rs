//! The parts from which a lock family builds its servers and clients on this SQL engine.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, LockId, TokenOrigin};
use fencepost_sim::{FaultEvent, HostId, NodeId, World};

pub(crate) use super::client::{KeptSteps, LeaseVariant, Step, sql_terms};
pub(crate) use super::dialect::Dialect;
pub(crate) use super::error::{
    CONNECTION_LOST, DEADLOCK, IDLE_IN_TRANSACTION, IDLE_SESSION, LOCK_TIMEOUT, READ_ONLY,
};
pub(crate) use super::link::{Endpoint, SILENCE_MAX};
pub(crate) use super::member::{ControlRequest, ServerStatus};
pub(crate) use super::settings::{Settings, SynchronousCommit};
pub(crate) use super::sql::Isolation;

use super::ledger_store::DurableLedger;
use super::member::Member;
use super::records::Records;
use super::wal::Wal;
use super::{Postgres, ServerSetup, add_node};
use crate::client::lock::DataPlacement;
use crate::harness::config::RunConfig;
use crate::recording::authority::Authority;
use crate::recording::availability::Availability;
use crate::recording::recorder::Recorder;
use crate::recording::tenures::Tenures;

/// The configuration of a run's servers.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) settings: Settings,
    pub(crate) fsync: RangeInclusive<Duration>,
    /// The minimum time for which a server keeps the session of a silent client.
    pub(crate) session_lifetime: Duration,
    /// Whether the lock is a lease row.
    pub(crate) is_lease: bool,
    /// Whether the lock's SQL never reads the server's clock.
    pub(crate) uses_client_clocks: bool,
}

impl Plan {
    /// Returns the guarantees that the lock declares in the history.
    pub(crate) fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        history::Lock {
            name: format!("account {}", lock.0 + 1),
            service: true,
            ttl_ns: if self.is_lease { config.lease } else { self.session_lifetime }.as_nanos() as u64,
            // The maximum slew rate of an NTP daemon.
            clock_rate_bound_ppm: 500,
            granularity_ns: 1_000_000,
            lock_delay_ns: 0,
            by_session: !self.is_lease,
            tokens: if self.is_lease { TokenOrigin::WithGrant } else { TokenOrigin::None },
        }
    }

    fn tenures(&self, recorder: &Rc<Recorder>) -> Rc<Tenures> {
        if self.uses_client_clocks { Tenures::in_true_time(recorder) } else { Tenures::new(recorder) }
    }

    /// Gives a server its disk latency and its recorder.
    fn equip(
        &self,
        world: &mut World,
        server: NodeId,
        setup: &ServerSetup,
        tenures: Rc<Tenures>,
    ) -> Rc<Records> {
        world.set_fsync(server, self.fsync.clone());
        let records = Rc::new(Records::new(tenures, server, self.session_lifetime.as_nanos() as u64));
        setup.set_observer(records.clone());
        records
    }
}

fn durable_ledger(recorder: &Rc<Recorder>, config: &RunConfig) -> Option<Rc<DurableLedger>> {
    (config.data() != DataPlacement::Separate).then(|| Rc::new(DurableLedger::new(recorder, config)))
}

impl Postgres {
    /// Adds a single server, to which clients connect directly.
    pub(crate) fn add(
        world: &mut World,
        recorder: &Rc<Recorder>,
        config: &RunConfig,
        name: &str,
        plan: &Plan,
    ) -> Self {
        let setup = Rc::new(ServerSetup::new(config, plan, durable_ledger(recorder, config)));
        let server = add_node(world, name, &setup);
        let records = plan.equip(world, server, &setup, plan.tenures(recorder));
        Postgres { endpoint: server, records, access: Availability::new(recorder, LockId(0), server) }
    }

    /// Registers a client, and returns the node that it connects to.
    pub(crate) fn admit(&self, client: NodeId) -> NodeId {
        self.access.add_client(client);
        self.endpoint
    }

    /// Returns the endpoint to which clients connect.
    pub(crate) fn endpoint(&self, dialect: &'static Dialect) -> Endpoint {
        Endpoint::new(dialect, &[self.endpoint])
    }
}

/// Servers that can each be a primary or a replica.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) servers: Vec<NodeId>,
    authority: Rc<Authority>,
    records: Vec<Rc<Records>>,
    /// Whether the servers grant locks without regard to each other.
    are_independent: bool,
}

/// The roles in which the servers of a [`Group`] start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Topology {
    /// The first is the primary, and the others follow it. After a restart, each waits for its controller.
    Replicated { waits_for_standby: bool },
    /// Each always starts as a primary.
    Independent,
}

impl Group {
    /// Adds the servers `name-1`, `name-2` and so on, one on each host.
    pub(crate) fn add(
        world: &mut World,
        recorder: &Rc<Recorder>,
        config: &RunConfig,
        (name, hosts): (&str, &[HostId]),
        plan: &Plan,
        topology: Topology,
    ) -> Self {
        let tenures = plan.tenures(recorder);
        let authority = Rc::new(Authority::new(recorder, &tenures));
        let durable_ledger = durable_ledger(recorder, config);
        let are_independent = topology == Topology::Independent;
        let mut group = Group { servers: Vec::new(), authority, records: Vec::new(), are_independent };
        for (&host, number) in hosts.iter().zip(1..) {
            let setup = Rc::new(ServerSetup::new(config, plan, durable_ledger.clone()));
            let role = match (topology, group.servers.first()) {
                (Topology::Replicated { .. }, Some(primary)) => ControlRequest::Follow(Some(*primary)),
                (Topology::Replicated { waits_for_standby }, None) => {
                    ControlRequest::Lead { waits_for_standby }
                }
                (Topology::Independent, _) => ControlRequest::Lead { waits_for_standby: false },
            };
            let (of_process, authority, first) =
                (setup.clone(), group.authority.clone(), Cell::new(Some(role)));
            let server = world.add_node_on(host, &format!("{name}-{number}"), move |node| {
                let role = first.replace(are_independent.then_some(role));
                Member::serve(node, of_process.clone(), authority.clone(), role)
            });
            Wal::set_up(world, server, plan.settings.dialect);
            let records = plan.equip(world, server, &setup, tenures.clone());
            group.authority.add_server(server, &records);
            group.servers.push(server);
            group.records.push(records);
        }
        group
    }

    pub(crate) fn add_client(&self, client: NodeId) {
        self.authority.add_client(client);
    }

    pub(crate) fn on_fault(&self, notice: &FaultEvent) {
        // No successor can inherit a grant, so it ends with its server.
        if self.are_independent {
            self.records.iter().for_each(|records| records.on_fault(notice));
        }
        self.authority.on_fault(notice);
    }
}
