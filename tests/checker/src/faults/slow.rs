//! Faults that stop nothing: a companion short of CPU time, a clock step, a slow line.

use std::io::Write as _;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use crate::Failure;
use crate::clients::{ouch, rest};
use crate::hosts::tool;
use crate::records::{Starved, Time, now};
use crate::run::Run;
use crate::script::{Action, RESTING, Step};

/// A starved companion gets one of this many parts of a core.
const PARTS: u32 = 100;
/// On a busy machine signals are late. The CPU time gained so is repaid only up to this pause.
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// Longer than a node needs to hand over and to restart a companion that it considers hung.
const STARVED_MS: Time = 45_000;
/// Orders of a burst, and the most bursts of a fault.
const BURST: u32 = 1_000;
const BURSTS_MAX: u32 = 15;
/// An alert needs a lag that lasts longer, even where a hundredth of a core gets much done.
const BURSTS_FOR_ALERT_MAX: u32 = 90;
/// Resting orders of FIX and of REST, and the time between their cancels.
const CANCELS: u32 = 8;
const CANCEL_EVERY_MS: Time = 2_500;
/// Above the step numbers of the clients' scripts.
const FIRST_STEP: u32 = 1 << 30;
const STEPPED_MS: Time = 10_000;
const SLOW_LINE: &str = "tbf rate 64kbit burst 10k limit 10k";
const SLOW_LINE_MS: Time = 20_000;

fn cpu_time(process: u32) -> Duration {
    Duration::from_nanos(rialto_harness::process::threads_cpu_ns(process))
}

/// Limits a process to its part of a core, until `end` closes. Returns its actual share.
fn throttle(process: u32, end: &Receiver<()>) -> Result<f64, Failure> {
    let script = r#"while read -r name; do kill -s "$name" "$0"; done; kill -s CONT "$0""#;
    let mut shell = Command::new("sh");
    shell.args(["-c", script, &process.to_string()]).stdin(Stdio::piped()).stderr(Stdio::null());
    let mut shell = shell.spawn()?;
    let (began, mut used) = (Instant::now(), cpu_time(process));
    let (mut resumes, mut total) = (began, Duration::ZERO);
    loop {
        let (signal, ms) = if resumes <= Instant::now() { ("CONT\n", 1) } else { ("STOP\n", 20) };
        shell.stdin.as_ref().ok_or("no pipe")?.write_all(signal.as_bytes())?;
        if end.recv_timeout(Duration::from_millis(ms)) != Err(RecvTimeoutError::Timeout) {
            shell.wait()?;
            return Ok(total.div_duration_f64(began.elapsed()));
        }
        let cpu = cpu_time(process);
        let (spent, time) = (cpu.saturating_sub(used), Instant::now());
        if !spent.is_zero() {
            resumes = (resumes.max(time) + spent * PARTS).min(time + PAUSE_MAX);
        }
        (used, total) = (cpu, total + spent);
    }
}

impl Run {
    /// Starves a companion of the leader.
    pub(super) fn starve(&mut self, name: &'static str) -> Result<(), Failure> {
        let orders = self.enter_resting()?;
        let (host, site) = (self.venue.leader()?, self.shared.site.clone());
        let process = self.await_companion(host, name, None)?;
        let (term, began) = (site.counter(host, "replica.leads"), now());
        let (stop, end) = channel();
        let throttle = thread::spawn(move || throttle(process, &end));
        let (mut bursts, mut lag_max) = (0, 0);
        let bursts_max = if self.watch.is_some() { BURSTS_FOR_ALERT_MAX } else { BURSTS_MAX };
        let mut cancels = (1..).map(|at| began + at * CANCEL_EVERY_MS).zip(&orders).peekable();
        while self.lasts(host, began + STARVED_MS)? {
            let lag = site.counter(host, &format!("reader.{name}.lag_ms"));
            lag_max = lag_max.max(lag);
            // Only as many bursts as keep the lag growing: every host must store their orders.
            if bursts < bursts_max && lag <= (now() - began) * 3 / 4 {
                bursts += u32::from(self.burst().is_ok());
            }
            if let Some((_, &(of, order))) = cancels.next_if(|(due, _)| *due <= now()) {
                self.request(of + CANCELS, Action::Cancel { of }, order);
                self.request(of + 2 * CANCELS, Action::Status { of: orders[0].0 }, orders[0].1);
            }
            self.venue.pass(300)?;
        }
        drop(stop);
        let share = throttle.join().map_err(|_| "the throttle has panicked")??;
        eprintln!(
            "    host {host}: {share:.3} of a core, {} orders, lag up to {lag_max} ms",
            bursts * BURST
        );
        self.shared.records().starved.push(Starved {
            name,
            during: began..now(),
            was_restarted: self.venue.hosts.companion(host, name) != Some(process),
            has_lost_lead: site.counter(host, "replica.leads") != term,
        });
        Ok(())
    }

    /// Enters resting orders over FIX and REST. Returns their steps, each with REST's order.
    fn enter_resting(&mut self) -> Result<Vec<(u32, Option<u64>)>, Failure> {
        let faults = u32::try_from(self.shared.records().starved.len())?;
        let first = FIRST_STEP + 3 * CANCELS * faults;
        let enter = |number| {
            let step = Step { number, is_buy: true, action: RESTING };
            self.shared.send_fix(step);
            (number, rest::send(&self.shared, step, None, None))
        };
        let orders = (first..first + CANCELS).map(enter).collect();
        self.await_trading().map(|()| orders)
    }

    /// Sends a request about a resting order over FIX and REST, without waiting for the answers.
    fn request(&self, number: u32, action: Action, order: Option<u64>) {
        let (shared, step) = (Arc::clone(&self.shared), Step { number, is_buy: true, action });
        shared.send_fix(step);
        if order.is_some() {
            thread::spawn(move || rest::send(&shared, step, order, None));
        }
    }

    fn burst(&self) -> Result<(), Failure> {
        let first = u32::try_from(self.venue.witness.log().end)?;
        ouch::burst(&self.shared, first..first + BURST)
    }

    /// Steps the clock of a running host, and then corrects it by another step.
    pub(super) fn step_clock(&mut self, seconds: i64) -> Result<(), Failure> {
        let host = self.victim()?;
        for offset in [seconds, 0] {
            self.shared.site.set_clock(host, offset)?;
            let began = now();
            self.hold(host, STEPPED_MS)?;
            self.shared.records().clock_steps.push((host, began + STEPPED_MS / 2..now()));
        }
        Ok(())
    }

    pub(super) fn slow_line(&mut self) -> Result<(), Failure> {
        let (_, [host, _]) = self.roles()?;
        tool(&format!("tc qdisc add dev back{host} root {SLOW_LINE}"), &[])?;
        let _fails_at_night = self.burst();
        self.hold(host, SLOW_LINE_MS)?;
        let behind = self.venue.witness.log().end - self.venue.witness.end_of(host);
        eprintln!("    host {host}: {behind} events behind");
        self.await_trading()?;
        tool(&format!("tc qdisc del dev back{host} root"), &[])
    }
}
