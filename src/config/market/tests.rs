//! Tests the commands of the example market, and each rule of the market file by the text of its
//! error.

use std::collections::BTreeSet;

use rialto_protocol::types::command::Command;

use super::*;

const EXAMPLE: &str = include_str!("../../../hwconfig/market-small.toml");

fn parse(text: &str) -> Result<Market, ConfigError> {
    Market::parse(Path::new("market.toml"), text)
}

/// The error of the example with the first `from` replaced by `to`.
fn error_of(from: &str, to: &str) -> String {
    assert!(EXAMPLE.contains(from), "{from}");
    parse(&EXAMPLE.replacen(from, to, 1)).unwrap_err().to_string()
}

fn check(cases: &[(&str, &str, &str)]) {
    for (from, to, expected) in cases {
        assert_eq!(error_of(from, to), format!("market.toml: {expected}"));
    }
}

#[test]
fn the_example_becomes_commands_that_define_before_use() {
    let market = parse(EXAMPLE).unwrap();
    let secrets = PortSecrets::generate(market.port_names()).unwrap();
    let key = ClusterKey::new([1; 32]);
    let commands = market.commands(&key, &secrets, Nanos(77));
    let mut kinds = Vec::new();
    let mut references = BTreeSet::new();
    for lines in &commands {
        assert_eq!(CommandHeader::view(lines).unwrap().receive_time, Nanos(77));
        if let Ok(Command::IssueDefine(issue)) = Command::parse(lines) {
            kinds.push('S');
            assert_eq!(issue.account, AccountId(9002));
            continue;
        }
        match Command::parse(lines).unwrap() {
            Command::CurrencyDefine(currency) => {
                kinds.push('C');
                assert_eq!((currency.code.text().as_str(), currency.cash_decimals), ("USD", 4));
            }
            Command::FirmDefine(_) => kinds.push('F'),
            Command::InstrumentDefine(instrument) => {
                kinds.push('I');
                assert_eq!(instrument.tick_size, 100);
            }
            Command::AccountOpen(account) => {
                kinds.push('A');
                let fees = account.account == AccountId(9001);
                assert_eq!(account.status == AccountStatus::Approved.byte(), !fees);
            }
            Command::PortDefine(port) => {
                kinds.push('P');
                assert!(key.verify(port.name, secrets.get(port.name).unwrap(), &port.verifier));
            }
            Command::Fee(_) => kinds.push('$'),
            Command::RiskLimit(_) => kinds.push('L'),
            Command::Transfer(transfer) => {
                kinds.push('T');
                assert!(references.insert(transfer.reference), "paid once");
                if transfer.asset_kind == AssetKind::Cash.byte() {
                    assert_eq!(
                        (transfer.asset.text().as_str(), transfer.amount),
                        (
                            "USD",
                            if transfer.account.0 > 5000 { 1_000_000_000 } else { 10_000_000_000 }
                        )
                    );
                }
            }
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(kinds.iter().collect::<String>(), "CFFFFIIIAAAAASSSPPP$$LLLLLLLTTTTTTTTTT");
    assert_eq!(references.len(), 10);
    assert_eq!(
        market.summary(),
        "1 currencies, 4 firms, 3 instruments, 5 accounts, 3 ports, 2 fees, 7 limits, 10 opening \
         balances"
    );
}

#[test]
fn a_market_larger_than_the_node_is_refused() {
    let market = parse(EXAMPLE).unwrap();
    let enough = Capacity { orders: 1024, ports: 3, accounts: 5, instruments: 3 };
    assert!(market.fits_capacity(&enough).is_ok());
    let error =
        market.fits_capacity(&Capacity { instruments: 2, ..enough }).unwrap_err().to_string();
    assert_eq!(
        error,
        "market.toml: instrument = [3 tables]: must be at most the node's capacity.instruments = \
         2; raise that before the first start, in a venue with `rialto init --settings`, or later \
         with `rialto cluster raise-capacity`"
    );
    let more_firms = (0..4_096).map(|n| format!("[[firm]]\ncode = \"{n:04}\"\n"));
    let market = parse(&[EXAMPLE, &more_firms.collect::<String>()].concat()).unwrap();
    let error = market.fits_capacity(&enough).unwrap_err().to_string();
    assert_eq!(error, "market.toml: firm = [4100 tables]: must be at most 4096");
    let market = parse(&EXAMPLE.replace("open_orders_max = 0", "open_orders_max = 900")).unwrap();
    let error = market.fits_capacity(&enough).unwrap_err().to_string();
    assert_eq!(
        error,
        "market.toml: firm = [1284 open orders]: the sum of open_orders_max must be at most the \
         node's capacity.orders = 1024; a firm without that key counts as 128"
    );
}

#[test]
fn a_reference_price_must_be_able_to_double_in_the_feed() {
    let checked = |reference_price: &str, other_tick: &str| {
        let text = format!(
            "[[currency]]\ncode = \"KRW\"\ncash_decimals = 4\n\
             [[instrument]]\nsymbol = \"BIO\"\ncurrency = \"KRW\"\n\
             price_decimals = 0\ntick_size = \"1\"\nreference_price = \"{reference_price}\"\n\
             [[instrument]]\nsymbol = \"LOW\"\ncurrency = \"KRW\"\ntick_size = \"{other_tick}\"\n\
             reference_price = \"5\"\n"
        );
        parse(&text).unwrap().has_headroom(4).map_err(|error| error.to_string())
    };
    assert_eq!(checked("214748", "1"), Ok(()));
    assert_eq!(
        checked("214749", "1").unwrap_err(),
        "market.toml: instrument BIO: reference_price = \"214749\": must be at most 214748.3647, \
         half of the highest price that the feed can show with the node's feed.price_decimals = 4, \
         so that the price can rise: set feed.price_decimals = 3"
    );
    assert!(checked("214749", "0.0001").unwrap_err().ends_with("or split the shares"));
}

#[test]
fn prices_that_the_feed_cannot_represent_are_refused() {
    let told = |currency: &str, instrument: &str, feed_decimals| {
        let text = format!(
            "[[currency]]\ncode = \"KRW\"\n{currency}\n[[instrument]]\nsymbol = \"BIO\"\n\
             currency = \"KRW\"\n{instrument}\n"
        );
        let told = parse(&text).unwrap().prices_are_told(feed_decimals);
        told.map_err(|error| error.to_string().replace("market.toml: instrument BIO: ", ""))
    };
    let won = |reference_price| {
        format!("price_decimals = 0\ntick_size = \"100\"\nreference_price = \"{reference_price}\"")
    };
    let rule = "the feed cannot represent other prices with the node's feed.price_decimals = 4";
    assert_eq!(told("cash_decimals = 0", &won("70000"), 4), Ok(()));
    assert_eq!(
        told("cash_decimals = 0", &won("1200000"), 4).unwrap_err(),
        format!(
            "reference_price = \"1200000\": must be a multiple of 0.0001 and at most 429496.7295: \
             {rule}"
        )
    );
    assert_eq!(told("cash_decimals = 0", &won("1200000"), 0), Ok(()));
    let fine = |tick_size| {
        format!("price_decimals = 6\ntick_size = \"{tick_size}\"\nreference_price = \"1.5\"")
    };
    assert_eq!(told("cash_decimals = 6", &fine("0.0005"), 4), Ok(()));
    assert_eq!(
        told("cash_decimals = 6", &fine("0.00005"), 4).unwrap_err(),
        format!(
            "tick_size = \"0.000050\": must be a multiple of 0.0001 and at most 429496.7295: {rule}"
        )
    );
    assert_eq!(told("cash_decimals = 6", &fine("0.00005"), 6), Ok(()));
}

#[test]
fn message_rates_above_the_gateways_limit_are_refused() {
    let with = |rate: u32, limit: u32| {
        let text = EXAMPLE.replace("message_rate_max = 0 ", &format!("message_rate_max = {rate} "));
        parse(&format!("{text}[[limit]]\nfirm = \"BETA\"\nsymbol_message_rate_max = {limit}\n"))
            .unwrap()
    };
    assert!(with(999, 999).rates_are_heard(1_000).is_ok());
    let rule = "must be below the node's order_entry.messages_per_second_max = 1000, or the \
                gateway stops reading the session before the engine rejects its messages";
    for (market, what) in [
        (with(1_000, 0), "port ALFA01: message_rate_max = 1000"),
        (with(0, 1_000), "limit of BETA: symbol_message_rate_max = 1000"),
    ] {
        let error = market.rates_are_heard(1_000).unwrap_err().to_string();
        assert_eq!(error, format!("market.toml: {what}: {rule}"));
    }
}

#[test]
fn each_rule_of_currencies_firms_and_instruments_has_its_error() {
    let cases = [
        (
            "code = \"USD\"",
            "code = \"usd\"",
            "currency[0].code = \"usd\": must be 3 or 4 capital letters, as in ISO 4217",
        ),
        (
            "cash_decimals = 4",
            "cash_decimals = 9",
            "currency[0].cash_decimals = 9: must be at most 8",
        ),
        (
            "cash_decimals = 4",
            "cash_decimals = 4\n[[currency]]\ncode = \"USD\"\ncash_decimals = 2",
            "currency[1].code = \"USD\": is defined twice",
        ),
        (
            "code = \"BETA\"",
            "code = \"BETAS\"",
            "firm[1].code = \"BETAS\": must be 1 to 4 capital letters or digits",
        ),
        ("code = \"BETA\"", "code = \"ALFA\"", "firm[1].code = \"ALFA\": is defined twice"),
        (
            "symbol = \"ACME\"",
            "symbol = \"acme\"",
            "instrument[0].symbol = \"acme\": must be 1 to 8 capital letters, digits, single \
             spaces or .-+^=#$*!~%/&@, with a letter or digit first",
        ),
        (
            "symbol = \"GLOBX\"",
            "symbol = \"ACME\"",
            "instrument[1].symbol = \"ACME\": is defined twice",
        ),
        (
            "\"Acme Corp\"",
            "\"Acme\\nCorp\"",
            "instrument[0].display_symbol = \"Acme\\nCorp\": must be at most 144 bytes of UTF-8, \
             without control characters",
        ),
        (
            "currency = \"USD\"",
            "currency = \"EUR\"",
            "instrument[0].currency = \"EUR\": no such currency",
        ),
        (
            "price_decimals = 4",
            "price_decimals = 5",
            "instrument[0].price_decimals = 5: must be at most the 4 cash_decimals of USD, or \
             values would be rounded",
        ),
        (
            "tick_size = \"0.01\"",
            "tick_size = \"0\"",
            "instrument[0].tick_size = \"0\": must be above zero, and at most 199999.9900 with \
             price_decimals = 4",
        ),
        (
            "tick_size = \"0.01\"",
            "tick_size = \"0.00001\"",
            "instrument[0].tick_size = \"0.00001\": must have at most 4 decimals",
        ),
        (
            "reference_price = \"25.00\"",
            "reference_price = \"25.005\"",
            "instrument[0].reference_price = \"25.005\": must be a multiple of tick_size = \
             \"0.01\"",
        ),
        (
            "reference_price = \"25.00\"",
            "reference_price = \"-1\"",
            "instrument[0].reference_price = \"-1\": must be a decimal number such as \"25.00\", \
             without sign",
        ),
        ("lot_size = 1", "lot_size = 0", "instrument[0].lot_size = 0: must be in 1..=999999"),
    ];
    check(&cases);
}

#[test]
fn accounts_and_ports_refer_to_definitions() {
    let cases = [
        ("number = 1001", "number = 0", "account[0].number = 0: must be at least 1"),
        ("number = 2001", "number = 1001", "account[1].number = 1001: is opened twice"),
        (
            "number = 1001\nfirm = \"ALFA\"",
            "number = 1001\nfirm = \"GAMA\"",
            "account[0].firm = \"GAMA\": no such firm",
        ),
        ("cash = { USD = ", "cash = { EUR = ", "account[0].cash.EUR = \"EUR\": no such currency"),
        (
            "\"1000000.00\"",
            "\"1.00005\"",
            "account[0].cash.USD = \"1.00005\": must have at most 4 decimals",
        ),
        (
            "shares = { ACME = 10000",
            "shares = { NONE = 10000",
            "account[0].shares.NONE = 10000: no such instrument",
        ),
        (
            "name = \"ALFA01\"",
            "name = \"ALFA-1\"",
            "port[0].name = \"ALFA-1\": must be 1 to 6 letters or digits",
        ),
        ("name = \"BETA01\"", "name = \"alfa01\"", "port[1].name = \"alfa01\": is defined twice"),
        (
            "grace_ms = 10000",
            "grace_ms = 4000000",
            "port[0].grace_ms = 4000000: must be at most 3600000",
        ),
        (
            "default_account = 1001",
            "",
            "port[0].default_account = (absent): is needed: orders that name no account use it",
        ),
        (
            "default_account = 1001",
            "default_account = 77",
            "port[0].default_account = 77: no account has this number",
        ),
        (
            "default_account = 1001",
            "default_account = 2001",
            "port[0].default_account = 2001: belongs to BETA, the port to ALFA",
        ),
    ];
    check(&cases);
}

#[test]
fn a_group_id_belongs_to_one_account_of_a_firm() {
    let text = format!(
        "{EXAMPLE}\n[[account]]\nnumber = 3\nfirm = \"ALFA\"\nstatus = \"pending\"\ngroup_id = 5\n\
         [[account]]\nnumber = 4\nfirm = \"ALFA\"\nstatus = \"pending\"\ngroup_id = 5\n"
    );
    assert_eq!(
        parse(&text).unwrap_err().to_string(),
        "market.toml: account[6].group_id = 5: belongs to another account of the same firm"
    );
}

#[test]
fn errors_name_unknown_keys_and_values() {
    let error = error_of("lot_size = 1", "lots = 1");
    assert!(error.contains("unknown field `lots`"), "{error}");
    let error = error_of("kind = \"order_entry\"", "kind = \"trader\"");
    assert!(error.contains("unknown variant `trader`"), "{error}");
    let error = error_of("protocol = \"ouch50\"", "protocol = \"fix\"");
    assert!(error.contains("unknown variant `fix`"), "{error}");
    let error = error_of("kind = \"admin\"", "kind = \"admin\"\nprotocol = \"ouch42\"");
    assert!(
        error.ends_with("protocol = \"ouch42\": is only for ports of kind \"order_entry\""),
        "{error}"
    );
    let error = error_of("name = \"ALFA01\"", "name = \"ALFA01\"\nsecret = \"X\"");
    assert!(error.contains("unknown field `secret`"), "{error}");
}

#[test]
fn each_rule_of_fees_has_its_error() {
    let error = |table: &str| {
        let error = parse(&format!("{EXAMPLE}\n[[fee]]\n{table}")).unwrap_err().to_string();
        error.strip_prefix("market.toml: fee[2].").unwrap().to_owned()
    };
    let rates = "maker_bp = \"1\"\ntaker_bp = \"1.5\"\n";
    for (table, expected) in [
        ("", "account = (absent): is needed: it is the account that receives all fees"),
        ("account = 7", "account = 7: no account has this number"),
        ("account = 1001", "* = (again): fees are set twice"),
        ("firm = \"NONE\"", "firm = \"NONE\": no such firm"),
        ("firm = \"BETA\"", "* = (again): fees are set twice"),
        ("symbol = \"NONE\"", "symbol = \"NONE\": no such instrument"),
        (
            "firm = \"ALFA\"\nsymbol = \"ACME\"",
            "symbol = \"ACME\": a firm's fees apply to all symbols",
        ),
        (
            "firm = \"ALFA\"\naccount = 1001",
            "account = 1001: is only for the first fee table, which applies to everyone",
        ),
    ] {
        assert_eq!(error(&format!("{rates}{table}")), expected);
    }
    let firm = "firm = \"ALFA\"\nmaker_bp = \"0\"\ntaker_bp = ";
    for (taker, expected) in [
        ("-0.01", "must not be negative: only maker_bp can be a rebate"),
        ("1000.01", "must be at most 1000 basis points"),
        ("0.001", "must have at most 2 decimals"),
        ("--1", "must be a decimal number such as \"25.00\", without sign"),
    ] {
        assert_eq!(
            error(&format!("{firm}\"{taker}\"")),
            format!("taker_bp = \"{taker}\": {expected}")
        );
    }
}

#[test]
fn each_rule_of_limits_has_its_error() {
    let error = |table: &str| {
        let error = parse(&format!("{EXAMPLE}\n[[limit]]\n{table}")).unwrap_err().to_string();
        error.strip_prefix("market.toml: limit[3].").unwrap().to_owned()
    };
    for (table, expected) in [
        ("firm = \"NONE\"", "firm = \"NONE\": no such firm"),
        ("account = 7", "account = 7: no account has this number"),
        ("port = \"NONE\"", "port = \"NONE\": no such port"),
        ("symbol = \"NONE\"", "symbol = \"NONE\": no such instrument"),
        ("currency = \"EUR\"", "currency = \"EUR\": no such currency"),
        ("firm = \"ALFA\"", "* = (none): must name at least one limit"),
        (
            "firm = \"ALFA\"\naccount = 1001\ncollar_bp = 1",
            "* = (several): must have only one of firm, account and port",
        ),
        (
            "port = \"ALFA01\"\nsymbol = \"ACME\"\ncollar_bp = 1",
            "symbol = \"ACME\": a port's limits apply to all symbols",
        ),
        (
            "symbol = \"ACME\"\ncurrency = \"USD\"\ncollar_bp = 1",
            "currency = \"USD\": amounts are in the symbol's currency: leave it out",
        ),
        (
            "gross_exposure_max = \"1.00\"",
            "gross_exposure_max = \"1.00\": needs the key currency, because it is an amount of \
             cash",
        ),
        (
            "currency = \"USD\"\nnet_exposure_max = \"-1\"",
            "net_exposure_max = \"-1\": must be a decimal number such as \"25.00\", without sign",
        ),
        ("order_quantity_max = 1000000", "order_quantity_max = 1000000: must be at most 999999"),
        ("restricted = true", "restricted = 1: cannot be set for everyone"),
        (
            "symbol = \"ACME\"\nopen_orders_max = 1",
            "open_orders_max = 1: cannot be set for a symbol",
        ),
        ("firm = \"BETA\"\nopen_orders_max = 1", "open_orders_max = 1: is set twice"),
    ] {
        assert_eq!(error(table), expected);
    }
}

#[test]
fn each_rule_of_schedules_and_price_bands_has_its_error() {
    check(&[
        (
            "band_bps = 0 ",
            "band_bps = 10001 ",
            "instrument[0].band_bps = 10001: must be at most 10000",
        ),
        (
            "auction_ms = 60000",
            "auction_ms = 0",
            "instrument[0].auction_ms = 0: must be in 1..=3600000",
        ),
    ]);
    let times = |lines: &str| {
        let text =
            EXAMPLE.replacen("[[account]]", &format!("[[schedule]]\n{lines}\n[[account]]"), 1);
        parse(&text).map(|_| ()).map_err(|error| error.to_string().replace("market.toml: ", ""))
    };
    assert_eq!(times("open = \"09:30:00\"\nclose = \"16:00:00\""), Ok(()));
    let form = "must be a time above 00:00:00 and below 48:00:00, as in \"09:30:00\"";
    for text in ["9:30:00", "09:30", "09:60:00", "48:00:00", "00:00:00", "+9:30:00", ""] {
        let wrong = format!("schedule[0].open = \"{text}\": {form}");
        assert_eq!(times(&format!("open = \"{text}\"\nclose = \"16:00:00\"")), Err(wrong));
    }
    let order = "must be later than the times before it: opening_auction, open, closing_auction, \
                 close";
    assert_eq!(
        times("open = \"09:30:00\"\nclosing_auction = \"16:00:00\"\nclose = \"16:00:00\""),
        Err(format!("schedule[0].close = \"16:00:00\": {order}"))
    );
    let twice = "open = \"09:30:00\"\nclose = \"16:00:00\"";
    assert_eq!(
        times(&format!("{twice}\n[[schedule]]\n{twice}")),
        Err("schedule[1].group = (absent): already has a schedule".to_owned())
    );
}

#[test]
fn symbols_have_the_characters_that_exchanges_use() {
    let sound = [
        "BRK.B", "BRK A", "ABC.WS", "ABC+", "ABC^", "ABC=", "ABC#", "ABC-A", "600519", "005930",
        "7203", "M&M",
    ];
    for symbol in sound {
        let text = EXAMPLE.replacen("symbol = \"INITECH\"", &format!("symbol = \"{symbol}\""), 2);
        let text = text.replace("INITECH = ", &format!("\"{symbol}\" = "));
        let market = parse(&text).unwrap_or_else(|error| panic!("{error}"));
        assert!(market.instruments.iter().any(|row| row.symbol.text() == symbol), "{symbol}");
    }
    for symbol in ["", " A", "A ", "A  B", "abc", ".A", "+", "ABC,D", "ABC\\tD", "TOOLONGER"] {
        let error = error_of("symbol = \"INITECH\"", &format!("symbol = \"{symbol}\""));
        assert!(error.contains("must be 1 to 8 capital letters, digits, single spaces"), "{error}");
    }
}

#[test]
fn an_exchange_needs_an_administrative_port() {
    assert!(parse(EXAMPLE).unwrap().can_begin().is_ok());
    let error = parse("").unwrap().can_begin().unwrap_err().to_string();
    assert!(
        error.starts_with("market.toml: market = (empty): the file defines nothing"),
        "{error}"
    );
    let brokers = parse(&EXAMPLE.replace("kind = \"admin\"", "kind = \"drop_copy\"")).unwrap();
    let error = brokers.can_begin().unwrap_err().to_string();
    assert!(
        error.starts_with("market.toml: port = (none of kind \"admin\"): is needed"),
        "{error}"
    );
}

#[test]
fn each_rule_of_splits_renames_and_time_zones_has_its_error() {
    let cases = [
        (
            "band_bps = 0 ",
            "band_bps = 0\nsplits = { 2026-12-01 = \"2\" } ",
            "instrument[0].splits.2026-12-01 = \"2\": must be written as 2026-12-01 = \"2:1\": two \
             new shares for each old one, from that trading day on",
        ),
        (
            "band_bps = 0 ",
            "band_bps = 0\nrenamed_from = \"ACME\" ",
            "instrument[0].renamed_from = \"ACME\": must be neither this instrument's symbol nor \
             the former symbol of another instrument",
        ),
        (
            "[[currency]]",
            "time_zone = \"New York\"\n[[currency]]",
            "time_zone = \"New York\": must be a time zone of the IANA database, such as \
             \"America/New_York\" or \"Asia/Seoul\"",
        ),
    ];
    check(&cases);
}
