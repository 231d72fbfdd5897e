//! The market of a local venue, with funded accounts for its users.

use std::path::PathBuf;

use rialto_config::Capacity;
use rialto_protocol::wire::itch;

use super::error::{Error, Result};
use crate::market_file::MarketFile;

/// A firm with one account and one port, which have its name.
#[derive(Clone, Copy, Debug)]
pub struct Participant {
    /// The name of firm and port.
    pub port: &'static str,
    /// The account's number.
    pub account: u32,
}

/// For a user's OUCH client.
pub const USER: Participant = Participant { port: "USER", account: 101 };
/// For the page and REST.
pub const WEB: Participant = Participant { port: "WEB", account: 102 };

/// The administrative port that [`MarketFile::operator`] adds.
pub const OPERATOR: &str = "OPER01";

pub(super) const USER_ORDERS: usize = 10_000;
pub(super) const USER_CASH: &str = "100000000";
pub(super) const USER_SHARES: u64 = 100_000;
/// The balances for which `capacity.accounts` makes room with each account.
const BALANCES_PER_ACCOUNT: usize = 64;
/// Room for orders that are about to be canceled, and for accounts that a user adds.
pub const SPARE: usize = 1_024;

/// A market file, and the table `[capacity]` that it needs.
#[derive(Debug)]
pub struct Market {
    /// The file.
    pub text: String,
    /// The user's market file, which errors name; `None` for a market that a command has made.
    pub(super) file: Option<PathBuf>,
    /// The sizes of the node's tables.
    pub capacity: Capacity,
    /// The ports that a user's own market file defines.
    pub custom_ports: Vec<String>,
    /// Whether the market's calendar has a break now.
    pub begins_in_break: bool,
    pub(super) has_calendar: bool,
    pub(super) feed_decimals: u8,
    pub(super) first_symbol: String,
}

impl Market {
    /// Adds users to a market that has this many accounts and open orders.
    pub fn with_users(
        mut file: MarketFile,
        symbols: &[String],
        accounts: usize,
        orders: usize,
        users: &[Participant],
    ) -> Self {
        for &user in users {
            user.add_to(&mut file, symbols, USER_CASH, USER_SHARES, USER_ORDERS);
        }
        let balances = (accounts + users.len()) * (symbols.len() + 1);
        let counts = [
            symbols.len(),
            orders + users.len() * USER_ORDERS + SPARE,
            balances.div_ceil(BALANCES_PER_ACCOUNT) + SPARE,
            SPARE,
        ];
        let [instruments, orders, accounts, ports] =
            counts.map(|it| it.try_into().unwrap_or(u32::MAX));
        let capacity = Capacity { orders, ports, accounts, instruments };
        Self {
            text: file.0,
            file: None,
            capacity,
            custom_ports: Vec::new(),
            begins_in_break: false,
            has_calendar: false,
            feed_decimals: itch::PRICE_DECIMALS,
            first_symbol: symbols.first().cloned().unwrap_or_default(),
        }
    }

    /// Checks that a node can hold the market. The node's own error would name its `node.toml`,
    /// which the user has not written.
    pub(super) fn check_size(&self) -> Result<()> {
        let Capacity { orders, ports, accounts, instruments } = self.capacity;
        let most = Capacity::MAX;
        for (what, needed, most, remedy) in [
            ("open orders", orders, most.orders, "lower the firms' open_orders_max"),
            ("instruments", instruments, most.instruments, "list fewer"),
            ("ports", ports, most.ports, "define fewer"),
            ("accounts", accounts, most.accounts, "define fewer accounts or instruments"),
        ] {
            if needed <= most {
                continue;
            }
            let why = format!("needs room for {needed} {what}, and a node holds at most {most}");
            return Err(self.too_large(&why, remedy));
        }
        Ok(())
    }

    /// Adds the likely cause to the failure of a node whose tables exceed the host's memory.
    pub(super) fn explain(&self, failure: Error) -> Error {
        let Some(shortage) = self.capacity.memory_shortage(1) else { return failure };
        let why = format!("is probably too large: {shortage}");
        let cause = self.too_large(&why, "lower the firms' open_orders_max");
        format!("{failure}\n{cause}").into()
    }

    /// An error about the user's input. `remedy` is the one for a market file.
    fn too_large(&self, why: &str, remedy: &str) -> Error {
        match &self.file {
            Some(file) => Error::in_file(file, format!("a sandbox of it {why}; {remedy}")),
            None => format!("the record {why}; play less of it with --symbols").into(),
        }
    }

    /// Adds fees in basis points, and the account that gets them.
    pub fn charge(&mut self, maker_bp: &str, taker_bp: &str) {
        self.add("[[firm]]\ncode = 'FEES'\nopen_orders_max = 1\n");
        self.add("[[account]]\nnumber = 100\nfirm = 'FEES'\nstatus = 'pending'\n");
        let [maker, taker] = [maker_bp, taker_bp].map(toml::Value::from);
        self.add(&format!("[[fee]]\naccount = 100\nmaker_bp = {maker}\ntaker_bp = {taker}\n"));
    }

    /// Appends tables.
    pub fn add(&mut self, tables: &str) {
        self.text += tables;
    }

    /// Gives every table of this name further keys.
    pub fn set(&mut self, table: &str, keys: &str) {
        let header = format!("[[{table}]]\n");
        self.text = self.text.replace(&header, &format!("{header}{keys}\n"));
    }

    /// Makes a user's port lose its orders one second after its session.
    pub fn cancel_on_disconnect(&mut self, Participant { account, .. }: Participant) {
        let with = |policy| format!("disconnect = {policy}\ndefault_account = {account}\n");
        self.text = self.text.replace(&with("\"keep\""), &with("\"cancel\"\ngrace_ms = 1000"));
    }
}

impl Participant {
    /// Adds it to a market, with `cash`, `shares` shares of each symbol, and room for `orders`.
    pub fn add_to(
        self,
        file: &mut MarketFile,
        symbols: &[String],
        cash: &str,
        shares: u64,
        orders: usize,
    ) {
        let Self { port, account } = self;
        let shares =
            symbols.iter().map(|symbol| format!("{} = {shares}", toml::Value::from(&**symbol)));
        file.firm(port, Some(orders as u64));
        file.account(account, port, cash, &shares.collect::<Vec<_>>().join(", "));
        file.port(port, port, account);
    }
}
