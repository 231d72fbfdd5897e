//! `rialto market plan`, `apply` and `export`: list what a market file would change, make the
//! changes one answered command after the other, and write the file that would change nothing.

use std::fs;
use std::io::{self, ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use rialto_config::Config;
use rialto_config::market::{Defined, Market, Outline, Plan};
use rialto_config::secrets::{PortSecrets, load_cluster_key};
use rialto_console::{eprintln, println};
use rialto_control_plane::files::{about, write_private};
use rialto_control_plane::market::{self as host, learn_trades, read_defined};
use rialto_protocol::types::SessionId;
use rialto_restart::current_state;
use rialto_runtime::agent::real_time;
use rialto_runtime::sys::disk::file::sync_output;

use super::actions::split_warnings;
use super::calendar;
use super::operator::{Answer, Operator, load_to_read};
use super::secret::Handover;
use crate::{AdminError, quiet_end};

/// The changes that are refused unless the operator asks for them.
#[derive(Clone, Copy, Debug, clap::Args)]
struct Accepted {
    /// Accept a split whose date is past: it is carried out when the next day starts.
    #[arg(long)]
    late: bool,
    /// Accept a further port for the API's firm, which then reaches all customers' accounts.
    #[arg(long)]
    unsafe_api_firm: bool,
}

/// The files to compare.
#[derive(Debug, clap::Args)]
pub(super) struct Files {
    /// The configuration of the node, which says where its logs are; by default this host's.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The market file.
    #[arg(long, value_name = "FILE")]
    market: PathBuf,
    #[command(flatten)]
    accepted: Accepted,
}

/// Arguments of `rialto market apply`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The market file.
    #[arg(long, value_name = "FILE")]
    market: PathBuf,
    #[command(flatten)]
    accepted: Accepted,
    #[command(flatten)]
    operator: Operator,
    /// Write the new ports' secrets to this new file, readable by you alone, instead of the
    /// terminal.
    #[arg(long, value_name = "FILE")]
    new_secrets: Option<PathBuf>,
}

/// Arguments of `rialto market export`.
#[derive(Debug, clap::Args)]
pub(super) struct ExportArgs {
    /// The configuration of the node, which says where its logs are; by default this host's.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Write this file instead of standard output, as the one to change and apply next. A file of
    /// that name is kept as FILE.old.
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
}

pub(super) fn export(args: &ExportArgs) -> Result<(), AdminError> {
    let config = load_to_read(args.config.as_deref())?;
    let market = host::logged(&config)?.ok_or_else(|| io::Error::other("the log has no market"))?;
    let Some(path) = &args.output else {
        return quiet_end(
            io::stdout().write_all(market.to_string().as_bytes()).map_err(AdminError::from),
        );
    };
    let old = path.with_added_extension("old");
    let written = match fs::copy(path, &old) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            write_private(path, market.to_string().as_bytes())
        }
        // In place, which keeps its owner and mode.
        copied => copied
            .and_then(|_| sync_output(&old))
            .and_then(|()| fs::write(path, market.to_string()))
            .and_then(|()| sync_output(path))
            .map_err(|it| about(path, &it)),
    };
    written.and_then(|()| host::set_exported(&config, path, &market))?;
    println!("wrote {}", path.display());
    Ok(())
}

