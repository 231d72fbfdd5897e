//! Why an operator's command to a node failed.

use std::io::ErrorKind;
use std::net::SocketAddrV4;
use std::path::PathBuf;

use rialto_protocol::types::{AccountId, Date, FirmCode, PortName, Refusal, SessionId};

/// Why an operator's command failed. The texts are shown to the operator.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// A configuration or market file.
    #[error(transparent)]
    Config(#[from] rialto_config::ConfigError),
    /// The node's current state cannot be computed from its logs.
    #[error(transparent)]
    Restart(#[from] rialto_restart::RestartError),
    /// A request through the control plane.
    #[error(transparent)]
    ControlPlane(#[from] rialto_control_plane::Error),
    /// A log.
    #[error(transparent)]
    Store(#[from] rialto_event_store::StoreError),
    /// A record in a log.
    #[error(transparent)]
    Record(#[from] rialto_protocol::types::RecordError),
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
    /// The market file gives the firm of the API's customers a further port.
    #[error(
        "the port {port} would reach the accounts of all customers of the API, whose firm is \
         {firm}: give it another firm, or accept this with --unsafe-api-firm"
    )]
    PortOfApiFirm {
        /// The new port.
        port: PortName,
        /// The API's firm.
        firm: FirmCode,
    },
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
    /// The secret of a port could not be shown.
    #[error("cannot show the port's new secret: {0}; make another one with `rialto market secret`")]
    SecretsUnseen(std::io::Error),
    /// The operating system.
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

/// Returns `result`, except that a closed pipe is not an error.
pub(crate) fn quiet_end(result: Result<(), AdminError>) -> Result<(), AdminError> {
    match result {
        Err(AdminError::Io(error)) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result,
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
