//! FIX engines of others, as processes that print a line for each report.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use rialto_harness::python;

use crate::dictionary::OURS;
use crate::site::FixVenue;

const DAY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/quickfix/day.py");

/// Values of an `ExecutionReport`, in this order.
pub(crate) mod value {
    pub(crate) const EXEC_ID: usize = 0;
    pub(crate) const EXEC_TYPE: usize = 1;
    pub(crate) const ORDER_ID: usize = 2;
    pub(crate) const CL_ORD_ID: usize = 3;
    pub(crate) const LAST_PX: usize = 5;
    // Only quickfix prints these.
    pub(crate) const ORD_STATUS: usize = 6;
    pub(crate) const CUM_QTY: usize = 7;
    pub(crate) const LEAVES_QTY: usize = 8;
    pub(crate) const EXEC_REF_ID: usize = 9;
    pub(crate) const SECONDARY_EXEC_ID: usize = 10;
    pub(crate) const POSS_RESEND: usize = 11;
}

pub(crate) struct Client {
    child: Child,
    orders: Option<ChildStdin>,
    lines: BufReader<ChildStdout>,
    pub(crate) reports: Vec<Vec<String>>,
}

impl Drop for Client {
    fn drop(&mut self) {
        // Both fail only if it has ended.
        let _ended = self.child.kill();
        let _ended = self.child.wait();
    }
}

impl Client {
    pub(crate) fn start(command: &mut Command) -> Self {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (orders, lines) = (child.stdin.take(), BufReader::new(child.stdout.take().unwrap()));
        Self { child, orders, lines, reports: Vec::new() }
    }

    /// `QuickFIX`, which trades for ALFA over FIX 4.4.
    pub(crate) fn quickfix(site: &FixVenue) -> Self {
        let directory = site.venue.directory(1).join("quickfix");
        Self::quickfix_as(("ALFA", &site.secret("ALFA01")), site.address, &directory)
    }

    /// `QuickFIX` with the settings that the pages ship, and its files in `directory`.
    pub(crate) fn quickfix_as(login: (&str, &str), address: SocketAddr, directory: &Path) -> Self {
        Self::quickfix_with("BeginString=FIX.4.4", login, address, directory)
    }

    /// `QuickFIX` with other settings for the session's `version`.
    pub(crate) fn quickfix_with(
        version: &str,
        (comp_id, password): (&str, &str),
        address: SocketAddr,
        directory: &Path,
    ) -> Self {
        let settings = fs::read_to_string(format!("{OURS}/initiator.cfg")).unwrap();
        let settings = settings
            .replace("BeginString=FIX.4.4", version)
            .replace("=ALFA", &format!("={comp_id}"))
            .replace("=FIX44", &format!("={OURS}/FIX44"))
            .replace("=9878", &format!("={}", address.port()))
            .replace("=127.0.0.1", &format!("={}", address.ip()));
        fs::create_dir_all(directory).unwrap();
        fs::write(directory.join("settings"), settings).unwrap();
        Self::start(python().args([DAY, "settings", password]).current_dir(directory))
    }

    /// Has `QuickFIX` enter an order.
    pub(crate) fn enter(&mut self, id: &str, side: u8, quantity: u32, price: &str) {
        let orders = self.orders.as_mut().unwrap();
        writeln!(orders, "{id} {side} {quantity} {price}").unwrap();
        orders.flush().unwrap();
    }

    /// Has `QuickFIX` end when each order has a report.
    pub(crate) fn end(&mut self) {
        self.orders = None;
    }

    /// Reads until this many reports have come, or the client has done its work.
    pub(crate) fn read(&mut self, count: usize) {
        let mut line = String::new();
        while self.reports.len() < count {
            line.clear();
            assert!(self.lines.read_line(&mut line).unwrap() > 0, "the client ended too early");
            let mut words = line.split_whitespace();
            match words.next() {
                Some("report") => self.reports.push(words.map(str::to_owned).collect()),
                Some("done") => return,
                _ => {}
            }
        }
    }

    /// Waits until `QuickFIX` has logged on for the first time.
    pub(crate) fn await_logon(&mut self) {
        let mut line = String::new();
        self.lines.read_line(&mut line).unwrap();
        assert_eq!(line, "logged on\n");
    }

    /// The next report.
    pub(crate) fn hear(&mut self) -> Vec<String> {
        let place = self.reports.len();
        self.read(place + 1);
        self.reports[place].clone()
    }
}
