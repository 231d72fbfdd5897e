//! Checks values of the market file's tables, and names their keys in errors.

use rialto_protocol::types::Price;

use crate::decimal;
use crate::error::{ConfigError, Source};
use crate::values::quoted;

/// One table of a list, such as `port[2]`, for the keys in its errors.
pub(super) struct Keys<'a> {
    source: &'a Source<'a>,
    table: String,
}

impl<'a> Keys<'a> {
    pub(super) fn new(source: &'a Source<'a>, list: &str, index: usize) -> Self {
        Self { source, table: format!("{list}[{index}]") }
    }

    pub(super) fn broken(
        &self,
        key: &str,
        value: impl std::fmt::Display,
        rule: impl std::fmt::Display,
    ) -> ConfigError {
        self.source.broken(format_args!("{}.{key}", self.table), value, rule)
    }

    pub(super) fn rule(
        &self,
        holds: bool,
        key: &str,
        value: impl std::fmt::Display,
        rule: impl std::fmt::Display,
    ) -> Result<(), ConfigError> {
        self.source.rule(holds, format_args!("{}.{key}", self.table), value, rule)
    }

    pub(super) fn decimals(&self, key: &str, decimals: u8) -> Result<(), ConfigError> {
        let most = decimal::DECIMALS_MAX;
        self.rule(decimals <= most, key, decimals, format_args!("must be at most {most}"))
    }

    pub(super) fn price(&self, key: &str, text: &str, decimals: u8) -> Result<u64, ConfigError> {
        let price = decimal::parse(text, decimals);
        let price = price.map_err(|rule| self.broken(key, quoted(text), rule))?;
        let most = decimal::show(Price::MAX.0, decimals);
        let rule =
            format_args!("must be above zero, and at most {most} with price_decimals = {decimals}");
        self.rule(price > 0 && price <= Price::MAX.0, key, quoted(text), rule)?;
        Ok(price)
    }

    pub(super) fn letter(&self, key: &str, letter: char) -> Result<u8, ConfigError> {
        let rule = "must be one character of ASCII";
        self.rule(
            letter.is_ascii_graphic() || letter == ' ',
            key,
            quoted(&letter.to_string()),
            rule,
        )?;
        u8::try_from(letter).map_err(|_| self.broken(key, letter, rule))
    }
}

pub(super) fn is_capital(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit())
}
