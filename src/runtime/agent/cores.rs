//! The CPU cores of this machine.

use std::fs;

/// The kernel's list of cores that are online.
const ONLINE: &str = "/sys/devices/system/cpu/online";

/// The numbers of all cores in ascending order, including isolated ones (`isolcpus`). Empty if the
/// kernel's list cannot be read.
#[must_use]
pub fn cores() -> Vec<usize> {
    fs::read_to_string(ONLINE).ok().and_then(|list| parse(list.trim())).unwrap_or_default()
}

/// Reads a list such as `0-3,8`.
fn parse(list: &str) -> Option<Vec<usize>> {
    let mut cores = Vec::new();
    for part in list.split(',') {
        let (from, to) = part.split_once('-').unwrap_or((part, part));
        cores.extend(from.parse::<usize>().ok()?..=to.parse().ok()?);
    }
    Some(cores)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_lists_of_cores_are_read() {
        assert_eq!(parse("0"), Some(vec![0]));
        assert_eq!(parse("0-2,8,10-11"), Some(vec![0, 1, 2, 8, 10, 11]));
        assert_eq!(parse(""), None);
        assert!(!cores().is_empty());
    }
}
