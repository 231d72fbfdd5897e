//! The options of `rialto api serve`. For the companion of a venue's node, the table `[api]` has
//! their defaults.

use std::io;
use std::net::{AddrParseError, Ipv4Addr, SocketAddr};
use std::os::fd::AsFd as _;
use std::path::PathBuf;
use std::str::FromStr;

use rialto_broker::failure::Failure;
use rialto_config::venue::{Endpoint, Program, Venue};
use rialto_protocol::types::{AccountId, PortName};
use rialto_reports::{Location, SealKey};

use crate::auth::keys;
use crate::network::proxies::Proxies;

const LISTEN: Listen = Listen::On(SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 8080));
const RATE: u32 = 100;
const CONNECTIONS_MAX: usize = 12_000;
const CONNECTIONS_EACH: usize = 100;

/// Arguments of `rialto api serve`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto api serve --config node.toml --listen 127.0.0.1:8080\n  \
    rialto api serve --config node.toml --connect 127.0.0.1:9001 --user ALFA01 --secrets secrets \
    --keys keys.toml\n\n\
    The node of a venue starts this itself, with the settings of its table [api]. \
    Must run on a node's host, because it reads the market from the node's event log. SIGINT and \
    SIGTERM shut it down gracefully. SIGHUP reloads the TLS certificate.")]
pub(crate) struct Args {
    /// The node's configuration file, which locates its logs.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// The address to listen on; `-` uses a listening socket on standard input, as inetd passes it
    /// [default: 127.0.0.1:8080].
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<Listen>,
    /// Serve over TLS, with the certificate chain in this file.
    #[arg(long, value_name = "PEM", requires = "tls_key")]
    pub(crate) tls_certificate: Option<PathBuf>,
    /// The certificate's private key.
    #[arg(long, value_name = "PEM", requires = "tls_certificate")]
    pub(crate) tls_key: Option<PathBuf>,
    /// Without TLS, serve sign-in, cookies and applications to every client, and not only to
    /// loopback and trusted proxies. Whoever reads the network can then trade for a customer.
    #[arg(long)]
    pub(crate) allow_plain_http: bool,
    /// The directory in which candles are stored; it cannot be shared between servers [default:
    /// `api` in the node's control directory].
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) state: Option<PathBuf>,
    /// Serve the orders, executions and statements of earlier days from this database of `rialto
    /// report run`: a SQLite file or a PostgreSQL URL, with its password in `PGPASSWORD`. It is
    /// only read.
    #[arg(long, value_name = "DATABASE")]
    pub(crate) history: Option<Location>,
    /// The exchange's order-entry address. Without it the server offers no trading.
    #[arg(long, value_name = "ADDRESS:PORT", requires_all = ["user", "secrets"])]
    pub(crate) connect: Option<SocketAddr>,
    /// The order-entry port (login) to use; the accounts of its firm can trade through this server.
    #[arg(long, value_name = "PORT", value_parser = port)]
    pub(crate) user: Option<PortName>,
    /// The file with the port's secret.
    #[arg(long, value_name = "FILE")]
    pub(crate) secrets: Option<PathBuf>,
    /// The file of API keys, which `rialto api key` writes.
    #[arg(long, value_name = "FILE")]
    pub(crate) keys: Option<PathBuf>,
    /// Accept KYC onboarding applications and store them in this database, which must not be the
    /// auditors': a SQLite file or a PostgreSQL URL, with its password in `PGPASSWORD`.
    #[arg(long, value_name = "DATABASE", requires = "applications_key")]
    pub(crate) applications: Option<Location>,
    /// The public key with which applicants' data is encrypted; `rialto report people key` prints
    /// it.
    #[arg(long, value_name = "KEY", requires = "applications")]
    pub(crate) applications_key: Option<SealKey>,
    /// Print a single-use link that signs a browser in to this account.
    #[arg(long, value_name = "ACCOUNT", value_parser = keys::account)]
    pub(crate) sign_in: Option<AccountId>,
    /// Check the host every minute and publish the results to all clients. `rialto-hw` must be in
    /// this program's directory.
    #[arg(long)]
    pub(crate) host_checks: bool,
    /// Show the first line of this file on every page. It is read each second.
    #[arg(long, value_name = "FILE")]
    pub(crate) notice: Option<PathBuf>,
    /// Add a name to the allowlist of the Host header; repeatable. IP addresses and localhost are
    /// always allowed.
    #[arg(long, value_name = "HOST")]
    pub(crate) name: Vec<String>,
    /// Rate limit per account, or per address for clients without one, in requests per second and
    /// as many WebSocket messages, with a burst of twice that; 0 = unlimited [default: 100].
    #[arg(long, value_name = "N")]
    rate: Option<u32>,
    /// Maximum number of concurrent connections, those of the WebSocket included [default: 12000].
    #[arg(long, value_name = "N")]
    connections_max: Option<usize>,
    /// Maximum number of concurrent connections per client address [default: 100].
    #[arg(long, value_name = "N")]
    connections_each: Option<usize>,
    #[command(flatten)]
    pub(crate) proxies: Proxies,
}

