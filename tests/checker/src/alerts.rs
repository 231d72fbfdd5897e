//! The run of `--alerts`: a real Prometheus must fire a fitting alert for each lasting fault, and
//! none before the first.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{self, Path};
use std::process::Command;
use std::sync::atomic::Ordering;

use serde_json::{Value, json};

use crate::faults::Fault;
use crate::hosts::{HOSTS, output};
use crate::records::{Time, now};
use crate::run::Run;
use crate::{Arguments, Failure, cause_faults};

/// A management network, which no fault cuts.
const NETWORK: &str = "ip link add watch type bridge
    ip addr add 10.9.6.100/24 dev watch
    ip link set watch up
    for host in 1 2 3; do
        ip link add watch$host type veth peer name watch netns node$host
        ip link set watch$host master watch up
        ip -n node$host addr add 10.9.6.$host/24 dev watch
        ip -n node$host link set watch up
    done";
pub(crate) const SETTINGS: &str = "metrics = { listen = '0.0.0.0:9464', allow = ['10.9.6.100'] }\n";
/// In the checker's network namespace.
const PROMETHEUS: &str = "127.0.0.1:9090";
const CALM_MS: Time = 30_000;
/// An alert that has not fired this long after its fault began is missing. `ReporterLags` needs
/// 45 s if the reporter has stopped, and longer if it is only slow.
const FIRES_MS: Time = 180_000;

/// The alerts of which one must fire, without their prefix. None for a fault that does not last.
const fn fitting(fault: Fault) -> &'static [&'static str] {
    use Fault as F;
    match fault {
        F::DestroyLeader | F::DestroyFollower | F::KillLeader | F::Image => &["HostDown"],
        F::Outage => &["VenueDown"],
        F::PauseLeader | F::PauseFollower => &["NodeHangs", "LogStalled"],
        F::LoseQuorum => &["CannotTrade", "NoLeader"],
        F::PowerCut => &["NoLeader", "VenueDown"],
        F::CutHosts => &["LogStalled", "NoLeader"],
        F::CutBrokers | F::DeadPort | F::UnplugLeader => &["NoLink"],
        F::FillDisk => &["DiskFilling"],
        F::Restore => &["RestoreNotReleased"],
        F::PauseCompanion | F::SlowFix | F::SlowApi => &["ReaderLags"],
        F::SlowReporter => &["ReporterLags"],
        F::WrongClock | F::ClockForward | F::ClockBack => &["ClockOff"],
        F::SlowLine => &["LogStalled"],
        F::SlowOneDisk => &["NodeHangs", "NodeLags", "NodeFlaps", "LogStalled", "CannotTrade"],
        F::HangLeaderDisk | F::HangFollowerDisk | F::SlowAllDisks => {
            &["NodeHangs", "NodeLags", "LogStalled", "CannotTrade"]
        }
        _ => &[],
    }
}

#[derive(Debug, Default)]
pub(crate) struct Watch {
    /// The fault whose alert has not fired yet, and when it began.
    awaited: Option<(Fault, Time)>,
    failures: Vec<String>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Alert {
    name: String,
    /// `None` if it concerns the whole venue.
    host: Option<u32>,
    /// Otherwise it is pending.
    fires: bool,
}

fn target(host: u32) -> String {
    format!("10.9.6.{host}:9464")
}

fn query(expression: &str) -> Result<Vec<Value>, Failure> {
    let agent = ureq::Agent::config_builder().proxy(None).build().new_agent();
    let request = agent.get(format!("http://{PROMETHEUS}/api/v1/query")).query("query", expression);
    let mut answer: Value = serde_json::from_slice(&request.call()?.body_mut().read_to_vec()?)?;
    Ok(serde_json::from_value(answer["data"]["result"].take())?)
}

fn active() -> Result<BTreeSet<Alert>, Failure> {
    let alert = |labels: &Value| Alert {
        name: labels["alertname"].as_str().unwrap_or_default().replacen("Rialto", "", 1),
        host: HOSTS.into_iter().find(|host| labels["instance"] == target(*host)),
        fires: labels["alertstate"] == "firing",
    };
    Ok(query("ALERTS")?.iter().map(|series| alert(&series["metric"])).collect())
}

/// Starts Prometheus, which ends with the checker's PID namespace.
fn start(directory: &Path, rules: &Path) -> Result<(), Failure> {
    output(Command::new("sh").args(["-ec", NETWORK]))?;
    let job = json!({ "job_name": "rialto", "static_configs": [{ "targets": HOSTS.map(target) }] });
    // The interval is also the time-out, and a debug build on a busy machine needs over a second.
    let config = json!({
        "global": { "scrape_interval": "4s", "evaluation_interval": "1s" },
        "rule_files": [path::absolute(rules)?],
        "scrape_configs": [job],
    });
    fs::write(directory.join("prometheus.yml"), config.to_string())?;
    let mut command = Command::new("prometheus");
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=prometheus"]);
    command.args(["--web.listen-address", PROMETHEUS]).current_dir(directory);
    command.stderr(File::create(directory.join("prometheus.log"))?);
    command.spawn().map(drop).map_err(|error| format!("cannot start prometheus: {error}").into())
}

impl Run {
    pub(crate) fn check_alerts(
        &mut self,
        arguments: &Arguments,
        rules: &Path,
    ) -> Result<(), Failure> {
        self.shared.full_load_until.store(0, Ordering::Relaxed);
        self.await_trading()?;
        start(&self.shared.site.directory, rules)?;
        // A venue without a backup has an alert.
        self.back_up(1, "calm")?;
        self.venue.until("Prometheus scrapes all hosts", |_| {
            let up = query("up == 1")?.len();
            if up == HOSTS.len() { Ok(()) } else { Err(format!("{up} answer").into()) }
        })?;
        self.watch = Some(Watch { awaited: None, failures: self.stay_calm()? });
        self.await_trading()?;
        cause_faults(arguments, self)?;
        let failures = self.watch.take().unwrap_or_default().failures;
        if failures.is_empty() { Ok(()) } else { Err(failures.join("; ").into()) }
    }

