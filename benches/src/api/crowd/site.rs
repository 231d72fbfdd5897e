//! A venue of `rialto init` whose customers each have an account, 20 positions and a key.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;

use rialto::client::SessionClient;
use rialto::config::venue::{Endpoint, Program};
use rialto::types::{AccountId, Side};
use rialto::wire::ouch::{Enter, Options};
use rialto_harness::{Caller, Venue, order, output};
use rialto_local::scratch::Scratch;

use crate::harness::durability::Durability;
use crate::harness::ouch::{await_message, enter};
use crate::harness::programs::small_venue;

const SHARES: u32 = 100;
const POSITIONS: u32 = 20;
const FIRST_ACCOUNT: u32 = 10_000;
/// The share that everybody watches.
pub(super) const BUSY: &str = "ACME";

pub(super) struct CrowdVenue {
    pub(super) customers: Vec<Caller>,
    /// The last `UserRefNum` of any port.
    number: u32,
    pub(super) venue: Venue,
    _folder: Scratch,
}

fn symbol(index: u32) -> String {
    format!("S{}", index % SHARES)
}

fn market(size: u32) -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    for symbol in (0..SHARES).map(symbol) {
        let terms = "currency = 'USD'\ntick_size = '0.01'\nreference_price = '25.00'";
        writeln!(text, "[[instrument]]\nsymbol = '{symbol}'\n{terms}")?;
    }
    for index in 0..size {
        let held: Vec<_> = (index..index + POSITIONS).map(|it| symbol(it) + " = 1000").collect();
        let terms = "firm = 'ALFA'\nstatus = 'approved'\ncash = { USD = '100000.00' }";
        let number = FIRST_ACCOUNT + index;
        let held = held.join(", ");
        writeln!(text, "[[account]]\nnumber = {number}\n{terms}\nshares = {{ {held} }}")?;
    }
    Ok(text)
}

impl CrowdVenue {
    pub(super) fn start(size: u32, durability: Durability) -> io::Result<Self> {
        let ports = market(size).map_err(io::Error::other)?;
        let (folder, plan) = small_venue(Program::Api, &ports, durability)?;
        let mut venue = Venue::try_prepare(&plan.only(&Program::ALL))?;
        venue.open(1, &[])?;
        let path = venue.path("keys.toml");
        let mut customers = Vec::new();
        let mut keys = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
        for account in FIRST_ACCOUNT..FIRST_ACCOUNT + size {
            let id = format!("{account:016x}");
            let secret = format!("{:064x}", fastrand::u128(..));
            let key = format!("id = '{id}'\nsecret = '{secret}'\naccount = {account}");
            writeln!(keys, "[[key]]\n{key}\nscopes = ['read', 'trade']")?;
            customers.push(Caller::new(venue.public(Endpoint::Api), Some((id, secret))));
        }
        output(&mut venue.command(1, &["api", "migrate", "--keys", &path]))?;
        Ok(Self { customers, number: 0, venue, _folder: folder })
    }

    pub(super) fn operate(&self, words: &[&str]) -> io::Result<()> {
        output(self.venue.command(1, &["market"]).args(words)).map(drop)
    }

    pub(super) fn log_in(&self, port: &str) -> io::Result<SessionClient> {
        self.venue.log_in(self.venue.public(Endpoint::OrderEntry), port, 0)
    }

    pub(super) fn enter(&mut self, session: &mut SessionClient, order: Enter) -> io::Result<()> {
        self.number += 1;
        enter(session, self.number, order).map(drop)
    }

    /// Begins an auction in which each customer sells a share. The orders last with the sessions.
    pub(super) fn call_auction(&mut self) -> io::Result<[SessionClient; 2]> {
        self.operate(&["halt"])?;
        self.operate(&["resume", "--auction-ms", "3000000"])?;
        let mut branch = self.log_in("ALFA01")?;
        for (index, _) in (0..).zip(&self.customers) {
            self.number += 1;
            let sale = order(Side::Sell, 1, &symbol(index), "25.00");
            let options =
                Options { account: AccountId(FIRST_ACCOUNT + index), ..Options::default() };
            let sale = Enter { user_ref_num: self.number.into(), ..sale };
            branch.enter(&sale, &options).map_err(io::Error::other)?;
            await_message(&mut branch, b'A')?;
        }
        let mut buyer = self.log_in("BETA01")?;
        for index in 0..SHARES {
            self.enter(&mut buyer, order(Side::Buy, 1_000, &symbol(index), "25.00"))?;
        }
        Ok([branch, buyer])
    }
}