/// The listening socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Listen {
    On(SocketAddr),
    /// Inherited as standard input.
    Inherited,
}

impl FromStr for Listen {
    type Err = AddrParseError;

    fn from_str(text: &str) -> Result<Self, AddrParseError> {
        if text == "-" { Ok(Self::Inherited) } else { text.parse().map(Self::On) }
    }
}

impl Listen {
    pub(crate) fn open(self) -> Result<std::net::TcpListener, Failure> {
        let listener = match self {
            Self::On(address) => rialto_runtime::sys::network::listener::listen(address)
                .map_err(|source| Failure::Listen { address, source })?,
            Self::Inherited => io::stdin().as_fd().try_clone_to_owned()?.into(),
        };
        listener.set_nonblocking(true)?;
        Ok(listener)
    }
}

fn port(text: &str) -> Result<PortName, String> {
    let name = PortName::new(text).map(PortName::upper);
    name.ok_or_else(|| "a port name must be at most 6 printable characters".to_owned())
}

impl Args {
    /// Takes the options that are not given from the tables of a venue.
    pub(crate) fn complete(&mut self, venue: &Venue) -> Result<(), String> {
        let table = &venue.api;
        self.listen.get_or_insert(Listen::On(venue.listen(Endpoint::Api).into()));
        self.state.get_or_insert(venue.state(Program::Api));
        self.rate.get_or_insert(table.rate);
        self.connections_max.get_or_insert(table.connections_max);
        self.connections_each.get_or_insert(table.connections_each);
        self.user = self.user.or(table.port.map(PortName::upper));
        self.host_checks |= table.host_checks;
        self.allow_plain_http |= table.allow_plain_http;
        self.name.extend(table.names.iter().cloned());
        self.proxies = self.proxies.or_table(table)?;
        if let (None, Some(tls)) = (&self.tls_certificate, &table.tls) {
            self.tls_certificate = Some(tls.certificate.clone());
            self.tls_key = Some(tls.key.clone());
        }
        let reports = venue.runs(Program::Reporter).then_some(&venue.reporter.database);
        or_parse(&mut self.history, reports, "reporter.database")?;
        or_parse(&mut self.applications, venue.applications.as_ref(), "venue.applications")?;
        or_parse(
            &mut self.applications_key,
            table.applications_key.as_ref(),
            "api.applications_key",
        )
    }

    pub(crate) fn listen(&self) -> Listen {
        self.listen.unwrap_or(LISTEN)
    }

    pub(crate) fn rate(&self) -> u32 {
        self.rate.unwrap_or(RATE)
    }

    pub(crate) fn connections_max(&self) -> usize {
        self.connections_max.unwrap_or(CONNECTIONS_MAX)
    }

    pub(crate) fn connections_each(&self) -> usize {
        self.connections_each.unwrap_or(CONNECTIONS_EACH)
    }
}

/// Sets an option that is not given to the value of the configuration's `key`.
fn or_parse<T: FromStr<Err: std::fmt::Display>>(
    option: &mut Option<T>,
    text: Option<&String>,
    key: &str,
) -> Result<(), String> {
    if let (None, Some(text)) = (&option, text) {
        *option = Some(text.parse().map_err(|error| format!("{key}: {error}"))?);
    }
    Ok(())
}
