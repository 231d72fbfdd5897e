//! The rules of a real market that `--with` turns on.

use std::fmt::Write as _;

use rialto_local::market::{Market, WEB};

use super::users::{COPY, FIX_SESSIONS, FIX_USER, USERS};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Rule {
    /// Every account may sell every symbol short.
    ShortSales,
    /// Price bands of 5 %, with pauses of five seconds.
    Bands,
    /// Takers pay 0.3 basis points, and makers get 0.2.
    Fees,
    /// A lost session of OUCH or FIX loses its day orders.
    CancelOnDisconnect,
}

/// The table of the drop copy's port.
pub(super) fn drop_copy() -> String {
    format!("[[port]]\nname = '{COPY}'\nfirm = '{}'\nkind = 'drop_copy'\n", FIX_USER.port)
}

/// Adds the drop copy and these rules to a market.
pub(super) fn add(market: &mut Market, rules: &[Rule]) {
    market.add(&drop_copy());
    if rules.contains(&Rule::ShortSales) {
        market.set("instrument", "short_allowed = true");
        market.set("account", "short_allowed = true");
    }
    if rules.contains(&Rule::Bands) {
        market.set("instrument", "band_bps = 500\nauction_ms = 5000");
    }
    if rules.contains(&Rule::Fees) {
        market.charge("-0.20", "0.30");
    }
    if rules.contains(&Rule::CancelOnDisconnect) {
        for user in USERS.into_iter().filter(|user| user.port != WEB.port) {
            market.cancel_on_disconnect(user);
        }
    }
}

/// The FIX sessions as tables of `node.toml`.
pub(super) fn fix_sessions(rules: &[Rule]) -> String {
    let mut tables = String::new();
    for (port, version) in FIX_SESSIONS {
        let cancels = port != COPY && rules.contains(&Rule::CancelOnDisconnect);
        let _infallible = writeln!(
            tables,
            "[[fix.session]]\ncomp_id = '{port}'\nport = '{port}'\nversion = '{version}'\n\
             cancel_on_disconnect = {cancels}"
        );
    }
    tables
}
