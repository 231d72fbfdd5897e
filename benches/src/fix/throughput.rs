//! The orders a second that a FIX acceptor answers over many sessions, and their cost.

use std::time::{Duration, Instant};
use std::{fmt, io};

use rialto_harness::process::cpu_ns;
use serde::Serialize;

use super::client::Client;
use crate::harness::nanos_since;

/// The book is empty, so each immediate-or-cancel order gets exactly one report.
const IMMEDIATE: &str = "3";

#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Throughput {
    /// Over all sessions.
    pub(super) orders_per_second: u64,
    /// The acceptor's CPU time for an order and its report.
    pub(super) cpu_ns: u64,
    /// The client's use of its one core. Near 100 the client is the limit.
    client_cpu_percent: u64,
}

impl Throughput {
    /// One thread serves the sessions in turn: it reads the reports of `window` orders, and then
    /// sends as many again. `acceptor` is the id of the process that answers them.
    pub(super) fn measure(
        mut clients: Vec<Client>,
        acceptor: u32,
        window: u32,
        duration: Duration,
    ) -> io::Result<Self> {
        let acceptor_before = cpu_ns(acceptor);
        let client_before = cpu_ns(std::process::id());
        let start = Instant::now();
        let mut orders = 0;
        clients.iter_mut().try_for_each(|client| client.enter(window, IMMEDIATE))?;
        let mut is_running = true;
        while is_running {
            is_running = start.elapsed() < duration;
            for client in &mut clients {
                client.await_reports(window)?;
                orders += u64::from(window);
                if is_running {
                    client.enter(window, IMMEDIATE)?;
                }
            }
        }
        let elapsed_ns = nanos_since(start);
        let acceptor_ns = cpu_ns(acceptor).checked_sub(acceptor_before);
        let acceptor_ns = acceptor_ns.ok_or_else(|| io::Error::other("the acceptor has ended"))?;
        Ok(Self {
            orders_per_second: orders * 1_000_000_000 / elapsed_ns,
            cpu_ns: acceptor_ns / orders,
            client_cpu_percent: (cpu_ns(std::process::id()) - client_before) * 100 / elapsed_ns,
        })
    }
}

impl fmt::Display for Throughput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { orders_per_second, cpu_ns, client_cpu_percent } = self;
        write!(
            f,
            "{orders_per_second} orders/s, {cpu_ns} ns of CPU time each; the client takes \
             {client_cpu_percent} % of a core"
        )
    }
}
