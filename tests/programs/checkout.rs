//! Runs the commands of a page as its reader does, each in a terminal of its own.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rialto_harness::{Scratch, wait_for};

pub(crate) const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// A checkout that contains the program under test, in a network namespace of its own, because the
/// page uses fixed addresses.
pub(crate) struct Checkout {
    /// The namespace, and every process in it, ends with this process.
    _network: Terminal,
    /// The command that enters the namespace.
    enter: String,
    directory: Scratch,
}

impl Checkout {
    pub(crate) fn new() -> Self {
        let directory = Scratch::on_disk();
        fs::create_dir_all(directory.join("target/release")).unwrap();
        symlink(Path::new(ROOT).join("hwconfig"), directory.join("hwconfig")).unwrap();
        symlink(env!("CARGO_BIN_EXE_rialto"), directory.join("target/release/rialto")).unwrap();
        // `cat` ends when its standard input closes, also if this test is killed.
        let mut lab = Command::new(Path::new(ROOT).join("hwconfig/lab.sh"));
        lab.args(["sh", "-c", "echo \"$RIALTO_LAB\"; exec cat"]).stdin(Stdio::piped());
        let network = Terminal::start(&mut lab, directory.join("network"));
        let enter = network.wait_for("\n");
        Self { _network: network, enter, directory }
    }

    pub(crate) fn start(&self, name: &str, command: &str) -> Terminal {
        self.start_with(name, command, Stdio::null())
    }

    /// In a pseudo-terminal, whose output includes standard error.
    pub(crate) fn start_watched(&self, name: &str, command: &str) -> Terminal {
        let script = format!("env -u RUST_LOG script -qefc 'exec {command}' /dev/null");
        self.start_with(name, &script, Stdio::piped())
    }

    fn start_with(&self, name: &str, command: &str, input: Stdio) -> Terminal {
        let mut words = self.enter.split_whitespace();
        let mut shell = rialto_harness::command(words.next().unwrap());
        let inside = format!("cd '{}' && exec {command}", self.directory.display());
        shell.args(words).args(["sh", "-c", &inside]).stdin(input);
        Terminal::start(&mut shell, self.directory.join(name))
    }
}

/// A running command, and the file with its standard output.
pub(crate) struct Terminal {
    process: Child,
    output: PathBuf,
}

impl Terminal {
    fn start(command: &mut Command, output: PathBuf) -> Self {
        let process = command.stdout(File::create(&output).unwrap()).spawn().unwrap();
        Self { process, output }
    }

    /// Waits until the output contains `words`, and returns it.
    pub(crate) fn wait_for(&self, words: &str) -> String {
        let read = || fs::read_to_string(&self.output).unwrap();
        wait_for(words, || Some(read()).filter(|output| output.contains(words)))
    }

    pub(crate) fn press_ctrl_c(&mut self) {
        self.process.stdin.as_mut().unwrap().write_all(b"\x03").unwrap();
    }

    /// Waits until the command has succeeded, and returns its output.
    pub(crate) fn finish(mut self) -> String {
        let status = wait_for("the end of a command", || self.process.try_wait().unwrap());
        let output = fs::read_to_string(&self.output).unwrap();
        assert!(status.success(), "{}: {status}\n{output}", self.output.display());
        output
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
