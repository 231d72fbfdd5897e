//! `rialto migrate`: turns a node with separate services into a host of a venue. The first run
//! changes the node's file; a run after its restart imports the services' files into the log.

use std::collections::BTreeSet;
use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use rialto_admin::market::use_up_references;
use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_console::println;
use rialto_control_plane::ControlPlane;
use rialto_control_plane::files::about;
use rialto_control_plane::programs::{API, DESK};
use rialto_day_archive::rows::{CashMovementRow, PositionMovementRow};
use rialto_day_archive::{ArchiveError, archives, read_rows, verify};
use rialto_event_store::Reader;
use rialto_protocol::types::event::Event;
use rialto_runtime::sys::disk::atomic_file::rewrite;

use crate::Failure;

/// Arguments of `rialto migrate`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto migrate --dry-run\n  \
    rialto migrate                      on each host, then restart its node\n  \
    rialto migrate --keys keys.toml --staff staff.toml --journal desk.db\n\n\
    Version 3 of the rules must be active. The first run on a host adds [venue] to the node's \
    file; the separate services go on. Once the nodes have restarted, a run imports the files that \
    it is given, and the references of earlier transfers. Every run can be repeated.")]
pub(crate) struct Args {
    /// The node's configuration; by default this host's.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The API's keys file; by default the one in `api.arguments`.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// The staff file of a former separate desk. Stop that desk first.
    #[arg(long, value_name = "FILE")]
    staff: Option<PathBuf>,
    /// That desk's audit log.
    #[arg(long, value_name = "FILE")]
    journal: Option<PathBuf>,
    /// The file with that desk's private key of applications.
    #[arg(long, value_name = "FILE")]
    applications_key: Option<PathBuf>,
    /// The archive with the transfers that the log no longer has; by default the venue's.
    #[arg(long, value_name = "DIR")]
    archive: Option<PathBuf>,
    /// Say what would be done, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let path = rialto_config::locate(args.config.as_deref())?;
    let config = rialto_control_plane::operator::load(Some(&path))?;
    if !ControlPlane::separate(&config).rows()?.is_active() {
        return Err(
            "version 3 of the rules is not active, so the old programs could still return: \
                    upgrade every host, then run `rialto cluster activate 3`"
                .into(),
        );
    }
    let Some(venue) = config.venue() else { return add_venue(&path, &config, args.dry_run) };
    let archive = args.archive.as_ref().or(Some(&venue.archive).filter(|own| own.exists()));
    import_references(&config, archive.map(PathBuf::as_path), args.dry_run)?;
    import(API, &path, &[("--keys", &args.keys)], args.dry_run)?;
    let desk = [
        ("--staff", &args.staff),
        ("--journal", &args.journal),
        ("--applications-key", &args.applications_key),
    ];
    if desk.iter().any(|(_, file)| file.is_some()) {
        import(DESK, &path, &desk, args.dry_run)?;
    }
    let separate =
        Program::ALL.into_iter().filter(|one| *one != Program::Link && !venue.runs(*one));
    let separate: Vec<_> = separate.map(Program::name).collect();
    if !separate.is_empty() {
        println!(
            "not run by the node: {}. To move one, stop its own service, take it out of \
             venue.without on every host, and restart the nodes one by one",
            separate.join(", ")
        );
    }
    Ok(())
}

/// Adds `[venue]` to the node's file. Services that the node has not started so far stay separate,
/// because they hold the addresses and the files.
fn add_venue(path: &Path, config: &Config, is_dry: bool) -> Result<(), Failure> {
    let companions = config.companions();
    let separate = [
        (Program::Api, companions.api.is_none()),
        (Program::Fix, true),
        (Program::Desk, true),
        (Program::Reporter, companions.reporter.is_none()),
        (Program::Metrics, true),
    ];
    let separate = separate.iter().filter(|(_, is)| *is).map(|(program, _)| program.name());
    let table = format!("[venue]\nwithout = {:?}\n", separate.collect::<Vec<_>>());
    let old = rialto_text::file::read(path).map_err(|error| about(path, &error))?;
    let new = format!("{}\n\n{table}", old.trim_end());
    Config::parse(path, &new).map_err(|error| format!("as a venue's file, {error}"))?;
    check_confinement(path, config)?;
    let name = path.display();
    if is_dry {
        println!("would add to {name}:\n{table}");
        return Ok(());
    }
    rewrite(path, new.as_bytes()).map_err(|error| about(path, &error))?;
    println!(
        "added to {name}:\n{table}\nRestart this node, and do the same on the other hosts. Then run \
         `rialto migrate` again with the files of API and desk; none has been imported yet."
    );
    Ok(())
}

