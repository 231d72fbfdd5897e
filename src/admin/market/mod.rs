//! `rialto market`: sends an operator's commands to a running node through its administrative port.
//! The engine decides whether a command is allowed.

mod actions;
mod administration;
mod apply;
pub mod calendar;
mod day;
mod import;
mod operator;
mod phase;
mod secret;
mod show;
mod trade;
mod transfer;

pub use actions::{FRACTIONS_REMEDY, Waiting, split_warnings, waiting_actions};
pub use administration::{Administration, Outcome, Prepared};
pub use import::import_listing;
use operator::Operator;
use phase::{Instruments, PhaseWord};
use rialto_protocol::types::Date;
pub use secret::show_secret;
pub use transfer::use_up_references;

pub use self::phase::{end_recovery, resume_each};
use super::AdminError;

/// Arguments of `rialto market`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The commands work on every host of a venue, for a user who can read its \
    cluster key. A node that is no venue needs --port and --secrets, and must lead.")]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Start a trading day: a new session, sequences from 1, all definitions repeated.
    #[command(after_help = "Examples:\n  \
        rialto market day-start\n  \
        rialto market day-start --date \"$(TZ=Asia/Seoul date +%F)\"")]
    DayStart {
        #[command(flatten)]
        operator: Operator,
        /// The day's date in the market's time zone: today, which is the default, or yesterday if
        /// no later day was started.
        #[arg(long, value_name = "YYYY-MM-DD")]
        date: Option<Date>,
    },
    /// End the trading day: open orders are canceled and the day's sessions end.
    #[command(after_help = "Example:\n  rialto market day-end")]
    DayEnd {
        #[command(flatten)]
        operator: Operator,
    },
    /// Halt trading: new orders are refused, cancels are accepted.
    #[command(after_help = "Example:\n  \
        rialto market halt --symbol ACME --reason T1\n\n\
        A halt outlives the day; it ends with `resume`.")]
    Halt {
        #[command(flatten)]
        operator: Operator,
        #[command(flatten)]
        on: Instruments,
    },
    /// End a halt: orders are collected, then traded at one price.
    #[command(after_help = "Example:\n  \
        rialto market resume --symbol ACME --auction-ms 300000")]
    Resume {
        #[command(flatten)]
        operator: Operator,
        #[command(flatten)]
        on: Instruments,
        /// How long orders are collected; 0 = as long as after a volatility pause.
        #[arg(long, value_name = "MILLISECONDS", default_value_t = 0)]
        auction_ms: u32,
        /// The centre of the auction's collar in place of the last price: on a tick, and within the
        /// daily limits.
        #[arg(long, requires = "symbol")]
        price: Option<String>,
    },
    /// Put instruments into a phase, regardless of the calendar.
    #[command(after_help = "Example:\n  \
        rialto market phase closing-auction")]
    Phase {
        /// The phase.
        phase: PhaseWord,
        #[command(flatten)]
        operator: Operator,
        #[command(flatten)]
        on: Instruments,
        /// Duration of a phase that ends by itself; 0 = as long as after a volatility pause.
        #[arg(long, value_name = "MILLISECONDS", default_value_t = 0)]
        auction_ms: u32,
    },
    /// Undo a trade of the day: cash, shares and fees go back.
    #[command(after_help = "Examples:\n  \
        rialto market bust --match 4711 --reason erroneous\n  \
        rialto market bust --match 4711 --yes\n\n\
        It reads the trade's terms from the event log. If an account has spent its proceeds, its \
        balance becomes negative, and it cannot buy until the debt is paid.")]
    Bust(trade::Args),
    /// Give a trade of the day another price: both sides pay or get the difference.
    #[command(after_help = "Example:\n  \
        rialto market correct --match 4711 --price 25.10")]
    Correct {
        #[command(flatten)]
        args: trade::Args,
        /// The price that the trade should have had.
        #[arg(long, value_name = "PRICE")]
        price: String,
    },
    /// Pay cash or shares into an account.
    #[command(after_help = "Examples:\n  \
        rialto market deposit 1001 25000.00 USD --reference 4711\n  \
        rialto market deposit 1001 500 ACME --reference 4712\n\n\
        If the answer was lost, repeat the command with the same --reference: it is carried out \
        only once.")]
    Deposit(transfer::Args),
    /// Pay cash or shares out of an account, except what its open orders hold.
    #[command(after_help = "Example:\n  \
        rialto market withdraw 1001 100.00 USD --reference 4713")]
    Withdraw(transfer::Args),
    /// Give a port a new secret; the old one is no longer valid.
    #[command(after_help = "Example:\n  \
        rialto market secret ALFA01 --new-secrets alfa01.txt\n\n\
        The port's session goes on, unless --end-session is given.")]
    Secret(secret::Args),
    #[command(flatten)]
    Action(actions::Command),
    /// Show phases, last prices, waiting actions, balances, and logged-in ports.
    #[command(after_help = "Examples:\n  \
        rialto market show\n  \
        rialto market show --json | jq .ports\n\n\
        Reads the logs of the node on this machine, whether it runs or not, and does not connect \
        to it. In JSON, prices and amounts are integers in units of 10^-`decimals`.")]
    Show(show::Args),
    /// Make a market file from Nasdaq's symbol directory, or from CSV with named columns.
    #[command(after_help = "Examples:\n  \
        rialto market import nasdaqlisted.txt --price 10.00 --output us.toml\n  \
        rialto market import krx.csv --encoding cp949 --rules kr --output kr.toml\n\n\
        Needs no node. Besides the instruments, the market has two firms with funded accounts and \
        an operator. If a listing has problems, all are named and nothing is written.")]
    Import(import::Args),
    /// Write the market of the log as a market file, without opening balances.
    #[command(after_help = "Example:\n  rialto market export --output /etc/rialto/market.toml")]
    Export(apply::ExportArgs),
    /// Compare a market file with the node's definitions, and list what it would change.
    #[command(after_help = "Example:\n  \
        rialto market plan --market market.toml\n\n\
        Limits, fees and schedules that are missing in the file are removed. Accounts, ports, \
        firms, instruments and currencies that are missing in the file are kept and listed. \
        Opening balances apply only to new accounts. The node need not run. Exit status 1 means \
        that the file asks for an impossible change.")]
    Plan(apply::Files),
    /// Change the node's definitions to those of a market file.
    #[command(after_help = "Example:\n  \
        rialto market apply --market market.toml --new-secrets new-secrets.txt\n\n\
        Carries out the changes that `rialto market plan` lists. \
        After an interruption, run it again to make the remaining changes. Names, lots and \
        ticks change only between two trading days: exit status 1 means that some of them are \
        still to be made. The secrets of new ports are shown once, as soon as they are valid.")]
    Apply(apply::Args),
}

/// Sends the command and prints the result.
///
/// # Errors
/// The node cannot be reached, or refuses the command.
pub fn run(args: &Args) -> Result<(), AdminError> {
    match &args.command {
        Command::DayEnd { operator } => day::end(operator),
        Command::DayStart { operator, date } => day::start(operator, *date),
        Command::Halt { operator, on } => phase::halt(operator, on),
        Command::Resume { operator, on, auction_ms, price } => {
            phase::resume(operator, on, *auction_ms, price.as_deref())
        }
        Command::Phase { phase, operator, on, auction_ms } => {
            phase::set(operator, on, *phase, *auction_ms)
        }
        Command::Bust(args) => trade::bust(args),
        Command::Correct { args, price } => trade::correct(args, price),
        Command::Deposit(args) => transfer::transfer(args, transfer::Way::In),
        Command::Withdraw(args) => transfer::transfer(args, transfer::Way::Out),
        Command::Secret(args) => secret::replace(args),
        Command::Action(command) => actions::run(command),
        Command::Export(args) => apply::export(args),
        Command::Show(args) => show::show(args),
        Command::Import(args) => import::import(args),
        Command::Plan(files) => apply::plan(files),
        Command::Apply(args) => apply::apply(args),
    }
}
