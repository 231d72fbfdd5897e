//! The market file of a node that a replay starts: the record's symbols, an account for the
//! replay, and funded accounts for its users.

use std::fmt::Write as _;

use rialto_lab::network::files::MarketFile;
use rialto_text::decimal;

use crate::survey::{Listing, Survey};
use crate::units::DECIMALS;

/// A firm with one account and one port, which have its name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Participant {
    pub(crate) port: &'static str,
    pub(crate) account: u32,
}

/// Sends the record's orders.
pub(crate) const REPLAY: Participant = Participant { port: "PLAY", account: 1 };
/// For a user's OUCH client.
pub(crate) const USER: Participant = Participant { port: "USER", account: 101 };
/// For the page and REST.
pub(crate) const WEB: Participant = Participant { port: "WEB", account: 102 };

/// The administrative port that [`MarketFile::operator`] adds.
pub(crate) const OPERATOR: &str = "OPER01";

/// Cash and shares of each symbol. The replay's are more than a day of Nasdaq can hold in orders.
const REPLAY_FUNDS: (&str, u64) = ("100000000000000.00", 1_000_000_000_000);
const USER_FUNDS: (&str, u64) = ("100000000.00", 100_000);
const USER_ORDERS: usize = 10_000;
/// The balances for which `capacity.accounts` makes room with each account.
const BALANCES_PER_ACCOUNT: usize = 64;
/// Room for orders that are about to be canceled, and for accounts that a user adds.
const SPARE: usize = 1_024;

/// A market file, and the table `[capacity]` that it needs.
#[derive(Debug)]
pub(crate) struct Market {
    pub(crate) text: String,
    pub(crate) capacity: String,
    pub(crate) first_symbol: String,
}

impl Market {
    pub(crate) fn of_record(survey: &Survey, users: &[Participant]) -> Self {
        let mut file = MarketFile::default();
        let mut symbols = Vec::new();
        for (_, Listing { symbol, tick, reference }) in survey.listings() {
            let [tick, reference] =
                [tick, reference].map(|price| decimal::show(price.into(), DECIMALS));
            let quoted = toml::Value::from(symbol.text());
            let _infallible = writeln!(
                file.0,
                "[[instrument]]\nsymbol = {quoted}\ncurrency = \"USD\"\ntick_size = \"{tick}\"\n\
                 reference_price = \"{reference}\""
            );
            symbols.push(symbol.text());
        }
        let orders = survey.resting_max + SPARE;
        add(&mut file, &symbols, REPLAY, REPLAY_FUNDS, orders);
        file.operator(REPLAY.port);
        Self::with_users(file, &symbols, (1, orders), users)
    }

    /// Adds users to a market that has so many accounts and open orders.
    pub(crate) fn with_users(
        mut file: MarketFile,
        symbols: &[String],
        (accounts, orders): (usize, usize),
        users: &[Participant],
    ) -> Self {
        for &user in users {
            add(&mut file, symbols, user, USER_FUNDS, USER_ORDERS);
        }
        let balances = (accounts + users.len()) * (symbols.len() + 1);
        let capacity = format!(
            "[capacity]\ninstruments = {}\norders = {}\naccounts = {}\n",
            symbols.len(),
            orders + users.len() * USER_ORDERS + SPARE,
            balances.div_ceil(BALANCES_PER_ACCOUNT) + SPARE,
        );
        Self { text: file.0, capacity, first_symbol: symbols.first().cloned().unwrap_or_default() }
    }
}

fn add(
    file: &mut MarketFile,
    symbols: &[String],
    who: Participant,
    funds: (&str, u64),
    orders: usize,
) {
    let (Participant { port, account }, (cash, shares)) = (who, funds);
    let shares =
        symbols.iter().map(|symbol| format!("{} = {shares}", toml::Value::from(&**symbol)));
    file.firm(port, Some(orders as u64));
    file.account(account, port, cash, &shares.collect::<Vec<_>>().join(", "));
    file.port(port, port, account);
}
