//! The agents of a node on one thread, as the node itself runs them, with a gateway that is reached
//! through a cable in memory. Its time is simulated, so that equal requests cause equal work.

use std::path::Path;

use rialto::agent::{Agent as _, Composite};
use rialto::config::market::Market;
use rialto::config::secrets::PortSecrets;
use rialto::counters::{COUNTERS_FILE, CounterFile};
use rialto::engine::Capacity;
use rialto::gateway::{GatewayConfig, Traces};
use rialto::ring::{Consumer, ring};
use rialto::types::Nanos;
use rialto_harness::pipeline::{Core, fees_and_limits, login, port_name};
use rialto_local::market_file::MarketFile;
use rialto_workloads::{OPENING, Workload, symbol};

use super::cable::Cable;
use crate::error::BenchError;

/// Sessions of brokers.
pub(super) const SESSIONS: usize = 32;
/// Firms, each with as many sessions as the others.
const FIRMS: usize = 8;
/// Simulated time of a duty cycle. With two cycles for each order that is 50,000 orders a second.
const CYCLE: Nanos = Nanos::from_micros(10);
/// More cycles than it takes to define the market and to begin the day.
const OPENING_CYCLES: usize = 1_000;
/// Small, so that the logs continue in new segments while orders are measured.
const SEGMENT_BYTES: u64 = 16 << 20;
const TRACE_LINES: usize = 1_024;
/// Also the account that receives the fees.
const FIRST_ACCOUNT: usize = 1_000;

/// The agents with their logs.
pub(super) struct Node {
    agents: Composite,
    /// Times of traced orders, which another thread of a node would read.
    times: Consumer,
    now: Nanos,
    secrets: PortSecrets,
}

impl Node {
    /// Opens the market for this workload, with all files in `directory`.
    pub(super) fn open(
        directory: &Path,
        workload: &Workload,
        cable: &Cable,
    ) -> Result<Self, BenchError> {
        // Twice the average share of a firm, which the turns of the sessions do not reach.
        let firms = u32::try_from(FIRMS).expect("a few firms");
        let orders_each = 2 * workload.resting_max / firms + 100;
        let capacity = Capacity {
            orders: firms * orders_each,
            balances: firms * (u32::from(workload.instruments) + 1),
            currencies: 1,
            firms: u16::try_from(FIRMS).expect("a few firms"),
            ports: u32::try_from(SESSIONS).expect("a few sessions"),
            accounts: firms,
            instruments: workload.instruments,
        };
        let text = market_text(workload.instruments, orders_each);
        let market = Market::parse(Path::new("market of the bench"), &text)?;
        let file = |source| BenchError::File { path: directory.to_owned(), source };
        let counters =
            CounterFile::create(&directory.join(COUNTERS_FILE), 1, OPENING).map_err(file)?;
        let mut core =
            Core::within(directory, counters, &market, &capacity, SEGMENT_BYTES, 7, 1).map_err(
                |why| BenchError::Program { program: "the node".to_owned(), said: why.to_string() },
            )?;
        let (times_in, times) = ring(TRACE_LINES, 1);
        let config = GatewayConfig {
            messages_per_second_max: Some(1_000_000),
            traces: Some(Traces::new(core.tracer.clone(), times_in)),
            ..core.gateway_config()
        };
        let (gateway, market_data) = core.fronts(config, cable.transport());
        let Core { sequencer, engine, secrets, .. } = core;

        // As in a node with all agents on one thread: answers leave right after the engine.
        let agents = Composite::new(vec![
            Box::new(gateway),
            Box::new(sequencer),
            Box::new(engine),
            Box::new(market_data),
        ]);
        let mut node = Self { agents: agents.revisiting(0, 2), times, now: OPENING, secrets };
        for _ in 0..OPENING_CYCLES {
            node.cycle()?;
        }
        Ok(node)
    }

    /// Runs a duty cycle.
    pub(super) fn cycle(&mut self) -> Result<(), BenchError> {
        self.now = self.now.after(CYCLE);
        self.agents.do_work(self.now).map_err(BenchError::Stage)?;
        while self.times.peek().is_some() {
            self.times.pop();
        }
        Ok(())
    }

    /// The packet with which a session logs in.
    pub(super) fn login(&self, session: usize) -> Vec<u8> {
        login(&self.secrets, &port_name(session), 0)
    }
}

/// A market of firms with enough cash and shares for every order. Their ports take turns.
fn market_text(instruments: u16, orders_each: u32) -> String {
    let symbols: Vec<_> = (1..=instruments).map(|number| symbol(number).text()).collect();
    let shares = symbols.iter().map(|symbol| format!("{symbol} = 1000000000"));
    let shares = shares.collect::<Vec<_>>().join(", ");
    let mut market = MarketFile::default();
    for symbol in &symbols {
        market.instrument(symbol, "100.00");
    }
    let code = |firm: usize| format!("F{firm:03}");
    for firm in 0..FIRMS {
        market.firm(&code(firm), Some(orders_each.into()));
        market.account(FIRST_ACCOUNT + firm, &code(firm), "10000000000.00", &shares);
    }
    for session in 0..SESSIONS {
        let firm = session % FIRMS;
        market.port(&port_name(session), &code(firm), FIRST_ACCOUNT + firm);
    }
    market.0 + "\n" + &fees_and_limits(FIRST_ACCOUNT)
}
