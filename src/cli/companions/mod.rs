//! The programs that a node starts beside itself: all services in a venue, otherwise reporter and
//! API server if the configuration has their tables. If one cannot start, the node logs it, trades
//! on, and tries again.

mod copies;
mod rights;
mod venue;

use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rialto_config::venue::Program as Kind;
use rialto_config::{Config, Reporter, Retention};
use rialto_node::{Companion, Node, StartCompanion};
use rialto_runtime::log::warn;
use rialto_runtime::logging::pass_on;

use self::venue::{Starter, line};
use crate::confined::has_landlock;

/// The running programs. They are stopped when this is dropped.
#[derive(Debug)]
pub(super) struct Companions(Vec<Companion>);

/// A program of a node that is no venue.
#[derive(Debug, PartialEq, Eq)]
struct Program {
    kind: Kind,
    /// The command line after `rialto`.
    arguments: Vec<String>,
    /// A variable for its environment, which other users of the machine cannot read.
    secret: Option<(&'static str, String)>,
    /// Whether it runs at the lowest priority.
    gives_way: bool,
}

impl Companions {
    /// Starts the programs of `config`, which was read from `path`. `node` is unfit while one of
    /// them keeps failing, and passes its reloads on to them; SIGHUP sets `hung_up`.
    pub(super) fn start(
        (config, path): (&Config, &Path),
        node: &mut Node,
        hung_up: Arc<AtomicBool>,
    ) -> Self {
        let starter = config.venue().and_then(|_| {
            let starter = Starter::new(config, path).map(Arc::new);
            starter.inspect_err(|error| warn!(%error, "cannot start the companions")).ok()
        });
        let mut starts: Vec<(Kind, StartCompanion)> = Vec::new();
        if let Some(starter) = &starter {
            for kind in starter.programs() {
                let starter = Arc::clone(starter);
                starts.push((kind, Box::new(move || starter.start(kind))));
            }
            if !starts.is_empty() && !has_landlock() {
                warn!(
                    "the companions can read all files of the node, the cluster key included: \
                     confining them needs Landlock, which Linux has since 5.19"
                );
                node.note_unconfined(starts.len() as u64);
            }
        } else if config.venue().is_none() {
            for program in programs(config, path) {
                starts.push((program.kind, Box::new(move || program.start())));
            }
        }
        let (mut companions, mut flags) = (Vec::new(), Vec::new());
        for (kind, start) in starts {
            let (name, _, _) = line(kind);
            match Companion::start(name, start, node.companion_counters(kind)) {
                Ok(companion) => {
                    node.watch(&companion);
                    flags.push(companion.hangs_up());
                    // They finish their clients' requests, and FIX writes its last marks.
                    if starter.is_some() && matches!(kind, Kind::Api | Kind::Fix) {
                        node.stop_first(companion);
                    } else {
                        companions.push(companion);
                    }
                }
                Err(error) => warn!(%error, "cannot start the {name}"),
            }
        }
        let pass_on = move || {
            starter.as_deref().map_or(Ok(()), Starter::reload)?;
            for flag in &flags {
                flag.store(true, Ordering::Relaxed);
            }
            Ok(())
        };
        node.reload_at(hung_up, path.to_owned(), Box::new(pass_on));
        Self(companions)
    }
}

impl Drop for Companions {
    fn drop(&mut self) {
        // All stop at the same time, and are then waited for.
        self.0.iter().for_each(Companion::begin_stop);
    }
}

/// The programs that `config` wants.
fn programs(config: &Config, path: &Path) -> Vec<Program> {
    let companions = config.companions();
    let mut programs = Vec::new();
    let words = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect::<Vec<_>>();
    if let Some(Reporter { database, reconciles }) = &companions.reporter {
        let logs = config.logs().directory.display().to_string();
        let mut arguments = words(&["report", "run", "--logs", &logs]);
        if let Retention::Needed(kept) = config.retention()
            && let Some(archive) = &kept.archive
        {
            arguments.extend(words(&["--archive", &archive.display().to_string()]));
        }
        arguments.extend(reconciles.then(|| "--reconcile".to_owned()));
        // The address may have a password.
        let secret = Some(("RIALTO_DATABASE", database.clone()));
        programs.push(Program { kind: Kind::Reporter, arguments, secret, gives_way: true });
    }
    if let Some(more) = &companions.api {
        let mut arguments = words(&["api", "serve", "--config", &path.display().to_string()]);
        arguments.extend_from_slice(more);
        programs.push(Program { kind: Kind::Api, arguments, secret: None, gives_way: false });
    }
    programs
}

impl Program {
    /// Starts this program again as a process that ends with the node and becomes the other one.
    fn start(&self) -> io::Result<Child> {
        let (subcommand, arguments) = self.arguments.split_first().expect("never empty");
        let mut command = child(subcommand);
        command.envs(self.secret.clone());
        spawn(command.args(self.gives_way.then_some("--gives-way")).args(arguments))
    }
}

/// A subcommand of this program, in a process that ends with the node.
fn child(subcommand: &str) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("rialto").args([subcommand, "--child-of", &std::process::id().to_string()]);
    pass_on(&mut command);
    command
}

fn spawn(command: &mut Command) -> io::Result<Child> {
    // Its output goes to the node's log.
    let out = io::stderr().as_fd().try_clone_to_owned()?;
    // In its own process group, so that an interrupt from the keyboard reaches only the node.
    command.stdin(Stdio::null()).stdout(out).process_group(0).spawn()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: &str = r#"
        node = { id = 1, name = "a" }
        logs = { directory = "/logs" }
        control = { directory = "/control" }
        order_entry = { backend = "kernel", listen = "127.0.0.1:9001", allow = ["0.0.0.0/0"] }
        feed = { group = "239.9.9.9:9100" }
    "#;

    fn lines(more: &str) -> Vec<String> {
        let path = Path::new("node.toml");
        let config = Config::parse(path, &format!("{NODE}\n{more}")).unwrap();
        programs(&config, path).iter().map(|program| program.arguments.join(" ")).collect()
    }

    #[test]
    fn the_configuration_says_which_programs_a_node_starts() {
        assert!(lines("").is_empty());
        let reporter = "reporter = { database = \"/srv/report.db\" }";
        let line = "report run --logs /logs";
        assert_eq!(lines(reporter), [format!("{line} --reconcile")]);
        let reporter = "reporter = { database = \"/srv/report.db\", reconcile = false }";
        assert_eq!(lines(reporter), [line]);
        let kept = "retention = { keep = \"needed\", archive = \"/srv/archive\" }";
        assert_eq!(
            lines(&format!("{reporter}\n{kept}")),
            [format!("{line} --archive /srv/archive")]
        );
        assert_eq!(lines("api = {}"), ["api serve --config node.toml"]);
        assert_eq!(
            lines("api = { arguments = [\"--listen\", \"127.0.0.1:8081\"] }"),
            ["api serve --config node.toml --listen 127.0.0.1:8081"]
        );
    }
}
