//! Commands that end by themselves.

use std::ffi::OsStr;
use std::io;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::deadlines::with_deadlines;
use crate::scratch::profile_directory;
use crate::wait::poll;

/// The program `rialto` of this build. Cargo builds it for the tests of its own package only.
pub fn rialto() -> Command {
    command(profile_directory().join("rialto"))
}

/// A program that has the test's deadlines, and passes them on to those that it starts.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    with_deadlines(&mut command);
    command
}

/// A program that gets SIGTERM when the calling thread ends, however it ends. Outside a lab nothing
/// else would stop a node that spins.
pub fn tied(program: &Path) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "TERM"]).arg(program);
    command
}

/// A third-party program. Panics with the Debian package to install if it is not in `PATH`.
#[track_caller]
pub fn installed(program: &str, package: &str) -> Command {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_there = std::env::split_paths(&path).any(|folder| folder.join(program).is_file());
    assert!(is_there, "{program} is missing: run `make setup-test`, or install {package}");
    command(program)
}

/// The Python interpreter that has the third-party packages. Panics if it is not installed.
#[track_caller]
pub fn python() -> Command {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.python/bin/python");
    assert!(Path::new(program).exists(), ".python is missing: run `make setup-test`");
    command(program)
}

/// Runs a command. Returns whether it succeeded, and its output followed by its error output.
#[track_caller]
pub fn run(command: &mut Command) -> (bool, String) {
    let output = command.output();
    let Output { status, stdout, stderr } = output.unwrap_or_else(|e| panic!("{command:?}: {e}"));
    (status.success(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

/// As [`run`], for a command that must succeed.
#[track_caller]
pub fn succeeds(command: &mut Command) -> String {
    run(command).must_succeed()
}

/// Runs a command. Returns its output if it succeeds, and else all that it has printed.
pub fn output(command: &mut Command) -> io::Result<String> {
    let program = command.get_program().display().to_string();
    let failed = |why: String| io::Error::other(format!("{program}: {why}"));
    let Output { status, stdout, stderr } = command.output().map_err(|e| failed(e.to_string()))?;
    let [stdout, stderr] = [&stdout, &stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if status.success() {
        Ok(stdout.into())
    } else {
        Err(failed(format!("{status}: {stdout}{stderr}")))
    }
}

/// As [`output`], for a command that must succeed.
#[track_caller]
pub fn prints(command: &mut Command) -> String {
    output(command).unwrap_or_else(|error| panic!("{command:?}: {error}"))
}

/// Runs a command that must fail by itself with status 1, and returns its error output.
#[track_caller]
pub fn fails(command: &mut Command) -> String {
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    if poll("the command fails", || child.try_wait().unwrap()).is_err() {
        child.kill().unwrap();
    }
    let Output { status, stderr, .. } = child.wait_with_output().unwrap();
    let said = String::from_utf8(stderr).unwrap();
    assert_eq!(status.code(), Some(1), "{said}");
    said
}

/// Checks that a text contains each of these parts.
#[track_caller]
pub fn must_say(said: &str, parts: &[&str]) {
    for part in parts {
        assert!(said.contains(part), "{part:?} is not in: {said}");
    }
}

/// Checks of what [`run`] returns.
pub trait Outcome {
    /// The command succeeded. Returns its output.
    #[track_caller]
    fn must_succeed(self) -> String;
    /// The command failed, and its output contains `why`. Returns the output.
    #[track_caller]
    fn must_fail_with(self, why: &str) -> String;
}

impl Outcome for (bool, String) {
    fn must_succeed(self) -> String {
        let (done, said) = self;
        assert!(done, "{said}");
        said
    }

    fn must_fail_with(self, why: &str) -> String {
        let (done, said) = self;
        assert!(!done && said.contains(why), "{said}");
        said
    }
}

/// Sends a signal, such as `TERM`, to a process.
#[track_caller]
pub fn signal(process: u32, name: &str) {
    succeeds(Command::new("sh").args(["-c", &format!("kill -{name} {process}")]));
}

/// Checks a result of [`exit_of`]: its exit code, and that it has these words.
#[track_caller]
pub fn must_end((status, text): &(Option<i32>, String), code: i32, words: &str) {
    assert_eq!(*status, Some(code), "{text}");
    assert!(text.contains(words), "{text}");
}

/// Runs a program, and returns its exit code and both of its outputs.
#[track_caller]
pub fn exit_of(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output();
    let Output { status, stdout, stderr } =
        output.unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"));
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}
