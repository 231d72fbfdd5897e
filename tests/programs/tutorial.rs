//! Checks `docs/connecting/tutorial.md`: its Rust blocks are parts of `examples/broker.rs`, and its
//! commands make that program print what the page shows.
#![expect(clippy::unwrap_used, reason = "this is a test, its helpers too")]

use std::collections::HashMap;
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use tempfile::TempDir;

#[path = "../examples/broker.rs"]
mod broker;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// Set when this test program stands in for the example, which `cargo test` does not always build.
const AS_EXAMPLE: &str = "RIALTO_TUTORIAL_AS_EXAMPLE";
/// Timeout, longer than any step needs.
const SOON: Duration = Duration::from_mins(1);

#[test]
fn every_rust_block_is_part_of_the_example() {
    let example = fs::read_to_string(Path::new(ROOT).join("examples/broker.rs")).unwrap();
    let blocks = blocks("rust");
    assert!(!blocks.is_empty());
    for block in blocks {
        assert!(example.contains(&block), "examples/broker.rs lacks\n{block}");
    }
}

#[test]
fn the_example_trades_twice_on_one_day() {
    if env::var_os(AS_EXAMPLE).is_some() {
        return assert_eq!(broker::main(), ExitCode::SUCCESS);
    }
    let commands = blocks("sh").concat().replace("\\\n", " ");
    let [build, node, example, sell] = commands.lines().collect::<Vec<_>>().try_into().unwrap();
    assert_eq!(build, "cargo build --release");
    let secret = example.strip_suffix(" cargo run --release --example broker").unwrap();
    let example = format!(
        "env {secret} {AS_EXAMPLE}=1 '{}' --exact the_example_trades_twice_on_one_day \
         --nocapture --quiet",
        env::current_exe().unwrap().display()
    );
    let shown = blocks("text").into_iter().find(|block| block.starts_with("logged in")).unwrap();

    let checkout = Checkout::new();
    let node = checkout.start("node", node);
    node.wait_for("ready");
    for _ in 0..2 {
        let broker = checkout.start("broker", &example);
        broker.wait_for("waiting for a seller");
        checkout.start("seller", sell).finish();
        let output = broker.finish();
        // The test harness prints its own lines before and after the example's.
        let printed = &output[output.find("logged in").unwrap()..output.find("\n.").unwrap()];
        assert_eq!(without_ids(printed), without_ids(&shown), "{output}");
    }
}

/// The page's blocks of code in a language.
fn blocks(language: &str) -> Vec<String> {
    let page = fs::read_to_string(Path::new(ROOT).join("docs/connecting/tutorial.md")).unwrap();
    let fence = format!("```{language}\n");
    page.split(&fence).skip(1).map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

/// The words of `text`, with each session, order and match number replaced by the place of its
/// first use, so that equal numbers stay equal.
fn without_ids(text: &str) -> Vec<String> {
    let (mut ids, mut previous) = (HashMap::new(), "");
    let words = text.split_whitespace().enumerate().map(|(place, word)| {
        let is_id = matches!(previous, "session" | "order" | "match");
        previous = word;
        if is_id { format!("#{}", ids.entry(word).or_insert(place)) } else { word.to_owned() }
    });
    words.collect()
}

/// A checkout that contains the program under test, in a network namespace of its own, because the
/// page uses fixed addresses.
struct Checkout {
    /// The namespace, and every process in it, ends with this process.
    _network: Terminal,
    /// The command that enters the namespace.
    enter: String,
    directory: TempDir,
}

impl Checkout {
    fn new() -> Self {
        let directory = TempDir::new_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let path = directory.path();
        fs::create_dir_all(path.join("target/release")).unwrap();
        symlink(Path::new(ROOT).join("hwconfig"), path.join("hwconfig")).unwrap();
        symlink(env!("CARGO_BIN_EXE_rialto"), path.join("target/release/rialto")).unwrap();
        // `cat` ends when its standard input closes, also if this test is killed.
        let mut lab = Command::new(Path::new(ROOT).join("hwconfig/lab.sh"));
        lab.args(["sh", "-c", "echo \"$RIALTO_LAB\"; exec cat"]).stdin(Stdio::piped());
        let network = Terminal::start(&mut lab, path.join("network"));
        let enter = network.wait_for("\n");
        Self { _network: network, enter, directory }
    }

    fn start(&self, name: &str, command: &str) -> Terminal {
        let mut words = self.enter.split_whitespace();
        let mut shell = Command::new(words.next().unwrap());
        let inside = format!("cd '{}' && exec {command}", self.directory.path().display());
        shell.args(words).args(["sh", "-c", &inside]).stdin(Stdio::null());
        Terminal::start(&mut shell, self.directory.path().join(name))
    }
}

/// A running command, and the file with its standard output.
struct Terminal {
    process: Child,
    output: PathBuf,
}

impl Terminal {
    fn start(command: &mut Command, output: PathBuf) -> Self {
        let process = command.stdout(File::create(&output).unwrap()).spawn().unwrap();
        Self { process, output }
    }

    /// Waits until the output contains `words`, and returns it.
    fn wait_for(&self, words: &str) -> String {
        let read = || fs::read_to_string(&self.output).unwrap();
        wait(words, || Some(read()).filter(|output| output.contains(words)))
    }

    /// Waits until the command has succeeded, and returns its output.
    fn finish(mut self) -> String {
        let status = wait("the end of a command", || self.process.try_wait().unwrap());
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

fn wait<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + SOON;
    loop {
        if let Some(value) = poll() {
            return value;
        }
        assert!(Instant::now() < deadline, "timed out waiting for {what:?}");
        thread::sleep(Duration::from_millis(10));
    }
}
