//! Loads a node's file for its purpose: `rialto run` needs one with services; `rialto observe`
//! needs one of a host that does not vote, and ignores its services. Operators' commands find the
//! file of their host without a flag.

use std::env;
use std::path::{Path, PathBuf};

use super::Config;
use super::error::{ConfigError, Source};

/// The variable of the environment that names the node's file.
pub const CONFIG_VARIABLE: &str = "RIALTO_CONFIG";
/// The node's file on a host that runs the shipped service.
pub const PACKAGE_CONFIG: &str = "/etc/rialto/node.toml";

/// The file that [`CONFIG_VARIABLE`] names, or else [`PACKAGE_CONFIG`] if it exists.
#[must_use]
pub fn default_path() -> Option<PathBuf> {
    let named = env::var_os(CONFIG_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
    named.or_else(|| Some(PathBuf::from(PACKAGE_CONFIG)).filter(|path| path.exists()))
}

/// The node's file: the value of `--config`, or else [`default_path`].
///
/// # Errors
/// There is neither.
pub fn locate(flag: Option<&Path>) -> Result<PathBuf, ConfigError> {
    flag.map(Path::to_owned).or_else(default_path).ok_or_else(|| ConfigError::Syntax {
        path: PACKAGE_CONFIG.into(),
        message: format!(
            "No such file. Name the node's file with --config or {CONFIG_VARIABLE}, or set this \
             host up with `rialto init` or `rialto join`"
        ),
    })
}

impl Config {
    /// Reads and checks the file of a node that serves participants.
    ///
    /// # Errors
    /// Those of [`Config::load`], and one if the file is for an observer.
    pub fn load_serving(path: &Path) -> Result<Self, ConfigError> {
        let config = Self::load(path)?;
        let rule = "this is the file of an observer: start it with `rialto observe`, or add \
                    [order_entry] and [feed]";
        let serves = config.service.is_some();
        Source::new(path).rule(serves, "order_entry", "(missing)", rule)?;
        Ok(config)
    }

    /// Reads and checks the file of an observer. It is a learner's file in which the sections of
    /// services can be missing.
    ///
    /// # Errors
    /// Those of [`Config::load`], and one if the host votes or has no cluster.
    pub fn load_observing(path: &Path) -> Result<Self, ConfigError> {
        Self::load(path)?.observe(&Source::new(path))
    }

    fn observe(mut self, source: &Source) -> Result<Self, ConfigError> {
        let host = self.node.id;
        let own =
            self.cluster.iter().flat_map(|cluster| &cluster.peers).find(|own| own.host == host);
        let Some(own) = own else {
            let rule = "must list the cluster that the observer follows";
            return Err(source.broken("cluster", "(missing)", rule));
        };
        let line = format_args!("{{ host = {host}, address = \"{}\" }}", own.address);
        let rule = "this host votes, which an observer must not: move this line to \
                    cluster.learners, in the file of each node";
        source.rule(!own.votes, "cluster.members", line, rule)?;
        self.service = None;
        self.placement.observe();
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Stage;
    use super::*;

    const OBSERVER: &str = r#"
        [node]
        id = 4
        name = "n"
        [logs]
        directory = "logs"
        [control]
        directory = "control"
        [cluster]
        members = [{ host = 1, address = "10.9.1.1:9200" }]
        learners = [{ host = 4, address = "10.9.1.4:9200" }]
    "#;
    const SERVICE: &str = r#"
        [order_entry]
        backend = "kernel"
        listen = "127.0.0.1:0"
        allow = ["127.0.0.0/8"]
        [feed]
        group = "239.9.9.9:9100"
    "#;

    fn parse(text: &str) -> Result<Config, ConfigError> {
        Config::parse(Path::new("node.toml"), text)
    }

    fn observe(text: &str) -> Result<Config, ConfigError> {
        parse(text).and_then(|config| config.observe(&Source::new(Path::new("node.toml"))))
    }

    #[test]
    fn an_observer_needs_no_services_and_ignores_them() {
        let plain = observe(OBSERVER).unwrap();
        assert_eq!(plain, parse(OBSERVER).unwrap());
        let stages = &plain.placement().threads[0].stages;
        assert_eq!(*stages, [Stage::Sequencer, Stage::Engine]);
        // The file of a learner with services also works.
        let serving = format!("{OBSERVER}{SERVICE}");
        assert!(parse(&serving).unwrap().service().is_some());
        assert_eq!(observe(&serving).unwrap(), plain);
    }

    #[test]
    fn a_voting_host_cannot_observe_and_the_error_names_the_line_to_move() {
        let text = format!("{OBSERVER}{SERVICE}").replace("id = 4", "id = 1");
        assert_eq!(
            observe(&text).unwrap_err().to_string(),
            "node.toml: cluster.members = { host = 1, address = \"10.9.1.1:9200\" }: this host \
             votes, which an observer must not: move this line to cluster.learners, in the file of \
             each node"
        );
        let (alone, _) = text.split_once("[cluster]").unwrap();
        let said = observe(&format!("{alone}{SERVICE}")).unwrap_err().to_string();
        assert_eq!(
            said,
            "node.toml: cluster = (missing): must list the cluster that the observer follows"
        );
    }

    #[test]
    fn a_voter_and_a_node_alone_need_all_service_sections() {
        let voter = OBSERVER.replace("id = 4", "id = 1");
        let (alone, _) = OBSERVER.split_once("[cluster]").unwrap();
        let admin = format!("{OBSERVER}\n[admin]\nlisten = \"127.0.0.1:9002\"");
        for text in [&voter, alone, &admin] {
            let said = parse(text).unwrap_err().to_string();
            assert!(said.starts_with("node.toml: order_entry = (missing): is needed"), "{said}");
        }
        let (half, _) = SERVICE.split_once("[feed]").unwrap();
        let said = parse(&format!("{OBSERVER}{half}")).unwrap_err().to_string();
        assert!(said.starts_with("node.toml: feed = (missing): is needed"), "{said}");
    }
}
