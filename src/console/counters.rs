//! The meaning of each counter. The page of the documentation that lists them is read here too, so
//! the page, `rialto stat --describe` and the metrics for Prometheus say the same.

const PAGE: &str = include_str!("../../docs/reference/counters.md");

/// How a value changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A counter: it rises from 0 since the start of the node.
    Rises,
    /// A gauge: a current value, which may fall.
    Now,
}

/// The explanation of a counter, or of several that differ in one word of their names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Meaning {
    /// The name. A word in capitals, such as `GATEWAY`, stands for one of several names.
    pub name: &'static str,
    /// How the value changes.
    pub kind: Kind,
    /// The description of the value.
    pub text: String,
}

/// A counter of a node with its explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explained<'a> {
    /// The explanation.
    pub meaning: &'a Meaning,
    /// The word in capitals in the explanation's name, and what this counter has in its place.
    pub word: Option<(&'static str, &'static str)>,
    /// The number of the shard that has this counter, if there are several.
    pub shard: Option<u8>,
}

/// The explanations of all counters.
#[derive(Debug)]
pub struct Meanings {
    /// Words in capitals, each with the names that it stands for.
    words: Vec<(&'static str, Vec<&'static str>)>,
    rows: Vec<Meaning>,
}

impl Default for Meanings {
    fn default() -> Self {
        Self::new()
    }
}

impl Meanings {
    /// Reads the explanations.
    #[must_use]
    pub fn new() -> Self {
        let (mut words, mut rows): (Vec<(_, Vec<_>)>, Vec<_>) = (Vec::new(), Vec::new());
        for line in PAGE.lines().filter(|line| line.starts_with("| `")) {
            let cells: Vec<_> = line.trim_matches('|').split(" | ").map(str::trim).collect();
            match cells[..] {
                [word, names] => {
                    let names = quoted(names).flat_map(|name| {
                        let known = words.iter().find(|(known, _)| *known == name);
                        known.map_or_else(|| vec![name], |(_, names)| names.clone())
                    });
                    let names = names.collect();
                    words.extend(quoted(word).next().map(|word| (word, names)));
                }
                [name, kind, text] => {
                    let kind = if kind == "now" { Kind::Now } else { Kind::Rises };
                    rows.extend(quoted(name).map(|name| Meaning { name, kind, text: plain(text) }));
                }
                _ => {}
            }
        }
        Self { words, rows }
    }

    /// All explanations, in the order of the documentation.
    #[must_use]
    pub fn all(&self) -> &[Meaning] {
        &self.rows
    }

    /// The explanation of the counter `name`; `None` if this program does not know it.
    #[must_use]
    pub fn of(&self, name: &str) -> Option<Explained<'_>> {
        let is_shard = |part: &&str| part.bytes().all(|byte| byte.is_ascii_digit());
        let shard = name.split('.').find(is_shard).and_then(|shard| shard.parse().ok());
        let name: Vec<_> = name.split('.').filter(|part| !is_shard(part)).collect();
        let name = name.join(".");
        self.rows.iter().find_map(|meaning| {
            if meaning.name == name {
                return Some(Explained { meaning, word: None, shard });
            }
            let word = Some(self.word_in(meaning.name, &name)?);
            Some(Explained { meaning, word, shard })
        })
    }

    /// The word in capitals of `pattern`, and what `name` has in its place; `None` if the pattern
    /// does not stand for the name.
    fn word_in(&self, pattern: &str, name: &str) -> Option<(&'static str, &'static str)> {
        let (before, rest) =
            pattern.split_at(pattern.bytes().position(|it| it.is_ascii_uppercase())?);
        let name = name.strip_prefix(before)?;
        self.words.iter().find_map(|(word, names)| {
            let middle = name.strip_suffix(rest.strip_prefix(word)?)?;
            Some((*word, *names.iter().find(|known| **known == middle)?))
        })
    }
}

/// The parts of a text in backticks.
fn quoted(text: &'static str) -> impl Iterator<Item = &'static str> {
    text.split('`').skip(1).step_by(2)
}

/// A text without the marks of Markdown: of a link only the text is left.
fn plain(text: &str) -> String {
    let mut parts = text.split("](");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        plain.push_str(part.split_once(')').map_or(part, |(_, rest)| rest));
    }
    plain.replace(['`', '['], "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_is_explained_whatever_its_gateway_and_shard() {
        let meanings = Meanings::new();
        for (name, word, shard) in [
            ("engine.commands", None, None),
            ("order_entry.logins", Some(("GATEWAY", "order_entry")), None),
            ("order_entry.3.logins", Some(("GATEWAY", "order_entry")), Some(3)),
            ("order_entry.1.kernel.opened", Some(("GATEWAY", "order_entry")), Some(1)),
            ("order_entry.stack.arp", None, None),
            ("thread.order_entry.2.late", Some(("THREAD", "order_entry")), Some(2)),
            ("latency.software.commit_p99_ns", Some(("STEP", "commit")), None),
        ] {
            let explained = meanings.of(name).unwrap_or_else(|| panic!("{name}"));
            assert_eq!((explained.word, explained.shard), (word, shard), "{name}");
        }
        assert_eq!(meanings.of("order_entry.nothing"), None);
        assert_eq!(meanings.of("elsewhere.logins"), None);
    }

    #[test]
    fn explanations_are_plain_text_and_names_are_unique() {
        let meanings = Meanings::new();
        for (place, meaning) in meanings.all().iter().enumerate() {
            let Meaning { name, text, .. } = meaning;
            assert!(!text.is_empty() && !text.contains(['[', '`', '|']), "{name}: {text}");
            assert!(meanings.all()[..place].iter().all(|other| other.name != *name), "{name}");
        }
        let access = meanings.of("access.changes").unwrap();
        assert_eq!(access.meaning.text, "changes of the access file that were applied");
        assert_eq!(access.meaning.kind, Kind::Rises);
    }
}
