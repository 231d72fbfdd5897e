//! The line on which the subscriber receives packets: a multicast group, or Aeron.

use std::io::Write;
use std::time::Duration;

use rialto_client::FeedSocket;
use serde_json::Value;

use super::Args;
use crate::CliError;

/// A source of MoldUDP64 packets.
pub(super) trait Line {
    /// Describes the line, in words that follow "joined".
    fn describe(&self) -> String;

    /// Waits up to `timeout` for the next packet.
    fn receive(&mut self, timeout: Duration) -> Result<Option<&[u8]>, CliError>;

    /// Prints what has happened to the line since the last call.
    fn report(&mut self, _out: &mut dyn Write) -> Result<(), CliError> {
        Ok(())
    }

    /// Adds the line's figures to the JSON summary.
    fn summarise(&self, summary: &mut Value);
}

/// Joins the line that the arguments name.
pub(super) fn join(args: &Args) -> Result<Box<dyn Line>, CliError> {
    match args.group {
        Some(group) => {
            let socket = if *group.ip() == args.interface {
                FeedSocket::unicast(group)?
            } else {
                FeedSocket::join(group, args.interface)?
            };
            Ok(Box::new(Multicast { group, socket }))
        }
        None => cfg_select! {
            feature = "aeron" => Ok(Box::new(super::aeron::Aeron::join(args)?)),
            _ => Err(std::io::Error::other(format!("--aeron: {}", rialto_config::NO_AERON)).into()),
        },
    }
}

struct Multicast {
    group: std::net::SocketAddrV4,
    socket: FeedSocket,
}

impl Line for Multicast {
    fn describe(&self) -> String {
        format!("{}, receive buffer {} bytes", self.group, self.socket.receive_buffer_bytes())
    }

    fn receive(&mut self, timeout: Duration) -> Result<Option<&[u8]>, CliError> {
        Ok(self.socket.receive(timeout)?)
    }

    fn summarise(&self, summary: &mut Value) {
        summary["rcvbuf"] = self.socket.receive_buffer_bytes().into();
    }
}
