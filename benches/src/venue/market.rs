//! The market of the benchmarks: a hundred instruments, eight firms that trade over OUCH, and one
//! each for FIX and REST.

use std::fmt::{self, Write as _};

pub(super) const SYMBOLS: usize = 100;
/// Accounts of each firm.
pub(super) const ACCOUNTS: u32 = 10;
pub(super) const OUCH_FIRMS: u32 = 8;
pub(super) const FIX_FIRM: u32 = OUCH_FIRMS;
pub(super) const REST_FIRM: u32 = FIX_FIRM + 1;

/// The OUCH ports of the market. They belong to the OUCH firms in turns.
#[derive(Clone, Copy, Debug)]
pub(super) struct OuchPorts {
    pub(super) count: u32,
    /// The ports and accounts of this many firms belong to the firm of the API instead.
    pub(super) of_api_firm: u32,
}

impl Default for OuchPorts {
    fn default() -> Self {
        Self { count: OUCH_FIRMS, of_api_firm: 0 }
    }
}

pub(super) fn symbol(rank: usize) -> String {
    if rank == 0 { "ACME".to_owned() } else { format!("S{rank:03}") }
}

pub(super) const fn account(firm: u32, index: u32) -> u32 {
    1_000 * (firm + 1) + index
}

/// The port of the FIX or the REST firm.
pub(super) fn port(firm: u32) -> String {
    format!("PORT{firm}")
}

pub(super) fn ouch_port(session: u32) -> String {
    format!("S{session}")
}

pub(super) fn code(firm: u32) -> String {
    format!("FRM{}", char::from(b'A' + firm.to_le_bytes()[0]))
}

/// The text of the market file.
pub(super) fn text(open_orders: u32, ouch: OuchPorts) -> Result<String, fmt::Error> {
    let mut text = "[[currency]]\ncode = 'USD'\ncash_decimals = 4\n\
        [[port]]\nname = 'OPER01'\nfirm = 'FRMA'\nkind = 'admin'\n\
        [[fee]]\naccount = 1000\nmaker_bp = '-0.20'\ntaker_bp = '0.30'\n\
        [[tick_table]]\nname = 'day'\nsteps = [\
        { from = '0', below = '200', tick = '0.01' }, { from = '200', tick = '0.05' }]\n"
        .to_owned();
    let mut shares = String::new();
    for symbol in (0..SYMBOLS).map(symbol) {
        writeln!(shares, "shares.{symbol} = 1000000000")?;
        writeln!(
            text,
            "[[instrument]]\nsymbol = '{symbol}'\ncurrency = 'USD'\ntick_table = 'day'\n\
             reference_price = '25.00'\nband_bps = 1500\ndaily_limit_bps = 3000"
        )?;
    }
    for firm in 0..=REST_FIRM {
        let sessions = if firm == REST_FIRM { 1 + ouch.of_api_firm } else { 1 };
        let open_orders_max = open_orders * sessions;
        writeln!(text, "[[firm]]\ncode = '{}'\nopen_orders_max = {open_orders_max}", code(firm))?;
        let owner = if firm < ouch.of_api_firm { REST_FIRM } else { firm };
        let code = code(owner);
        let first = account(firm, 0);
        let ports = if firm < OUCH_FIRMS {
            (firm..ouch.count).step_by(OUCH_FIRMS as usize).map(ouch_port).collect()
        } else {
            vec![port(firm)]
        };
        for port in ports {
            writeln!(
                text,
                "[[port]]\nname = '{port}'\nfirm = '{code}'\nkind = 'order_entry'\n\
                 disconnect = 'keep'\ndefault_account = {first}"
            )?;
        }
        for number in first..first + ACCOUNTS {
            writeln!(
                text,
                "[[account]]\nnumber = {number}\nfirm = '{code}'\nstatus = 'approved'\n\
                 cash.USD = '90000000000.00'\n{shares}"
            )?;
        }
    }
    Ok(text)
}
