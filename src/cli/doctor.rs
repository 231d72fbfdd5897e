//! `rialto doctor`: says whether a broker can trade, now and after a failover, and what to do if
//! not. It reads the counters of this machine's node, and tries its connections.

mod feed;
mod market;
mod trials;

use std::path::PathBuf;
use std::process::ExitCode;

use rialto_admin::CliError;
use rialto_control_plane::operator;
use rialto_manual::help::wrapped;
use rialto_manual::version::{IS_TRIAL, TRIAL, TRIAL_REMEDY};
use rialto_node::checks::{Diagnosis, Facts, Finding, Level, Question};
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::{CounterReader, CountersError};
use serde_json::json;

/// The indentation of remedies and of continued lines.
const MARGIN: usize = 13;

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
}

/// Runs the command.
///
/// # Errors
/// The configuration or the counters cannot be read.
pub fn run(args: &Args) -> Result<ExitCode, CliError> {
    let file = rialto_config::locate(args.config.as_deref())?;
    let config = operator::load(Some(&file))?;
    let mut diagnosis = match CounterReader::open(&config.logs().directory) {
        Ok(counters) if counters.is_running() => Diagnosis::of(&Facts::new(&counters, real_time())),
        Ok(_) | Err(CountersError::Missing { .. }) => Diagnosis::without_node(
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
        diagnosis.findings.extend(feed::other_senders(&config));
        diagnosis.findings.extend(market::findings(&config, &file));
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
        print(&diagnosis);
    }
    Ok(if diagnosis.ok { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints the passed checks, the warnings, the failures and the verdict, so that a small terminal
/// keeps what matters most.
fn print(diagnosis: &Diagnosis) {
    let word = |level| match level {
        Level::Ok => "ok",
        Level::Warning => "warning",
        _ => "FAILED",
    };
    for level in ["ok", "warning", "FAILED"] {
        let findings = diagnosis.findings.iter().filter(|found| word(found.level) == level);
        for Finding { check, text, remedy, .. } in findings {
            println!("{}", wrapped(&format!("  {level:<7}  {check:<12}  {text}"), MARGIN));
            if let Some(remedy) = remedy {
                println!("{}", wrapped(&format!("{:MARGIN$}remedy: {remedy}", ""), MARGIN));
            }
        }
    }
    let of = |question| diagnosis.findings.iter().filter(move |found| found.question == question);
    let is_in_order = of(Question::Host).all(|found| found.level != Level::Failed);
    for (question, words, answer) in [
        (Question::Now, "Can a broker trade now?", diagnosis.can_trade),
        (Question::Failover, "After a failover?", diagnosis.can_fail_over),
        (Question::Host, "Is this host in order?", is_in_order),
    ] {
        if of(question).next().is_some() {
            println!("{words} {}", if answer { "yes" } else { "no" });
        }
    }
}
