//! What the staff can do: each action with the scope it needs, and whether a second person must
//! approve it. The command line and the interface over HTTP have the same actions.

use rialto_protocol::types::{BustReason, Phase};
use serde::{Deserialize, Serialize};

use crate::onboarding::subject;

/// What a person on the staff is responsible for.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, clap::ValueEnum,
)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Scope {
    /// Applicants, accounts and their keys.
    Compliance,
    /// Halts, phases, secrets of ports, blocked networks.
    Operations,
    /// Deposits and withdrawals.
    Treasury,
    /// Trades, limits, and the kill switch of a firm.
    Supervision,
}

impl Scope {
    pub(crate) const fn word(self) -> &'static str {
        match self {
            Self::Compliance => "compliance",
            Self::Operations => "operations",
            Self::Treasury => "treasury",
            Self::Supervision => "supervision",
        }
    }
}

/// An action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, clap::Subcommand)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "camelCase")]
#[serde(deny_unknown_fields)]
pub(crate) enum Action {
    /// Approve an application: opens the account, and prints a key for it.
    Admit {
        /// The application's number.
        application: u64,
        /// The number of the new account.
        #[arg(long, value_name = "NUMBER")]
        account: u32,
        /// The firm that the account belongs to.
        #[arg(long, value_name = "CODE")]
        firm: String,
    },
    /// Refuse an application. The applicant learns the result, not the reason.
    Reject {
        /// The application's number.
        application: u64,
    },
    /// Make a new key for an account, in place of those that it has.
    Key {
        /// The account.
        account: u32,
        /// The key may see the account, but not trade.
        #[arg(long)]
        #[serde(default)]
        read_only: bool,
    },
    /// Suspend an account: its orders are canceled, new ones refused, its keys rejected.
    Suspend {
        /// The account.
        account: u32,
    },
    /// Let a suspended account trade again, with the keys that it had.
    Reinstate {
        /// The account.
        account: u32,
    },
    /// Pay cash or shares into an account.
    Deposit(Transfer),
    /// Pay cash or shares out of an account.
    Withdraw(Transfer),
    /// Undo a trade of the day.
    Bust {
        /// The trade's match number.
        #[arg(value_name = "MATCH")]
        match_number: u64,
        /// The reason that both sides receive.
        #[arg(long, value_enum, default_value = "supervisory")]
        code: BustCode,
    },
    /// Give a trade of the day another price.
    Correct {
        /// The trade's match number.
        #[arg(value_name = "MATCH")]
        match_number: u64,
        /// The price that the trade should have had.
        price: String,
        /// The reason that both sides receive.
        #[arg(long, value_enum, default_value = "supervisory")]
        code: BustCode,
    },
    /// Set limits: the keys of a table `[[limit]]` of the market file.
    #[command(after_help = "Example:\n  \
        rialto desk limit 'firm = \"BETA\"' 'open_orders_max = 500' --reason \"as agreed\"")]
    Limit {
        /// The keys with their values.
        #[arg(required = true, value_name = "KEY = VALUE")]
        table: Vec<String>,
    },
    /// Kill switch of a firm: suspends all its accounts, which cancels their orders.
    StopFirm {
        /// The firm.
        firm: String,
    },
    /// End a firm's stop: lets the accounts trade again that it suspended.
    StartFirm {
        /// The firm.
        firm: String,
    },
    /// Halt an instrument, or all of them.
    Halt {
        /// The instrument.
        #[arg(long)]
        symbol: Option<String>,
        /// The reason that the feed publishes, up to four characters.
        #[arg(long)]
        code: Option<String>,
    },
    /// End a halt with an auction.
    Resume {
        /// The instrument.
        #[arg(long)]
        symbol: Option<String>,
        /// How long orders are collected; 0 = as long as after a volatility pause.
        #[arg(long, value_name = "MILLISECONDS", default_value_t = 0)]
        #[serde(default)]
        auction_ms: u32,
    },
    /// Put an instrument, or all of them, into a phase.
    Phase {
        /// The phase.
        phase: PhaseName,
        /// The instrument.
        #[arg(long)]
        symbol: Option<String>,
        /// Duration of a phase that ends by itself; 0 = as long as after a volatility pause.
        #[arg(long, value_name = "MILLISECONDS", default_value_t = 0)]
        #[serde(default)]
        auction_ms: u32,
    },
    /// Give a port a new secret, and print it.
    Secret {
        /// The port.
        port: String,
        /// Also end the port's session, for a secret that others may know.
        #[arg(long)]
        #[serde(default)]
        end_session: bool,
    },
    /// Keep a network from connecting to order entry.
    Block {
        /// The network, such as 192.0.2.0/24.
        network: String,
    },
    /// Let a blocked network connect again.
    Unblock {
        /// The network, as it was blocked.
        network: String,
    },
}

