//! The plan for a host: settings to change, kernel parameters to add, and manual steps.

use std::fmt::Write as _;

use serde::Serialize;

use crate::change::{Change, Place};
use crate::checks::{Judged, Status};
use crate::host::Host;

/// The steps that fix the findings of checks.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Plan {
    pub(crate) changes: Vec<Step>,
    /// Parameters to add to the kernel's command line.
    pub(crate) boot: Vec<String>,
    by_hand: Vec<ByHand>,
}

/// A change with the present value of the setting.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Step {
    pub(crate) check: &'static str,
    #[serde(flatten)]
    pub(crate) change: Change,
    pub(crate) before: String,
}

#[derive(Debug, Serialize)]
struct ByHand {
    check: &'static str,
    what: String,
}

impl Plan {
    /// Plans for checks that warn or fail and, if the checks were `named`, also for those with
    /// information.
    pub(crate) fn new(host: &Host, judged: &[Judged], named: bool) -> Self {
        let mut plan = Self::default();
        for judged in judged {
            let Ok(finding) = &judged.finding else { continue };
            if judged.status < Status::Info || (judged.status == Status::Info && !named) {
                continue;
            }
            let check = judged.check.id;
            for change in &finding.changes {
                let is_new = !plan.changes.iter().any(|step| step.change.place == change.place);
                // A setting that cannot be read cannot be restored.
                if let (true, Ok(before)) = (is_new, change.place.value(host)) {
                    plan.changes.push(Step { check, change: change.clone(), before });
                }
            }
            for parameter in &finding.boot {
                if !plan.boot.contains(parameter) {
                    plan.boot.push(parameter.clone());
                }
            }
            let by_hand = finding.by_hand.iter().cloned();
            plan.by_hand.extend(by_hand.map(|what| ByHand { check, what }));
        }
        plan
    }

    /// The manual steps of a check.
    pub(crate) fn by_hand(&self, check: &str) -> impl Iterator<Item = &str> {
        self.by_hand.iter().filter(move |step| step.check == check).map(|step| step.what.as_str())
    }

    /// Formats the plan as text.
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        let width =
            |ids: &mut dyn Iterator<Item = &str>| ids.map(str::len).max().unwrap_or_default();
        if !self.changes.is_empty() {
            text.push_str("rialto hw apply changes:\n");
        }
        let ids = width(&mut self.changes.iter().map(|step| step.check));
        for step in &self.changes {
            let Step { check, change, before } = step;
            let _ =
                writeln!(text, "  {check:ids$}  {}: {before} -> {}", change.place, change.value);
        }
        if !self.boot.is_empty() {
            text.push_str("\nadd to the kernel's command line, then reboot:\n  ");
            text.push_str(&self.boot.join(" "));
            text.push('\n');
        }
        if !self.by_hand.is_empty() {
            text.push_str("\nmanual steps:\n");
        }
        let ids = width(&mut self.by_hand.iter().map(|step| step.check));
        for ByHand { check, what } in &self.by_hand {
            let _ = writeln!(text, "  {check:ids$}  {what}");
        }
        if text.is_empty() {
            text.push_str("nothing to do\n");
        }
        text.trim_start().trim_end().to_owned()
    }

    /// Formats the changes below `/proc/sys` as a file for `/etc/sysctl.d`.
    pub(crate) fn sysctl(&self) -> String {
        let mut text = "# Settings for Rialto, from rialto hw plan --format sysctl.".to_owned();
        for Step { change, .. } in &self.changes {
            if let Some(key) = sysctl_key(&change.place) {
                let _ = write!(text, "\n{key} = {}", change.value);
            }
        }
        text
    }

    /// Formats the changes as a unit for systemd, for hosts without this program.
    pub(crate) fn unit(&self) -> String {
        let mut text = "# Settings for Rialto, from rialto hw apply --emit-systemd.\n[Unit]\n\
                        Description=Host settings for Rialto\nBefore=rialto.service\n\n[Service]\n\
                        Type=oneshot\nRemainAfterExit=yes\n"
            .to_owned();
        // `-`: a setting that the kernel refuses does not stop the others.
        let run = |command: &str| format!("-/bin/sh -c {}", quoted_for_systemd(command));
        for Step { change, .. } in &self.changes {
            let _ = writeln!(text, "ExecStart={}", run(&change.command()));
        }
        for Step { change, before, .. } in self.changes.iter().rev() {
            let back = Change { place: change.place.clone(), value: before.clone() };
            let _ = writeln!(text, "ExecStop={}", run(&back.command()));
        }
        text + "\n[Install]\nWantedBy=multi-user.target"
    }

    /// Formats the kernel parameters as a file for `/etc/default/grub.d`.
    pub(crate) fn grub(&self) -> String {
        let mut text =
            "# Kernel parameters for Rialto, from rialto hw plan --format grub. Run update-grub, \
             then reboot."
                .to_owned();
        if !self.boot.is_empty() {
            let parameters = self.boot.join(" ");
            let _ = write!(text, "\nGRUB_CMDLINE_LINUX=\"$GRUB_CMDLINE_LINUX {parameters}\"");
        }
        text
    }

    /// Formats the changes as a shell script, with the commands that restore the values in
    /// comments.
    pub(crate) fn script(&self) -> String {
        let mut text =
            "#!/bin/sh\n# Tunes this host for Rialto until the next boot. Run as root.\n"
                .to_owned();
        for Step { check, change, before } in &self.changes {
            let back = Change { place: change.place.clone(), value: before.clone() };
            let _ = writeln!(text, "{}  # {check}; undo: {}", change.command(), back.command());
        }
        if !self.boot.is_empty() {
            let _ = writeln!(text, "# Add to the kernel's command line: {}", self.boot.join(" "));
        }
        text.trim_end().to_owned()
    }
}

/// The key in `sysctl.d` of a file below `/proc/sys`. If a name contains a dot, slashes separate
/// the names.
fn sysctl_key(place: &Place) -> Option<String> {
    let Place::File(path) = place else { return None };
    let key = path.strip_prefix("/proc/sys/")?;
    Some(if key.contains('.') { key.to_owned() } else { key.replace('/', ".") })
}

/// Quotes a word for a command line of systemd, which replaces `%` and `$`.
fn quoted_for_systemd(word: &str) -> String {
    let word = word.replace('\\', r"\\").replace('"', r#"\""#);
    format!("\"{}\"", word.replace('%', "%%").replace('$', "$$"))
}

/// Explains a refusal whose error code says little.
pub(crate) fn hint(place: &Place) -> &'static str {
    match place {
        Place::File(path) if path.starts_with("/proc/irq/") => {
            "; the kernel manages this interrupt: only isolcpus=managed_irq moves it"
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sysctl_keys_use_slashes_if_a_name_contains_a_dot() {
        let key = |path: &str| sysctl_key(&Place::File(path.to_owned()));
        assert_eq!(key("/proc/sys/vm/swappiness").as_deref(), Some("vm.swappiness"));
        let vlan = key("/proc/sys/net/ipv4/conf/eth1.100/rp_filter");
        assert_eq!(vlan.as_deref(), Some("net/ipv4/conf/eth1.100/rp_filter"));
        assert_eq!(key("/sys/kernel/mm/ksm/run"), None);
    }
}
