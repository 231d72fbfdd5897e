//! The market file of a [`Site`](crate::Site).

use std::fmt::Write as _;

use rialto_local::market_file::MarketFile;

use crate::Setup;

/// Two firms with ports for three instruments, and an operator.
pub(crate) fn market_text(setup: &Setup) -> String {
    let grace_ms = setup.grace_ms;
    let mut market = MarketFile::default();
    for firm in ["ALFA", "BETA", "XRLT"] {
        market.firm(firm, None);
    }
    for (symbol, price) in [("ACME", "25.00"), ("GLOBX", "112.50"), ("INITECH", "7.15")] {
        market.instrument(symbol, price);
    }
    for (number, firm) in [(1001, "ALFA"), (2001, "BETA")] {
        let shares = "ACME = 1000000, GLOBX = 1000000, INITECH = 1000000";
        market.account(number, firm, "100000000.00", shares);
        for port in ["01", "02"] {
            writeln!(
                market.0,
                "[[port]]\nname = \"{firm}{port}\"\nfirm = \"{firm}\"\nkind = \"order_entry\"\n\
                 disconnect = \"cancel\"\ngrace_ms = {grace_ms}\ndefault_account = {number}"
            )
            .unwrap();
        }
    }
    for (firm, account) in
        [("ALFA", 1001), ("BETA", 2001)].into_iter().filter(|_| setup.older_ports)
    {
        writeln!(
            market.0,
            "[[port]]\nname = \"{firm}42\"\nfirm = \"{firm}\"\nkind = \"order_entry\"\n\
             protocol = \"ouch42\"\ngrace_ms = {grace_ms}\ndefault_account = {account}"
        )
        .unwrap();
    }
    market.0.push_str("[[port]]\nname = \"ALFADC\"\nfirm = \"ALFA\"\nkind = \"drop_copy\"\n");
    market.operator("XRLT");
    market.0
}