/// A deposit or a withdrawal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, clap::Args)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Transfer {
    /// The account.
    pub(crate) account: u32,
    /// The amount, such as 1000.00, or a number of whole shares.
    pub(crate) amount: String,
    /// A currency or a symbol.
    #[arg(value_name = "CURRENCY|SYMBOL")]
    pub(crate) asset: String,
    /// Your number for this transfer, above 0 and unique.
    #[arg(long, value_name = "NUMBER")]
    pub(crate) reference: u64,
}

/// The reason of a bust or a correction that participants receive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum BustCode {
    /// The trade was clearly erroneous.
    Erroneous,
    /// Both sides agreed.
    Consent,
    /// The exchange's supervision decided it.
    Supervisory,
    /// Somebody outside the exchange decided it.
    External,
}

impl From<BustCode> for BustReason {
    fn from(code: BustCode) -> Self {
        match code {
            BustCode::Erroneous => Self::Erroneous,
            BustCode::Consent => Self::Consent,
            BustCode::Supervisory => Self::Supervisory,
            BustCode::External => Self::External,
        }
    }
}

/// A phase of an instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum PhaseName {
    PreOpen,
    OpeningAuction,
    Continuous,
    VolatilityAuction,
    Halted,
    ReopeningAuction,
    ClosingAuction,
    Closed,
}

impl From<PhaseName> for Phase {
    fn from(name: PhaseName) -> Self {
        match name {
            PhaseName::PreOpen => Self::PreOpen,
            PhaseName::OpeningAuction => Self::OpeningAuction,
            PhaseName::Continuous => Self::Continuous,
            PhaseName::VolatilityAuction => Self::VolatilityAuction,
            PhaseName::Halted => Self::Halted,
            PhaseName::ReopeningAuction => Self::ReopeningAuction,
            PhaseName::ClosingAuction => Self::ClosingAuction,
            PhaseName::Closed => Self::Closed,
        }
    }
}

impl Action {
    /// The scope that a person needs to propose, approve or decline the action.
    #[must_use]
    pub(crate) const fn scope(&self) -> Scope {
        match self {
            Self::Admit { .. }
            | Self::Reject { .. }
            | Self::Key { .. }
            | Self::Suspend { .. }
            | Self::Reinstate { .. } => Scope::Compliance,
            Self::Deposit(_) | Self::Withdraw(_) => Scope::Treasury,
            Self::Bust { .. }
            | Self::Correct { .. }
            | Self::Limit { .. }
            | Self::StopFirm { .. }
            | Self::StartFirm { .. } => Scope::Supervision,
            Self::Halt { .. }
            | Self::Resume { .. }
            | Self::Phase { .. }
            | Self::Secret { .. }
            | Self::Block { .. }
            | Self::Unblock { .. } => Scope::Operations,
        }
    }

    /// Whether a second person must approve the action: those that change money or trades.
    #[must_use]
    pub(crate) const fn needs_approval(&self) -> bool {
        matches!(
            self,
            Self::Deposit(_) | Self::Withdraw(_) | Self::Bust { .. } | Self::Correct { .. }
        )
    }

    /// What only one unfinished or successful action may be about; empty if there may be several.
    pub(crate) fn subject(&self) -> String {
        match self {
            Self::Admit { application, .. } | Self::Reject { application } => subject(*application),
            Self::Deposit(transfer) | Self::Withdraw(transfer) => {
                format!("transfer {}", transfer.reference)
            }
            _ => String::new(),
        }
    }
}
