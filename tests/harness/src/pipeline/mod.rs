//! The agents of a node on one thread, with a transport that the test provides, logs in `/dev/shm`,
//! and simulated time. Tests and benchmarks of the whole path run it cycle by cycle.

pub mod orders;
mod stages;

use std::fmt::Write as _;
use std::path::Path;

use rialto_config::market::Market;
use rialto_engine::Capacity;
use rialto_gateway::{Gateway, GatewayConfig};
use rialto_market_data::MarketData;
use rialto_net::{PortNetworks, Transport};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::{Agent, Watch};
use rialto_runtime::counters::{COUNTERS_FILE, CounterFile};
use rialto_workloads::OPENING;

pub use self::stages::{Core, login};
use crate::Scratch;

/// Simulated duration of a duty cycle.
const CYCLE: Nanos = Nanos::from_micros(10);
/// More cycles than it takes to define the market and start the day.
const OPENING_CYCLES: usize = 100;

/// The whole path from the transport to the feed.
#[derive(Debug)]
pub struct Pipeline<T: Transport> {
    pub gateway: Gateway<T>,
    pub market_data: MarketData,
    pub core: Core,
}

impl Core {
    /// Opens a market and starts its day: two firms, ALFA and BETA, with a port each, the
    /// instrument ACME, and the additional definitions in `rules`.
    pub fn open(segment_bytes: u64, rules: &str) -> Self {
        Self::for_gateways(1, segment_bytes, rules)
    }

    fn for_gateways(gateways: usize, segment_bytes: u64, rules: &str) -> Self {
        let scratch = Scratch::in_memory();
        let market = Market::parse(Path::new("market"), &(market_text() + rules)).unwrap();
        // Both firms together can use all orders.
        let ports = u32::try_from(market.port_names().count()).unwrap();
        let ports = ports.max(Capacity::SMALL.ports);
        let capacity = Capacity { orders: 8_192, ports, ..Capacity::SMALL };
        let counters = CounterFile::create(&scratch.join(COUNTERS_FILE), 1, OPENING).unwrap();
        let mut core =
            Self::within(&scratch, counters, &market, &capacity, segment_bytes, 0, gateways)
                .unwrap();
        core.scratch = Some(scratch);
        for _ in 0..OPENING_CYCLES {
            core.cycle();
        }
        core
    }

    /// Runs one duty cycle of both agents.
    pub fn cycle(&mut self) {
        self.now = self.now.after(CYCLE);
        self.sequencer.do_work(self.now).unwrap();
        self.engine.do_work(self.now).unwrap();
    }
}

impl<T: Transport + std::fmt::Debug> Pipeline<T> {
    /// Opens the whole path over `transport`, ready for logins.
    pub fn open(transport: T, segment_bytes: u64, rules: &str) -> Self {
        Self::over(transport, Core::open(segment_bytes, rules), None, None)
    }

    /// Opens the whole path over the first of several gateways; see [`Core::further`].
    pub fn first_of(gateways: usize, transport: T, rules: &str) -> Self {
        Self::over(transport, Core::for_gateways(gateways, 16 << 20, rules), None, None)
    }

    /// Opens the whole path, with a limit of messages per second for each session.
    pub fn open_throttled(
        transport: T,
        segment_bytes: u64,
        messages_per_second_max: Option<u32>,
    ) -> Self {
        Self::over(transport, Core::open(segment_bytes, ""), messages_per_second_max, None)
    }

    /// Opens the whole path, with the networks from which ports may log in.
    pub fn open_told(transport: T, segment_bytes: u64, networks: Watch<PortNetworks>) -> Self {
        Self::over(transport, Core::open(segment_bytes, ""), None, Some(networks))
    }

    fn over(
        transport: T,
        mut core: Core,
        messages_per_second_max: Option<u32>,
        networks: Option<Watch<PortNetworks>>,
    ) -> Self {
        let config = GatewayConfig {
            messages_per_second_max,
            networks,
            ufo_sessions_max: 8,
            ..core.gateway_config()
        };
        let (gateway, market_data) = core.fronts(config, transport);
        Self { gateway, market_data, core }
    }

    /// Runs one duty cycle of all agents, each through `run`.
    pub fn cycle(&mut self, run: &mut dyn FnMut(&mut dyn Agent, Nanos)) {
        let Self { gateway, market_data, core } = self;
        core.now = core.now.after(CYCLE);
        run(gateway, core.now);
        run(&mut core.sequencer, core.now);
        run(&mut core.engine, core.now);
        run(gateway, core.now);
        run(market_data, core.now);
    }

    /// Advances time without running a cycle.
    pub fn wait(&mut self, span: Nanos) {
        self.core.now = self.core.now.after(span);
    }

    /// The login packet of a port that requests new messages only.
    pub fn login(&self, port: &str) -> Vec<u8> {
        self.login_from(port, 0)
    }

    /// The login packet of a port that requests the messages of the day from `sequence` on.
    pub fn login_from(&self, port: &str, sequence: u64) -> Vec<u8> {
        login(&self.core.secrets, port, sequence)
    }
}

/// Definitions of `count` additional ports of ALFA.
pub fn ports(count: usize) -> String {
    let rules = (0..count).map(|number| {
        format!(
            "[[port]]\nname = \"{}\"\nfirm = \"ALFA\"\nkind = \"order_entry\"\n\
             disconnect = \"keep\"\ndefault_account = 1001\n",
            port_name(number)
        )
    });
    rules.collect()
}

/// Fees, which go to `fee_account`, and limits of every kind that are too high to refuse an order.
/// The text ends in the table `[[limit]]`, so a caller can append keys to that.
pub fn fees_and_limits(fee_account: usize) -> String {
    format!(
        "[[fee]]
        account = {fee_account}
        maker_bp = '-0.20'
        taker_bp = '0.30'
        [[limit]]
        currency = 'USD'
        order_quantity_max = 999999
        order_notional_max = '1000000000.00'
        collar_bp = 9000
        shares_per_day_max = 1000000000000
        open_orders_max = 1000000
        gross_exposure_max = '900000000000000.00'
        net_exposure_max = '900000000000000.00'
        message_rate_max = 4000000000
        symbol_message_rate_max = 4000000000\n"
    )
}

/// The name of an additional port.
pub fn port_name(number: usize) -> String {
    format!("P{number:05}")
}

fn market_text() -> String {
    let mut text = "[[currency]]\ncode = \"USD\"\ncash_decimals = 4\n\
                    [[firm]]\ncode = \"ALFA\"\nopen_orders_max = 4096\n\
                    [[firm]]\ncode = \"BETA\"\nopen_orders_max = 4096\n\
                    [[instrument]]\nsymbol = \"ACME\"\ncurrency = \"USD\"\ntick_size = \"0.01\"\n\
                    reference_price = \"25.00\"\n"
        .to_owned();
    for (firm, account) in [("ALFA", 1001), ("BETA", 2001)] {
        write!(
            text,
            "[[account]]\nnumber = {account}\nfirm = \"{firm}\"\nstatus = \"approved\"\n\
             cash = {{ USD = \"1000000000.00\" }}\nshares = {{ ACME = 1000000000 }}\n\
             [[port]]\nname = \"{firm}01\"\nfirm = \"{firm}\"\nkind = \"order_entry\"\n\
             disconnect = \"keep\"\ndefault_account = {account}\n"
        )
        .expect("writing to a string cannot fail");
    }
    text
}
