//! Compact formatting of numbers, sizes and times.

use rialto_protocol::types::Nanos;

/// An integer with thousands separators.
pub(crate) fn count(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A latency in a suitable unit, with one decimal below 100: `8.1 us`, `754 us`.
pub(crate) fn time(nanos: u64) -> String {
    let (unit, name) = match nanos {
        0..1_000 => return format!("{nanos} ns"),
        1_000..1_000_000 => (1_000, "us"),
        1_000_000..1_000_000_000 => (1_000_000, "ms"),
        _ => (1_000_000_000, "s"),
    };
    let (whole, tenth) = (nanos / unit, nanos % unit * 10 / unit);
    if whole < 100 { format!("{whole}.{tenth} {name}") } else { format!("{} {name}", count(whole)) }
}

/// A size in a suitable binary unit.
pub(crate) fn bytes(number: u64) -> String {
    let units = ["B", "KiB", "MiB", "GiB", "TiB"];
    let index = units.len().min(1 + (number.max(1).ilog2() / 10) as usize) - 1;
    let unit = 1_u64 << (10 * index);
    let (whole, tenth) = (number / unit, number % unit * 10 / unit);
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
