//! `rialto log info` and `rialto log verify`: print the result of the event store's survey of a
//! log.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use rialto_admin::units;
use rialto_event_store as event_store;
use rialto_event_store::{
    Control, Damage, Finding, Known, LogKind, StoppedLog, StoreError, Survey, examine,
    has_kept_memory,
};
use rialto_node::Progress;
use rialto_protocol::types::{FrameHeader, Position};
use serde_json::{Value, json};

use super::LogError;
use super::walk::no_log;
use crate::CliError;

/// Arguments of `rialto log info`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto log info /dev/shm/rialto/commands\n  \
    rialto log info /dev/shm/rialto/events --json | jq .records\n\n\
    Reads the whole log, as `verify` does. If the node is running, only committed frames are read; \
    a stopped node cannot start in the meantime.")]
pub(super) struct InfoArgs {
    /// The log's directory, which contains its segments.
    directory: PathBuf,
    /// The node's control file, which tells how far a command log was durable.
    #[arg(long, value_name = "FILE")]
    control: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

/// Arguments of `rialto log verify`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  rialto log verify /var/lib/rialto/commands\n\n\
    Exit status 1 means that the log is damaged or empty; an unfinished write at its end is not \
    damage. A command log that lost its end looks complete, and so does an earlier copy: \
    only the node's control file (--control) shows that. If the node is running, only committed frames are read; a stopped \
    node cannot start in the meantime.")]
pub(super) struct VerifyArgs {
    /// The log's directory, which contains its segments.
    directory: PathBuf,
    /// The node's control file, which tells how far a command log was durable.
    #[arg(long, value_name = "FILE")]
    control: Option<PathBuf>,
}

/// Prints the contents of the log, damaged or not.
pub(super) fn info(args: &InfoArgs) -> Result<(), CliError> {
    let (survey, past) = survey(&args.directory, args.control.as_deref())?;
    let mut out = io::stdout().lock();
    if args.json {
        writeln!(out, "{}", as_json(&survey, past))?;
    } else {
        write_text(&survey, past, &mut out)?;
    }
    Ok(())
}

/// Prints that the log is sound, or fails with its first damage.
pub(super) fn verify(args: &VerifyArgs) -> Result<(), CliError> {
    let (survey, past) = survey(&args.directory, args.control.as_deref())?;
    if let Some(damage) = survey.damage {
        return Err(damage.into());
    }
    if survey.frames == 0 && only_in_journal(&survey).is_none() {
        return Err(LogError::Empty(args.directory.clone()).into());
    }
    let Survey { frames, records, .. } = survey;
    let mut out = io::stdout().lock();
    writeln!(out, "sound: {frames} frames, {records} records, up to position {}", survey.end())?;
    if let Some(journal) = only_in_journal(&survey) {
        writeln!(out, "journal: {journal}")?;
    } else if let Some(torn) = torn(&survey) {
        writeln!(out, "torn: {torn}")?;
    }
    if survey.in_use {
        writeln!(out, "in use: frames after the commit position were not checked")?;
    } else if survey.kind == LogKind::Commands && past.is_none() {
        writeln!(
            out,
            "only the node's control file tells how far the log was durable: see --control"
        )?;
    }
    if let Some(lost) = lost(&survey, past) {
        writeln!(out, "{lost}")?;
    }
    Ok(())
}

/// What the control file says about a command log.
#[derive(Clone, Copy, Debug)]
struct Past {
    durable: Position,
    /// Whether commits after `durable` may be lost, without a trace in the log.
    may_be_cut: bool,
}

/// A warning if commands may be missing after the end of a log that is otherwise sound.
fn lost(survey: &Survey, past: Option<Past>) -> Option<String> {
    let past = past.filter(|past| past.may_be_cut && !survey.in_use)?;
    Some(format!(
        "the machine went down: commands after position {}, the last position known to be durable, \
         may be lost",
        past.durable
    ))
}

/// Surveys the log, with a progress display. With its control file, a stopped log is judged as its
/// next start will judge it.
fn survey(
    directory: &Path,
    control_file: Option<&Path>,
) -> Result<(Survey, Option<Past>), CliError> {
    let mut progress = Progress::new("checking");
    let show = |survey: &Survey| progress.at_record(survey.end(), extent(survey), survey.records);
    let named = |error| match error {
        StoreError::NoLog { path } => no_log(path),
        error => error.into(),
    };
    let Some(control_file) = control_file else {
        return Ok((event_store::survey(directory, show).map_err(named)?, None));
    };

    let control = Control::read(control_file)?;
    let log = StoppedLog {
        commands: directory,
        events: None,
        control_file,
        control: Some(&control),
        has_failed_sync: false,
        has_memory: has_kept_memory(directory, Some(&control))?,
        landmark: None,
    };
    let mut past = Past { durable: control.durable, may_be_cut: control.cut };
    let mut known = Known { durable: control.durable, ..Known::NOTHING };
    let mut fault = None;
    match examine(log, &mut |_, _| ()) {
        Ok(found) => {
            past.may_be_cut |= found.finding == Finding::PossibleLoss;
            known = found.known;
            fault = found.fault;
        }
        // Its node runs.
        Err(StoreError::Locked { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    let survey = event_store::survey_knowing(directory, known, show).map_err(named)?;
    if survey.kind != LogKind::Commands {
        return Err(CliError::NotCommands { directory: directory.to_owned() });
    }
    Ok((Survey { damage: fault.or(survey.damage), ..survey }, Some(past)))
}

/// The highest position that the log can reach.
fn extent(survey: &Survey) -> Position {
    let segments = survey.segments.last().map_or(0, |last| last.number + 1);
    match survey.committed {
        Some(committed) if survey.in_use => committed,
        _ => Position(segments * survey.segment_bytes),
    }
}

fn write_text(survey: &Survey, past: Option<Past>, out: &mut impl Write) -> io::Result<()> {
    let Survey { kind, segment_bytes, frames, records, segments, .. } = survey;
    let state = if survey.in_use { "in use" } else { "not in use" };
    writeln!(out, "log          {kind}, {state}")?;
    writeln!(out, "segments     {} of {} MiB", segments.len(), segment_bytes >> 20)?;
    for segment in segments {
        let file = segment.path.file_name().unwrap_or_default().to_string_lossy();
        match segment.frames {
            0 => writeln!(out, "             {file}: blank")?,
            frames => writeln!(
                out,
                "             {file}: {frames} frames, {} records, {} bytes used",
                segment.records, segment.used_bytes
            )?,
        }
    }
    writeln!(out, "frames       {frames}")?;
    writeln!(out, "records      {records}")?;
    if let (Some(first), Some(last)) = (&survey.first, &survey.last) {
        writeln!(out, "sequences    {} to {}", first.first_sequence, last_sequence(last))?;
        writeln!(out, "terms        {} to {}", first.term, last.term)?;
        let times = [first, last].map(|header| units::show_moment(header.time));
        writeln!(out, "times        {} to {} UTC", times[0], times[1])?;
    }
    writeln!(out, "end          position {}", survey.end())?;
    match survey.committed {
        Some(committed) => writeln!(out, "committed    position {committed}")?,
        None => writeln!(out, "committed    unknown: the log was not opened since the last boot")?,
    }
    match past {
        Some(past) => writeln!(out, "durable      position {}", past.durable)?,
        None if survey.kind == LogKind::Commands => {
            writeln!(out, "durable      unknown: see --control")?;
        }
        None => {}
    }
    if let Some(lost) = lost(survey, past) {
        writeln!(out, "lost         {lost}")?;
    }
    if let Some(journal) = only_in_journal(survey) {
        writeln!(out, "journal      {journal}")?;
    } else if let Some(torn) = torn(survey) {
        writeln!(out, "torn         {torn}")?;
    }
    if let Some(damage) = &survey.damage {
        writeln!(out, "damage       {damage}")?;
    }
    Ok(())
}

/// Says so if the segments are not the whole log.
fn only_in_journal(survey: &Survey) -> Option<String> {
    let end = survey.journaled.filter(|end| *end > survey.end())?;
    Some(format!(
        "the machine went down, and the log continues in its journal up to position {end}; the \
         next start copies those frames into the segments"
    ))
}

fn torn(survey: &Survey) -> Option<String> {
    let torn = survey.torn.as_ref()?;
    let cause = match torn.damage {
        Damage::Short => format!("{}: {}", torn.path.display(), torn.damage),
        damage => damage.to_string(),
    };
    Some(format!(
        "{} bytes of an unfinished write from position {} on ({cause}); the next start removes them",
        torn.bytes, torn.position
    ))
}

fn as_json(survey: &Survey, past: Option<Past>) -> Value {
    let segments = survey.segments.iter().map(|segment| {
        json!({
            "number": segment.number,
            "path": segment.path.to_string_lossy(),
            "file_bytes": segment.file_bytes,
            "frames": segment.frames,
            "records": segment.records,
            "used_bytes": segment.used_bytes,
        })
    });
    let first = survey.first.as_ref();
    let last = survey.last.as_ref();
    let torn = survey.torn.as_ref().map(|torn| {
        let damage = torn.damage.to_string();
        json!({"position": torn.position.0, "bytes": torn.bytes, "damage": damage})
    });
    json!({
        "kind": survey.kind.to_string(),
        "in_use": survey.in_use,
        "segment_bytes": survey.segment_bytes,
        "segments": segments.collect::<Vec<_>>(),
        "frames": survey.frames,
        "records": survey.records,
        "first_sequence": first.map(|header| header.first_sequence),
        "last_sequence": last.map(last_sequence),
        "first_term": first.map(|header| header.term),
        "last_term": last.map(|header| header.term),
        "first_time_ns": first.map(|header| header.time.0),
        "last_time_ns": last.map(|header| header.time.0),
        "end": survey.end().0,
        "journal_end": survey.journaled.map(|end| end.0),
        "committed": survey.committed.map(|position| position.0),
        "durable": past.map(|past| past.durable.0),
        "may_be_cut": past.map(|past| past.may_be_cut),
        "torn": torn,
        "damage": survey.damage.as_ref().map(ToString::to_string),
    })
}

fn last_sequence(header: &FrameHeader) -> u64 {
    (header.first_sequence + u64::from(header.count)).saturating_sub(1)
}
