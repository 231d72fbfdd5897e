//! Tests of importing listings in the forms in which people save them.

use rialto_config::Config;
use rialto_config::market::Market;

use super::companies::show;
use super::*;

/// The name of an invented company, in Hangul.
const HANGUL: &str = "\u{ac00}\u{b098}\u{b2e4}\u{c804}\u{c790}";

fn rules(country: Country) -> Options {
    Options { rules: Some(country), ..Options::default() }
}

fn imported(bytes: impl Into<Vec<u8>>, options: &Options) -> Result<Import, Vec<String>> {
    let import = convert([("list".to_owned(), Ok(bytes.into()))], options)?;
    let market = Market::parse(Path::new("market.toml"), &files::market(&import)).unwrap();
    let node = Config::parse(Path::new("node.toml"), &files::node(&import, "kr")).unwrap();
    assert!(node.logs().directory.ends_with("kr.data/logs"));
    market.fits(&node).and(market.prices_can_rise(&node)).and(market.can_begin()).unwrap();
    Ok(import)
}

fn rows(bytes: impl Into<Vec<u8>>, options: &Options) -> Vec<String> {
    let companies = imported(bytes, options).unwrap().companies;
    companies.iter().map(|row| format!("{} {} {}", row.symbol, show(row.price), row.name)).collect()
}

#[test]
fn nasdaqs_directory_gives_round_lots_test_symbols_and_the_rules_of_the_us() {
    let directory = "Symbol|Security Name|Market Category|Test Issue|Round Lot Size\r\n\
                     ACME|Acme \"A\\B\" Corp. - Class A Ordinary Shares|G|N|100\r\n\
                     ZTST|Test Stock|S|Y|1\r\n\
                     File Creation Time: 0721202521:31||||\r\n";
    let problems = imported(directory, &Options::default()).unwrap_err();
    assert!(problems.len() == 1 && problems[0].contains("--price"), "{problems:?}");
    let options = Options { price: Some("10.00".to_owned()), ..Options::default() };
    let import = imported(directory, &options).unwrap();
    assert_eq!(files::needs(&import), "capacity.instruments = 1024 and feed.price_decimals = 4");
    let market = files::market(&import);
    for lines in [
        "display_symbol = \"Acme \\\"A\\\\B\\\" Corp. - Class A Ordinary Shares\"\n",
        "tick_table = \"us\"\nreference_price = \"10\"",
        "round_lot = 100\nmarket_category = \"G\"\n\n",
        "close\"\nmarket_category = \"S\"\ntest = true\n",
    ] {
        assert!(market.contains(lines), "{lines}\n{market}");
    }
}

#[test]
fn delimiters_titles_and_spellings_of_numbers_give_the_same_instruments() {
    for listing in [
        "Symbol,Name,Price\nACME,\"Acme, Inc.\",1234.5\nBOLT,Bolt,0.25\n",
        "Symbol,Name,Price,\nACME,\"Acme, Inc.\",1.2345E+03,\nBOLT,Bolt,2.5e-1,unnamed\n",
        "\u{feff}sep=;\r\nTicker;Company Name;Close (USD)\r\n\
         ACME;Acme, Inc.;1.234,50\r\n;;\r\nBOLT;Bolt;0,25",
        "Listing of today\n\n price \tSYMBOL\tname\t\r\
         $1,234.50\t acme\tAcme,\u{a0}Inc.\t\r.25\tBOLT\tBolt\t\r",
        "Symbol|Name|Last Sale\nACME|Acme, Inc.|1'234.4999999999 USD\n\
         Symbol|Name|Last Sale\nBOLT|Bolt|0.25",
    ] {
        let expected = ["ACME 1234.5 Acme, Inc.", "BOLT 0.25 Bolt"];
        assert_eq!(rows(listing, &rules(Country::Us)), expected, "{listing}");
    }
}

