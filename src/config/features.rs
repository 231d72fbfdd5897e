//! The build features that a configuration needs. Every program reads every valid file; only the
//! one that opens the ports checks this.

use std::path::Path;

use super::error::{ConfigError, Source};
use super::values::quoted;
use super::{Backend, ClusterTransport, Config};

/// The rule that a setting for Aeron breaks in a build without it.
pub const NO_AERON: &str = "this rialto was built without Aeron: install the package, or run \
    `hwconfig/setup.sh aeron` and build with `--workspace --features aeron`";

/// The optional parts that a program was built with.
#[derive(Clone, Copy, Debug)]
pub struct Features {
    /// DPDK ports.
    pub dpdk: bool,
    /// Order entry over TLS.
    pub tls: bool,
    /// Replication and feed over Aeron.
    pub aeron: bool,
}

impl Features {
    /// Checks that such a program can run the node of `config`. Errors call its file `path`.
    ///
    /// # Errors
    /// The first key that needs a missing feature.
    pub fn check(self, config: &Config, path: &Path) -> Result<(), ConfigError> {
        let source = Source::new(path);
        let entry = config.service().map(|service| &service.order_entry);
        if entry.is_some_and(|entry| entry.backend == Backend::Dpdk) {
            let rule = "this rialto was built without DPDK; use \"kernel\", or build it without \
                        --no-default-features";
            source.rule(self.dpdk, "order_entry.backend", quoted("dpdk"), rule)?;
        }
        if let Some(tls) = entry.and_then(|entry| entry.tls.as_ref()) {
            let rule = "cannot be used: this rialto was built without TLS; build it without \
                        --no-default-features, or with --features tls";
            source.rule(
                self.tls,
                "order_entry.tls.listen",
                quoted(&tls.listen.to_string()),
                rule,
            )?;
        }
        if config.recovery().is_some_and(|recovery| recovery.aeron.is_some()) {
            source.rule(self.aeron, "recovery.aeron", "(a section)", NO_AERON)?;
        }
        self.check_replication(config, path)
    }

    /// The part of [`Features::check`] that concerns the transport between nodes.
    ///
    /// # Errors
    /// As there.
    pub fn check_replication(self, config: &Config, path: &Path) -> Result<(), ConfigError> {
        let source = Source::new(path);
        if let Some(port) = &config.replication().port {
            let rule = "this rialto was built without DPDK: remove [cluster.dpdk], or build it \
                        without --no-default-features";
            source.rule(self.dpdk, "cluster.dpdk.device", quoted(&port.dpdk.device), rule)?;
        }
        if config.cluster().is_some_and(|it| it.transport != ClusterTransport::Udp) {
            let rule = format!("{NO_AERON}; or use \"udp\"");
            source.rule(self.aeron, "cluster.transport", quoted("aeron"), &rule)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::MINIMAL;

    #[test]
    fn every_build_reads_a_file_and_the_check_names_the_feature_that_its_node_lacks() {
        let all = Features { dpdk: true, tls: true, aeron: true };
        let (no_dpdk, no_aeron) =
            (Features { dpdk: false, ..all }, Features { aeron: false, ..all });
        let cluster = "[cluster]\nmembers = [{ host = 1, address = '10.9.1.1:9200' }]";
        let tls = "[order_entry.tls]\nlisten = '0.0.0.0:9443'\ncertificate = 'c'\nkey = 'k'";
        for (text, build, words) in [
            (
                crate::tests::EXAMPLE.to_owned(),
                no_dpdk,
                "order_entry.backend = \"dpdk\": this rialto was built without DPDK; use \
                 \"kernel\"",
            ),
            (
                format!("{MINIMAL}\n{tls}"),
                Features { tls: false, ..all },
                "order_entry.tls.listen = \"0.0.0.0:9443\": cannot be used: this rialto was built",
            ),
            (
                format!("{MINIMAL}\n{cluster}\ndpdk.device = 'net_ring1'"),
                no_dpdk,
                "cluster.dpdk.device = \"net_ring1\": this rialto was built without DPDK",
            ),
            (
                format!("{MINIMAL}\n{cluster}\ntransport = 'aeron'\naeron.control_port = 9300"),
                no_aeron,
                "cluster.transport = \"aeron\": this rialto was built without Aeron: install",
            ),
            (
                format!("{MINIMAL}\n[recovery]\naeron.control_port = 9103"),
                no_aeron,
                "recovery.aeron = (a section): this rialto was built without Aeron",
            ),
        ] {
            let path = Path::new("node.toml");
            let config = Config::parse(path, &text).unwrap();
            all.check(&config, path).unwrap();
            let said = build.check(&config, path).unwrap_err().to_string();
            assert!(said.starts_with(&format!("node.toml: {words}")), "{said}");
        }
    }
}
