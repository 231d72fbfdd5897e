//! The market file of a [`Site`](crate::Site).

use std::fmt::Write as _;

use crate::Setup;

/// Two firms with ports for three instruments, and an operator.
pub(crate) fn market_text(setup: &Setup) -> String {
    let grace_ms = setup.grace_ms;
    let mut text = "[[currency]]\ncode = \"USD\"\ncash_decimals = 4\n".to_owned();
    for firm in ["ALFA", "BETA", "XRLT"] {
        writeln!(text, "[[firm]]\ncode = \"{firm}\"").unwrap();
    }
    for (symbol, price) in [("ACME", "25.00"), ("GLOBX", "112.50"), ("INITECH", "7.15")] {
        writeln!(
            text,
            "[[instrument]]\nsymbol = \"{symbol}\"\ncurrency = \"USD\"\ntick_size = \"0.01\"\n\
             reference_price = \"{price}\""
        )
        .unwrap();
    }
    for (number, firm) in [(1001, "ALFA"), (2001, "BETA")] {
        writeln!(
            text,
            "[[account]]\nnumber = {number}\nfirm = \"{firm}\"\nstatus = \"approved\"\n\
             cash = {{ USD = \"100000000.00\" }}\n\
             shares = {{ ACME = 1000000, GLOBX = 1000000, INITECH = 1000000 }}"
        )
        .unwrap();
        for port in ["01", "02"] {
            writeln!(
                text,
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
            text,
            "[[port]]\nname = \"{firm}42\"\nfirm = \"{firm}\"\nkind = \"order_entry\"\n\
             protocol = \"ouch42\"\ngrace_ms = {grace_ms}\ndefault_account = {account}"
        )
        .unwrap();
    }
    text.push_str("[[port]]\nname = \"ALFADC\"\nfirm = \"ALFA\"\nkind = \"drop_copy\"\n");
    text.push_str("[[port]]\nname = \"OPER01\"\nfirm = \"XRLT\"\nkind = \"admin\"\n");
    text
}
