//! The checks of single values that the tables of all configuration files share.

use std::ops::RangeInclusive;
use std::path::PathBuf;

use super::error::{ConfigError, Source};

pub(super) fn quoted(text: &str) -> String {
    format!("{text:?}")
}

pub(super) fn non_empty_path(
    source: &Source,
    key: &str,
    path: PathBuf,
) -> Result<PathBuf, ConfigError> {
    source.rule(!path.as_os_str().is_empty(), key, "\"\"", "must be a path")?;
    Ok(path)
}

pub(super) fn parsed<T: std::str::FromStr>(
    source: &Source,
    key: &str,
    text: &str,
    rule: &str,
) -> Result<T, ConfigError> {
    text.parse().map_err(|_| source.broken(key, quoted(text), rule))
}

pub(super) fn in_range<T: Copy + PartialOrd + std::fmt::Display + std::fmt::Debug>(
    source: &Source,
    key: &str,
    value: T,
    range: &RangeInclusive<T>,
) -> Result<(), ConfigError> {
    source.rule(range.contains(&value), key, value, format_args!("must be in {range:?}"))
}
