//! Whether a market's prices fit the 32 bits and the decimals of the feed.

use rialto_protocol::types::Price;
use rialto_protocol::types::command::InstrumentDefine;
use rialto_protocol::wire::itch;

use super::Market;
use crate::error::{ConfigError, Source};
use crate::values::quoted;
use crate::{Config, decimal};

impl Market {
    /// Checks that the feed can represent the prices of every instrument with `feed_decimals`
    /// decimals.
    pub(super) fn prices_are_told(&self, feed_decimals: u8) -> Result<(), ConfigError> {
        let source = Source::new(&self.path);
        for &InstrumentDefine { symbol, price_decimals, tick_size, reference_price, .. } in
            &self.instruments
        {
            let listing =
                itch::Listing { symbol, price_decimals, feed_decimals, ..itch::Listing::NONE };
            for (key, price) in
                [("tick_size", Price(tick_size)), ("reference_price", reference_price)]
            {
                let key = format_args!("instrument {symbol}: {key}");
                let rule = format_args!(
                    "must be a multiple of {} and at most {}: the feed cannot represent other \
                     prices with the node's feed.price_decimals = {feed_decimals}",
                    decimal::show(1, feed_decimals),
                    decimal::show(u32::MAX.into(), feed_decimals),
                );
                let value = quoted(&decimal::show(price.0, price_decimals));
                source.rule(listing.is_exact(price), key, value, rule)?;
            }
        }
        Ok(())
    }

    /// Checks that every reference price can double before it is too high for the node's feed. A
    /// node does not require this, so that a market whose prices have risen still starts.
    ///
    /// # Errors
    /// [`ConfigError::Rule`], which names the price and the number of decimals that suits it.
    pub fn prices_can_rise(&self, config: &Config) -> Result<(), ConfigError> {
        config.service().map_or(Ok(()), |service| self.has_headroom(service.feed.price_decimals))
    }

    /// The `feed.price_decimals` that suits this market: ITCH's four if it can, else the nearest.
    #[must_use]
    pub fn feed_decimals(&self) -> Option<u8> {
        let usual = itch::PRICE_DECIMALS;
        (0..=usual).rev().chain(usual + 1..=decimal::DECIMALS_MAX).find(|&it| self.suits(it))
    }

    fn suits(&self, feed_decimals: u8) -> bool {
        self.first_high(feed_decimals).is_none() && self.prices_are_told(feed_decimals).is_ok()
    }

    /// An instrument whose reference price cannot double within the feed's 32 bits.
    fn first_high(&self, feed_decimals: u8) -> Option<&InstrumentDefine> {
        self.instruments.iter().find(
            |&&InstrumentDefine { price_decimals, reference_price, .. }| {
                let listing =
                    itch::Listing { price_decimals, feed_decimals, ..itch::Listing::NONE };
                listing.feed_price(reference_price) > u32::MAX / 2
            },
        )
    }

    pub(super) fn has_headroom(&self, feed_decimals: u8) -> Result<(), ConfigError> {
        let Some(high) = self.first_high(feed_decimals) else { return Ok(()) };
        let remedy = match (0..feed_decimals).rev().find(|&it| self.suits(it)) {
            Some(decimals) => format!("set feed.price_decimals = {decimals}"),
            None => {
                "lower feed.price_decimals and raise the tick sizes that are finer than it, or \
                     split the shares"
                    .to_owned()
            }
        };
        let key = format_args!("instrument {}: reference_price", high.symbol);
        let rule = format_args!(
            "must be at most {}, half of the highest price that the feed can show with the node's \
             feed.price_decimals = {feed_decimals}, so that the price can rise: {remedy}",
            decimal::show((u32::MAX / 2).into(), feed_decimals),
        );
        let value = quoted(&decimal::show(high.reference_price.0, high.price_decimals));
        Err(Source::new(&self.path).broken(key, value, rule))
    }
}