#[test]
fn a_korean_listing_is_read_in_utf_16_cp949_and_gzip() {
    let listing =
        format!("Code,Name,Close\n5930,{HANGUL},\"1,007,000\"\n=\"0004V0\",B,\"2,005\"\n");
    let expected = [format!("005930 1007000 {HANGUL}"), "0004V0 2005 B".to_owned()];
    let utf16: Vec<_> =
        format!("\u{feff}{listing}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(rows(utf16, &rules(Country::Kr)), expected);

    let cp949 = |text: &str| encoding_rs::EUC_KR.encode(text).0.into_owned();
    let problems = imported(cp949(&listing), &rules(Country::Kr)).unwrap_err();
    assert!(
        problems[0].contains("line 2") && problems[0].contains("--encoding cp949"),
        "{problems:?}"
    );
    let named = Options { encoding: table::encoding("CP949").ok(), ..rules(Country::Kr) };
    assert_eq!(rows(cp949(&listing), &named), expected);
    let own_header = listing.replace("Code", "\u{c885}\u{baa9}\u{cf54}\u{b4dc}");
    assert_eq!(rows(cp949(&own_header), &named), expected);
    let problems = imported(cp949(&own_header), &rules(Country::Kr)).unwrap_err();
    assert!(problems[0].contains("--encoding cp949"), "{problems:?}");

    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(listing.as_bytes()).unwrap();
    let gzip = gzip.finish().unwrap();
    assert_eq!(rows(gzip.clone(), &rules(Country::Kr)), expected);
    let cut = imported(&gzip[..gzip.len() - 9], &rules(Country::Kr)).unwrap_err();
    assert!(cut[0].starts_with("list: cannot be decompressed"), "{cut:?}");
}

#[test]
fn all_problems_are_named_at_once_with_their_lines() {
    let listing = "Symbol,Name,Price,Round Lot\nACME,Acme,10,100\n\nTOOLONGSYM,Long,-1,0\n\
                   ACME,Again,10,100\nBOLT,Bolt, Inc.,10,100\nRICH,Rich,700000,1\n\
                   NONE,None,,1\nCUT,Cu";
    let problems = imported(listing, &rules(Country::Us)).unwrap_err();
    let beginnings = [
        "4: symbol \"TOOLONGSYM\" must be 1 to 8",
        "4: price \"-1\" is no number",
        "4: round lot \"0\" must be",
        "5: symbol ACME is listed twice, first in list: line 2",
        "6: has 5 cells, the header 4",
        "7: price \"700000\" must be at most 99999.995 with ticks of 0.0001",
        "8: price \"\" is missing",
        "9: has 2 of the header's 4 cells",
    ];
    assert_eq!(problems.len(), beginnings.len(), "{problems:#?}");
    for (problem, beginning) in problems.iter().zip(beginnings) {
        assert!(problem.starts_with(&format!("list: line {beginning}")), "{problem}");
    }
    let skipping = Options { skip_invalid: true, ..rules(Country::Us) };
    assert_eq!(rows(listing, &skipping), ["ACME 10 Acme"]);
    assert_eq!(imported(listing, &skipping).unwrap().notes.len(), beginnings.len());
}

#[test]
fn nothing_ambiguous_is_guessed() {
    let problem = |listing: &str, options| imported(listing, options).unwrap_err().concat();
    let (us, none) = (rules(Country::Us), Options::default());
    assert!(problem("Symbol;Price\nACME;1.234\n", &us).contains("give --decimal-mark"));
    let comma = Options { decimal_mark: Some(','), ..rules(Country::Us) };
    assert_eq!(rows("Symbol;Price\nACME;1.234\n", &comma), ["ACME 1234 "]);
    assert!(problem("Symbol,Price\nACME,1.5M\n", &us).contains("is no number"));
    assert!(problem("Symbol,Price\nACME,10\n", &none).contains("--currency"));
    assert!(problem("ACME,Acme,10\n", &us).contains("--column symbol=HEADER"));
    assert!(problem("Symbol,Name\nA,\"Open\nB,b\nC,c\n", &us).contains("is a quote not closed?"));
}

#[test]
fn prices_get_the_decimals_that_they_have_room_for_and_names_are_cut() {
    let column = vec![(Column::Symbol, "Kuerzel".to_owned())];
    let options = Options { currency: Some("EUR".to_owned()), column, ..Options::default() };
    let decimals = |listing: &str| imported(listing, &options).unwrap().price_decimals;
    assert_eq!((decimals("Kuerzel,Price\nA,10\n"), decimals("Kuerzel,Price\nA,700000\n")), (4, 2));
    let listing = format!("Kuerzel,Price,Name\nA,10.006,x{}\n", HANGUL.repeat(10));
    let import = imported(listing, &options).unwrap();
    assert_eq!(import.companies[0].name.len(), 142);
    let notes = ["the name was cut to 144 bytes", "price 10.006 was rounded to the tick 10.01"];
    assert_eq!(import.notes, notes.map(|note| format!("list: line 2: {note}")));
}
