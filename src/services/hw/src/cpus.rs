//! Sets of processors in the kernel's two formats: lists such as `0-3,8` and masks such as
//! `00000000,0000010f`.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter, Write as _};
use std::str::FromStr;

/// Above every `CONFIG_NR_CPUS`. The limit keeps a typing error from allocating gigabytes.
const CPU_MAX: u32 = 65_535;

/// A set of logical processors, by number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Cpus(BTreeSet<u32>);

/// A text that is not a list of processors.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not a list of processors such as 2-5,8")]
pub(crate) struct NoCpus(String);

impl Cpus {
    /// Parses a mask: groups of 32 bits in hexadecimal, separated by commas, the highest first.
    pub(crate) fn from_mask(text: &str) -> Option<Self> {
        let mut cpus = BTreeSet::new();
        for (group, digits) in text.trim().rsplit(',').enumerate() {
            let bits = u32::from_str_radix(digits, 16).ok()?;
            let first = u32::try_from(group).ok()?.checked_mul(32)?;
            cpus.extend((0..32).filter(|bit| bits >> bit & 1 == 1).map(|bit| first + bit));
        }
        Some(Self(cpus))
    }

    /// Formats a mask with as many digits as `like`, a mask from the kernel. The kernel will show
    /// the new mask with the same text.
    pub(crate) fn to_mask(&self, like: &str) -> String {
        let groups = like.trim().split(',').count();
        let highest = like.trim().split(',').next().map_or(8, str::len);
        let mut text = String::new();
        for group in (0..groups).rev() {
            let first = u32::try_from(group * 32).unwrap_or(u32::MAX);
            let bits = (0..32).filter(|bit| self.0.contains(&(first + bit)));
            let bits = bits.fold(0_u32, |bits, bit| bits | 1 << bit);
            let digits = if group + 1 == groups { highest } else { 8 };
            let _ = write!(text, "{bits:0digits$x}");
            text.push_str(if group == 0 { "" } else { "," });
        }
        text
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = u32> {
        self.0.iter().copied()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn first(&self) -> Option<u32> {
        self.0.first().copied()
    }

    pub(crate) fn contains(&self, cpu: u32) -> bool {
        self.0.contains(&cpu)
    }

    pub(crate) fn contains_all(&self, others: &Self) -> bool {
        self.0.is_superset(&others.0)
    }

    /// The intersection.
    pub(crate) fn common(&self, others: &Self) -> Self {
        Self(self.0.intersection(&others.0).copied().collect())
    }

    /// The union.
    pub(crate) fn and(&self, others: &Self) -> Self {
        Self(self.0.union(&others.0).copied().collect())
    }

    /// The difference.
    pub(crate) fn without(&self, others: &Self) -> Self {
        Self(self.0.difference(&others.0).copied().collect())
    }
}

impl FromIterator<u32> for Cpus {
    fn from_iter<I: IntoIterator<Item = u32>>(cpus: I) -> Self {
        Self(cpus.into_iter().collect())
    }
}

/// Parses a list. An empty text and the kernel's `(null)` give the empty set.
impl FromStr for Cpus {
    type Err = NoCpus;

    fn from_str(text: &str) -> Result<Self, NoCpus> {
        let list = text.trim();
        let mut cpus = BTreeSet::new();
        if list.is_empty() || list == "(null)" {
            return Ok(Self(cpus));
        }
        for part in list.split(',') {
            let (from, to) = part.split_once('-').unwrap_or((part, part));
            let number = |text: &str| {
                let is_number = text.bytes().all(|digit| digit.is_ascii_digit());
                text.parse::<u32>().ok().filter(|cpu| is_number && *cpu <= CPU_MAX)
            };
            match (number(from), number(to)) {
                (Some(from), Some(to)) if from <= to => cpus.extend(from..=to),
                _ => return Err(NoCpus(text.to_owned())),
            }
        }
        Ok(Self(cpus))
    }
}

/// Formats the list as the kernel does.
impl Display for Cpus {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        let mut ranges: Vec<(u32, u32)> = Vec::new();
        for cpu in self.iter() {
            match ranges.last_mut() {
                Some((_, last)) if *last + 1 == cpu => *last = cpu,
                _ => ranges.push((cpu, cpu)),
            }
        }
        for (index, (from, last)) in ranges.iter().enumerate() {
            to.write_str(if index == 0 { "" } else { "," })?;
            if from == last { write!(to, "{from}")? } else { write!(to, "{from}-{last}")? }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read_and_written_as_the_kernel_writes_them() {
        for list in ["", "0", "0-3", "0-3,8,10-11", "0-127,256"] {
            assert_eq!(list.parse::<Cpus>().unwrap().to_string(), list);
        }
        assert!("(null)\n".parse::<Cpus>().unwrap().is_empty());
        for no_list in ["a", "3-1", "0-", "-3", "1,,2", "+1", "0-4294967295", "0x3"] {
            assert!(no_list.parse::<Cpus>().is_err(), "{no_list}");
        }
    }

    #[test]
    fn masks_keep_the_width_that_the_kernel_gives_them() {
        for (mask, list) in [
            ("3", "0-1"),
            ("ff", "0-7"),
            ("0000ffff", "0-15"),
            ("ffffffff,00000000", "32-63"),
            ("1,00000000,00000003", "0-1,64"),
        ] {
            let cpus = Cpus::from_mask(mask).unwrap();
            assert_eq!(cpus.to_string(), list);
            assert_eq!(cpus.to_mask(mask), mask);
        }
        assert_eq!(Cpus::from_mask("xyz"), None);
    }
}