/// Prints what the market file would change.
pub(super) fn plan(files: &Files) -> Result<(), AdminError> {
    let config = load_to_read(files.config.as_deref())?;
    let (plan, calendar, _) =
        make_plan(&config, &files.market, Market::load(&files.market)?, files.accepted)?;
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
pub(super) fn apply(args: &Args) -> Result<(), AdminError> {
    let config = args.operator.current_config()?;
    let market = Market::load(&args.market)?;
    let file = market.outline();
    let (plan, calendar, [base, before]) = make_plan(&config, &args.market, market, args.accepted)?;
    let changed = change(args, &config, &plan, calendar.as_ref());
    // Changes that were not made must not pass for those of another host.
    let advanced = |file| {
        let log = host::logged(&args.operator.current_config().ok()?).ok()??;
        Some(base.advanced(file, &before, &log))
    };
    let base = if changed.is_ok() { Some(file) } else { advanced(file) };
    if let Some(Err(error)) = base.map(|base| host::set_base(&config, &args.market, &base)) {
        eprintln!("{error}; the next apply takes these changes for those of another host");
    }
    // The changes stand, also if the log cannot be read again.
    let warnings = args.operator.current_config().and_then(|config| split_warnings(&config));
    for warning in warnings.unwrap_or_default() {
        eprintln!("warning: {warning}");
    }
    changed
}

fn change(
    args: &Args,
    config: &Config,
    plan: &Plan,
    calendar: Option<&calendar::Change>,
) -> Result<(), AdminError> {
    // The calendar first, or its program would bring back the schedules that the plan changes.
    calendar.iter().try_for_each(|calendar| calendar.apply(config))?;
    let dates = calendar.as_ref().map_or(&[][..], |calendar| &calendar.lines);
    for line in dates {
        println!("{line}: done");
    }
    if plan.changes().is_empty() {
        end(plan, dates.len());
        return Ok(());
    }
    let key = load_cluster_key(&config.control().cluster_key_file)?;
    let mut session = args.operator.login(SessionId::BLANK, 0)?;
    let secrets = PortSecrets::generate(plan.port_names())?;
    let mut handover = Handover::new(&secrets, args.new_secrets.as_deref())?;
    let commands = plan.commands(&key, &secrets);
    let mut requests = args.operator.requests();
    let mut waiting = 0;
    for (place, (change, command)) in plan.changes().iter().zip(commands).enumerate() {
        if change.waits_for_day_end() {
            println!("{change}: possible only after the trading day has ended");
            waiting += 1;
            continue;
        }
        let answered = requests.ask(&mut session, &command);
        let is_refused = matches!(answered, Err(AdminError::Refused(_)));
        if let (Some(port), false) = (change.port(), is_refused) {
            // Without an answer the port may exist all the same.
            handover.give(port)?;
        }
        match answered {
            Ok(Answer::Done) => println!("{change}: done"),
            Ok(Answer::SessionOver) => return Err(AdminError::DayRolled),
            Err(error) => {
                for change in &plan.changes()[place..] {
                    println!("{change}: not done");
                }
                return Err(error);
            }
        }
    }
    end(plan, dates.len());
    session.logout()?;
    if waiting > 0 { Err(AdminError::Waiting(waiting)) } else { Ok(()) }
}

/// Prints what was changed elsewhere, and also returns base and log of that comparison.
fn make_plan(
    config: &Config,
    path: &Path,
    market: Market,
    accepted: Accepted,
) -> Result<(Plan, Option<calendar::Change>, [Outline; 2]), AdminError> {
    market.defines_something()?;
    market.fits(config)?;
    market.warn_of_zero_limits();
    let mut defined = read_defined(config)?;
    let calendar = host::calendar(config)?;
    let log = Outline::of(&defined, calendar.clone());
    let base = match host::base(config, path) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            eprintln!("{error}; what was changed elsewhere counts as a change of this file");
            None
        }
        base => base?,
    };
    let base = base.filter(|_| defined.has_ports()).unwrap_or_else(|| log.clone());
    let (market, kept) = market.merged(base.clone(), &log).map_err(AdminError::CannotChange)?;
    for name in kept {
        println!("  stays as it was changed elsewhere: {name}");
    }
    market.check_dates(&defined, real_time(), accepted.late)?;
    if market.caps_shares(&defined) {
        market.check_supply(current_state(config)?.order_manager())?;
    }
    calendar::check_breaks(&market, &defined)?;
    calendar::check_open_day(calendar.as_ref(), &market, &defined)?;
    let calendar = calendar::Change::find(calendar.as_ref(), &market, &mut defined);
    learn_trades(config, Plan::unfunded(&market, &defined), &mut defined)?;
    let plan = Plan::between(&market, &defined).map_err(AdminError::CannotChange)?;
    if !accepted.unsafe_api_firm {
        check_api_firm(config, &defined, &plan)?;
    }
    Ok((plan, calendar, [base, log]))
}

/// Refuses a second port for the API's firm. A firm that the API already shares with a broker may
/// get more, because that broker must go on trading until the customers have moved.
fn check_api_firm(config: &Config, defined: &Defined, plan: &Plan) -> Result<(), AdminError> {
    let api_firm = host::api_port(config).and_then(|port| defined.firm_of(port));
    let Some(firm) = api_firm.map(|firm| firm.code) else { return Ok(()) };
    let is_shared = defined.ports_of(firm).count() > 1;
    match plan.ports_of(firm).next() {
        Some(port) if !is_shared => Err(AdminError::PortOfApiFirm { port, firm }),
        _ => Ok(()),
    }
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
