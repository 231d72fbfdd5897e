//! Numbers as spreadsheets write them: with a currency, separators, an exponent or a decimal comma.

use rialto_text::decimal::DECIMALS_MAX;
use rust_decimal::Decimal;

/// Parses the option that names a decimal mark.
pub(super) fn parse_mark(text: &str) -> Result<char, String> {
    match text {
        "." => Ok('.'),
        "," => Ok(','),
        _ => Err("must be . or ,".to_owned()),
    }
}

/// The digits and marks of a number: without its currency, and without separators that are never
/// decimal marks. A sign stays, so that the number is refused.
fn bare(text: &str) -> String {
    let is_currency = |letter: char| {
        letter.is_ascii_uppercase()
            || matches!(letter, ' ' | '$' | '\u{a3}' | '\u{a5}' | '\u{20a0}'..='\u{20bf}')
            || matches!(letter, '\u{c6d0}' | '\u{ffe6}')
    };
    // One capital after a number is a magnitude, as in 1.5M.
    let capitals = text.bytes().rev().take_while(u8::is_ascii_uppercase).count();
    let text = if capitals == 1 { text } else { text.trim_matches(is_currency) };
    text.replace([' ', '\'', '\u{2019}'], "")
}

const fn other(mark: char) -> char {
    if mark == '.' { ',' } else { '.' }
}

/// The decimal mark, if the number can be read with only one of them. 1,234 can be read with both.
pub(super) fn mark_of(text: &str) -> Option<char> {
    match ['.', ','].map(|mark| parse(text, mark).is_ok()) {
        [true, false] => Some('.'),
        [false, true] => Some(','),
        _ => None,
    }
}

/// Parses a number into units of 10^-[`DECIMALS_MAX`]. Further decimals, as floating point leaves
/// them, are rounded.
pub(super) fn parse(text: &str, mark: char) -> Result<u64, String> {
    let number = bare(text);
    let scientific = number.split_once(['e', 'E']).filter(|_| !number.contains(other(mark)));
    let scientific =
        scientific.and_then(|(digits, power)| Some((digits, power.parse::<i8>().ok()?)));
    let (number, power) = scientific.unwrap_or((number.as_str(), 0));
    let (whole, fraction) = number.split_once(mark).unwrap_or((number, ""));
    let mut groups = whole.split(other(mark));
    let first = groups.next().unwrap_or_default();
    let is_grouped = first.len() == whole.len()
        || (1..=3).contains(&first.len())
            && !first.starts_with('0')
            && groups.all(|group| group.len() == 3);
    let whole = whole.replace(other(mark), "");
    let digits = [whole.as_str(), fraction].concat();
    if !is_grouped || digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(format!("is no number such as 1234{mark}50"));
    }
    let out_of_range = || "is too large or too small a number".to_owned();
    let number = Decimal::from_scientific_lossy(&format!("0{whole}.{fraction}0e{power}"));
    let mut number = number.map_err(|_| out_of_range())?;
    number.rescale(DECIMALS_MAX.into());
    number.mantissa().try_into().map_err(|_| out_of_range())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_rounded_to_units_and_those_out_of_range_are_refused() {
        for (text, units) in [
            ("1,234.5", 123_450_000_000),
            (".5", 50_000_000),
            ("1.2345E+03", 123_450_000_000),
            ("2.5e-1", 25_000_000),
            ("0.000000005", 1),
            ("5.509999999999999786837179271969944238662719726562", 551_000_000),
        ] {
            assert_eq!(parse(text, '.'), Ok(units), "{text}");
        }
        for text in ["1e12", "1e27", "1e99", "1e-99", "1_000", "-1"] {
            assert!(parse(text, '.').is_err(), "{text}");
        }
    }
}
