//! The forms of an applicant's date of birth, e-mail address, phone, postal code and countries.

use email_address::{EmailAddress, Options};
use jiff::civil;
use rialto_protocol::types::{Date, Nanos};

/// The 249 codes of ISO 3166-1 alpha-2, and XK, which is in common use for Kosovo.
const COUNTRIES: &str = "\
    AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR \
    BS BT BV BW BY BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ \
    EC EE EG EH ER ES ET FI FJ FK FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW \
    GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP KE KG KH KI KM KN KP KR KW KY \
    KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP MQ MR MS MT MU MV \
    MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM PN PR PS PT PW PY \
    QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF TG \
    TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS XK YE YT ZA \
    ZM ZW";

/// No time zone is further ahead of UTC.
const ZONE_AHEAD_MAX: Nanos = Nanos::from_secs(14 * 3_600);

pub(super) fn is_country(text: &str) -> bool {
    COUNTRIES.split(' ').any(|code| code == text)
}

/// Whether `text` is a day of the calendar as YYYY-MM-DD, from 1900 to the day of `now`.
pub(super) fn is_birth_date(text: &str, now: Nanos) -> bool {
    // The parser takes other forms of ISO 8601, too. In this form dates sort as their texts do.
    let is_date = text.parse::<civil::Date>().is_ok_and(|date| date.to_string() == text);
    let today = Date::of(now.after(ZONE_AHEAD_MAX)).to_string();
    is_date && ("1900-01-01"..=&*today).contains(&text)
}

/// Whether `text` is a bare address of RFC 5322, with a domain of at least two labels.
pub(super) fn is_email(text: &str) -> bool {
    let options = Options::default().with_required_tld();
    let options = options.without_display_text().without_domain_literal();
    EmailAddress::parse_with_options(text, options).is_ok()
}

/// Whether `text` has only letters, digits, spaces and hyphens, as postal codes everywhere do.
pub(super) fn is_postal_code(text: &str) -> bool {
    text.chars().any(char::is_alphanumeric)
        && text.chars().all(|letter| letter.is_alphanumeric() || matches!(letter, ' ' | '-'))
}

/// Whether `text` has enough digits for a phone number. Its other signs vary too much to check.
pub(super) fn is_phone(text: &str) -> bool {
    text.chars().filter(|sign| sign.is_numeric()).count() >= 4
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_of_birth_is_in_the_calendar_and_not_in_the_future() {
        // 2026-01-15 00:00 UTC.
        let now = Nanos::from_secs(1_768_435_200);
        for text in ["1900-01-01", "1969-12-31", "2000-02-29", "2026-01-15"] {
            assert!(is_birth_date(text, now), "{text}");
        }
        let impossible = ["1899-12-31", "1900-02-29", "1985-02-31", "1985-04-31", "2026-01-16"];
        for text in impossible.into_iter().chain(["19851210", "1985-12-10T00:00", "1985-1-1", ""]) {
            assert!(!is_birth_date(text, now), "{text}");
        }
    }

    #[test]
    fn addresses_and_countries_are_possible_ones() {
        for text in ["a@example.com", "o'neil+tax@mail.example.org", "zo\u{eb}@b\u{fc}cher.example"]
        {
            assert!(is_email(text), "{text}");
        }
        for text in ["ada", "@@@", "a@b", "a b@example.com", "a@example..com", "A <a@example.com>"]
        {
            assert!(!is_email(text), "{text}");
        }
        assert_eq!(COUNTRIES.split(' ').filter(|code| code.len() == 2).count(), 250);
        let countries = ["AD", "GB", "ZW", "UK", "ZZ", "gb", "D A", ""].map(is_country);
        assert_eq!(countries, [true, true, true, false, false, false, false, false]);
        let codes = ["SW1Y 4JH", "100-0001", "-", "1;2"].map(is_postal_code);
        assert_eq!(codes, [true, true, false, false]);
    }
}
