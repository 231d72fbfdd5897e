//! A snapshot of the market for subscribers: GLIMPSE 5.0 messages in SoupBinTCP packets.

use rialto_protocol::types::event::Event;
use rialto_protocol::types::{Nanos, SessionId};
use rialto_protocol::wire::itch;
use rialto_protocol::wire::itch::Listing;
use rialto_protocol::wire::soup::Packet;

use crate::views::MarketView;

/// A snapshot: everything published on the feed that still holds after a certain message.
#[derive(Debug)]
pub struct Image {
    pub(super) session: SessionId,
    /// The SoupBinTCP packets, concatenated.
    pub(super) packets: Vec<u8>,
}

/// Size of the packet of an Add Order message, the most frequent one.
const ADD_PACKET_BYTES: usize = 39;

impl Image {
    /// Creates a snapshot from a view, with prices of `price_decimals` decimals. `None` before the
    /// first day.
    ///
    /// It contains, in this order: system events, the stock directory, trading states, short sale
    /// restrictions, every visible order as an Add Order message (best price first, then oldest
    /// first), and the sequence number of the feed's next message. Orders have the time of the
    /// snapshot; the other messages have the times at which the feed published them.
    #[must_use]
    pub fn of(view: &MarketView, price_decimals: u8) -> Option<Self> {
        let day = view.day()?;
        let since_midnight = |time: Nanos| time.since(day.midnight).0;
        let mut image = Self { session: day.session, packets: Vec::new() };
        image.packets.reserve(view.books().order_count() * ADD_PACKET_BYTES);
        let started = Event::DayStarted(&day.started.event);
        image.put(
            &started,
            (day.started.sequence, since_midnight(day.started.time)),
            &Listing::NONE,
        );
        for told in &day.system_messages {
            let at = (told.sequence, since_midnight(told.time));
            image.put(&Event::SystemMessage(&told.event), at, &Listing::NONE);
        }
        for instrument in view.instruments() {
            let told = &instrument.defined;
            let at = (told.sequence, since_midnight(told.time));
            let listing = view.listing(instrument, price_decimals);
            image.put(&Event::InstrumentDefined(&told.event), at, &listing);
        }
        for instrument in view.instruments() {
            if let Some(told) = &instrument.action {
                let at = (told.sequence, since_midnight(told.time));
                let listing = view.listing(instrument, price_decimals);
                image.put(&Event::TradingAction(&told.event), at, &listing);
            }
        }
        for instrument in view.instruments() {
            if let Some(told) = &instrument.short_sales {
                let at = (told.sequence, since_midnight(told.time));
                let listing = view.listing(instrument, price_decimals);
                image.put(&Event::ShortSalesSet(&told.event), at, &listing);
            }
        }
        let now = since_midnight(view.time());
        for orders in view.books().orders().chunk_by(|one, next| one.instrument == next.instrument)
        {
            let Some(instrument) = view.instrument(orders[0].instrument) else { continue };
            let listing = view.listing(instrument, price_decimals);
            for order in orders {
                let listing = Listing { firm: view.firm(order.firm), ..listing };
                image.put(&Event::Rested(&order.as_event()), (0, now), &listing);
            }
        }
        image.push(format!("G{:>20}", day.feed_sequence + 1).as_bytes());
        Some(image)
    }

    fn put(&mut self, event: &Event<'_>, (sequence, time): (u64, u64), listing: &Listing) {
        let mut message = [0; itch::OUT_MAX];
        if let Some(size) = itch::emit(event, sequence, time, listing, &mut message) {
            self.push(&message[..size]);
        }
    }

    fn push(&mut self, message: &[u8]) {
        let mut packet = [0; itch::OUT_MAX + 3];
        let size = Packet::SequencedData(message).emit(&mut packet);
        self.packets.extend_from_slice(&packet[..size.expect("it has room for the longest")]);
    }
}
