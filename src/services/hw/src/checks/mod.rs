//! The checks. Each is an entry of a table with its description and the function that judges the
//! host.

mod cards;
mod cores;
mod interrupts;
mod kernel;
mod memory;
mod network;
mod vfio;

use std::fmt::Display;

pub(crate) use interrupts::is_in_every_interrupt;
pub(crate) use vfio::works_without_iommu;

use crate::change::{Change, chosen};
use crate::host::{Host, Unread};
use crate::nic::Nic;
use crate::target::{Role, Target};

/// A check. `rialto hw explain` prints its texts.
#[derive(Debug)]
pub(crate) struct Check {
    pub(crate) id: &'static str,
    pub(crate) weight: Weight,
    /// Files and commands that the check reads, with `*` and `{a,b}` as in a shell.
    pub(crate) reads: &'static str,
    /// The recommended value.
    pub(crate) wants: &'static str,
    /// Effect of other values.
    pub(crate) why: &'static str,
    /// Drawbacks of the recommended value.
    pub(crate) cost: &'static str,
    pub(crate) judge: fn(&Host, &Target) -> Result<Finding, Skip>,
}

/// Importance of a check for a host whose node can lead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Weight {
    /// The host is unfit for trading: the node does not start, loses data, or is interrupted
    /// constantly.
    Fail,
    /// Latency suffers.
    Warn,
    /// Minor or a matter of choice.
    Info,
}

/// Result of a check, in ascending order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Status {
    Pass,
    Skip,
    Info,
    Warn,
    Fail,
}

/// The result of a check.
#[derive(Debug, Default)]
pub(crate) struct Finding {
    /// Present values.
    pub(crate) now: Vec<String>,
    /// The recommended value, if it is more specific than [`Check::wants`].
    pub(crate) wanted: Option<String>,
    pub(crate) is_wrong: bool,
    /// Whether the problem is only a warning, whatever the weight of its check.
    pub(crate) is_mild: bool,
    /// Changes of settings that fix the problem until the next boot.
    pub(crate) changes: Vec<Change>,
    /// Parameters for the kernel's command line that fix the problem.
    pub(crate) boot: Vec<String>,
    /// Steps that `apply` does not take.
    pub(crate) by_hand: Vec<String>,
}

/// Why a check was skipped.
#[derive(Debug, Clone)]
pub(crate) struct Skip(pub(crate) String);

impl From<Unread> for Skip {
    fn from(why: Unread) -> Self {
        Self(why.to_string())
    }
}

/// A check with its result.
#[derive(Debug)]
pub(crate) struct Judged {
    pub(crate) check: &'static Check,
    pub(crate) status: Status,
    pub(crate) finding: Result<Finding, Skip>,
}

/// All checks, in the order in which they are shown and fixed.
pub(crate) fn all() -> impl Iterator<Item = &'static Check> {
    let groups = [
        memory::CHECKS,
        cores::CHECKS,
        interrupts::CHECKS,
        kernel::CHECKS,
        vfio::CHECKS,
        cards::CHECKS,
        network::CHECKS,
    ];
    groups.into_iter().flatten()
}

impl Check {
    pub(crate) fn judge(&'static self, host: &Host, target: &Target) -> Judged {
        let finding = (self.judge)(host, target);
        let status = match &finding {
            Err(_) => Status::Skip,
            Ok(finding) if !finding.is_wrong => Status::Pass,
            Ok(finding) if finding.is_mild => Status::Warn,
            Ok(_) => self.weight.status(target.role),
        };
        Judged { check: self, status, finding }
    }
}

impl Weight {
    /// The status of a failed check for a role.
    fn status(self, role: Role) -> Status {
        match (self, role) {
            (Self::Fail, Role::Gateway | Role::Backup) => Status::Fail,
            (Self::Fail, Role::Lab) | (Self::Warn, Role::Gateway) => Status::Warn,
            _ => Status::Info,
        }
    }
}

impl Finding {
    /// A finding without a problem.
    pub(crate) fn good(now: impl Display) -> Self {
        Self { now: vec![now.to_string()], ..Self::default() }
    }

    /// A finding with a problem.
    pub(crate) fn wrong(now: impl Display) -> Self {
        Self { is_wrong: true, ..Self::good(now) }
    }

    /// A finding that is a problem unless `is_good`.
    pub(crate) fn judged(is_good: bool, now: impl Display) -> Self {
        if is_good { Self::good(now) } else { Self::wrong(now) }
    }

    pub(crate) fn wanted(mut self, wanted: impl Display) -> Self {
        self.wanted = Some(wanted.to_string());
        self
    }

    /// Adds a fix. Has no effect without a problem, like `boot` and `by_hand`.
    pub(crate) fn change(mut self, change: Change) -> Self {
        self.changes.extend(self.is_wrong.then_some(change));
        self
    }

    /// Adds changes of a card's settings, or the command for them if `apply` must not change the
    /// card.
    fn change_card(self, card: &Nic, changes: Vec<Change>) -> Self {
        match card.hands_off() {
            None => changes.into_iter().fold(self, Self::change),
            Some(why) if !changes.is_empty() => {
                self.by_hand(format!("{}  # {why}", Change::command_of(&changes)))
            }
            Some(_) => self,
        }
    }

    pub(crate) fn boot(mut self, parameter: impl Display) -> Self {
        self.boot.extend(self.is_wrong.then(|| parameter.to_string()));
        self
    }

    pub(crate) fn by_hand(mut self, what: impl Display) -> Self {
        self.by_hand.extend(self.is_wrong.then(|| what.to_string()));
        self
    }

    /// Combines two findings of the same check.
    pub(crate) fn and(mut self, other: Self) -> Self {
        self.now.extend(other.now);
        // The recommendation for a problem comes first.
        let is_news = other.is_wrong && !self.is_wrong;
        self.wanted = if is_news { other.wanted } else { self.wanted.or(other.wanted) };
        self.is_mild = if is_news {
            other.is_mild
        } else {
            self.is_mild && (other.is_mild || !other.is_wrong)
        };
        self.is_wrong |= other.is_wrong;
        self.changes.extend(other.changes);
        self.boot.extend(other.boot);
        for step in other.by_hand {
            if !self.by_hand.contains(&step) {
                self.by_hand.push(step);
            }
        }
        self
    }
}

/// Judges a file that should contain the value `good`.
fn file(host: &Host, path: &str, good: &str) -> Result<Finding, Skip> {
    let text = host.read(path)?;
    let now = chosen(&text);
    Ok(Finding::judged(now == good, now).change(Change::file(path, good)))
}

/// The value of a parameter on the kernel's command line. The last occurrence applies.
fn parameter(host: &Host, name: &str) -> Result<Option<String>, Unread> {
    let line = host.read("/proc/cmdline")?;
    let value = |word: &str| word.strip_prefix(name)?.strip_prefix('=').map(str::to_owned);
    Ok(line.split_whitespace().rev().find_map(value))
}

/// A soft limit of this process; `None` for unlimited.
fn limit(host: &Host, name: &str) -> Result<Option<u64>, Skip> {
    let limits = host.read("/proc/self/limits")?;
    let line = limits.lines().find_map(|line| line.strip_prefix(name));
    let value = line.and_then(|line| line.split_whitespace().next()).unwrap_or("missing");
    let number = || value.parse().map_err(|_| Skip(format!("/proc/self/limits: {name} {value}")));
    if value == "unlimited" { Ok(None) } else { number().map(Some) }
}

/// The reason to skip a check that depends on the node's file.
fn no_config() -> Skip {
    Skip("needs the node's file: use --config".to_owned())
}
