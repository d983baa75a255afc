//! The classic stale holder: it is delayed past its lease, another worker takes over, and it then continues.

use fencepost_checker::history::*;

use super::{BANK, Dice, SERVERS, WORKERS, World};
use crate::story::{MS, node_of};

impl World {
    pub(super) fn disaster(&mut self, dice: &mut Dice) {
        let Some(worker) = self.worker(dice) else { return };
        self.takes_as(worker, dice);
        if !dice.rarely(3) {
            self.reads_as(worker, dice);
        }
        if !dice.rarely(3) {
            self.checks_as(worker, true);
        }
        let fault = self.draw_fault(worker, dice);
        self.record(Event::Nemesis(fault.0));
        let is_on_its_way = dice.rarely(4) && self.can_act(worker);
        let write = is_on_its_way.then(|| self.sent_write_as(worker, dice)).flatten();
        self.runs_out(dice);
        let other = WorkerId((worker.0 + 1 + dice.below(2) as u32) % WORKERS);
        if self.can_act(other) {
            self.takes_as(other, dice);
            self.reads_as(other, dice);
            self.works_as(other, dice);
        }
        self.now_ns += dice.of(&[1, 1_000]) * MS;
        self.relieve(fault.1);
        if let Some(write) = write {
            self.carry_out_one(&write, dice);
            self.answer_truly(&write);
        }
        if dice.rarely(3) {
            self.checks_as(worker, !dice.rarely(3));
        }
        self.works_as(worker, dice);
    }

    /// Picks the fault that delays a worker, and the event that ends it.
    fn draw_fault(&mut self, worker: WorkerId, dice: &mut Dice) -> (Nemesis, Option<Nemesis>) {
        let node = node_of(worker);
        let to = dice.of(&[SERVERS[0], BANK, SERVERS[1]]);
        let op = dice.last_of(&mut self.sent).map(|sent| sent.op.op);
        match dice.below(6) {
            0 => {
                self.still.insert(node);
                (Nemesis::Stop { node, kind: StopKind::Gc }, Some(Nemesis::Resume { node }))
            }
            1 => (Nemesis::Cut { from: node, to }, Some(Nemesis::Heal { from: node, to })),
            2 => (Nemesis::Cut { from: to, to: node }, Some(Nemesis::Heal { from: to, to: node })),
            3 => (
                Nemesis::HoldMessage { from: node, to, op },
                Some(Nemesis::DeliverMessage { from: node, to, op }),
            ),
            4 => (Nemesis::ClockStep { node, by_ns: dice.of(&[-20_000, 20_000, -1]) * MS as i64 }, None),
            _ => (Nemesis::ClockRate { node, wall_ppm: 0, monotonic_ppm: -500_000 }, None),
        }
    }

    fn relieve(&mut self, end: Option<Nemesis>) {
        let Some(end) = end else { return };
        if let Nemesis::Resume { node } = end {
            self.still.remove(&node);
        }
        self.record(Event::Nemesis(end));
    }

    fn works_as(&mut self, worker: WorkerId, dice: &mut Dice) {
        if !self.can_act(worker) {
            return;
        }
        let op = match dice.below(3) {
            2 => self.sent_charge_as(worker, dice),
            _ => self.sent_write_as(worker, dice),
        };
        self.whole(op, dice);
    }
}
