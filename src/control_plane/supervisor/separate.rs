//! Starts the companions of a node that is no venue: reporter and API server, unconfined.

use std::io;
use std::path::Path;
use std::process::Child;

use rialto_config::venue::Program as Kind;
use rialto_config::{Config, Reporter, Retention};

use super::process::{child, spawn};

/// A program of a node that is no venue.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Program {
    pub(super) kind: Kind,
    /// The command line after `rialto`.
    arguments: Vec<String>,
    /// A variable for its environment, which other users of the machine cannot read.
    secret: Option<(&'static str, String)>,
    /// Whether the program runs at the lowest priority.
    gives_way: bool,
}

/// The programs that `config` wants.
pub(super) fn programs(config: &Config, path: &Path) -> Vec<Program> {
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
    pub(super) fn start(&self) -> io::Result<Child> {
        let (subcommand, arguments) = self.arguments.split_first().expect("never empty");
        let mut command = child(subcommand);
        command.envs(self.secret.clone());
        spawn(command.args(self.gives_way.then_some("--gives-way")).args(arguments))
    }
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
