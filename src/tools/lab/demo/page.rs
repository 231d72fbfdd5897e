//! The web page of the demo. The exchange may be in a private network, which browsers of the host
//! cannot reach. So the outer process opens the page's listener on the host, and the program that
//! serves the page inherits it.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::RawFd;
use std::os::unix::process::CommandExt as _;
use std::process::Stdio;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;

use rialto_console::eprintln;
use rialto_control_plane::programs::API;
use rialto_control_plane::supervisor::Companion;
use rialto_local::children::{ProcessError, tail};
use rialto_local::demo_market::DemoMarket;
use rialto_local::program;
use rialto_runtime::counters::CounterBlock;
use rialto_runtime::sys::process;

use super::files::Files;
use super::place::Place;
use crate::LabError;

const START_MAX: Duration = Duration::from_mins(1);
/// The message if that program is missing.
const MISSING: &str = "demo: rialto-api is missing, so there is no web page; to build \
    it: cargo build --release --workspace --bin rialto-api";
/// The first port that is tried for the page, and how many are tried in turn. If all are taken, the
/// system chooses one.
const PORT: u16 = 8_080;
const PORTS: u16 = 20;
/// The program prints this, then the page's address, when it serves the page.
const READY: &str = "ready ";

/// On the host: opens a listener that only browsers of this machine reach.
pub(super) fn listen() -> io::Result<TcpListener> {
    let open = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    (PORT..PORT + PORTS).find_map(|port| open(port).ok()).map_or_else(|| open(0), Ok)
}

/// In the inner process: serves the page through the listener with this file descriptor, under the
/// supervisor of a node's companions. Each start sends a link that signs a browser in to the
/// visitor's account. `None` if the program is missing.
pub(super) fn serve(
    market: DemoMarket,
    place: &Place,
    files: &Files,
    listener: RawFd,
    links: Sender<String>,
) -> Result<Option<Companion>, LabError> {
    if !program::rialto_path()?.with_file_name(API).exists() {
        eprintln!("{MISSING}");
        return Ok(None);
    }
    let log = files.dir.join("page.log");
    let mut command = place.rialto_of_visitors()?;
    command.args(["api", "--child-of", &std::process::id().to_string(), "serve", "--listen", "-"]);
    command.args(["--connect", &place.visitors_entry().to_string(), "--user", DemoMarket::VISITOR]);
    command.arg("--config").arg(&files.config_file).arg("--secrets").arg(&files.secrets);
    command.args(["--allow-plain-http", "--sign-in", &market.visitors_account().to_string()]);
    command.arg("--state").arg(files.dir.join("page")).arg("--notice").arg(&files.notice);
    command.stdin(process::inherited(listener).map_err(ProcessError::start(API))?);
    command.stderr(File::create(&log).map_err(ProcessError::start(API))?);
    command.stdout(Stdio::piped()).process_group(0);
    let (report, is_ready) = channel();
    let start = move || {
        let mut child = command.spawn()?;
        let report = report.clone();
        let links = links.clone();
        let output = BufReader::new(child.stdout.take().expect("the output is piped"));
        thread::spawn(move || {
            let mut said = output.lines().map_while(Result::ok);
            let link = said.find_map(|line| line.strip_prefix(READY).map(str::to_owned));
            if let Some(link) = &link {
                let _the_demo_has_ended = links.send(link.clone());
            }
            let _only_the_first_is_awaited = report.send(link.is_some());
        });
        Ok(child)
    };
    let server = Companion::start("API server", Box::new(start), CounterBlock::none());
    let server = server.map_err(ProcessError::start(API))?;
    if is_ready.recv_timeout(START_MAX) == Ok(true) {
        return Ok(Some(server));
    }
    let why = format!("{} ends with:{}", log.display(), tail(&log));
    Err(ProcessError::start(API)(io::Error::other(why)).into())
}
