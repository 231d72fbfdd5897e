//! `rialto doctor`: says whether a broker can trade, now and after a failover, and what to do if
//! not. It reads the counters of this machine's node, and tries its connections.

mod child;
mod clock;
mod feed;
mod interrupts;
mod market;
mod text;
mod throughput;
mod trials;

use std::path::PathBuf;
use std::process::ExitCode;

use rialto_config::Config;
use rialto_config::market::Defined;
use rialto_console::println;
use rialto_console::version::{IS_TRIAL, TRIAL, TRIAL_REMEDY};
use rialto_control_plane::market::read_defined;
use rialto_control_plane::membership::removal::{REMOVED, REMOVED_REMEDY, was_removed};
use rialto_control_plane::{ControlPlane, operator};
use rialto_node::checks::{Diagnosis, Facts, Finding, Level, Question};
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::{CounterReader, CountersError};
use serde_json::json;

use crate::CliError;

/// Arguments of `rialto doctor`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto doctor\n  \
    rialto doctor --config node.toml --json\n\n\
    Works on every host of a cluster. Exits with 1 if a check has failed; warnings leave the \
    status at 0.")]
pub struct Args {
    /// The node's configuration [default: `RIALTO_CONFIG`, else /etc/rialto/node.toml].
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// Set by the doctor: print the nanoseconds of a large write in this directory.
    #[arg(long, hide = true, value_name = "DIR")]
    probe_disk: Option<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// The configuration or the counters cannot be read.
pub fn run(args: &Args) -> Result<ExitCode, CliError> {
    if let Some(directory) = &args.probe_disk {
        println!("{}", throughput::probe(directory)?.0);
        return Ok(ExitCode::SUCCESS);
    }
    let file = rialto_config::locate(args.config.as_deref())?;
    let config = operator::load(Some(&file))?;
    let mut is_break = false;
    let mut defined = None;
    let mut diagnosis = match CounterReader::open(&config.logs().directory) {
        // Such a host would report a lost quorum, and the remedy for that would found a rival.
        _ if was_removed(&config) && ControlPlane::separate(&config).role().leader().is_none() => {
            Diagnosis::without_node(REMOVED, REMOVED_REMEDY)
        }
        Ok(counters) if counters.is_running() => {
            let mut facts = Facts::new(&counters, real_time());
            is_break = facts.is_break();
            defined = read_log(&config, &mut facts);
            Diagnosis::of(&facts)
        }
        // A node that runs has replaced such a file.
        Ok(_)
        | Err(
            CountersError::Missing { .. }
            | CountersError::Lost { .. }
            | CountersError::Foreign { .. },
        ) => Diagnosis::without_node(
            "the node of this host does not run",
            "start it, or see its log; in a cluster, another host can tell whether brokers trade",
        ),
        Err(error) => return Err(error.into()),
    };
    // A node that hangs would only make the trials wait.
    let [is_silent, lags, is_one_behind] = ["node", "lag", "behind"]
        .map(|check| diagnosis.findings.iter().any(|found| found.check == check));
    if !is_silent && !lags {
        // On a congested line the link's trial takes 20 s, and names a wrong cause.
        let hosts = trials::hosts(&config, !is_one_behind);
        for found in trials::connection(&config).into_iter().chain(hosts) {
            diagnosis.ok &= found.level != Level::Failed;
            diagnosis.can_trade &= (found.level, found.question) != (Level::Failed, Question::Now);
            diagnosis.findings.push(found);
        }
    }
    if !is_silent {
        diagnosis.findings.extend(rialto_node::check_file_system(&config));
        diagnosis.findings.extend(clock::finding());
        diagnosis.findings.extend(throughput::finding(&config));
        diagnosis.findings.extend(interrupts::finding(&config, &file));
        diagnosis.findings.extend(feed::other_senders(&config));
        diagnosis
            .findings
            .extend(defined.iter().flat_map(|it| market::findings(&config, &file, it)));
        diagnosis.findings.extend(IS_TRIAL.then(|| Finding {
            check: "build",
            question: Question::Host,
            level: Level::Warning,
            text: TRIAL.to_owned(),
            remedy: Some(TRIAL_REMEDY),
        }));
    }
    if args.json {
        println!("{}", json!(diagnosis));
    } else {
        text::print(&diagnosis, is_break);
    }
    Ok(if diagnosis.ok { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Reads the definitions, and tells `facts` of a day that has just started or ended. Nothing if the
/// log cannot be read, which other checks tell, or if the node hangs, as its disk may too.
fn read_log(config: &Config, facts: &mut Facts) -> Option<Defined> {
    if Diagnosis::of(facts).findings.iter().any(|found| found.check == "node") {
        return None;
    }
    let defined = read_defined(config).ok()?;
    if let Some(is_open) = defined.is_day_open() {
        facts.set_day_open(is_open);
    }
    Some(defined)
}
