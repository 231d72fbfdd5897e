//! A restart late in the day.

use crate::site::ApiVenue;
use crate::trading::order;

#[test]
fn a_server_that_continues_from_a_checkpoint_gives_the_same_answers() {
    let mut site = ApiVenue::new();
    let resting = site.enter(&order("BUY", "7", "24.00"));
    for cents in 0..160 {
        site.trades_at(&format!("25.{:02}", cents % 50));
    }
    let paths = [
        &resting,
        "/v1/account",
        "/v1/orders?limit=1000",
        "/v1/execution?limit=1000",
        "/v1/marketdata/trades?symbol=ACME&after=0&limit=1000",
        "/v1/marketdata/candles?symbol=ACME&resolution=1s",
    ];
    let answers = |site: &ApiVenue| {
        paths.map(|path| {
            let answer = site.trader.get(path);
            assert_eq!(answer.status, 200, "{path}: {answer:?}");
            answer.json
        })
    };
    let before = answers(&site);
    site.restart_api();
    let log = site.log();
    assert!(log.contains("continuing from a checkpoint"), "{log}");
    assert_eq!(answers(&site), before);
}
