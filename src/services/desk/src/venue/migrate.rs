//! `rialto desk migrate`: moves the files of a separate desk, which releases up to 0.1.7 had, into
//! the log of a venue. Each part skips what the log has already, so the command can be repeated
//! after any interruption.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use rialto_admin::AdminError;
use rialto_admin::market::{Administration, Prepared};
use rialto_config::Config;
use rialto_config::venue::Program;
use rialto_control_plane::registry::Expect;
use rialto_event_store::Reader;
use rialto_protocol::types::event::Event as Logged;
use rialto_protocol::types::{AccountId, FirmCode, PortName, Refusal};
use rialto_reports::People;
use rusqlite::{Connection, OpenFlags};

use super::reasons::reference;
use super::{read_archive, staff_file};
use crate::action::Action;
use crate::audit_log::AuditLog;
use crate::case::{Case, Event, Proposal, Step};
use crate::entry::{Batch, Entry, NO_ACTION};
use crate::error::DeskError;
use crate::execute::DESK;
use crate::{onboarding, settings, staff, suspensions};

/// Arguments of `rialto desk migrate`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The node's configuration.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// The staff file of the separate desk.
    #[arg(long, value_name = "FILE")]
    staff: Option<PathBuf>,
    /// Its audit log.
    #[arg(long, value_name = "FILE")]
    journal: Option<PathBuf>,
    /// The file with its private key of applications.
    #[arg(long, value_name = "FILE")]
    applications_key: Option<PathBuf>,
    /// Say what would be done, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

const REASON: &str = "migration: the audit shows this suspension from before version 3";
/// How long the leader's desk may take to give the suspensions their causes.
const EXECUTION_WAIT: Duration = Duration::from_mins(1);
/// Rows without an action in one batch.
const BATCH_ROWS: usize = 100;

struct Migration {
    config: Config,
    path: PathBuf,
    audit_log: AuditLog,
}

pub(crate) fn run(args: &Args) -> Result<(), DeskError> {
    let path = rialto_config::locate(args.config.as_deref()).map_err(AdminError::from)?;
    let config = super::load(Some(&path))?;
    if args.staff.is_none() && args.journal.is_none() && args.applications_key.is_none() {
        return Ok(writeln!(io::stdout(), "desk: no files were named, so nothing is imported")?);
    }
    // All files are read before anything is changed.
    let is_migrated = |file: &&Path| staff_file::is_migrated(file);
    let file = args.staff.as_deref().filter(|file| !is_migrated(file));
    let people = file.map(staff_file::read).transpose()?;
    let key = args.applications_key.as_deref().map(onboarding::read_key).transpose()?;
    let journal = args.journal.as_deref().map(read_journal).transpose()?;

    let mut audit_log = AuditLog::of_operator(&config)?;
    audit_log.is_dry_run = args.dry_run;
    let archive = super::of(&config)?.archive.clone();
    let mut migration = Migration { config, path, audit_log };
    if !migration.is_dry() {
        migration.audit_log.ledger().synchronise()?;
        migration.audit_log.follow()?;
    }
    if journal.is_some() {
        let audit_log = RefCell::new(&mut migration.audit_log);
        read_archive(
            || super::days(&archive),
            || std::cell::RefMut::map(audit_log.borrow_mut(), |log| *log),
        )?;
        if let Some(events) = migration.audit_log.missing()?.first() {
            return Err(DeskError::Invalid(format!(
                "this host lacks the audit of events {events:?}, so rows might be imported twice: \
                 repeat the command when its archive has those days"
            )));
        }
    }
    if let Some(key) = key.filter(|key| !migration.audit_log.ledger().has_open_key(key)) {
        migration.say("import the key of applications")?;
        if !migration.is_dry() {
            migration.audit_log.ledger().add_open_key(&key)?;
        }
    }
    if let Some(people) = &people {
        migration.import_staff(people)?;
    }
    if let Some((entries, _lock)) = journal {
        migration.import_audit(entries)?;
        migration.give_causes()?;
    }
    file.map_or(Ok(()), |file| migration.set_aside(file))
}

/// All rows of an audit log, and the lock that keeps its desk from starting.
fn read_journal(path: &Path) -> Result<(Vec<Entry>, File), DeskError> {
    let lock = File::open(path).map_err(|source| DeskError::File { path: path.into(), source })?;
    if lock.try_lock().is_err() {
        let why = "a desk uses this database; stop that desk first".to_owned();
        return Err(DeskError::Content { path: path.to_owned(), why });
    }
    let read = || {
        // Writable, so that SQLite can recover the file of a desk that was killed.
        let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        let mut statement = connection.prepare("SELECT * FROM audit ORDER BY entry")?;
        statement.query_map([], Entry::of)?.collect::<Result<Vec<_>, _>>()
    };
    Ok((read().map_err(|source| DeskError::Journal { path: path.to_owned(), source })?, lock))
}

impl Migration {
    const fn is_dry(&self) -> bool {
        self.audit_log.is_dry_run
    }

    fn say(&self, what: &str) -> io::Result<()> {
        writeln!(io::stdout(), "desk: {}{what}", if self.is_dry() { "would " } else { "" })
    }

