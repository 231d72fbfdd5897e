//! The end of a scheduled break, from the calendar in the log.

use rialto_config::Zone;
use rialto_config::market::TradingCalendar;
use rialto_market_data::views::{Instrument, MarketView};
use rialto_protocol::types::{Date, HaltCause, Nanos, Phase};

/// When the break ends that halts any of these instruments. An operator's halt has no known end,
/// also during a break.
pub fn break_end<'a>(
    view: &MarketView,
    instruments: impl IntoIterator<Item = &'a Instrument>,
) -> Option<Nanos> {
    let date = Date::from_number(view.day().filter(|day| !day.is_over)?.date)?;
    let (row, zone) = view.calendar();
    let row = row.strip_prefix(TradingCalendar::ROW.as_bytes())?;
    let halt = instruments.into_iter().filter_map(|it| it.action.as_ref()).find(|action| {
        action.event.reason == TradingCalendar::BREAK
            && action.event.phase == Phase::Halted.byte()
            && action.event.halt_causes().eq([HaltCause::Market])
    })?;
    let calendar: TradingCalendar = serde_json::from_slice(row).ok()?;
    let zone = zone.map_or(Some(Zone::UTC), |set| Zone::of_record(&set.name))?;
    // The end stays known between its time and the leader's command to resume.
    let begun = calendar.breaks_of(date, &zone).filter(|it| it.start <= view.time());
    begun.map(|it| it.end).last().filter(|end| halt.time < *end)
}
