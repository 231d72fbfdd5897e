//! Times, prices and counts as text.

/// Nanoseconds.
pub(crate) const SECOND: u64 = 1_000_000_000;
pub(crate) const DAY: u64 = 86_400 * SECOND;
/// All prices of a replay have four decimals, as those of ITCH and LOBSTER do.
pub(crate) const DECIMALS: u8 = 4;

/// Parses a decimal number into units of 10^-`decimals`, dropping further digits. The flag says
/// whether those were all zeros.
pub(crate) fn fixed(text: &str, decimals: u8) -> Option<(u64, bool)> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    let is_digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if text.is_empty() || !is_digits(whole) || !is_digits(fraction) {
        return None;
    }
    let (kept, dropped) = fraction.split_at(fraction.len().min(decimals.into()));
    let padded = kept.bytes().chain(std::iter::repeat(b'0')).take(decimals.into());
    let mut digits = whole.bytes().chain(padded);
    let units = digits
        .try_fold(0_u64, |sum, digit| sum.checked_mul(10)?.checked_add((digit - b'0').into()))?;
    Some((units, dropped.bytes().all(|digit| digit == b'0')))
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

/// A count with commas between the thousands.
pub(crate) fn grouped(count: u64) -> String {
    match count {
        ..1_000 => count.to_string(),
        _ => format!("{},{:03}", grouped(count / 1_000), count % 1_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!([grouped(999), grouped(1_004_067)], ["999", "1,004,067"]);
    }
}
