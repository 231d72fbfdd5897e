//! Gives the demo's charts a past. Before the node starts, this writes the command log of a market
//! that opened earlier and has traded along the walk since. The node derives the events from it, as
//! after any restart.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use rialto_config::Config;
use rialto_config::market::Market;
use rialto_config::secrets::{PortSecrets, load_or_create_cluster_key};
use rialto_engine::VERSION_MAX;
use rialto_event_store::{Control, ControlFile, LogKind, Options, Writer};
use rialto_protocol::types::command::{
    ActivateVersion, CommandHeader, DayStart, NewOrder, PortUp, TermStart,
};
use rialto_protocol::types::{
    Cause, Date, Epoch, FrameKind, Line, Nanos, PortId, Price, Quantity, Record, Side, TimeInForce,
    UserRefNum,
};
use rialto_runtime::agent::real_time;
use rialto_runtime::rng::Rng;
use rialto_traders::{Instrument, LEADERS, Walk};
use zerocopy::FromZeros as _;

/// Symbols with a past: those that the page can list.
const SYMBOLS_MAX: usize = 100;
/// Each symbol has a trade at this interval.
const INTERVAL: Duration = Duration::from_secs(12);
/// The first broker's port, in a channel that the broker does not use.
const PORT: PortId = PortId(1);
const CHANNEL: u8 = 1;
const TERM: u32 = 1;

/// The past of a market.
pub(super) struct History<'a> {
    pub(super) instruments: &'a [Instrument],
    pub(super) seed: u64,
    pub(super) length: Duration,
}

impl History<'_> {
    /// Writes the log and the control file of a node that has stopped in order, and the secrets of
    /// the market's ports.
    pub(super) fn write(
        &self,
        config: &Config,
        market: &Market,
        secrets: &Path,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        let opening = real_time().since(Nanos::from_secs(self.length.as_secs()));
        let logs = config.logs();
        let date = Date::of(opening);
        let options = Options::new(LogKind::Commands, logs.command_segment_bytes);
        let (mut log, _) = Writer::open(&logs.commands(), options)?;
        let mut put = |time, command: &[Line]| {
            let cause = Cause { index: log.chain().index + 1, term: TERM, time };
            log.seal(FrameKind::Normal, cause, 1, command).map(|header| header.first_sequence)
        };

        let key = load_or_create_cluster_key(&config.control().cluster_key_file)?;
        let ports = PortSecrets::generate(market.port_names())?;
        ports.write_new(secrets)?;
        let header = CommandHeader::internal::<TermStart>(opening);
        put(opening, TermStart { header, term: TERM, node: 1, ..TermStart::new_zeroed() }.lines())?;
        put(opening, config.capacity().tables().limits(logs.event_segment_bytes).lines())?;
        let header = CommandHeader::internal::<ActivateVersion>(opening);
        put(
            opening,
            ActivateVersion { header, version: VERSION_MAX, ..ActivateVersion::new_zeroed() }
                .lines(),
        )?;
        for command in market.commands(&key, &ports, opening) {
            put(opening, &command)?;
        }
        let header = CommandHeader::internal::<DayStart>(opening);
        let session = date.session(1);
        let day = DayStart {
            header,
            midnight: date.midnight(),
            date: date.number(),
            session,
            ..DayStart::new_zeroed()
        };
        put(opening, day.lines())?;
        let header = CommandHeader::new::<PortUp>(PORT, Epoch::NONE, opening);
        let epoch = Epoch(put(opening, PortUp { header, ..PortUp::new_zeroed() }.lines())?);

        for (number, (time, order)) in (1..).zip(self.orders(opening)) {
            let header = CommandHeader::new::<NewOrder>(PORT, epoch, time);
            put(time, NewOrder { header, user_ref_num: UserRefNum(number), ..order }.lines())?;
        }
        log.commit(log.chain().end);
        let mut control = ControlFile::open(&config.control().directory.join("control"))?;
        Ok(control.store(Control {
            term: TERM,
            node: 1,
            clean: true,
            session,
            ..Control::default()
        })?)
    }

    /// Pairs of orders that trade with each other, so that nothing rests.
    fn orders(&self, opening: Nanos) -> impl Iterator<Item = (Nanos, NewOrder)> {
        let walk = Walk::new(self.seed);
        let mut rng = Rng::new(self.seed);
        let moments =
            (0..).map(|step| INTERVAL * step).take_while(|elapsed| *elapsed < self.length);
        let instruments = || (0..).zip(self.instruments).take(SYMBOLS_MAX);
        let trades =
            moments.flat_map(move |elapsed| instruments().map(move |each| (elapsed, each)));
        trades.flat_map(move |(elapsed, (index, instrument))| {
            let ticks = walk.ticks(index, instrument.reference_ticks, elapsed);
            let lots = (1 + rng.below(40))
                * (1 + rng.below(20))
                * if index < LEADERS.len() as u64 { 5 } else { 1 };
            let order = |side: Side| NewOrder {
                price: Price(ticks * instrument.tick_size),
                symbol: instrument.symbol,
                quantity: Quantity(u32::try_from(20 * lots).expect("a few lots")),
                user_ref_idx: CHANNEL,
                side: side.byte(),
                time_in_force: TimeInForce::Day.byte(),
                // A hidden trade is one message in the feed, which the subscriber must request.
                display: b'N',
                capacity: b'A',
                intermarket_sweep: b'N',
                cross_type: b'N',
                ..NewOrder::new_zeroed()
            };
            let time = opening.after(Nanos::from_secs(elapsed.as_secs()));
            [Side::Sell, Side::Buy].map(|side| (time, order(side)))
        })
    }
}
