//! systemd accepts the services of `hwconfig/systemd` and the unit that `rialto hw apply
//! --emit-systemd` prints, and rates them as well protected.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::{fixtures, repository};

/// The exposure that `systemd-analyze security` reports at most, from 0 (protected) to 100. The
/// node opens network cards, and `rialto-hw` changes the kernel's settings.
const EXPOSURE_MAX: &[(&str, u32)] = &[
    ("rialto-api.service", 25),
    ("rialto-fix.service", 25),
    ("rialto-hw.service", 50),
    ("rialto-metrics.service", 25),
    ("rialto-observe.service", 25),
    ("rialto-reporter.service", 25),
    ("rialto.service", 30),
];

fn analyze(arguments: &[&str], unit: &Path) -> (bool, String) {
    let output = Command::new("systemd-analyze").args(arguments).arg(unit).output();
    let output = output.expect("systemd-analyze is missing: run make setup-test");
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.success(), said)
}

#[test]
fn systemd_accepts_every_unit() {
    let units = fs::read_dir(repository("hwconfig/systemd")).unwrap();
    let printed = fixtures().join("expected/apply.service");
    for unit in units.map(|unit| unit.unwrap().path()).chain([printed]) {
        let (_, said) = analyze(&["verify", "--man=no"], &unit);
        // The programs are not installed here.
        let is_harmless = |line: &&str| {
            line.contains("Command rialto") && line.ends_with("No such file or directory")
        };
        let errors: Vec<_> = said.lines().filter(|line| !is_harmless(line)).collect();
        assert!(errors.is_empty(), "{}: {errors:?}", unit.display());
    }
}

#[test]
fn services_have_no_more_rights_than_they_need() {
    let directory = repository("hwconfig/systemd");
    assert_eq!(fs::read_dir(&directory).unwrap().count(), EXPOSURE_MAX.len());
    for (unit, max) in EXPOSURE_MAX {
        let threshold = format!("--threshold={max}");
        let arguments = ["security", "--offline=yes", "--no-pager", &threshold];
        let (is_below, said) = analyze(&arguments, &directory.join(unit));
        let open: Vec<_> = said.lines().filter(|line| !line.starts_with('\u{2713}')).collect();
        assert!(is_below, "{}", open.join("\n"));
    }
}
