//! The `rialto-reporter` program, which `rialto report` runs: arguments in, text out.

mod commands;

use std::io::ErrorKind;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use rialto_reports::{Question, ReportError, Supervision};
use rialto_runtime::logging::{LogArgs, fail};

use self::commands::{ask, bench, load, people, run, status};

/// Keeps orders, executions and balances in a database, and answers queries from it.
#[derive(Debug, Parser)]
#[command(name = "rialto report", version, arg_required_else_help = true)]
struct Arguments {
    #[command(flatten)]
    log: LogArgs,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Store the events of a node in the database, and new events as they are written.
    Run(run::Args),
    /// Fill a new database with days or firms that the venue's own does not have.
    Load(load::Args),
    /// Whether the node's logs are live, and how many of their events the database lacks.
    Status(status::Args),
    /// Orders, with their executed shares and their state.
    Orders(ask::Args),
    /// Executions: each side of a trade that was not busted.
    Executions(ask::Args),
    /// Trades with both sides.
    Trades(ask::Args),
    /// Orders that were refused; docs/connecting/order-entry.md has the numbers of the reasons.
    Rejects(ask::Args),
    /// Shares of accounts: now, or with --from or --to on each day.
    Positions(ask::Args),
    /// Cash of accounts: now, or with --from or --to on each day.
    Cash(ask::Args),
    /// Fees less rebates of accounts on each day.
    Fees(ask::Args),
    /// Realised gains of accounts. Shares bought first are sold first.
    Tax(ask::TaxArgs),
    /// Opening balance, every movement and closing balance of an account for each day.
    Statement(ask::StatementArgs),
    /// Every event of an order, of the orders it replaced, and of those that replaced it.
    Order(ask::OrderArgs),
    /// Compare the database with the logs, and its balances with those of the engine.
    Reconcile(ask::ReconcileArgs),
    /// Export a day in the shape of the US Consolidated Audit Trail.
    Regulators(ask::RegulatorsArgs),
    /// Trades with both accounts, from the side of each.
    Counterparties(ask::Args),
    /// Executions beside the average price of the trades in their minute.
    BestExecution(ask::Args),
    /// Prices and volume of each minute.
    Candles(ask::Args),
    /// Actions of operators and of the exchange itself.
    Audit(ask::Args),
    /// Trades of an account with itself, and as account 0 those within a firm.
    SelfTrades(ask::SupervisionArgs),
    /// Orders of each account for one execution: the order-to-trade ratio.
    OrderRatios(ask::SupervisionArgs),
    /// Ten minutes in which one account has moved a price.
    PriceMoves(ask::SupervisionArgs),
    /// The accounts whose trades have set the close.
    Closes(ask::SupervisionArgs),
    /// Applicants for accounts: list them, read or erase their personal data, record decisions.
    #[command(subcommand)]
    People(people::Command),
    /// Time the database and its queries for `rialto bench report`, which runs this.
    #[command(hide = true)]
    Measure(bench::Args),
}

fn main() -> ExitCode {
    rialto_console::manual::on_request::<Arguments>("rialto-reporter");
    rialto_runtime::sys::process::keep_files_private();
    let arguments = rialto_console::help::parse::<Arguments>();
    rialto_runtime::logging::queued_stderr();
    if let Err(error) = arguments.log.choose() {
        fail("rialto", error);
        return ExitCode::FAILURE;
    }
    match execute(&arguments.command) {
        Ok(status) => status,
        // The reader of a pipe may close it early.
        Err(ReportError::Output(error)) if error.kind() == ErrorKind::BrokenPipe => {
            ExitCode::SUCCESS
        }
        Err(error) => {
            fail("rialto", error);
            ExitCode::FAILURE
        }
    }
}

fn execute(command: &Command) -> Result<ExitCode, ReportError> {
    let done = match command {
        Command::Reconcile(args) => return ask::reconcile(args),
        Command::Regulators(args) => return ask::regulators(args),
        Command::Status(args) => return status::run(args),
        Command::SelfTrades(args) => return ask::supervise(Supervision::SelfTrades, args),
        Command::OrderRatios(args) => return ask::supervise(Supervision::OrderRatios, args),
        Command::PriceMoves(args) => return ask::supervise(Supervision::PriceMoves, args),
        Command::Closes(args) => return ask::supervise(Supervision::Closes, args),
        Command::Run(args) => run::run(args),
        Command::Load(args) => load::run(args),
        Command::Orders(args) => ask::run(Question::Orders, args),
        Command::Executions(args) => ask::run(Question::Executions, args),
        Command::Trades(args) => ask::run(Question::Trades, args),
        Command::Rejects(args) => ask::run(Question::Rejects, args),
        Command::Positions(args) => ask::run(Question::Positions, args),
        Command::Cash(args) => ask::run(Question::Cash, args),
        Command::Fees(args) => ask::run(Question::Fees, args),
        Command::Tax(args) => ask::tax(args),
        Command::Statement(args) => ask::statement(args),
        Command::Order(args) => ask::order(args),
        Command::Counterparties(args) => ask::run(Question::Counterparties, args),
        Command::BestExecution(args) => ask::run(Question::BestExecution, args),
        Command::Candles(args) => ask::run(Question::Candles, args),
        Command::Audit(args) => ask::run(Question::Audit, args),
        Command::People(command) => people::run(command),
        Command::Measure(args) => bench::run(args),
    };
    done.map(|()| ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    #[test]
    fn every_command_of_the_documentation_is_one() {
        let page =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/operating/reporter.md");
        let page = fs::read_to_string(page).unwrap();
        let mut count = 0;
        for line in page.lines().filter(|line| line.starts_with("rialto report ")) {
            let command = line.split(" #").next().unwrap();
            // Quoted text is a single argument.
            let mut words = Vec::new();
            for (nth, part) in command.trim_start_matches("rialto ").split('"').enumerate() {
                if nth % 2 == 1 {
                    words.push(part);
                } else {
                    words.extend(part.split_whitespace());
                }
            }
            if let Err(error) = Arguments::try_parse_from(words) {
                panic!("{line}\n{error}");
            }
            count += 1;
        }
        assert!(count > 10, "only {count} commands were found");
    }
}
