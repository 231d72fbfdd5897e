//! Compact formatting of numbers, sizes and times.

pub(crate) use rialto_console::format::{count, time};
use rialto_protocol::types::Nanos;

/// A size in a suitable binary unit.
pub(crate) fn bytes(number: u64) -> String {
    let units = ["B", "KiB", "MiB", "GiB", "TiB"];
    let index = units.len().min(1 + (number.max(1).ilog2() / 10) as usize) - 1;
    let unit = 1_u64 << (10 * index);
    let whole = number / unit;
    let tenth = number % unit * 10 / unit;
    if index > 0 && whole < 100 {
        format!("{whole}.{tenth} {}", units[index])
    } else {
        format!("{whole} {}", units[index])
    }
}

/// A duration as days, hours, minutes and seconds.
pub(crate) fn duration(duration: Nanos) -> String {
    let seconds = duration.second();
    let clock = format!("{:02}:{:02}:{:02}", seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60);
    match seconds / 86_400 {
        0 => clock,
        days => format!("{days} d {clock}"),
    }
}

/// The time of day of a timestamp, in UTC.
pub(crate) fn clock(timestamp: Nanos) -> String {
    duration(Nanos::from_secs(timestamp.second() % 86_400))
}

/// `part` of `whole` in percent.
pub(crate) fn percent(part: u64, whole: u64) -> u64 {
    u64::try_from(u128::from(part) * 100 / u128::from(whole.max(1))).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short_and_have_their_unit() {
        assert_eq!([0, 999, 1_234_567].map(count), ["0", "999", "1,234,567"]);
        let times = [812, 8_070, 86_015, 754_000, 1_230_000, 12_000_000_000].map(time);
        assert_eq!(times, ["812 ns", "8.0 us", "86.0 us", "754 us", "1.2 ms", "12.0 s"]);
        let sizes = [0, 1_023, 1_536, 300 << 20, 5 << 40].map(bytes);
        assert_eq!(sizes, ["0 B", "1023 B", "1.5 KiB", "300 MiB", "5.0 TiB"]);
        assert_eq!(duration(Nanos::from_secs(3_661)), "01:01:01");
        assert_eq!(duration(Nanos::from_secs(2 * 86_400 + 59)), "2 d 00:00:59");
        assert_eq!([percent(1, 4), percent(5, 0)], [25, 500]);
    }
}
