//! The commands `check`, `explain`, `plan`, `apply`, `revert` and `status`.

use std::io;
use std::path::PathBuf;

use clap::ValueEnum;

use crate::apply::{self, Outcome};
use crate::cards::BindError;
use crate::change::Place;
use crate::checks::{self, Check, Judged, Status};
use crate::host::{self, Host, Unread};
use crate::journal::{Changed, Journal, JournalError, State};
use crate::nic::NicError;
use crate::plan::{Plan, Step};
use crate::target::{Target, TargetArgs, TargetError};
use crate::topology::NoCore;
use crate::{report, say};

/// Exit statuses, see the help of the program.
pub(crate) const DONE: u8 = 0;
const WARNS: u8 = 1;
pub(crate) const FAILS: u8 = 2;

/// The checks to run, and the target to judge by.
#[derive(Debug, clap::Args)]
struct ChosenArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Checks to run, by id, separated by commas; by default all
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    only: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    #[command(flatten)]
    chosen: ChosenArgs,
    #[arg(long, value_enum, default_value = "table")]
    format: Format,
    /// Exit with status 1 if a check warns
    #[arg(long)]
    strict: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Format {
    Table,
    Json,
    Junit,
}

#[derive(Debug, clap::Args)]
pub(crate) struct PlanArgs {
    #[command(flatten)]
    chosen: ChosenArgs,
    #[arg(long, value_enum, default_value = "text")]
    format: PlanFormat,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum PlanFormat {
    Text,
    Json,
    /// A shell script with the changes
    Sh,
    /// A file for /etc/sysctl.d with the changes that it can make
    Sysctl,
    /// A unit for systemd with the changes, and with the commands that restore the values
    Systemd,
    /// A file for /etc/default/grub.d with the kernel parameters to add
    Grub,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    chosen: ChosenArgs,
    #[command(flatten)]
    journal: JournalArgs,
    /// Print the plan and change nothing
    #[arg(long, group = "prints")]
    dry_run: bool,
    /// Print a shell script with the changes, and change nothing
    #[arg(long, group = "prints")]
    emit_sh: bool,
    /// Print a unit for systemd with the changes, and change nothing
    #[arg(long, group = "prints")]
    emit_systemd: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RevertArgs {
    #[command(flatten)]
    journal: JournalArgs,
    /// Also restore settings that something else has changed since
    #[arg(long)]
    force: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct JournalArgs {
    /// Directory of the journal of changes [default: /var/lib/rialto-hw]
    #[arg(long, value_name = "DIR")]
    journal: Option<PathBuf>,
}

impl JournalArgs {
    /// Opens the journal for changes of the host.
    pub(crate) fn open(&self, host: &Host) -> Result<Journal, HwError> {
        let (directory, boot) = self.locate(host)?;
        Ok(Journal::open(&directory, &boot)?)
    }

    /// The directory, and the kernel's random identifier of this boot. The default directory is on
    /// the host, below `--root`: a journal is valid for one host only.
    fn locate(&self, host: &Host) -> Result<(PathBuf, String), HwError> {
        if host.is_snapshot() {
            return Err(HwError::Snapshot);
        }
        let directory = self.journal.clone();
        let directory = directory.unwrap_or_else(|| host.real("/var/lib/rialto-hw"));
        Ok((directory, host.read("/proc/sys/kernel/random/boot_id")?))
    }
}

/// Error of a command.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HwError {
    #[error(transparent)]
    Root(#[from] host::RootError),
    #[error(transparent)]
    Target(#[from] TargetError),
    #[error(transparent)]
    Nic(#[from] NicError),
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    Unread(#[from] Unread),
    #[error(transparent)]
    Journal(#[from] JournalError),
    #[error(transparent)]
    NoCore(#[from] NoCore),
    #[error("--root cannot be combined with a measurement")]
    OnlyHere,
    #[error(
        "cannot run on processor {0}. See which processors this session may use: taskset -cp $$"
    )]
    Unpinned(u32),
    #[error("{}: {error}", path.display())]
    Output { path: PathBuf, error: io::Error },
    #[error("at least two cores are needed")]
    OneCore,
    #[error("there is no check {0}: see rialto hw explain")]
    NoCheck(String),
    #[error("a snapshot cannot be changed and has no journal of changes")]
    Snapshot,
    #[error(
        "nothing was reverted: these settings were changed by something else after apply. Use \
         --force to restore them too.\n{0}"
    )]
    Drifted(String),
}

fn named(id: &str) -> Result<&'static Check, HwError> {
    checks::all().find(|check| check.id == id).ok_or_else(|| HwError::NoCheck(id.to_owned()))
}

impl ChosenArgs {
    fn judge(&self, host: &Host) -> Result<(Target, Vec<Judged>), HwError> {
        let chosen: Vec<_> = if self.only.is_empty() {
            checks::all().collect()
        } else {
            self.only.iter().map(|id| named(id)).collect::<Result<_, _>>()?
        };
        let target = self.target.target(host)?;
        let judged = chosen.into_iter().map(|check| check.judge(host, &target)).collect();
        Ok((target, judged))
    }

    fn plan(&self, host: &Host) -> Result<Plan, HwError> {
        let (_, judged) = self.judge(host)?;
        Ok(Plan::new(host, &judged, !self.only.is_empty()))
    }
}

pub(crate) fn check(host: &Host, args: &CheckArgs) -> Result<u8, HwError> {
    let (target, judged) = args.chosen.judge(host)?;
    say(match args.format {
        Format::Table => report::table(&target, &judged),
        Format::Json => report::json(&target, &judged),
        Format::Junit => report::junit(&judged, args.strict),
    });
    Ok(match judged.iter().map(|judged| judged.status).max() {
        Some(Status::Fail) => FAILS,
        Some(Status::Warn) if args.strict => WARNS,
        _ => DONE,
    })
}

pub(crate) fn explain(id: Option<&str>) -> Result<u8, HwError> {
    if let Some(id) = id {
        let Check { id, reads, wants, why, cost, .. } = named(id)?;
        say(format_args!(
            "{id}\n\nreads   {reads}\nwanted  {wants}\nwhy     {why}\ncost    {cost}"
        ));
        return Ok(DONE);
    }
    let width = checks::all().map(|check| check.id.len()).max().unwrap_or_default();
    for Check { id, wants, .. } in checks::all() {
        say(format_args!("{id:width$}  {wants}"));
    }
    Ok(DONE)
}

pub(crate) fn plan(host: &Host, args: &PlanArgs) -> Result<u8, HwError> {
    let plan = args.chosen.plan(host)?;
    say(match args.format {
        PlanFormat::Text => plan.text(),
        PlanFormat::Json => serde_json::json!(plan).to_string(),
        PlanFormat::Sh => plan.script(),
        PlanFormat::Sysctl => plan.sysctl(),
        PlanFormat::Systemd => plan.unit(),
        PlanFormat::Grub => plan.grub(),
    });
    Ok(DONE)
}

pub(crate) fn apply(host: &Host, args: &ApplyArgs) -> Result<u8, HwError> {
    let prints = match args {
        ApplyArgs { dry_run: true, .. } => Some(Plan::text as fn(&Plan) -> String),
        ApplyArgs { emit_sh: true, .. } => Some(Plan::script as fn(&Plan) -> String),
        ApplyArgs { emit_systemd: true, .. } => Some(Plan::unit as fn(&Plan) -> String),
        _ => None,
    };
    if let Some(print) = prints {
        say(print(&args.chosen.plan(host)?));
        return Ok(DONE);
    }
    // Locks before it reads the settings, so that no other apply changes them in between.
    let mut journal = args.journal.open(host)?;
    let mut tried = 0;
    let mut failed = 0;
    let mut make = |steps: &[Step]| {
        tried += steps.len();
        apply::apply(host, &mut journal, steps, |step, outcome| {
            let change = &step.change;
            failed += usize::from(!matches!(outcome, Outcome::Done));
            say(format_args!("{}: {} -> {}{outcome}", change.place, step.before, change.value));
        })
    };
    // Cards first, then a new plan: the interrupts of their old drivers are gone.
    let binds = |step: &Step| matches!(step.change.place, Place::Driver(_));
    let mut plan = args.chosen.plan(host)?;
    if plan.changes.iter().any(binds) {
        plan.changes.retain(binds);
        make(&plan.changes)?;
        plan = args.chosen.plan(host)?;
        plan.changes.retain(|step| !binds(step));
    }
    make(&plan.changes)?;
    journal.expect_at_boot(&plan.boot)?;
    say(format_args!("{} of {tried} settings changed", tried - failed));
    plan.by_hand("card-driver").for_each(|why| say(format_args!("card not bound: {why}")));
    if !plan.boot.is_empty() {
        say(format_args!("add to the kernel's command line, then reboot: {}", plan.boot.join(" ")));
    }
    Ok(if failed == 0 { DONE } else { FAILS })
}

pub(crate) fn revert(host: &Host, args: &RevertArgs) -> Result<u8, HwError> {
    let mut journal = args.journal.open(host)?;
    let drifted = apply::drifted(host, &journal.state);
    if !drifted.is_empty() && !args.force {
        let lines = drifted.iter().map(|(changed, now)| {
            format!("  {}: {} after apply, {now} now", changed.place, changed.after())
        });
        return Err(HwError::Drifted(lines.collect::<Vec<_>>().join("\n")));
    }
    let count = journal.state.changed.len();
    let mut is_in_use = false;
    let all_done = apply::revert(host, &mut journal, |changed, outcome| {
        if let Outcome::InUse(_) = outcome {
            is_in_use = true;
            say(format_args!("{}: left at {}{outcome}", changed.place, changed.after()));
        } else {
            say(format_args!("{}: restored to {}{outcome}", changed.place, changed.original));
        }
    })?;
    say(match (count, all_done) {
        (0, _) => "nothing to revert: no setting was changed since the last boot".to_owned(),
        (_, true) => format!("{count} of {count} settings restored"),
        _ if is_in_use => "some settings are in use; stop the node and repeat revert".to_owned(),
        _ => "some settings were not restored; repeat revert to try again".to_owned(),
    });
    Ok(if all_done { DONE } else { FAILS })
}

pub(crate) fn status(host: &Host, args: &JournalArgs) -> Result<u8, HwError> {
    let (directory, boot) = args.locate(host)?;
    let state = State::read(&directory, &boot)?;
    let drifted = apply::drifted(host, &state);
    for changed in &state.changed {
        let now = drifted.iter().find(|(other, _)| other == changed).map(|(_, now)| now);
        let says =
            now.map_or_else(String::new, |now| format!("; changed by something else to {now}"));
        let Changed { place, original, .. } = changed;
        say(format_args!("{place}: {original} -> {}{says}", changed.after()));
    }
    say(match (state.changed.len(), state.is_of_earlier_boot) {
        (0, true) => "a reboot has reset the changes of the last apply".to_owned(),
        (0, false) => "no setting is changed".to_owned(),
        (count, _) => {
            format!("settings changed: {count}; changed again by something else: {}", drifted.len())
        }
    });
    let line = host.read("/proc/cmdline")?;
    let has = |parameter: &String| line.split_whitespace().any(|word| word == parameter);
    let missing: Vec<_> = state.parameters.into_iter().filter(|one| !has(one)).collect();
    if !missing.is_empty() {
        say(format_args!("missing on the kernel's command line: {}", missing.join(" ")));
    }
    Ok(if drifted.is_empty() { DONE } else { FAILS })
}