    /// A row beats the file: that person may have been changed or removed since.
    fn import_staff(&mut self, people: &[staff::Person]) -> Result<(), DeskError> {
        let known = self.audit_log.ledger().staff()?;
        for person in people {
            let name = &person.name;
            if let Some(row) = known.iter().find(|row| row.is_named(name)) {
                if row != person {
                    self.say(&format!(
                        "skip {name:?}: the venue has or had a person of that name"
                    ))?;
                }
                continue;
            }
            self.say(&format!("import {name:?} into the staff"))?;
            if !self.is_dry() {
                staff::put(&mut self.audit_log, person, Expect::Absent)?;
            }
        }
        Ok(())
    }

    fn import_audit(&mut self, entries: Vec<Entry>) -> Result<(), DeskError> {
        let identity = |entry: &Entry| (entry.time, entry.event.clone(), entry.person.clone());
        let known: HashSet<_> =
            self.audit_log.entries(0, usize::MAX)?.iter().map(|row| identity(&row.1)).collect();
        let mut actions = BTreeMap::<u64, Vec<Entry>>::new();
        for entry in entries {
            actions.entry(entry.action).or_default().push(entry);
        }
        let mut others = actions.remove(&NO_ACTION).unwrap_or_default();
        others.retain(|entry| !known.contains(&identity(entry)));
        actions.retain(|_, rows| !known.contains(&identity(&rows[0])));
        let mut next = self.audit_log.next_number()?;
        next = next.max(actions.keys().next_back().map_or(0, |last| last + 1));
        if actions.is_empty() && others.is_empty() {
            return Ok(writeln!(io::stdout(), "desk: the log has all rows of the audit")?);
        }
        let rows = others.len() + actions.values().map(Vec::len).sum::<usize>();
        self.say(&format!("import {} actions and {rows} rows of the audit", actions.len()))?;
        let results = self.results(&actions)?;
        for (old, mut entries) in actions {
            if self.audit_log.case(old).is_ok() {
                self.say(&format!("give action {old} the number {next}, since its own is used"))?;
                for entry in &mut entries {
                    entry.action = next;
                }
                next += 1;
            }
            settle(&mut entries, &results);
            self.keep_reasons(&mut entries)?;
            self.audit_log.commit(&Batch { after: 0, entries })?;
        }
        others.chunks(BATCH_ROWS).try_for_each(|entries| {
            self.audit_log.commit(&Batch { after: 0, entries: entries.to_vec() })
        })
    }

    /// The node's answers to the commands that the separate desk sent and saw no answer to. The
    /// venue's desk has another port, at which their request numbers would protect nothing.
    fn results(&self, actions: &BTreeMap<u64, Vec<Entry>>) -> Result<Results, AdminError> {
        let open = actions.values().filter_map(|entries| unanswered(entries));
        let open: HashSet<_> = open.map(|sent| sent.request).collect();
        let mut events = Reader::open(&self.config.logs().events())?;
        let mut results = Results { begins: events.beginning().time.0, answers: HashMap::new() };
        while !open.is_empty()
            && let Some(frame) = events.next_frame()?
        {
            for record in frame.records() {
                let (request, refusal) = match Logged::parse(record?.lines) {
                    Ok(Logged::Refused(refused)) => match Refusal::from_byte(refused.reason) {
                        Some(Refusal::RepeatedRequest) => continue,
                        why => (Some(refused.request), Some(AdminError::Refused(why).to_string())),
                    },
                    event => (event.ok().and_then(|event| event.answers()), None),
                };
                if let Some(request) = request.filter(|request| open.contains(request)) {
                    results.answers.entry(request).or_insert(refusal);
                }
            }
        }
        Ok(results)
    }

    /// Moves the reasons of an action about an applicant into the database of applications.
    fn keep_reasons(&self, entries: &mut [Entry]) -> Result<(), DeskError> {
        let Ok(Proposal { action, .. }) = serde_json::from_str(&entries[0].data) else {
            return Ok(());
        };
        if self.is_dry() || !self.audit_log.is_about_applicant(&action)? {
            return Ok(());
        }
        let database = settings::applications_of(&self.config)?;
        let is_reason = |entry: &&mut Entry| {
            let events = [Event::Proposed, Event::Approved, Event::Declined];
            !entry.text.is_empty() && events.into_iter().any(|event| entry.is(event))
        };
        let applicant = self.audit_log.applicant_of(&action)?;
        let mut reasons = Vec::new();
        for entry in entries.iter_mut().filter(is_reason) {
            let left = "left in the audit log of the separate desk".to_owned();
            let text = if database.is_some() { reference(entry.time) } else { left };
            reasons.push((entry.time, (applicant, std::mem::replace(&mut entry.text, text))));
        }
        let keep = |database| People::open(&database)?.keep_reasons_about(&reasons);
        database.map_or(Ok(()), keep).map_err(DeskError::from)
    }

