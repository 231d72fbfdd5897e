//! `rialto market plan` and `apply`: list what a market file would change, and make the changes,
//! one answered command after the other.

use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_config::market::{Market, Plan};
use rialto_config::secrets::{PortSecrets, load_cluster_key};
use rialto_protocol::types::SessionId;

use super::calendar;
use super::definitions::{learn_trades, read_defined};
use super::operator::{Answer, Operator};
use super::secret::Handover;
use crate::CliError;

/// The files to compare.
#[derive(Debug, clap::Args)]
pub(super) struct Files {
    /// The configuration of the node, which says where its logs are; by default this host's.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The market file.
    #[arg(long, value_name = "FILE")]
    market: PathBuf,
}

/// Arguments of `rialto market apply`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The market file.
    #[arg(long, value_name = "FILE")]
    market: PathBuf,
    #[command(flatten)]
    operator: Operator,
    /// Write the new ports' secrets to this new file, readable by you alone, instead of the
    /// terminal.
    #[arg(long, value_name = "FILE")]
    new_secrets: Option<PathBuf>,
}

/// Prints what the market file would change.
pub(super) fn plan(files: &Files) -> Result<(), CliError> {
    let (plan, calendar) =
        make_plan(&super::operator::load_to_read(files.config.as_deref())?, &files.market)?;
    let dates = calendar.as_ref().map_or(&[][..], |calendar| &calendar.lines);
    for line in dates {
        println!("{line}");
    }
    for change in plan.changes() {
        let when = if change.waits_for_day_end() { " (once the day has ended)" } else { "" };
        println!("{change}{when}");
    }
    end(&plan, dates.len());
    Ok(())
}

/// Makes the changes.
pub(super) fn apply(args: &Args) -> Result<(), CliError> {
    let config = args.operator.current_config()?;
    let (plan, calendar) = make_plan(&config, &args.market)?;
    // The calendar first, or its program would bring back the schedules that the plan changes.
    calendar.iter().try_for_each(|calendar| calendar.apply(&config))?;
    let dates = calendar.as_ref().map_or(&[][..], |calendar| &calendar.lines);
    for line in dates {
        println!("{line}: done");
    }
    if plan.changes().is_empty() {
        end(&plan, dates.len());
        return Ok(());
    }
    let key = load_cluster_key(&config.control().cluster_key_file)?;
    let mut session = args.operator.login(SessionId::BLANK, 0)?;
    let secrets = PortSecrets::generate(plan.port_names())?;
    let mut handover = Handover::new(&secrets, args.new_secrets.as_deref())?;
    let commands = plan.commands(&key, &secrets);
    let mut requests = args.operator.requests();
    let mut waiting = 0;
    for (change, command) in plan.changes().iter().zip(commands) {
        if change.waits_for_day_end() {
            println!("{change}: possible only after the trading day has ended");
            waiting += 1;
            continue;
        }
        let answered = requests.ask(&mut session, &command);
        let is_refused = matches!(answered, Err(CliError::Refused(_)));
        if let (Some(port), false) = (change.port(), is_refused) {
            // Without an answer the port may exist all the same.
            handover.give(port)?;
        }
        match answered {
            Ok(Answer::Done) => println!("{change}: done"),
            Ok(Answer::SessionOver) => return Err(CliError::DayRolled),
            Err(error) => {
                println!("{change}: not done");
                return Err(error);
            }
        }
    }
    end(&plan, dates.len());
    session.logout()?;
    if waiting > 0 { Err(CliError::Waiting(waiting)) } else { Ok(()) }
}

fn make_plan(config: &Config, market: &Path) -> Result<(Plan, Option<calendar::Change>), CliError> {
    let market = Market::load(market)?;
    market.defines_something()?;
    market.fits(config)?;
    let mut defined = read_defined(config)?;
    let calendar = calendar::Change::find(config, &market, &mut defined)?;
    learn_trades(config, Plan::unfunded(&market, &defined), &mut defined)?;
    Ok((Plan::between(&market, &defined).map_err(CliError::CannotChange)?, calendar))
}

/// Prints the definitions that stay, and the number of changes; `more` are the calendar's.
fn end(plan: &Plan, more: usize) {
    for stays in plan.passed_over().iter().chain(plan.suspensions()) {
        println!("  stays: {stays}");
    }
    println!("{}", summary(plan, more));
}

fn summary(plan: &Plan, more: usize) -> String {
    let changes = match plan.changes().len() + more {
        0 => "nothing to change".to_owned(),
        1 => "1 change".to_owned(),
        count => format!("{count} changes"),
    };
    match plan.unmentioned() {
        0 => changes,
        count => format!("{changes}; {count} definitions that the file does not mention are kept"),
    }
}
