//! The check digits of ISINs and LEIs, and the rows of the registry that name firms and operators.

use crate::types::command::Put;
use crate::types::event::RowPut;
use crate::types::{FirmCode, Isin, Lei, PutAction, Table};

/// The decimal digits of a code in which `A` stands for 10 and `Z` for 35.
fn digits(code: &[u8]) -> Option<Vec<u32>> {
    let mut digits = Vec::new();
    for byte in code {
        let value = char::from(*byte).to_digit(36).filter(|_| !byte.is_ascii_lowercase())?;
        digits.extend((value > 9).then_some(value / 10).into_iter().chain([value % 10]));
    }
    Some(digits)
}

impl Isin {
    /// Checks the form, and the check digit by Luhn's algorithm.
    ///
    /// # Errors
    /// The rule that it breaks.
    pub fn check(self) -> Result<Self, &'static str> {
        let has_form =
            self.0[..2].iter().all(u8::is_ascii_uppercase) && self.0[11].is_ascii_digit();
        let digits = digits(&self.0).filter(|_| has_form);
        let digits =
            digits.ok_or("must be 2 capital letters, 9 capitals or digits, and a digit")?;
        let terms = digits.iter().rev().zip([1, 2].iter().cycle()).map(|(digit, by)| digit * by);
        let is_right = terms.map(|term| term / 10 + term % 10).sum::<u32>() % 10 == 0;
        is_right.then_some(self).ok_or("has a wrong check digit: look for a typing error")
    }
}

impl Lei {
    /// Checks the form, and the check digits by ISO 7064, MOD 97-10.
    ///
    /// # Errors
    /// The rule that it breaks.
    pub fn check(self) -> Result<Self, &'static str> {
        let digits = digits(&self.0).filter(|_| self.0[18..].iter().all(u8::is_ascii_digit));
        let digits = digits.ok_or("must be 18 capital letters or digits, and 2 digits")?;
        let is_right = digits.iter().fold(0, |rest, digit| (rest * 10 + digit) % 97) == 1;
        is_right.then_some(self).ok_or("has wrong check digits: look for a typing error")
    }
}

impl Put {
    /// Sets the LEI of a firm; a blank one removes it.
    #[must_use]
    pub fn lei(firm: FirmCode, lei: Lei) -> Self {
        Self::parts(Table::LEIS, &firm.0, PutAction::Store, Self::ANY, &lei.0)[0]
    }

    /// Names the person who gives the following commands of this session, with a note for the audit
    /// trail. What does not fit into one event is cut.
    #[must_use]
    pub fn signature(person: &str, note: &str) -> Self {
        let name = &person.as_bytes()[..person.floor_char_boundary(RowPut::DATA_BYTES)];
        let note = &note.as_bytes()[..note.floor_char_boundary(RowPut::DATA_BYTES - name.len())];
        Self::parts(Table::SIGNATURES, name, PutAction::Note, Self::ANY, note)[0]
    }
}

impl RowPut {
    /// The firm whose LEI this event sets or removes; see [`Put::lei`].
    #[must_use]
    pub fn lei(&self) -> Option<(FirmCode, Option<Lei>)> {
        let is_row = self.table() == Table::LEIS && self.action() != Some(PutAction::Note);
        let (firm, lei) = self.whole().filter(|_| is_row)?;
        let lei = lei.try_into().ok().and_then(|lei| Lei(lei).check().ok());
        Some((FirmCode(firm.try_into().ok()?), lei))
    }

    /// The person and the note of a [`Put::signature`].
    #[must_use]
    pub fn signature(&self) -> Option<[String; 2]> {
        let both = <[_; 2]>::from(self.whole().filter(|_| self.table() == Table::SIGNATURES)?);
        Some(both.map(|text| String::from_utf8_lossy(text).replace(char::is_control, " ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_codes_pass_and_any_other_digit_in_them_fails() {
        let passes = |code: &str| match Isin::new(code) {
            Some(isin) => isin.check().is_ok(),
            None => Lei::new(code).unwrap().check().is_ok(),
        };
        for code in ["US0378331005", "KR7005930003", "AU0000XVGZA3", "506700GE1G29325QX363"] {
            assert!(passes(code) && !passes(&code.to_lowercase()) && !passes(&code[1..]), "{code}");
            for (at, right) in code.char_indices().filter(|it| it.1.is_ascii_digit()) {
                for wrong in ('0'..='9').filter(|it| *it != right) {
                    assert!(!passes(&format!("{}{wrong}{}", &code[..at], &code[at + 1..])));
                }
            }
        }
    }
}
