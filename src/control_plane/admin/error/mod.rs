//! Why a command failed. [`CliError`] names the errors of all commands, so they are all here.

mod demo;
mod lab;
mod log;
mod views;

use std::net::SocketAddrV4;
use std::path::PathBuf;
use std::time::Duration;

pub use demo::{BrokerError, DemoError, Difference};
pub use lab::LabError;
pub use log::LogError;
use rialto_protocol::types::{AccountId, Date, Refusal, SessionId};
pub use views::ViewsError;

/// Why a command failed. The texts are shown to the user who ran the command.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CliError {
    /// A configuration or market file.
    #[error(transparent)]
    Config(#[from] rialto_config::ConfigError),
    /// The node.
    #[error(transparent)]
    Node(#[from] rialto_restart::NodeError),
    /// A log.
    #[error(transparent)]
    Store(#[from] rialto_event_store::StoreError),
    /// A snapshot.
    #[error(transparent)]
    Snapshot(#[from] rialto_event_store::SnapshotFileError),
    /// The repair of a log.
    #[error(transparent)]
    Repair(#[from] rialto_event_store::RepairError),
    /// A control file.
    #[error(transparent)]
    Control(#[from] rialto_event_store::ControlError),
    /// `--control` was given with a directory that is not a command log.
    #[error("{}: not a command log; --control applies only to a command log", directory.display())]
    NotCommands {
        /// The log.
        directory: PathBuf,
    },
    /// The counters.
    #[error(transparent)]
    Counters(#[from] rialto_runtime::counters::CountersError),
    /// A record in a log.
    #[error(transparent)]
    Record(#[from] rialto_protocol::types::RecordError),
    /// Reading a log.
    #[error(transparent)]
    Log(#[from] LogError),
    /// A view of the market.
    #[error(transparent)]
    View(#[from] rialto_market_data::views::ViewError),
    /// The candles of a view.
    #[error(transparent)]
    Candles(#[from] rialto_market_data::views::CandleError),
    /// A request for market data that cannot be answered.
    #[error(transparent)]
    Views(#[from] ViewsError),
    /// The demo.
    #[error(transparent)]
    Demo(#[from] DemoError),
    /// A broker of the demo.
    #[error(transparent)]
    Broker(#[from] BrokerError),
    /// Two dumps of books differ.
    #[error("the books differ at {0}")]
    BooksDiffer(Difference),
    /// The connection to the exchange.
    #[error(transparent)]
    Client(#[from] rialto_client::ClientError),
    /// The node refused the command.
    #[error("refused: {}", refusal(*.0))]
    Refused(Option<Refusal>),
    /// The trade cannot be busted or corrected.
    #[error(transparent)]
    Trade(#[from] rialto_protocol::types::event::TradeError),
    /// The value of `--price` is not a valid price.
    #[error("--price {0}")]
    Price(String),
    /// Listings cannot be imported, for all these reasons.
    #[error("nothing was imported:\n{}", .0.join("\n"))]
    Import(Vec<String>),
    /// A deposit or withdrawal was not made.
    #[error("no transfer was made: {0}")]
    Transfer(String),
    /// The reference was already used for another transfer.
    #[error(
        "no transfer was made: reference {reference} was already used for another transfer, of \
         account {account}; use a new number"
    )]
    ReferenceUsed {
        /// The reference.
        reference: u64,
        /// The account of the earlier transfer.
        account: AccountId,
    },
    /// The number of changes that can be made only between two trading days.
    #[error(
        "{0} changes were not made, because they are possible only between two trading days: apply \
         the file again after `rialto market day-end` and before `day-start`"
    )]
    Waiting(usize),
    /// The user did not confirm the command.
    #[error("not done, because it was not confirmed; --yes confirms it in advance")]
    Unconfirmed,
    /// The market file asks for changes that no command can make.
    #[error("{}", lines(.0))]
    CannotChange(Vec<rialto_config::ConfigError>),
    /// The trading day ended or started before the command was answered.
    #[error(
        "the trading day ended or started before the answer came, so the command may or may not \
         have been carried out; check, and repeat it if it is still needed"
    )]
    DayRolled,
    /// The day to start is not the current day.
    #[error("{date} cannot be started now: in {zone} it is {today}")]
    NotToday {
        /// The requested day.
        date: Date,
        /// The current day in `zone`.
        today: Date,
        /// The market's time zone.
        zone: String,
    },
    /// The day to start is before the day of the last session.
    #[error(
        "{date} cannot be started: a later day has already had the session {last} (YYMMDD and a \
         number); start that day again, or a later one"
    )]
    DayPassed {
        /// The requested day.
        date: Date,
        /// The last session.
        last: SessionId,
    },
    /// The market's time zone is unknown to this version.
    #[error("this version does not know the market's time zone, {0}: use a newer version")]
    UnknownZone(String),
    /// The day has used all session ids: their generation has four digits.
    #[error(
        "{0} already had {max} sessions, the most that a day can have; start the next \
         day", max = Date::GENERATION_MAX
    )]
    NoMoreSessions(Date),
    /// The node did not answer a request in time.
    #[error(
        "no answer within {seconds} s; the command may have been carried out: to make sure, repeat \
         it with --request {request} or, if it was part of a market file, apply the file again"
    )]
    Unanswered {
        /// The number of the request.
        request: u64,
        /// How long the command waited for an answer.
        seconds: u64,
    },
    /// As `Unanswered`, for a request whose number is not known.
    #[error(
        "no answer within {} s; the command may have been carried out: to make sure, repeat it \
         with the same --request or, if it was part of a market file, apply the file \
         again", .0.as_secs()
    )]
    NoAnswer(Duration),
    /// The secrets file has no secret for the port.
    #[error("{}: no secret for port {port}", path.display())]
    NoSecret {
        /// The port.
        port: String,
        /// The file.
        path: PathBuf,
    },
    /// The command reads the node's logs, and needs the node's configuration to find them.
    #[error("--config FILE is required, because this command reads the node's logs")]
    NoConfig,
    /// The node is a follower. Only leaders take commands.
    #[error(
        "this node does not lead, and only the leader takes commands: {}", leader_text(*leader)
    )]
    Follows {
        /// The leader's host number and its address in the cluster, if a leader is known.
        leader: Option<(u32, SocketAddrV4)>,
    },
    /// The name or the secret of a port is malformed.
    #[error("a port's name has at most 6 printable characters, its secret at most 10")]
    Credentials,
    /// The program `rialto-archive` is missing.
    #[error(
        "{}: not found. Archiving is a separate program: run `make build`, or \
         cargo build --release --package rialto-archive, and keep it beside this one",
        path.display()
    )]
    NoArchiver {
        /// Where the program is expected.
        path: PathBuf,
    },
    /// The program of a subcommand is missing.
    #[error("{}: {}", path.display(), rialto_text::program::missing(package))]
    NoProgram {
        /// Where the program is expected.
        path: PathBuf,
        /// The package that builds it.
        package: &'static str,
    },
    /// The port of order entry does not work. The text names the missing step.
    #[error("{0}")]
    PortTest(String),
    /// The host does not pass its checks, and the node's file requires that.
    #[error(
        "the host is unfit, and node.host_checks = \"require\" in the node's file: {0}. See rialto hw \
         check --config FILE"
    )]
    HostUnfit(String),
    /// The host could not be checked, and the node's file requires that.
    #[error(
        "the host was not checked, and node.host_checks = \"require\" in the node's file: {}: \
         {error}", program.display()
    )]
    HostUnchecked {
        /// The program that checks it.
        program: PathBuf,
        /// Why there are no results.
        error: std::io::Error,
    },
    /// A simulated cluster broke an invariant or did not converge.
    #[error("seed {seed} failed; repeat it with: {replay}")]
    Simulation {
        /// The lowest seed that failed.
        seed: u64,
        /// The command that repeats it.
        replay: String,
    },
    /// The node is not part of a cluster.
    #[error("{}: the counters here are of a node that is in no cluster", directory.display())]
    NoCluster {
        /// The directory of the node's logs.
        directory: PathBuf,
    },
    /// A drill found that the cluster lost or repeated orders, or did not recover.
    #[error("the drill failed; the nodes' files and output are in {}", dir.display())]
    Drill {
        /// The directory.
        dir: PathBuf,
    },
    /// A process that a drill or demo runs.
    #[error(transparent)]
    Lab(#[from] LabError),
    /// The exchange refused or ignored requests of a client.
    #[error("{failed} of {made} requests not carried out")]
    NotDone {
        /// Number of refused and ignored requests.
        failed: usize,
        /// Number of all requests.
        made: usize,
    },
    /// The secret of a port could not be shown.
    #[error("cannot show the port's new secret: {0}; make another one with `rialto market secret`")]
    SecretsUnseen(std::io::Error),
    /// The output of a command could not be written.
    #[error("cannot write to standard output: {0}; the command was carried out")]
    Output(std::io::Error),
    /// The operating system.
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

impl From<rialto_control_plane::Error> for CliError {
    fn from(error: rialto_control_plane::Error) -> Self {
        match error {
            rialto_control_plane::Error::Client(error) => Self::Client(error),
            rialto_control_plane::Error::Config(error) => Self::Config(error),
            error => Self::Io(error.into()),
        }
    }
}

fn leader_text(leader: Option<(u32, SocketAddrV4)>) -> String {
    match leader {
        Some((host, address)) => {
            format!("host {host} leads, at {}; run the command there", address.ip())
        }
        None => "no leader is heard; wait for a quorum (rialto cluster status)".to_owned(),
    }
}

fn lines(errors: &[rialto_config::ConfigError]) -> String {
    errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

fn refusal(reason: Option<Refusal>) -> &'static str {
    match reason {
        Some(Refusal::NotAllowed) => {
            "the port may not give this command; after a restore, transfers stay blocked until \
             `rialto restore --release transfers`"
        }
        Some(Refusal::RepeatedRequest) => {
            "a request with this number or a higher one was already answered"
        }
        Some(Refusal::Unknown) => "something the command names does not exist",
        Some(Refusal::Exists) => "it exists already",
        Some(Refusal::Invalid) => "a field is out of range",
        Some(Refusal::Day) => {
            "not possible now: a trading day must have started before it can end, and the last one \
             must have ended before the next can start"
        }
        Some(Refusal::Balance) => {
            "the balance does not suffice, or compliance has suspended the account"
        }
        Some(Refusal::Capacity) => {
            "the table for such definitions is full; or a transfer's reference is so low that the \
             exchange no longer knows whether it was used: look for it in the reports"
        }
        Some(Refusal::RepeatedReference) => "the external reference was used before",
        Some(Refusal::Phase) => {
            "the instrument's phase does not allow this; `rialto market show` lists phases and halts"
        }
        Some(Refusal::TradeOver) => {
            "the trade was busted or corrected in the meantime: check it again"
        }
        Some(Refusal::TradeTerms) => {
            "the trade's terms in the command differ from those that the node knows: check that \
             --config names this node's configuration"
        }
        Some(Refusal::TimeZone) => "the given midnight is not a midnight in the market's time zone",
        Some(Refusal::Version) => {
            "the active version of the rules does not have this command: activate the newest \
             version with `rialto cluster activate`, once no node has to return to an earlier \
             program"
        }
        None => "for a reason this version does not know",
    }
}
