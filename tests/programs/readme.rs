//! Runs the commands of the README's section "A first order" in their order, each in a terminal of
//! its own.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use tempfile::TempDir;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// Time-out of each step. It only bounds a failure.
const SOON: Duration = Duration::from_mins(1);

/// A checkout that contains the program under test, in a network namespace of its own, because the
/// page uses fixed addresses.
struct Checkout {
    directory: TempDir,
    terminals: Vec<Child>,
    network: Child,
}

#[test]
fn commands_of_the_readme_lead_to_a_trade() {
    let readme = fs::read_to_string(Path::new(ROOT).join("README.md")).unwrap();
    let section =
        readme.split("\n## ").find(|section| section.starts_with("A first order")).unwrap();
    let blocks = section.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let text = blocks.collect::<String>().replace("\\\n", " ");
    let [build, run, feed, sell, buy] = text.lines().collect::<Vec<_>>().try_into().unwrap();
    assert_eq!(build, "cargo build --release");

    let mut checkout = Checkout::new();
    checkout.stays(run, "ready");
    let feed = checkout.stays(feed, "joined");
    let sold = checkout.ends(sell);
    assert!(sold.contains("accepted") && !sold.contains("executed"), "{sold}");
    let bought = checkout.ends(buy);
    assert!(bought.contains("accepted") && bought.contains("executed"), "{bought}");
    wait_for(&feed, "executed");
}

impl Checkout {
    fn new() -> Self {
        let scratch = crate::scratch();
        let directory = scratch.path();
        fs::create_dir_all(directory.join("target/release")).unwrap();
        symlink(Path::new(ROOT).join("hwconfig"), directory.join("hwconfig")).unwrap();
        let program = directory.join("target/release/rialto");
        symlink(env!("CARGO_BIN_EXE_rialto"), program).unwrap();
        // The process ends when its standard input closes, and the network with it.
        let mut network = Command::new(Path::new(ROOT).join("hwconfig/lab.sh"));
        network.args(["sh", "-c", "echo \"$RIALTO_LAB\"; exec cat"]).stdin(Stdio::piped());
        network.stdout(File::create(directory.join("network")).unwrap());
        let network = network.spawn().unwrap();
        wait_for(&directory.join("network"), "\n");
        Self { directory: scratch, terminals: Vec::new(), network }
    }

    /// A command in a terminal of its own.
    fn types(&self, command: &str) -> Command {
        let enter = fs::read_to_string(self.directory.path().join("network")).unwrap();
        let mut words = enter.split_whitespace();
        let mut terminal = Command::new(words.next().unwrap());
        let inside = format!("cd {} && exec {command}", self.directory.path().display());
        terminal.args(words).args(["sh", "-c", &inside]).stdin(Stdio::null());
        terminal
    }

    /// Starts a command that keeps running, and waits until it prints `ready`. Returns the file
    /// with its output.
    fn stays(&mut self, command: &str, ready: &str) -> PathBuf {
        let out = self.directory.path().join(format!("out{}", self.terminals.len()));
        let mut terminal = self.types(command);
        let terminal = terminal.stdout(File::create(&out).unwrap()).spawn().unwrap();
        self.terminals.push(terminal);
        wait_for(&out, ready);
        out
    }

    /// Runs a command that must succeed, and returns its output.
    fn ends(&self, command: &str) -> String {
        let output = self.types(command).output().unwrap();
        let said = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success(), "{command}\n{said}");
        said
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        for terminal in self.terminals.iter_mut().rev() {
            let _ended_by_itself = rialto::sys::process::terminate(terminal);
            let _ = terminal.wait();
        }
        drop(self.network.stdin.take());
        let _ = self.network.wait();
    }
}

/// Waits until a file contains these words.
fn wait_for(file: &Path, words: &str) {
    let late = Instant::now() + SOON;
    while !fs::read_to_string(file).unwrap().contains(words) {
        assert!(Instant::now() < late, "no {words:?} in {}", file.display());
        thread::sleep(Duration::from_millis(10));
    }
}
