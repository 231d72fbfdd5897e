//! The command lines of the demo's processes.

use std::process::{self, Command};

use rialto_local::demo_market::DemoMarket;
use rialto_local::program;

use super::Args;
use super::files::{FEED_REQUESTS, Files};
use super::place::Host;
use crate::LabError;
use crate::network::site::{FEED, ORDER_ENTRY};
use crate::network::{self, BROKERS_ADDRESS};

/// The node, which dies with the demo.
pub(super) fn node(args: &Args, files: &Files) -> Result<Command, LabError> {
    let mut command = program::rialto()?;
    command.args(["run", "--child-of", &process::id().to_string()]);
    command.arg("--config").arg(&files.config_file).arg("--market").arg(&files.market_file);
    command.arg("--secrets").arg(&files.secrets).arg("--books-out").arg(&files.node_books);
    if args.bench_echo {
        // No broker connects from this port.
        command.arg("--bench-echo=1-1");
    }
    Ok(command)
}

/// The subscriber in a lab.
pub(super) fn subscriber(args: &Args, files: &Files) -> Result<Command, LabError> {
    let mut command = network::rialto_beyond_the_wire()?;
    command.args(["feed", "--group", &FEED.to_string(), "--interface", BROKERS_ADDRESS]);
    command.args(["--quiet", "--from-start", "--json", "--books-out"]).arg(&files.feed_books);
    match args.drop {
        // A subscriber that does not recover shows the effect of a gap.
        Some(datagram) => command.args(["--drop", &datagram.to_string()]),
        None => command.args(["--recover", FEED_REQUESTS]),
    };
    Ok(command)
}

/// The broker with this number in a lab, counted from 0.
pub(super) fn broker(args: &Args, files: &Files, number: u64) -> Result<Command, LabError> {
    let mut command = network::rialto_beyond_the_wire()?;
    command.args(["demo-broker", "--connect", &ORDER_ENTRY.to_string()]);
    command.args(["--broker", &number.to_string()]);
    add_trading(&mut command, args, files);
    Ok(command)
}

/// All brokers and the subscriber over memif.
pub(super) fn clients(args: &Args, files: &Files, host: &Host) -> Result<Command, LabError> {
    let mut command = program::rialto()?;
    command.args(["demo-clients", "--device", &host.memif("client")]);
    command.args(["--recover", &host.feed_requests().to_string()]);
    command.arg("--books-out").arg(&files.feed_books);
    if let Some(cores) = &host.cores {
        command.args(["--core", &cores.clients.to_string()]);
    }
    if let Some(datagram) = args.drop {
        command.args(["--drop", &datagram.to_string()]);
    }
    add_trading(&mut command, args, files);
    Ok(command)
}

/// The operator's halt of the whole market.
pub(super) fn halt(files: &Files) -> Result<Command, LabError> {
    let mut command = program::rialto()?;
    command.args(["market", "halt", "--port", DemoMarket::OPERATOR]);
    command.arg("--config").arg(&files.config_file).arg("--secrets").arg(&files.secrets);
    Ok(command)
}

/// Adds the arguments of [`Trading`](super::broker::Trading).
fn add_trading(command: &mut Command, args: &Args, files: &Files) {
    let (duration, rate) = args.pace();
    let numbers = [
        ("--brokers", args.brokers),
        ("--symbols", args.symbols),
        ("--rate", rate.into()),
        ("--duration", duration.into()),
        ("--seed", args.seed),
        ("--history", args.history()),
    ];
    command.arg("--secrets").arg(&files.secrets);
    for (name, number) in numbers {
        command.args([name, &number.to_string()]);
    }
}
