//! Subscribers over Aeron as processes. Aeron's own loss generator drops 2 % of the data packets
//! that reach their drivers.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_harness::{
    Running, Scratch, Site, eventually, installed, rialto, signal, succeeds, wait_for,
};
use serde_json::Value;

use super::Line;

const LOSS: [(&str, &str); 2] = [
    ("AERON_UDP_CHANNEL_INCOMING_INTERCEPTORS", "loss"),
    ("AERON_UDP_CHANNEL_TRANSPORT_BINDINGS_LOSS_ARGS", "rate=0.02|seed=7|recv-msg-mask=0x2"),
];

/// `rialto feed --aeron`, or `examples/aeron_feed.c`.
pub(super) struct Subscriber {
    pub(super) name: &'static str,
    pub(super) process: Running,
    /// NAKs that its driver has sent; known after [`Subscriber::finish`].
    pub(super) naks: u64,
    /// The `aeronmd` of the C client.
    driver: Option<Running>,
    files: Scratch,
}

impl Subscriber {
    /// Starts aeron-rs, which requests lost messages from `site`.
    pub(super) fn aeron_rs(line: &Line, site: &Site, more: &[&str]) -> Self {
        Self::aeron_rs_at(&line.address(), line, site, more)
    }

    pub(super) fn aeron_rs_at(channel: &str, line: &Line, site: &Site, more: &[&str]) -> Self {
        let (files, mut command) = (Scratch::on_disk(), rialto());
        command.args(["feed", "--quiet", "--json", "--aeron", channel]).args(more).envs(LOSS);
        command.args([
            "--recover",
            &site.requests.to_string(),
            "--books-out",
            &files.file("books"),
        ]);
        command.arg("--shared-memory").arg(&*line.memory);
        let process = Running::spawn(&mut command, &files.join("log")).unwrap();
        Self { name: "aeron-rs", process, naks: 0, driver: None, files }
    }

    /// Compiles and starts the C example and `aeronmd`, which keeps all of Aeron's defaults.
    pub(super) fn c(line: &Line, site: &Site) -> Self {
        let files = Scratch::on_disk();
        let directory = line.memory.join("aeronmd");
        let mut command = compile(Path::new("aeronmd.c"), &files);
        command.env("AERON_DIR", &directory).envs(LOSS);
        let driver = Some(Running::spawn(&mut command, &files.join("driver.log")).unwrap());
        let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/aeron_feed.c");
        let mut command = compile(&example, &files);
        eventually("aeronmd runs", || directory.join("cnc.dat").exists());
        command.env("AERON_DIR", &directory).arg(line.uri());
        command.args([site.requests.ip().to_string(), site.requests.port().to_string()]);
        let process = Running::spawn(command.arg(files.join("books")), &files.join("log")).unwrap();
        Self { name: "the C client", process, naks: 0, driver, files }
    }

    /// Waits until it has the first message of the day, or a snapshot.
    pub(super) fn joined(mut self) -> Self {
        self.await_progress(1);
        self
    }

    /// Waits until it has applied at least the message `sequence`. Requests fetch one packet at a
    /// time, so the time limit is for any progress, not for all of it.
    pub(super) fn await_progress(&mut self, sequence: u64) {
        let mut applied = 0;
        while applied < sequence {
            let what = format!("{} gets from message {applied} towards {sequence}", self.name);
            applied = wait_for(&what, || Some(self.next_report()).filter(|now| *now > applied));
        }
    }

    /// Reads the line of the next second, and returns the last message applied.
    fn next_report(&mut self) -> u64 {
        let line = self.process.await_line("sequence ");
        let after = |name| line.split(' ').skip_while(|word| *word != name).nth(1);
        self.naks = after("naks").map_or(0, |naks| naks.parse().unwrap());
        after("sequence").unwrap().parse().unwrap()
    }

    pub(super) fn resume(&self) {
        signal(self.process.id(), "CONT");
    }

    /// Waits until it has the message `last`, stops it, and returns its books.
    pub(super) fn finish(&mut self, last: u64) -> String {
        self.await_progress(last);
        self.process.stop();
        if self.driver.take().is_none() {
            let summary: Value = serde_json::from_str(&self.process.await_line("{")).unwrap();
            self.naks = summary["aeron_naks"].as_u64().unwrap();
        }
        fs::read_to_string(self.files.join("books")).unwrap()
    }
}

/// Compiles a C program against the Aeron that Cargo has built. A relative `source` is one of the
/// driver's sources.
fn compile(source: &Path, files: &Path) -> Command {
    let build = Path::new(rialto().get_program()).with_file_name("build/rusteron-media-driver");
    let mut outputs = build.read_dir().unwrap().flatten().map(|entry| entry.path());
    let library = |output: &PathBuf| output.join("out/build/lib/libaeron_driver_static.a");
    let output = outputs.find(|output| library(output).exists()).expect("Aeron is built");
    let said = fs::read_to_string(output.join("run/stdout")).unwrap();
    let [driver, client] = ["cargo:include=", "cargo:client_include="]
        .map(|key| said.lines().find_map(|line| line.strip_prefix(key)).unwrap());
    let program = files.join(source.file_stem().unwrap());
    let mut cc = installed("cc", "build-essential");
    cc.args(["-Wall", "-Werror", "-D_DEFAULT_SOURCE", "-DHAVE_STRUCT_MMSGHDR"]);
    cc.args(["-isystem", driver, "-isystem", client, "-o"]).arg(&program);
    cc.arg(Path::new(driver).join(source)).arg(library(&output));
    succeeds(cc.args(["-lm", "-luuid", "-lbsd", "-latomic"]));
    Command::new(program)
}