/// A confined companion gets the directory of each file that is replaced or has a journal, and
/// never a directory with the node's own files. It would miss a revocation in such a keys file.
fn check_confinement(path: &Path, config: &Config) -> Result<(), Failure> {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let companions = config.companions();
    let control = config.control();
    let own = [path, &control.directory, &control.cluster_key_file, &config.logs().directory];
    let words = companions.api.iter().flatten().flat_map(|word| word.splitn(2, '='));
    let words: Vec<_> = words.collect();
    let is_file = |option| ["--keys", "--history", "--applications"].contains(&option);
    let of_api =
        words.array_windows().filter_map(|&[option, file]| is_file(option).then_some(file));
    let of_reporter = companions.reporter.iter().map(|reporter| reporter.database.as_str());
    for file in of_api.chain(of_reporter).filter(|file| !file.contains("://")) {
        let file = real(&std::path::absolute(file)?);
        if file.parent().is_some_and(|folder| own.iter().any(|own| real(own).starts_with(folder))) {
            let file = file.display();
            return Err(format!(
                "{file} lies beside the node's own files, where a venue's companions cannot use \
                 it: stop the node, move it to a directory of its own, and name it there in {}",
                path.display()
            )
            .into());
        }
    }
    Ok(())
}

/// Runs `migrate` of the program that owns the files.
fn import(
    program: &str,
    config: &Path,
    files: &[(&str, &Option<PathBuf>)],
    is_dry: bool,
) -> Result<(), Failure> {
    let path = env::current_exe()?.with_file_name(program);
    let mut command = Command::new(&path);
    command.args(["migrate", "--config"]).arg(config).args(is_dry.then_some("--dry-run"));
    for (option, file) in files {
        command.args(file.iter().flat_map(|file| [OsStr::new(option), file.as_os_str()]));
    }
    if command.status().map_err(|error| about(&path, &error))?.success() {
        Ok(())
    } else {
        Err(format!("{program} has not finished its part: fix the cause above, and repeat").into())
    }
}

/// Version 2 forgets the reference of a transfer after two days, and would pay it again.
fn import_references(config: &Config, archive: Option<&Path>, is_dry: bool) -> Result<(), Failure> {
    let mut references = BTreeSet::new();
    let mut events = Reader::open(&config.logs().events())?;
    let mut first = events.beginning().next_sequence;
    let end = events.committed();
    while events.position() < end
        && let Some(frame) = events.next_frame()?
    {
        for record in frame.records() {
            if let Event::BalanceChanged(changed) = Event::parse(record?.lines)? {
                references.insert(changed.reference.cast_signed());
            }
        }
    }
    let days = match archive.filter(|_| first > 1).map(archives) {
        None | Some(Err(ArchiveError::NoArchive { .. })) => Vec::new(),
        Some(days) => days?,
    };
    for day in days {
        let manifest = verify(&day)?.manifest;
        let mut add = |reference| {
            references.insert(reference);
            Ok(())
        };
        read_rows(&day, &manifest, |row: CashMovementRow| add(row.reference))?;
        read_rows(&day, &manifest, |row: PositionMovementRow| add(row.reference))?;
        first = first.min(manifest.events.first_sequence);
    }
    // Zero is no reference, and negative ones are those of opening balances.
    let references: Vec<_> = references.range(1..).map(|number| number.cast_unsigned()).collect();
    if !is_dry {
        use_up_references(config, &references)?;
    }
    let verb = if is_dry { "would be" } else { "are" };
    println!("transfers: {} references {verb} known for ever", references.len());
    if first > 1 {
        println!(
            "transfers: neither log nor archive has the events before {first}, so their references \
             could pay again; if another archive has them, repeat this with --archive"
        );
    }
    Ok(())
}
