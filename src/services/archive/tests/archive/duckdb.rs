//! DuckDB, another reader of Parquet, finds the same trades in an archive.

use std::path::Path;
use std::process::Command;

use rialto_day_archive::Cut;
use rialto_day_archive::rows::TradeRow;
use rialto_harness::exit_of;
use rialto_harness::history::ended_day;

use crate::Archives as _;
use crate::rows_of;

/// The interpreter that `hwconfig/setup.sh test` installs.
const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../.python/bin/python3");

#[test]
fn duckdb_finds_the_same_trades() {
    let (scratch, _exchange) = ended_day(2_000);
    scratch.eod(Cut::USUAL).unwrap();
    let archive = scratch.archive_of("2611230001");

    assert!(Path::new(PYTHON).exists(), "DuckDB is missing; hwconfig/setup.sh test installs it");
    let program = "import sys, duckdb\n\
                   query = f\"SELECT COUNT(*), SUM(quantity), SUM(notional), MIN(symbol), \
                   CAST(MIN(time) AS DATE) FROM '{sys.argv[1]}/trades-*.parquet'\"\n\
                   print(*duckdb.sql(query).fetchall()[0])";
    let (_, text) = exit_of(Command::new(PYTHON).args(["-c", program]).arg(&archive));

    let trades = rows_of::<TradeRow>(&archive);
    let quantity: i64 = trades.iter().map(|trade| trade.quantity).sum();
    let notional: i64 = trades.iter().map(|trade| trade.notional).sum();
    let expected = format!("{} {quantity} {notional} ACME 2026-11-23\n", trades.len());
    assert_eq!(text, expected);
}

#[test]
fn a_view_shows_the_session_after_a_missing_day() {
    const PACKAGE: &str = env!("CARGO_MANIFEST_DIR");
    let program = "import sys, duckdb\n\
                   duckdb.execute('SET autoinstall_known_extensions = false')\n\
                   duckdb.execute(f\"CREATE MACRO archive_root() AS '{sys.argv[1]}'\")\n\
                   duckdb.execute(open(sys.argv[2]).read())\n\
                   print(duckdb.sql('SELECT session, problem FROM missing_days').fetchall())";
    let scratch = rialto_harness::Scratch::in_memory();
    let archive = scratch.join("archive");
    let released = format!("{PACKAGE}/../../../tests/released/format-5/archive");
    rialto_harness::succeeds(Command::new("cp").args(["-r", &released]).arg(&archive));
    let missing = || {
        let mut python = Command::new(PYTHON);
        python.args(["-c", program]).arg(&archive).arg(format!("{PACKAGE}/views/duckdb.sql"));
        exit_of(&mut python).1
    };
    assert_eq!(missing(), "[]\n");
    std::fs::remove_dir_all(archive.join("2612310002")).unwrap();
    assert_eq!(missing(), "[('2612310003', 'the day before it is missing')]\n");
}
