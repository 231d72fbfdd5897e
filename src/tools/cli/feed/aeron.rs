//! The subscriber's line over Aeron.

use std::io::{self, Write};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use rialto_client::{Addresses, AeronFeed, AeronNotice};
use rialto_console::eprintln;
use rialto_net::aeron::FeedChannel;
use serde_json::Value;

use super::Args;
use super::line::Line;
use crate::CliError;

/// After this time without a publisher, the user is told what to check.
const ALONE_MAX: Duration = Duration::from_secs(3);

/// The subscriptions, and what is known of their publishers.
pub(super) struct Aeron {
    feed: AeronFeed,
    uris: Vec<String>,
    stream: i32,
    /// Number of times that a publisher was joined, and that one was lost.
    joined: u64,
    lost: u64,
    /// Since when there is no publisher, until the user is told.
    alone_since: Option<Instant>,
}

impl Aeron {
    pub(super) fn join(args: &Args) -> io::Result<Self> {
        let mut uris = Vec::new();
        for channel in &args.aeron {
            let Ok(list) = channel.parse::<Addresses>() else {
                uris.push(channel.clone());
                continue;
            };
            for address in list.resolve().map_err(io::Error::other)? {
                let SocketAddr::V4(address) = address else {
                    return Err(io::Error::other(format!("--aeron: {address} is no IPv4 address")));
                };
                uris.push(FeedChannel::new(address, args.interface).uri());
            }
        }
        let stream = args.stream;
        let mut feed = AeronFeed::new(&args.shared_memory).map_err(io::Error::other)?;
        for uri in &uris {
            feed.subscribe(uri, stream).map_err(io::Error::other)?;
        }
        Ok(Self { feed, uris, stream, joined: 0, lost: 0, alone_since: Some(Instant::now()) })
    }
}

impl Line for Aeron {
    fn describe(&self) -> String {
        format!("stream {} of {}", self.stream, self.uris.join(" and "))
    }

    fn receive(&mut self, timeout: Duration) -> Result<Option<&[u8]>, CliError> {
        Ok(self.feed.receive(timeout).map_err(io::Error::other)?)
    }

    fn report(&mut self, out: &mut dyn Write) -> Result<(), CliError> {
        while let Some(notice) = self.feed.next_notice() {
            match notice {
                AeronNotice::Joined(publisher) => {
                    self.joined += 1;
                    writeln!(out, "publisher {publisher} joined")?;
                }
                AeronNotice::Lost(publisher) => {
                    self.lost += 1;
                    let why = "it ended or is too far ahead, or this host stalled for 2 s";
                    writeln!(out, "publisher {publisher} lost: {why}")?;
                }
                AeronNotice::Error(error) => eprintln!("Aeron: {error}"),
                _ => {}
            }
            self.alone_since = (self.joined == self.lost).then(Instant::now);
        }
        if self.alone_since.take_if(|since| since.elapsed() > ALONE_MAX).is_some() {
            eprintln!(
                "no publisher of {} for {} s, still waiting. Check [recovery.aeron] of the nodes \
                 and --interface. Switches must pass a group and the address after it; without \
                 multicast, set recovery.aeron.control_port and subscribe to NODE:PORT",
                self.describe(),
                ALONE_MAX.as_secs()
            );
        }
        Ok(())
    }

    fn summarise(&self, summary: &mut Value) {
        summary["aeron_naks"] = self.feed.naks().into();
        summary["aeron_publishers_joined"] = self.joined.into();
        summary["aeron_publishers_lost"] = self.lost.into();
    }
}