    /// Has the venue's desk impose again, with their causes, the suspensions and firm stops that
    /// only changed the status of accounts.
    fn give_causes(&mut self) -> Result<(), DeskError> {
        let port = PortName::new("DESK").expect("a valid name");
        let defined = Administration::new(&self.path, port)?.definitions()?;
        let mut firms = BTreeSet::new();
        let mut accounts = BTreeSet::new();
        let mut pending = Vec::new();
        for (_, entry) in self.audit_log.entries(0, usize::MAX)? {
            match serde_json::from_str(&entry.data).map(|proposal: Proposal| proposal.action) {
                Ok(Action::StopFirm { firm }) => drop(firms.insert(firm.to_ascii_uppercase())),
                Ok(Action::Suspend { account }) => drop(accounts.insert(account)),
                _ => {}
            }
        }
        // An action that is still being executed may change what the audit shows.
        self.await_end(&self.audit_log.unfinished()?)?;
        for number in self.audit_log.unfinished()? {
            let case = self.audit_log.case(number)?;
            if let Action::Suspend { account } | Action::Reinstate { account } = case.action
                && !case.steps.iter().all(Step::is_answered)
                && accounts.remove(&account)
            {
                self.say(&format!("leave account {account} to action {number}, which is open"))?;
            }
        }
        for firm in firms {
            let stop = self.audit_log.stop(&firm)?.filter(Case::changes_only_definitions);
            if let Some(code) = stop.and(FirmCode::new(&firm)).filter(|&it| defined.has_firm(it)) {
                let steps =
                    suspensions::of_firm(&defined, code, true, &self.audit_log.stopped(&firm)?);
                self.say(&format!("give the stop of firm {firm} its cause"))?;
                pending.push(self.impose(Action::StopFirm { firm }, steps)?);
            }
        }
        for account in accounts {
            let last = self.audit_log.suspension(account)?.filter(Case::changes_only_definitions);
            if let Some(known) = last.and_then(|_| defined.account(AccountId(account))) {
                let steps = suspensions::of_account(&defined, known, true, true);
                self.say(&format!("give the suspension of account {account} its cause"))?;
                pending.push(self.impose(Action::Suspend { account }, steps)?);
            }
        }
        if !pending.is_empty() && !self.runs_desk() {
            self.say("leave these causes to the venue's desk, which gives them when it starts")?;
        }
        self.await_end(&pending)
    }

    fn runs_desk(&self) -> bool {
        self.config.venue().is_some_and(|venue| venue.runs(Program::Desk))
    }

    fn impose(&mut self, action: Action, steps: Vec<Prepared>) -> Result<u64, DeskError> {
        let steps = steps.into_iter().map(Step::from).collect();
        let proposal = Proposal { action, steps, summary: String::new() };
        self.audit_log.propose(&proposal, DESK, REASON, false)
    }

    /// Waits until the node has answered all commands of these actions, if a desk sends them.
    fn await_end(&mut self, numbers: &[u64]) -> Result<(), DeskError> {
        let deadline = Instant::now() + EXECUTION_WAIT;
        let is_executed = !self.is_dry() && self.runs_desk();
        for &number in numbers.iter().filter(|_| is_executed) {
            let is_open =
                |case: Case| case.state == "approved" && !case.steps.iter().all(Step::is_answered);
            while is_open(self.audit_log.case(number)?) {
                if Instant::now() > deadline {
                    return Err(DeskError::Desk(format!(
                        "action {number} waits for the desk on the leader's host: check that it \
                         runs, and repeat the command"
                    )));
                }
                thread::sleep(Duration::from_millis(50));
                self.audit_log.follow()?;
            }
        }
        Ok(())
    }

    fn set_aside(&self, file: &Path) -> Result<(), DeskError> {
        let mut aside = file.as_os_str().to_owned();
        aside.push(".migrated");
        self.say(&format!("set {} aside as {}", file.display(), aside.display()))?;
        if self.is_dry() {
            return Ok(());
        }
        staff_file::set_aside(file, Path::new(&aside), &std::path::absolute(&self.path)?)
    }
}

/// The results of requests in the event log: `None` = carried out, else the refusal.
struct Results {
    /// The log time before which this host has no events.
    begins: u64,
    answers: HashMap<u64, Option<String>>,
}

/// The row `sent` of an unfinished action's command that has no answer.
fn unanswered(entries: &[Entry]) -> Option<&Entry> {
    entries.iter().rfind(|entry| !entry.is(Event::InDoubt)).filter(|last| last.is(Event::Sent))
}

/// Adds the answer that the separate desk missed. Without one the command was not executed, and
/// the venue's desk sends it, unless the answer may be in a part of the log that is gone.
fn settle(entries: &mut Vec<Entry>, results: &Results) {
    let Some(&Entry { action, step, request, time, .. }) = unanswered(entries) else { return };
    let (event, text) = match results.answers.get(&request) {
        Some(None) => (Event::CarriedOut, ""),
        Some(Some(refusal)) => (Event::Refused, refusal.as_str()),
        None if time < results.begins => (Event::Refused, crate::execute::RESULT_RETIRED),
        None => return,
    };
    entries.push(Entry { step, request, ..Entry::new((action, event, DESK), text) });
}
