//! Starts the companions of a venue, each confined to its own files and keys.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex};
use std::{env, io};

use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_config::{CONFIG_VARIABLE, Config};
use rialto_runtime::sync::lock;

use super::copies::{Originals, folder};
use super::process::{child, spawn};
use super::rights::Rights;
use crate::programs::{API, DESK, FIX, METRICS, REPORTER, VENUE};
use crate::registry::{GRANT_VARIABLE, Role, write_grant};

/// Variables with secrets, which the node may have inherited from an operator's shell.
const WITHHELD: [&str; 4] =
    [GRANT_VARIABLE, "RIALTO_SECRET", "RIALTO_DESK_SECRET", "RIALTO_DATABASE"];

/// The name in the node's log, the program, and its subcommand.
pub(super) fn line(program: Program) -> (&'static str, &'static str, Option<&'static str>) {
    match program {
        Program::Api => ("API server", API, Some("serve")),
        Program::Fix => ("FIX gateway", FIX, Some("serve")),
        Program::Desk => ("desk", DESK, Some("serve")),
        Program::Reporter => ("reporter", REPORTER, Some("run")),
        Program::Metrics => ("metrics server", METRICS, None),
        Program::Link => ("link", VENUE, Some("link")),
        _ => ("calendar", VENUE, Some("days")),
    }
}

/// Reporter and metrics need no key.
fn role(program: Program) -> Option<Role> {
    match program {
        Program::Api => Some(Role::Api),
        Program::Fix => Some(Role::Fix),
        Program::Desk => Some(Role::Desk),
        Program::Link => Some(Role::Link),
        Program::Days => Some(Role::Days),
        _ => None,
    }
}

/// Starts the companions of one node, and renews their files.
#[derive(Debug)]
pub(super) struct Starter {
    config: Config,
    /// The node's file.
    path: PathBuf,
    /// The directory of the programs. After an upgrade this process no longer knows its own path.
    programs: PathBuf,
    files: Mutex<Files>,
    /// The [`Rights::watch`] of the last start of each companion.
    watches: Mutex<BTreeMap<&'static str, Sender<()>>>,
}

#[derive(Debug)]
struct Files {
    originals: Originals,
    /// The companions that have their copies. A restart keeps those, whatever has become of the
    /// originals.
    copied: Vec<Program>,
}

impl Starter {
    pub(super) fn new(config: &Config, path: &Path) -> io::Result<Self> {
        let files = Mutex::new(Files { originals: Originals::read(path)?, copied: Vec::new() });
        let programs = env::current_exe()?.with_file_name("");
        Ok(Self {
            config: config.clone(),
            path: path.to_owned(),
            programs,
            files,
            watches: Mutex::default(),
        })
    }

    fn venue(&self) -> &Venue {
        self.config.venue().expect("only a venue has a starter")
    }

    /// The companions to start. An observer serves no participants and no staff.
    pub(super) fn programs(&self) -> impl Iterator<Item = Program> {
        let serves = |program| matches!(program, Program::Api | Program::Fix | Program::Desk);
        let is_needed = move |program| self.config.service().is_some() || !serves(program);
        Program::ALL.into_iter().filter(move |each| self.venue().runs(*each) && is_needed(*each))
    }

    /// Renews the copies of all companions, or of none.
    pub(super) fn reload(&self) -> io::Result<()> {
        let mut files = lock(&self.files);
        let originals = files.originals.reloaded(Originals::read(&self.path)?);
        let copies = self.programs().map(|program| originals.copies(&self.config, program));
        let copies = copies.collect::<io::Result<Vec<_>>>()?;
        copies.iter().try_for_each(super::copies::Copies::stage)?;
        copies.iter().try_for_each(super::copies::Copies::publish)?;
        *files = Files { originals, copied: self.programs().collect() };
        Ok(())
    }

    fn copy(&self, program: Program) -> io::Result<PathBuf> {
        let mut files = lock(&self.files);
        let copy = folder(&self.config, program).join("node.toml");
        if !files.copied.contains(&program) || !copy.exists() {
            let copies = files.originals.copies(&self.config, program)?;
            copies.stage()?;
            copies.publish()?;
            files.copied.push(program);
        }
        Ok(copy)
    }

    /// `is_back` is set when storage answers that the companion had to start without.
    pub(super) fn start(&self, program: Program, is_back: &Arc<AtomicBool>) -> io::Result<Child> {
        let venue = self.venue();
        let copy = self.copy(program)?;
        let rights = Rights::of(program, &self.config, venue, &self.path, &self.programs, is_back)?;
        lock(&self.watches).extend(rights.watch.map(|watch| (program.name(), watch)));
        let mut command = child("confined");
        let listens_at = match program {
            Program::Api => Some(Endpoint::Api),
            Program::Fix => Some(Endpoint::Fix),
            _ => None,
        };
        command
            .args(listens_at.filter(|at| venue.listen(*at).port() < 1024).map(|_| "--low-ports"));
        command.args((program == Program::Reporter).then_some("--gives-way"));
        paths(&mut command, "--read", &rights.read);
        paths(&mut command, "--write", &rights.write);
        let (_, file, subcommand) = line(program);
        command.arg("--").arg(self.programs.join(file)).args(subcommand).arg("--config").arg(&copy);
        if program == Program::Api {
            command.args(&venue.api.arguments);
        }
        for variable in WITHHELD {
            command.env_remove(variable);
        }
        if let Some(role) = role(program) {
            command.env(GRANT_VARIABLE, write_grant(&self.config, role).map_err(io::Error::other)?);
        }
        command.env(CONFIG_VARIABLE, copy).env("TMPDIR", venue.state(program));
        spawn(&mut command)
    }
}

fn paths(command: &mut Command, flag: &str, paths: &[PathBuf]) {
    for path in paths.iter().filter(|path| path.exists()) {
        command.arg(flag).arg(path);
    }
}
