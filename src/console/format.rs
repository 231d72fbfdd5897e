//! Numbers and latencies for people.

/// An integer with thousands separators.
#[must_use]
pub fn count(number: u64) -> String {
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
#[must_use]
pub fn time(nanos: u64) -> String {
    let (unit, name) = match nanos {
        0..1_000 => return format!("{nanos} ns"),
        1_000..1_000_000 => (1_000, "us"),
        1_000_000..1_000_000_000 => (1_000_000, "ms"),
        _ => (1_000_000_000, "s"),
    };
    let whole = nanos / unit;
    let tenth = nanos % unit * 10 / unit;
    if whole < 100 { format!("{whole}.{tenth} {name}") } else { format!("{} {name}", count(whole)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_are_separated_by_commas() {
        assert_eq!([count(0), count(999), count(1_004_067)], ["0", "999", "1,004,067"]);
    }
}
