//! Times and prices as text.

use std::borrow::Cow;

use rust_decimal::{Decimal, RoundingStrategy};

/// Nanoseconds.
pub(crate) const SECOND: u64 = 1_000_000_000;
pub(crate) const DAY: u64 = 86_400 * SECOND;
/// All prices of a replay have four decimals, as those of ITCH and LOBSTER do.
pub(crate) const DECIMALS: u8 = 4;
/// The significant digits that floating point keeps of a decimal number.
pub(crate) const FLOAT_DIGITS: u32 = 15;

/// Parses a decimal number into units of 10^-`decimals`, dropping further digits. The flag says
/// whether those were all zeros.
pub(crate) fn fixed(text: &str, decimals: u8) -> Option<(u64, bool)> {
    // `Decimal` would also accept a sign and underscores.
    if !text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b',')) {
        return None;
    }
    let number: Decimal = with_point(text).parse().ok()?;
    let kept = number.trunc_with_scale(decimals.into());
    Some((kept.mantissa().try_into().ok()?, kept == number))
}

/// Writes a number such as `5.8533e+06` without its exponent; `None` if the text is no such number.
///
/// Programs write exponents when they print floating point, whose further digits are noise, as in
/// `5.509999999999999787e+00`. The number is therefore rounded to [`FLOAT_DIGITS`].
pub(crate) fn without_exponent(text: &str) -> Option<String> {
    // Most cells have no exponent, and an error of `Decimal` allocates.
    if !text.contains(['e', 'E']) {
        return None;
    }
    let number = Decimal::from_scientific_lossy(&with_point(text)).ok()?;
    let rounded =
        number.round_sf_with_strategy(FLOAT_DIGITS, RoundingStrategy::MidpointAwayFromZero)?;
    Some(rounded.normalize().to_string())
}

/// The number with a decimal point in place of a decimal comma.
fn with_point(text: &str) -> Cow<'_, str> {
    if text.contains(',') { text.replace(',', ".").into() } else { text.into() }
}

/// Parses `HH:MM` or `HH:MM:SS.FRACTION` into nanoseconds since midnight.
pub(crate) fn parse_clock(text: &str) -> Option<u64> {
    let mut parts = text.splitn(3, ':');
    let (hours, minutes): (u8, u8) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    let (nanos, _) = parts.next().map_or(Some((0, true)), |seconds| fixed(seconds, 9))?;
    let minute = u64::from(hours) * 60 + u64::from(minutes);
    (minutes < 60 && nanos < 60 * SECOND).then(|| minute * 60 * SECOND + nanos)
}

/// Nanoseconds since midnight as `HH:MM:SS`.
pub(crate) fn clock(time: u64) -> String {
    let seconds = time / SECOND;
    format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

/// As [`clock`], with nanoseconds.
pub(crate) fn exact_clock(time: u64) -> String {
    format!("{}.{:09}", clock(time), time % SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exponent_moves_the_decimal_point_and_the_noise_of_floating_point_is_rounded() {
        for (text, plain) in [
            ("1e+05", "100000"),
            ("5,8533E+06", "5853300"),
            ("1e-04", "0.0001"),
            ("-1.000000000000000000e+00", "-1"),
            ("0.000000e+00", "0"),
            ("5.509999999999999787e+00", "5.51"),
            ("9.999999999999999999e+00", "10"),
            ("3.420000426064000203e+04", "34200.00426064"),
        ] {
            assert_eq!(without_exponent(text).as_deref(), Some(plain), "{text}");
        }
        for wrong in ["25.5", "e5", "1e", "1e1.5", "1.2.3e1", ".-5e1", "1e999", "Time"] {
            assert_eq!(without_exponent(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn numbers_and_times_are_read_without_rounding() {
        assert_eq!(fixed("34200.00426064", 9), Some((34_200_004_260_640, true)));
        assert_eq!(fixed("35821.088778456004", 9), Some((35_821_088_778_456, false)));
        assert_eq!(fixed("5,510000000", 4), Some((55_100, true)));
        for wrong in ["", "-1", "1e5", "1.2.3", "99999999999999999999"] {
            assert_eq!(fixed(wrong, 4), None, "{wrong}");
        }
        assert_eq!(parse_clock("9:30"), Some(34_200 * SECOND));
        assert_eq!(parse_clock("25:00:01.5").map(clock).as_deref(), Some("25:00:01"));
        assert_eq!([parse_clock("9"), parse_clock("9:60"), parse_clock("9:30:60")], [None; 3]);
    }
}
