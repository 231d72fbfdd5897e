//! Brokers log in at every node that serves, and send it orders. This module does not check their
//! outcome.

use super::Sabotage;
use super::host::Host;
use super::machine::Machine;
use super::world::{Event, World};

impl World {
    pub(super) fn enter_orders(&mut self) {
        let often = if self.rng.permille(100) { (0, 2) } else { (5, 30) };
        let after = self.rng.millis(often.0, often.1);
        self.schedule(after, Event::Orders);
        for host in self.numbers() {
            self.enter_orders_at(host);
        }
    }

    pub(super) fn enter_orders_at(&mut self, host: u32) {
        let Host { process: Some(process), machine, paused_until, .. } =
            &mut self.hosts[host as usize - 1]
        else {
            return;
        };
        let term = process.replica.served_term();
        let mut commands = Vec::new();
        if term == 0 || *paused_until > self.now {
            return;
        }
        if std::mem::replace(&mut process.login_term, term) != term {
            commands.extend(Machine::logins());
        } else if machine.has_sessions(term) {
            let repeats =
                self.plan.sabotage == Some(Sabotage::RepeatOrders) && self.next_order > 100;
            let first = self.next_order - u64::from(repeats);
            self.next_order = first + self.rng.between(1, 4);
            commands.extend((first..self.next_order).map(|it| machine.order(it, &mut self.rng)));
            if self.plan.sabotage == Some(Sabotage::AcknowledgeEarly) {
                self.checks.acknowledge(first..self.next_order);
            }
        }
        for command in commands {
            let _never_sent_if_full = process.commands.push(&command);
        }
        self.cycle(host);
    }
}