    /// Describes the alerts that fire in a night or a morning, or stay pending throughout.
    fn stay_calm(&mut self) -> Result<Vec<String>, Failure> {
        let end = now() + CALM_MS;
        let days = self.venue.witness.log().days.len();
        self.command("day-end", |log| log.days[days - 1].ended.is_some())?;
        let mut found = active()?;
        while now() < end {
            self.venue.pass(500)?;
            if now() > end - CALM_MS / 4 {
                self.command("day-start", |log| log.days.len() > days)?;
            }
            let active = active()?;
            found.retain(|alert| alert.fires || active.contains(alert));
            found.extend(active.into_iter().filter(|alert| alert.fires));
        }
        // The random clients do trade with themselves.
        found.retain(|alert| alert.name != "Supervision");
        println!("alerts of the calm venue: {found:?}");
        Ok(found.iter().map(|alert| format!("the calm venue has {alert:?}")).collect())
    }

    /// Waits until no alert of an earlier fault could pass for one of this fault.
    pub(crate) fn expect_alert(&mut self, fault: Fault) -> Result<(), Failure> {
        let Some(watch) = &mut self.watch else { return Ok(()) };
        self.venue.until("earlier alerts are resolved", |_| {
            let left = active()?.into_iter().find(|it| fitting(fault).contains(&&*it.name));
            left.map_or(Ok(()), |alert| Err(format!("{alert:?}").into()))
        })?;
        watch.awaited = (!fitting(fault).is_empty()).then(|| (fault, now()));
        Ok(())
    }

    /// Whether the fault of a host must go on: until `end`, or with `--alerts` until its alert.
    pub(crate) fn lasts(&mut self, host: u32, end: Time) -> Result<bool, Failure> {
        let Some(watch) = &mut self.watch else { return Ok(now() < end) };
        let Some((fault, began)) = watch.awaited else { return Ok(false) };
        let (mut alerts, names) = (active()?, fitting(fault));
        alerts.retain(|alert| alert.host.is_none_or(|named| named == host));
        if let Some(alert) = alerts.iter().find(|it| it.fires && names.contains(&&*it.name)) {
            println!("    Rialto{} fires after {} s", alert.name, (now() - began) / 1_000);
        } else if now() > began + FIRES_MS {
            println!("    no fitting alert, only {alerts:?}");
            watch.failures.push(format!("{} fires none of {names:?}", fault.name()));
        } else {
            return Ok(true);
        }
        watch.awaited = None;
        Ok(false)
    }

    /// Keeps the fault of a host for this long, or with `--alerts` until its alert.
    pub(crate) fn hold(&mut self, host: u32, ms: Time) -> Result<(), Failure> {
        let end = now() + ms;
        while self.lasts(host, end)? {
            self.venue.pass(200)?;
        }
        Ok(())
    }

    /// Returns at once without `--alerts`.
    pub(crate) fn await_alert(&mut self, host: u32) -> Result<(), Failure> {
        self.hold(host, 0)
    }
}
