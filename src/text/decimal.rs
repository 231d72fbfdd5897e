//! Converts decimal strings to integers and back: "25.00" with four decimals is 250,000. No
//! floating point is involved.

use std::fmt::Write as _;

/// The most decimals a price or an amount of cash may have.
pub const DECIMALS_MAX: u8 = 8;

/// Parses `text` into units of 10^-`decimals`.
pub fn parse(text: &str, decimals: u8) -> Result<u64, String> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    let complete = !whole.is_empty() && (!fraction.is_empty() || !text.contains('.'));
    if !complete || !digits(whole) || !digits(fraction) {
        return Err("must be a decimal number such as \"25.00\", without sign".to_owned());
    }
    let fraction = fraction.trim_end_matches('0');
    let missing = usize::from(decimals).checked_sub(fraction.len());
    let missing = missing.ok_or_else(|| format!("must have at most {decimals} decimals"))?;
    format!("{whole}{fraction}{}", "0".repeat(missing))
        .parse()
        .map_err(|_| "is too large a number".to_owned())
}

/// Writes `units` of 10^-`decimals` as a decimal number with all its decimals.
#[must_use]
pub fn show(units: u64, decimals: u8) -> String {
    signed(units.into(), decimals)
}

/// Like [`show`], for a value that can be negative.
#[must_use]
pub fn signed(units: i128, decimals: u8) -> String {
    trimmed(units, decimals, decimals)
}

/// Writes `units` of 10^-`decimals` with at least `shown` decimals, and without trailing zeros
/// after those.
#[must_use]
pub fn trimmed(units: i128, decimals: u8, shown: u8) -> String {
    // A book has 80 of these: one allocation, and no division of 128 bits.
    let mut text = String::with_capacity(24);
    let width = usize::from(units < 0) + 1 + usize::from(decimals);
    let _infallible = write!(text, "{units:0width$}");
    let point = text.len() - usize::from(decimals);
    text.truncate(text.trim_end_matches('0').len().max(point + usize::from(shown)));
    if text.len() > point {
        text.insert(point, '.');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimal_strings_become_units_and_back() {
        for (text, decimals, units) in [
            ("25", 4, 250_000),
            ("25.00", 4, 250_000),
            ("0.0001", 4, 1),
            ("7.50", 1, 75),
            ("3", 0, 3),
        ] {
            assert_eq!(parse(text, decimals), Ok(units), "{text}");
            assert_eq!(parse(&show(units, decimals), decimals), Ok(units), "{text}");
        }
    }

    #[test]
    fn units_are_shown_with_all_their_decimals() {
        for (units, decimals, shown) in
            [(105_000, 4, "10.5000"), (1, 4, "0.0001"), (71_500, 0, "71500")]
        {
            assert_eq!(show(units, decimals), shown);
        }
    }

    #[test]
    fn trailing_zeros_are_trimmed_to_the_decimals_shown() {
        for (units, decimals, shown, text) in [
            (850_000, 4, 2, "85.00"),
            (850_512, 4, 2, "85.0512"),
            (-1, 4, 2, "-0.0001"),
            (0, 4, 0, "0"),
            (71_000, 3, 0, "71"),
            (-710, 0, 2, "-710"),
            (-i128::from(u64::MAX) - 1, 18, 2, "-18.446744073709551616"),
        ] {
            assert_eq!(trimmed(units, decimals, shown), text);
        }
    }

    #[test]
    fn invalid_numbers_are_refused() {
        for text in ["", ".", "1.", ".5", "-1", "1e3", "1,5", "0.00001", "99999999999999999999"] {
            assert!(parse(text, 4).is_err(), "{text}");
        }
    }
}
