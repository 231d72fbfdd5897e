//! Tests `rialto archive` and `rialto report` as far as this program does them: it starts the
//! programs `rialto-archive` and `rialto-reporter` beside it. So does `rialto help`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Output};

use rialto_harness::Scratch;

/// A directory with `rialto` in it and nothing else.
struct Installed(Scratch);

impl Installed {
    fn new() -> Self {
        let directory = Scratch::on_disk();
        fs::hard_link(env!("CARGO_BIN_EXE_rialto"), directory.join("rialto")).unwrap();
        Self(directory)
    }

    /// Adds a program that prints its arguments and ends with this status.
    fn add(&self, program: &str, status: u8) {
        let path = self.0.join(program);
        fs::write(&path, format!("#!/bin/sh\necho \"$#: $*\"\nexit {status}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn run(&self, command: &str, arguments: &[&str]) -> Output {
        Command::new(self.0.join("rialto")).arg(command).args(arguments).output().unwrap()
    }
}

#[test]
fn missing_archiver_is_reported_with_the_command_to_build_it() {
    let installed = Installed::new();
    for arguments in [&["eod", "/nowhere", "--logs", "/nowhere"][..], &["--help"], &[]] {
        let Output { status, stderr, .. } = installed.run("archive", arguments);
        let said = String::from_utf8(stderr).unwrap();
        assert_eq!(status.code(), Some(1), "{said}");
        assert!(said.contains("/rialto-archive: not found"), "{said}");
        assert!(said.contains("cargo build --release --package rialto-archive"), "{said}");
    }
}

#[test]
fn archiver_runs_with_the_same_arguments_and_exit_status() {
    let installed = Installed::new();
    installed.add("rialto-archive", 7);
    for (arguments, said) in [
        (&["eod", "/a b", "--logs", "/c"][..], "4: eod /a b --logs /c\n"),
        (&["--help"], "1: --help\n"),
        (&["verify", "-x", "--", "y"], "4: verify -x -- y\n"),
        (&[], "0: \n"),
    ] {
        let Output { status, stdout, .. } = installed.run("archive", arguments);
        assert_eq!(String::from_utf8(stdout).unwrap(), said);
        assert_eq!(status.code(), Some(7));
    }
}

#[test]
fn the_reporter_is_found_beside_this_program_too() {
    let installed = Installed::new();
    let report = |arguments: &[&str]| installed.run("report", arguments);
    let Output { status, stderr, .. } = report(&["trades", "--database", "/nowhere"]);
    let said = String::from_utf8(stderr).unwrap();
    assert_eq!(status.code(), Some(1), "{said}");
    assert!(said.contains("/rialto-reporter: not there"), "{said}");
    assert!(said.contains("cargo build --release --package rialto-reporter"), "{said}");
    installed.add("rialto-reporter", 2);
    let Output { status, stdout, .. } = report(&["reconcile", "--logs", "/a b"]);
    assert_eq!(String::from_utf8(stdout).unwrap(), "3: reconcile --logs /a b\n");
    assert_eq!(status.code(), Some(2));
}

#[test]
fn help_comes_from_the_program_that_has_the_command() {
    let installed = Installed::new();
    let said = |first: &str, words: &[&str]| {
        let Output { status, stdout, .. } = installed.run(first, words);
        assert!(status.success(), "{first} {words:?}");
        String::from_utf8(stdout).unwrap()
    };
    installed.add("rialto-venue", 0);
    for command in ["init", "join", "backup", "restore", "migrate", "key"] {
        assert_eq!(said("help", &[command]), format!("2: {command} --help\n"));
    }
    for command in ["api", "archive", "bench", "desk", "fix", "hw", "metrics", "report", "top"] {
        installed.add(&format!("rialto-{command}").replace("report", "reporter"), 0);
        assert_eq!(said("help", &[command]), "1: --help\n");
    }
    assert_eq!(said("--log-format=json", &["help", "hw", "nic", "bind"]), "3: nic bind --help\n");
    assert_eq!(said("help", &["log", "dump"]), said("log", &["dump", "--help"]));
    assert_eq!(said("help", &[]), said("--help", &[]));
    assert!(said("help", &[]).contains("For a first look:\n  demo "));
    for words in [&["nonsense"][..], &["hw", "--", "apply", "--"]] {
        let Output { status, stdout, .. } = installed.run("help", words);
        assert_eq!((status.code(), stdout.len()), (Some(2), 0), "{words:?}");
    }
}

#[test]
fn help_without_the_program_has_a_summary_and_the_command_to_build_it() {
    let Output { status, stdout, stderr } = Installed::new().run("help", &["init"]);
    let [summary, said] = [stdout, stderr].map(|text| String::from_utf8(text).unwrap());
    assert!(status.success() && summary.starts_with("Set up a venue"), "{summary}");
    assert!(said.contains("/rialto-venue: not there") && said.contains("cargo build"), "{said}");
}
