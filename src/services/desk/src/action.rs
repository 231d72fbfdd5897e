//! The staff's actions, each with the scope it requires and whether it needs four-eyes approval.
//! The command line and the HTTP API have the same actions.

use rialto_protocol::types::{BustReason, Phase};
use serde::{Deserialize, Serialize};

use crate::onboarding::subject;

/// A permission of a staff member.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, clap::ValueEnum,
)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Scope {
    /// KYC onboarding, accounts and their API keys.
    Compliance,
    /// Halts, trading phases, rotation of port secrets, the blocklist.
    Operations,
    /// Deposits and withdrawals.
    Treasury,
    /// Trade busts and corrections, risk limits, and a firm's kill switch.
    Supervision,
}

impl Scope {
    pub(crate) const fn name(self) -> &'static str {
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
    /// Approve a KYC application: opens the account and prints its API key.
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
    /// Reject a KYC application. The applicant sees the result, not the reason.
    Reject {
        /// The application's number.
        application: u64,
    },
    /// Create an API key for an account, with the networks of its other keys, and revoke those.
    Key {
        /// The account.
        account: u32,
        /// The key can read the account, but not trade.
        #[arg(long)]
        #[serde(default)]
        read_only: bool,
    },
    /// Suspend an account: cancels its orders; rejects new orders, withdrawals and its API keys.
    Suspend {
        /// The account.
        account: u32,
    },
    /// Lift what `suspend` imposed on an account and its API keys.
    Reinstate {
        /// The account.
        account: u32,
    },
    /// Deposit cash or shares into an account; needs four-eyes approval.
    Deposit(Transfer),
    /// Withdraw cash or shares from an account; needs four-eyes approval.
    Withdraw(Transfer),
    /// Bust a trade of the current day; needs four-eyes approval.
    Bust {
        /// The trade's match number.
        #[arg(value_name = "MATCH")]
        match_number: u64,
        /// The reason code that both sides receive.
        #[arg(long, value_enum, default_value = "supervisory")]
        code: BustCode,
    },
    /// Correct the price of a trade of the current day; needs four-eyes approval.
    Correct {
        /// The trade's match number.
        #[arg(value_name = "MATCH")]
        match_number: u64,
        /// The corrected price.
        price: String,
        /// The reason code that both sides receive.
        #[arg(long, value_enum, default_value = "supervisory")]
        code: BustCode,
    },
    /// Set risk limits: the keys of a table `[[limit]]` of the market file.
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
    /// Release a firm's kill switch. Suspensions for other causes stay.
    StartFirm {
        /// The firm.
        firm: String,
    },
    /// Halt an instrument, or all of them.
    Halt {
        /// The instrument.
        #[arg(long)]
        symbol: Option<String>,
        /// The reason code that the feed publishes, up to four characters.
        #[arg(long)]
        code: Option<String>,
    },
    /// End a halt with a reopening auction.
    Resume {
        /// The instrument.
        #[arg(long)]
        symbol: Option<String>,
        /// Duration of the auction's call period; 0 = as long as after a volatility pause.
        #[arg(long, value_name = "MILLISECONDS", default_value_t = 0)]
        #[serde(default)]
        auction_ms: u32,
    },
    /// Put an instrument, or all of them, into a trading phase.
    Phase {
        /// The phase.
        phase: PhaseName,
        /// The instrument.
        #[arg(long)]
        symbol: Option<String>,
        /// Duration of a timed phase; 0 = as long as after a volatility pause.
        #[arg(long, value_name = "MILLISECONDS", default_value_t = 0)]
        #[serde(default)]
        auction_ms: u32,
    },
    /// Rotate the secret of a port (a login), and print the new secret.
    Secret {
        /// The port.
        port: String,
        /// Also end the port's session, if the old secret may be compromised.
        #[arg(long)]
        #[serde(default)]
        end_session: bool,
    },
    /// Add a network to the blocklist of order entry.
    Block {
        /// The network in CIDR notation, such as 192.0.2.0/24.
        network: String,
    },
    /// Remove a network from the blocklist.
    Unblock {
        /// The network, exactly as it is on the blocklist.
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
    /// Idempotency key of this transfer: a unique number above 0.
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
    /// An external party decided it.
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

    /// Whether the action always needs four-eyes approval, as all changes to money or trades do.
    #[must_use]
    pub(crate) const fn needs_approval(&self) -> bool {
        matches!(
            self,
            Self::Deposit(_) | Self::Withdraw(_) | Self::Bust { .. } | Self::Correct { .. }
        )
    }

    /// Whether the action names a trade by its number, which a restore can give to another trade.
    pub(crate) const fn names_trade(&self) -> bool {
        matches!(self, Self::Bust { .. } | Self::Correct { .. })
    }

    /// Whether the action is meant for the present moment of trading. Until the node has it, it can
    /// be withdrawn, and it expires with its trading day.
    pub(crate) const fn expires(&self) -> bool {
        matches!(self, Self::Halt { .. } | Self::Resume { .. } | Self::Phase { .. })
    }

    /// Whether the action is the decision on a KYC application.
    pub(crate) const fn decides_application(&self) -> bool {
        matches!(self, Self::Admit { .. } | Self::Reject { .. })
    }

    /// The existing account that the action concerns.
    pub(crate) const fn account(&self) -> Option<u32> {
        match self {
            Self::Key { account, .. }
            | Self::Suspend { account }
            | Self::Reinstate { account }
            | Self::Deposit(Transfer { account, .. })
            | Self::Withdraw(Transfer { account, .. }) => Some(*account),
            _ => None,
        }
    }

    /// Whether the action is prepared from the node's logs.
    pub(crate) const fn reads_logs(&self) -> bool {
        !matches!(
            self,
            Self::Reject { .. }
                | Self::Halt { .. }
                | Self::Resume { .. }
                | Self::Phase { .. }
                | Self::Block { .. }
                | Self::Unblock { .. }
        )
    }

    /// Whether the action takes rights away. Such an action cannot wait for the logs to be current:
    /// a runaway algorithm may be the reason why they lag.
    pub(crate) const fn is_urgent(&self) -> bool {
        matches!(
            self,
            Self::Suspend { .. }
                | Self::StopFirm { .. }
                | Self::Secret { .. }
                | Self::Key { read_only: true, .. }
        )
    }

    /// The action's uniqueness key: at most one pending or successful action has it. Empty if the
    /// action may be repeated.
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
