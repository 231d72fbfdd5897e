//! `rialto cluster raise-capacity`: makes the configured `[capacity]` that of the log.

use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_config::Config;
use rialto_console::println;
use rialto_control_plane::requests::{self, Request};
use rialto_control_plane::{ControlPlane, Projection};
use rialto_engine::Capacity;
use rialto_protocol::events;
use rialto_protocol::types::event::{Event, VenueLimitsSet};
use rialto_protocol::types::{Nanos, Rules};

use crate::CliError;

/// Includes the time in which the engine makes its new tables.
const TIMEOUT: Duration = Duration::from_mins(1);
const ENGINE_AND_SHADOW: u64 = 2;

#[derive(Default)]
struct Logged {
    limits: Option<VenueLimitsSet>,
    rules: Rules,
    is_day_open: bool,
}

impl Projection for Logged {
    fn apply(&mut self, event: &Event<'_>, _: Nanos) {
        match event {
            Event::VenueLimitsSet(set) => self.limits = Some(**set),
            Event::VersionActivated(set) => self.rules = Rules::of(set.version),
            Event::DayStarted(_) => self.is_day_open = true,
            Event::DayEnded(_) => self.is_day_open = false,
            events! {
                TermStarted TimePassed SystemMessage Refused StateConfirmed CurrencyDefined
                FirmDefined PortDefined AccountDefined BalanceChanged InstrumentDefined
                TradingAction FeeSet RiskLimitSet CalendarSet PriceBandSet SharesSplit TimeZoneSet
                FeeRemoved ShortSalesSet PortWentUp PortWentDown EntrySwitched AccountAnswered
                Modified Accepted Rested Executed Canceled Rejected Replaced Reduced Restated
                SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted TradeCorrected
                CancelRejected FillBusted FillCorrected Reprinted OrderIdentified RowPut
                TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => {}
        }
    }
}

impl Logged {
    /// The request that leads to `wanted`; `None` if that is in force.
    fn step(&self, wanted: Capacity) -> Result<Option<Request>, String> {
        let set = self
            .limits
            .ok_or("this host's log lacks the start of the last day: use another host")?;
        let keys = [
            ("orders", wanted.orders, set.orders),
            ("ports", wanted.ports, set.ports),
            ("accounts", wanted.accounts, set.accounts),
            ("instruments", wanted.instruments.into(), set.instruments.into()),
        ];
        let balances = ("the balances of all accounts", wanted.balances, set.balances);
        let is_leap = |&&(_, new, old): &&(&str, u32, u32)| new > old.saturating_mul(16);
        if let Some((key, new, old)) = keys.iter().find(|(_, new, old)| new < old) {
            Err(format!(
                "capacity.{key} = {new} is below the {old} in force, and cannot be lowered"
            ))
        } else if keys.iter().all(|(_, new, old)| new == old) {
            Ok(None)
        } else if let Some((key, new, old)) = keys.iter().chain([&balances]).find(is_leap) {
            Err(format!(
                "the room for {key} would rise from {old} to {new}, and one step may multiply it \
                 by at most 16: raise the capacity in several steps"
            ))
        } else if !self.rules.capacity_can_rise() {
            Err("this needs version 4 of the rules: run `rialto cluster activate 4`".to_owned())
        } else if self.is_day_open {
            Err("the capacity can be raised only between two days, and a day is open".to_owned())
        } else {
            Ok(Some(Request::Limits(wanted, set.event_segment_bytes)))
        }
    }
}

pub(crate) fn raise(config: &Config) -> Result<(), CliError> {
    let wanted = config.capacity().tables();
    let mut events = ControlPlane::separate(config).events::<Logged>(&[]);
    let mut step = || {
        events.poll().map_err(io::Error::other)?;
        events.projection.step(wanted).map_err(io::Error::other)
    };
    if let Some(request) = step()? {
        // A capacity that no host has the memory for would end the venue.
        if let Some(shortage) = config.capacity().memory_shortage(ENGINE_AND_SHADOW) {
            let why =
                format!("in the engine and its shadow, {shortage}: choose a smaller [capacity]");
            return Err(io::Error::other(why).into());
        }
        requests::ask(config, request)?;
    }
    let start = Instant::now();
    while step()?.is_some() {
        if start.elapsed() > TIMEOUT {
            let why = "the change was proposed, but is not in the log yet: repeat the command";
            return Err(io::Error::other(why).into());
        }
        thread::sleep(Duration::from_millis(20));
    }
    let Capacity { orders, ports, accounts, instruments, .. } = wanted;
    println!(
        "room for {orders} orders, {ports} ports, {accounts} accounts and {instruments} instruments"
    );
    Ok(())
}
