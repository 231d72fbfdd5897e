//! The sections `[venue]`, `[api]`, `[fix]`, `[desk]`, `[archive]`, `[metrics]` and `[reporter]`:
//! their keys, defaults and checks.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};

use rialto_net::ipv4::Ipv4Network;
use rialto_protocol::types::PortName;
use rialto_text::cidr::Network;
use serde::Deserialize;

use super::{
    Api, Certificate, Desk, Endpoint, Fix, FixSession, Metrics, Program, Venue, loopback_of,
};
use crate::access::networks;
use crate::error::{ConfigError, Source};
use crate::values::{in_range, non_empty_path, parsed, quoted};
use crate::{Backend, Companions, Config, Reporter, Retention};

const JOURNAL_MIB_MAX: u64 = 65_536;
const DATABASE: &str = "must be the path of a SQLite file, or postgres://USER@HOST/DATABASE";

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct VenueTable {
    pub(super) address: Option<Ipv4Addr>,
    interface: Option<String>,
    prefix: Option<u8>,
    pub(super) port_base: Option<u16>,
    directory: Option<PathBuf>,
    applications: Option<String>,
    pub(super) without: Vec<Program>,
    long_days: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ReporterTable {
    database: Option<String>,
    /// Default: `true`.
    reconcile: Option<bool>,
    firms: Option<Vec<String>>,
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ApiTable {
    arguments: Vec<String>,
    listen: Option<String>,
    port: Option<String>,
    tls_certificate: Option<PathBuf>,
    tls_key: Option<PathBuf>,
    allow_plain_http: bool,
    names: Vec<String>,
    rate: Option<u32>,
    connections_max: Option<usize>,
    connections_each: Option<usize>,
    trusted_proxies: Vec<String>,
    proxy_header: Option<String>,
    host_checks: bool,
    applications_key: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct FixTable {
    listen: Option<String>,
    comp_id: Option<String>,
    journal_mib: Option<u64>,
    message_log_mib: u64,
    spin: bool,
    tls_certificate: Option<PathBuf>,
    tls_key: Option<PathBuf>,
    session: Vec<FixSession>,
}

pub(super) fn fix_version() -> String {
    "FIX.4.4".to_owned()
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct DeskTable {
    listen: Option<String>,
    four_eyes_keys: bool,
    applications_key: Option<PathBuf>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct ArchiveTable {
    directory: Option<PathBuf>,
    keep_days: Option<usize>,
    copies: Option<PathBuf>,
}

impl ArchiveTable {
    fn kept_days(
        self,
        source: &Source,
        own: &Path,
    ) -> Result<Option<(usize, PathBuf)>, ConfigError> {
        let Some(days) = self.keep_days else { return Ok(None) };
        let rule = "must be at least 2, because the reports of a day read the one before it";
        source.rule(days >= 2, "archive.keep_days", days, rule)?;
        let rule = "needs archive.copies, because a day is removed only if that has a copy";
        let copies = self.copies.ok_or_else(|| source.broken("archive.keep_days", days, rule))?;
        let copies = non_empty_path(source, "archive.copies", copies)?;
        let rule = "must be outside this host's archive";
        source.rule(!copies.starts_with(own), "archive.copies", copies.display(), rule)?;
        Ok(Some((days, copies)))
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct MetricsTable {
    listen: Option<String>,
    allow: Vec<String>,
    market: bool,
}

/// The sections of the companions.
pub(crate) struct Tables {
    pub(crate) reporter: Option<ReporterTable>,
    pub(crate) api: Option<ApiTable>,
    pub(crate) fix: Option<FixTable>,
    pub(crate) desk: Option<DeskTable>,
    pub(crate) archive: Option<ArchiveTable>,
    pub(crate) metrics: Option<MetricsTable>,
}

impl Tables {
    /// Adds the companions and the venue to `config`.
    pub(crate) fn validate(
        self,
        source: &Source,
        venue: Option<VenueTable>,
        mut config: Config,
    ) -> Result<Config, ConfigError> {
        if let Some(api) = &self.api {
            api.check_arguments(source)?;
        }
        let Some(venue) = venue else {
            config.companions = self.without_venue(source)?;
            return Ok(config);
        };
        let mut venue = self.of_venue(source, venue, &config)?;
        // The kernel cannot reach the address of a DPDK port, and API and FIX use the kernel.
        if config.network.port.is_some() && (venue.runs(Program::Api) || venue.runs(Program::Fix)) {
            let port = venue.listen(Endpoint::OrderEntry).port();
            config
                .network
                .local
                .get_or_insert(SocketAddrV4::new(loopback_of(venue.host_address), port));
        }
        // Hosts on one machine share this file, and each has only its own address.
        if let Some(recovery) = config.recovery.as_mut().filter(|_| venue.in_cluster) {
            let listeners = [&mut recovery.requests, &mut recovery.snapshots].into_iter().flatten();
            for at in
                listeners.filter(|at| at.ip().is_unspecified() && venue.host_address.is_loopback())
            {
                at.set_ip(venue.host_address);
            }
        }
        venue.local_entry = config.network.local;
        config.companions = Companions {
            reporter: venue.runs(Program::Reporter).then(|| venue.reporter.clone()),
            api: venue.runs(Program::Api).then(|| venue.api.arguments.clone()),
        };
        config.venue = Some(Box::new(venue));
        Ok(config)
    }

    /// A node that is no venue starts only reporter and API, and only if their sections are there.
    fn without_venue(self, source: &Source) -> Result<Companions, ConfigError> {
        let mut api = self.api;
        let arguments = api.as_mut().map(|api| std::mem::take(&mut api.arguments));
        for (key, is_there) in [
            ("api", api.is_some_and(|api| api != ApiTable::default())),
            ("fix", self.fix.is_some()),
            ("desk", self.desk.is_some()),
            ("archive", self.archive.is_some()),
            ("reporter.firms", self.reporter.as_ref().is_some_and(|it| it.firms.is_some())),
            ("metrics", self.metrics.is_some()),
        ] {
            let rule = "these keys are only for a venue, whose file has [venue]: see `rialto init` \
                        and `rialto migrate`";
            source.rule(!is_there, key, "{...}", rule)?;
        }
        let reporter =
            self.reporter.map(|table| table.validate(source, String::new())).transpose()?;
        Ok(Companions { reporter, api: arguments })
    }

    fn of_venue(
        self,
        source: &Source,
        table: VenueTable,
        config: &Config,
    ) -> Result<Venue, ConfigError> {
        let api = self.api.unwrap_or_default();
        let fix = self.fix.unwrap_or_default();
        let desk = self.desk.unwrap_or_default();
        let metrics = self.metrics.unwrap_or_default();
        let entry = config.service().map(|service| &service.order_entry);
        let leased =
            entry.filter(|entry| entry.interface.is_some()).map(|entry| *entry.listen.ip());
        let address = table.address.or(leased);
        let mut peers = config.cluster().into_iter().flat_map(|cluster| &cluster.peers);
        let peer = peers.find(|peer| peer.host == config.node().id).map(|peer| peer.address);
        let host_address = peer.map(|at| *at.ip()).or(address).unwrap_or(Ipv4Addr::LOCALHOST);
        let keys = ListenKeys {
            port_base: table.port_base,
            fix: fix.listen.as_deref(),
            api: api.listen.as_deref(),
            desk: desk.listen.as_deref(),
            metrics: metrics.listen.as_deref(),
        };
        let listeners = listeners(source, config, host_address, peer, keys)?;
        let lease = table.lease(source, config, leased)?;

        let directory = table.directory.unwrap_or_else(|| config.control().directory.clone());
        let directory = non_empty_path(source, "venue.directory", directory)?;
        let days = self.archive.unwrap_or_default();
        let archive = archive_directory(source, config, days.directory.clone(), &directory)?;
        check_private_paths(source, config, &directory, &archive)?;
        let file = |name: &str| directory.join(name).display().to_string();
        if let Some(database) = &table.applications {
            check_applications(source, database, peer.is_some())?;
        }
        let own_file = peer.is_none().then(|| file("applications/applications.db"));
        let allow = entry.iter().flat_map(|entry| &entry.allow).map(ToString::to_string);
        // The brokers of a DPDK port cannot reach a gateway on loopback; nobody else could log on.
        let is_local = address.is_none() && entry.is_some_and(|it| it.backend == Backend::Dpdk);
        let allow = allow.chain(is_local.then(|| "127.0.0.0/8".to_owned()));
        Ok(Venue {
            address,
            host_address,
            lease,
            applications: table.applications.or(own_file),
            kept_days: days.kept_days(source, &archive)?,
            reported_firms: self.reporter.as_ref().and_then(|table| table.firms.clone()),
            archive,
            api: api.validate(source)?,
            fix: fix.validate(source, &allow.collect::<Vec<_>>())?,
            desk: Desk {
                four_eyes_keys: desk.four_eyes_keys,
                applications_key: desk.applications_key,
            },
            metrics: Metrics {
                allow: networks(source, "metrics.allow", &metrics.allow)?,
                market: metrics.market,
            },
            reporter: self
                .reporter
                .unwrap_or_default()
                .validate(source, file("reporter/report.db"))?,
            directory,
            has_long_days: table.long_days,
            without: table.without,
            port_base: table.port_base,
            in_cluster: peer.is_some(),
            listeners,
            local_entry: None,
            order_entry_tls: entry
                .and_then(|entry| entry.tls.clone())
                .map(|tls| Certificate { certificate: tls.certificate, key: tls.key }),
        })
    }
}

/// The directory of the archived days. `written` is the key `archive.directory`.
fn archive_directory(
    source: &Source,
    config: &Config,
    written: Option<PathBuf>,
    venue_directory: &Path,
) -> Result<PathBuf, ConfigError> {
    let retained = match config.retention() {
        Retention::Needed(kept) => kept.archive.clone(),
        Retention::All => None,
    };
    let archive = written.or(retained.clone()).unwrap_or_else(|| venue_directory.join("archive"));
    let is_same = retained.is_none_or(|retained| retained == archive);
    source.rule(is_same, "archive.directory", archive.display(), "must be retention.archive")?;
    non_empty_path(source, "archive.directory", archive)
}

/// Every companion reads the logs and the archive, so no private file may lie in them.
fn check_private_paths(
    source: &Source,
    config: &Config,
    venue_directory: &Path,
    archive: &Path,
) -> Result<(), ConfigError> {
    let mut private = vec![
        ("control.directory", config.control().directory.as_path()),
        ("control.cluster_key_file", config.control().cluster_key_file.as_path()),
        ("venue.directory", venue_directory),
    ];
    if let Some(capture) = &config.network().capture {
        private.push(("dpdk.capture.file", capture.file.as_path()));
    }
    for shared in [config.logs().directory.as_path(), archive] {
        for (key, path) in &private {
            let rule =
                format_args!("must not be in {}, which all companions read", shared.display());
            source.rule(!path.starts_with(shared), key, path.display(), rule)?;
        }
    }
    Ok(())
}

fn check_applications(
    source: &Source,
    database: &str,
    in_cluster: bool,
) -> Result<(), ConfigError> {
    let key = "venue.applications";
    source.rule(is_database(database), key, "\"\"", DATABASE)?;
    let is_server = ["postgres://", "postgresql://"].iter().any(|it| database.starts_with(it));
    let rule = "must be postgres://USER@HOST/DATABASE in a cluster, because a file would be lost \
                with its host";
    source.rule(is_server || !in_cluster, key, "(not shown)", rule)
}

/// The keys `venue.port_base`, and `listen` of each companion.
#[derive(Clone, Copy)]
struct ListenKeys<'a> {
    port_base: Option<u16>,
    fix: Option<&'a str>,
    api: Option<&'a str>,
    desk: Option<&'a str>,
    metrics: Option<&'a str>,
}

/// The address of each [`Endpoint`] on `host`. `peer` is the host's address in its cluster.
fn listeners(
    source: &Source,
    config: &Config,
    host: Ipv4Addr,
    peer: Option<SocketAddrV4>,
    keys: ListenKeys<'_>,
) -> Result<[SocketAddrV4; Endpoint::COUNT], ConfigError> {
    let ListenKeys { port_base: base, fix, api, desk, metrics } = keys;
    if let Some(base) = base {
        in_range(source, "venue.port_base", base, &(1_024..=u16::MAX - Endpoint::PORTS))?;
    }
    let local = loopback_of(host);
    // A cluster's servers answer at the service address too, which comes and goes.
    let public = if peer.is_some() && !host.is_loopback() { Ipv4Addr::UNSPECIFIED } else { host };
    let at = |ip, endpoint: Endpoint| SocketAddrV4::new(ip, endpoint.port(base));
    let chosen = |key: &str, written: Option<&str>, default| match written {
        None => Ok(default),
        Some(text) => parsed(source, key, text, "must be an IPv4 address and a port"),
    };
    // Without a link, the desk itself has the port to which the staff's commands connect.
    let lone = Endpoint::Desk.relay_port(base).filter(|_| peer.is_none());
    let default = lone.map_or(at(local, Endpoint::Desk), |port| SocketAddrV4::new(local, port));
    let desk = chosen("desk.listen", desk, default)?;
    source.rule(desk.ip().is_loopback(), "desk.listen", desk, "must be a loopback address")?;
    let service = config.service();
    Ok([
        service.map_or(at(host, Endpoint::OrderEntry), |service| service.order_entry.listen),
        service.map_or(at(local, Endpoint::Admin), |service| service.admin.listen),
        service.map_or(at(local, Endpoint::Feed), |service| service.feed.group),
        peer.unwrap_or(at(host, Endpoint::Cluster)),
        chosen("fix.listen", fix, at(public, Endpoint::Fix))?,
        chosen("api.listen", api, at(public, Endpoint::Api))?,
        at(local, Endpoint::ApiPrivate),
        desk,
        chosen("metrics.listen", metrics, at(local, Endpoint::Metrics))?,
    ])
}

impl VenueTable {
    /// `leased` is the address that order entry takes while the host leads.
    fn lease(
        &self,
        source: &Source,
        config: &Config,
        leased: Option<Ipv4Addr>,
    ) -> Result<Option<(String, Ipv4Network)>, ConfigError> {
        let Some(address) = self.address else { return Ok(None) };
        let key = "venue.address";
        let is_valid =
            !(address.is_unspecified() || address.is_multicast() || address.is_broadcast());
        source.rule(is_valid, key, address, "must be a specific unicast address")?;
        let entry = config.service().map(|service| &service.order_entry);
        let owned = entry.filter(|entry| entry.backend == Backend::Dpdk);
        let rule = "must differ from the address of order_entry.listen, which DPDK keeps from the \
                    kernel";
        source.rule(owned.is_none_or(|entry| *entry.listen.ip() != address), key, address, rule)?;
        let Some(cluster) = config.cluster() else { return Ok(None) };
        let is_free = cluster.peers.iter().all(|peer| *peer.address.ip() != address);
        let rule = "must not be the address of a host, because it moves with the leader";
        source.rule(is_free, key, address, rule)?;
        if address.is_loopback() || leased == Some(address) {
            return Ok(None);
        }
        let Some(interface) = self.interface.clone() else {
            let rule = "needs the interface that gets it: set `interface` in host.toml";
            return source
                .rule(!cluster.votes(config.node().id), key, address, rule)
                .map(|()| None);
        };
        let prefix = self.prefix.unwrap_or(24);
        let network = Ipv4Network::new(address, prefix)
            .ok_or_else(|| source.broken("venue.prefix", prefix, "must be in 0..=32"))?;
        Ok(Some((interface, network)))
    }
}

fn is_database(text: &str) -> bool {
    !text.is_empty() && !text.contains('\0')
}

impl ReporterTable {
    fn validate(self, source: &Source, default: String) -> Result<Reporter, ConfigError> {
        let database = self.database.unwrap_or(default);
        source.rule(is_database(&database), "reporter.database", "\"\"", DATABASE)?;
        Ok(Reporter { database, reconciles: self.reconcile.unwrap_or(true) })
    }
}

fn certificate(
    source: &Source,
    table: &str,
    files: (Option<PathBuf>, Option<PathBuf>),
) -> Result<Option<Certificate>, ConfigError> {
    let (missing, other) = match files {
        (None, None) => return Ok(None),
        (Some(certificate), Some(key)) => return Ok(Some(Certificate { certificate, key })),
        (Some(_), None) => ("tls_key", "tls_certificate"),
        (None, Some(_)) => ("tls_certificate", "tls_key"),
    };
    let rule = format_args!("is needed with {table}.{other}");
    Err(source.broken(format_args!("{table}.{missing}"), "(missing)", rule))
}

/// Checks networks of IPv4 or IPv6.
fn check_networks(source: &Source, key: &str, texts: &[String]) -> Result<(), ConfigError> {
    texts.iter().try_for_each(|text| {
        text.parse::<Network>().map(drop).map_err(|why| source.broken(key, quoted(text), why))
    })
}

fn port_name(source: &Source, key: &str, text: &str) -> Result<PortName, ConfigError> {
    let rule = "must be the name of a port of the market file";
    PortName::new(text).map(PortName::upper).ok_or_else(|| source.broken(key, quoted(text), rule))
}

impl ApiTable {
    fn check_arguments(&self, source: &Source) -> Result<(), ConfigError> {
        let value = format!("{:?}", self.arguments);
        let is_valid = self.arguments.iter().all(|argument| !argument.contains('\0'));
        source.rule(is_valid, "api.arguments", &value, "must not hold a zero byte")?;
        let mut arguments = self.arguments.iter();
        let names_config =
            arguments.any(|argument| argument == "--config" || argument.starts_with("--config="));
        let rule = "must not have --config: the node adds its own configuration";
        source.rule(!names_config, "api.arguments", &value, rule)
    }

    fn validate(self, source: &Source) -> Result<Api, ConfigError> {
        check_networks(source, "api.trusted_proxies", &self.trusted_proxies)?;
        let proxy_header = self.proxy_header.unwrap_or_else(|| "x-forwarded-for".to_owned());
        let is_known = ["x-forwarded-for", "forwarded"].contains(&proxy_header.as_str());
        let rule = "must be \"x-forwarded-for\" or \"forwarded\"";
        source.rule(is_known, "api.proxy_header", quoted(&proxy_header), rule)?;
        Ok(Api {
            port: self.port.map(|name| port_name(source, "api.port", &name)).transpose()?,
            tls: certificate(source, "api", (self.tls_certificate, self.tls_key))?,
            allow_plain_http: self.allow_plain_http,
            names: self.names,
            rate: self.rate.unwrap_or(100),
            connections_max: self.connections_max.unwrap_or(12_000),
            connections_each: self.connections_each.unwrap_or(100),
            trusted_proxies: self.trusted_proxies,
            proxy_header,
            host_checks: self.host_checks,
            applications_key: self.applications_key,
            arguments: self.arguments,
        })
    }
}

impl FixTable {
    /// `allow` are the networks of a session that names none.
    fn validate(self, source: &Source, allow: &[String]) -> Result<Fix, ConfigError> {
        let Self { message_log_mib, spin, session: mut sessions, .. } = self;
        let journal_mib = self.journal_mib.unwrap_or(64);
        in_range(source, "fix.journal_mib", journal_mib, &(1..=JOURNAL_MIB_MAX))?;
        in_range(source, "fix.message_log_mib", message_log_mib, &(0..=JOURNAL_MIB_MAX))?;
        let mut comp_ids = BTreeSet::new();
        let mut ports = BTreeSet::new();
        for (index, session) in sessions.iter_mut().enumerate() {
            let key = |key: &str| format!("fix.session[{index}].{key}");
            let FixSession { comp_id, port, version, networks, .. } = session;
            // The gateway names files after it.
            let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
            let is_name = comp_id.bytes().next().is_some_and(|first| first != b'.');
            let rule = "must be letters, digits, _, - and dots, without a leading dot";
            let is_valid = is_name && comp_id.bytes().all(is_allowed);
            source.rule(is_valid, key("comp_id"), quoted(comp_id), rule)?;
            let rule = "another session has it";
            source.rule(comp_ids.insert(comp_id.clone()), key("comp_id"), quoted(comp_id), rule)?;
            let name = port_name(source, &key("port"), port)?.to_string();
            source.rule(ports.insert(name), key("port"), quoted(port), rule)?;
            let is_known = ["FIX.4.2", "FIX.4.4", "FIX.5.0SP2"].contains(&version.as_str());
            let rule = "must be \"FIX.4.2\", \"FIX.4.4\" or \"FIX.5.0SP2\"";
            source.rule(is_known, key("version"), quoted(version), rule)?;
            check_networks(source, &key("networks"), networks)?;
            if networks.is_empty() {
                *networks = allow.to_vec();
            }
        }
        Ok(Fix {
            comp_id: self.comp_id.unwrap_or_else(|| "RIALTO".to_owned()),
            journal_mib,
            message_log_mib,
            spin,
            tls: certificate(source, "fix", (self.tls_certificate, self.tls_key))?,
            sessions,
        })
    }
}
