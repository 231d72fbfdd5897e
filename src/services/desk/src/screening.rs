//! Warnings for the officer who reads a KYC application: an impossible age, an unanswered question,
//! another application of the same person.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};

use rialto_protocol::types::Date;
use serde_json::{Map, Value};

const ADULT: u32 = 18;
const AGE_MAX: u32 = 115;
/// The fields by which two applications are of one person.
const IDENTITIES: [(&str, &[&str]); 3] = [
    ("name and date of birth", &["name", "birthDate"]),
    ("e-mail address", &["email"]),
    ("tax id", &["taxId"]),
];

/// Keyed hashes of each application's identities, so that each is decrypted once. They are in no
/// file.
#[derive(Debug, Default)]
pub(crate) struct Screening {
    hasher: RandomState,
    pub(crate) known: HashMap<u64, [Option<u64>; 3]>,
}

impl Screening {
    pub(crate) fn learn(&mut self, application: u64, personal: &Map<String, Value>) {
        let plain = |field: &&str| {
            let text = personal.get(*field)?.as_str()?.to_lowercase();
            let mut words: Vec<_> = text.split(|it: char| !it.is_alphanumeric()).collect();
            if *field == "name" {
                words.sort_unstable();
            }
            Some(words.concat())
        };
        let hashes = IDENTITIES.map(|(_, fields)| {
            Some(self.hasher.hash_one(fields.iter().map(plain).collect::<Option<Vec<_>>>()?))
        });
        self.known.insert(application, hashes);
    }

    pub(crate) fn warnings(
        &self,
        application: u64,
        personal: &Map<String, Value>,
        today: Date,
    ) -> Vec<String> {
        let mut warnings = Vec::new();
        let born =
            personal.get("birthDate").and_then(|it| it.as_str()?.replace('-', "").parse().ok());
        match born.map(|born| today.number().saturating_sub(born) / 10_000) {
            Some(age) if age < ADULT => {
                warnings.push(format!("the applicant is a minor, aged {age}"));
            }
            Some(age) if age > AGE_MAX => {
                warnings.push(format!("an age of {age} is hardly possible"));
            }
            _ => {}
        }
        match personal.get("politicallyExposed").and_then(Value::as_bool) {
            None => {
                warnings.push("the question on political exposure (PEP) is unanswered".to_owned());
            }
            Some(true) => warnings.push("the applicant is politically exposed (PEP)".to_owned()),
            Some(false) => {}
        }
        let own = self.known.get(&application).copied().unwrap_or_default();
        for (at, (name, _)) in IDENTITIES.iter().enumerate().filter(|(at, _)| own[*at].is_some()) {
            let same =
                self.known.iter().filter(|(other, it)| **other != application && it[at] == own[at]);
            let mut others: Vec<_> = same.map(|(other, _)| *other).collect();
            others.sort_unstable();
            warnings.extend(
                others
                    .iter()
                    .take(10)
                    .map(|other| format!("application {other} has the same {name}")),
            );
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ages_silence_and_a_second_application_are_named() {
        let people = [
            json!({"name": "Ada King", "birthDate": "2008-12-28", "politicallyExposed": false}),
            json!({"name": "KING, Ada", "birthDate": "2008-12-28", "politicallyExposed": null}),
            json!({"name": "Ada King", "birthDate": "2008-12-29", "politicallyExposed": false}),
            json!({"name": "Ada King", "birthDate": "1900-01-01", "politicallyExposed": false}),
        ];
        let (mut screening, today) = (Screening::default(), "2026-12-28".parse().unwrap());
        let warnings = (1..).zip(&people).map(|(number, it)| {
            screening.learn(number, it.as_object().unwrap());
            screening.warnings(number, it.as_object().unwrap(), today)
        });
        let second = [
            "the question on political exposure (PEP) is unanswered",
            "application 1 has the same name and date of birth",
        ];
        let expected = [
            &[][..],
            &second,
            &["the applicant is a minor, aged 17"],
            &["an age of 126 is hardly possible"],
        ];
        assert_eq!(warnings.collect::<Vec<_>>(), expected);
    }
}
