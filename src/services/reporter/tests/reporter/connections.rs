//! Tests that two connections to a PostgreSQL server store every event once.

use postgres::Client;
use rialto_harness::history::{amend_some, ended_day, eventful_day, open_day};
use rialto_harness::postgresql::Server;
use rialto_reports::{Filter, Location, Question, Reporter};

use crate::databases::OnServer as _;
use crate::{ask, catch_up, reconciled};

/// Random orders of a day, whose events are enough for both connections.
const ORDERS: u32 = 5_000;

fn client(database: &Location) -> Client {
    let Location::Server(at) = database else { panic!("a server") };
    at.config.connect(postgres::NoTls).unwrap()
}

#[test]
fn orders_that_are_ahead_of_the_other_rows_are_stored_again() {
    let server = Server::start();
    let database = server.database("ahead");
    let (scratch, mut exchange) = open_day(100);
    amend_some(&mut exchange);
    catch_up(&scratch, &database);
    let mut client = client(&database);
    // The transaction with the position fails at its end, after that with the orders.
    let plant = "CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE \
                 EXCEPTION 'not now'; END $$; CREATE CONSTRAINT TRIGGER fails AFTER UPDATE ON \
                 log_position DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fail()";
    client.batch_execute(plant).unwrap();
    exchange.end_day();
    eventful_day(&mut exchange, ORDERS);
    let mut reporter = Reporter::open(&scratch.logs(), None, &database).unwrap();
    for _ in 0..2 {
        let error = reporter.step().unwrap_err().to_string();
        assert!(error.contains("not now"), "{error}");
    }
    drop(reporter);
    let ahead = "SELECT o.event_sequence - l.event_sequence FROM order_position o, log_position l";
    assert!(client.query_one(ahead, &[]).unwrap().get::<_, i64>(0) > 4_096);
    // The next reporter has more events.
    client.batch_execute("DROP TRIGGER fails ON log_position").unwrap();
    exchange.end_day();
    catch_up(&scratch, &database);
    assert_eq!(client.query_one(ahead, &[]).unwrap().get::<_, i64>(0), 0);
    let done = reconciled(&scratch, &database);
    assert_eq!((done.days, done.differences), (2, 0));
}

#[test]
fn one_connection_is_enough() {
    let server = Server::start();
    let database = server.database("alone");
    let grant = "CREATE ROLE alone LOGIN CONNECTION LIMIT 1; GRANT ALL ON SCHEMA public TO alone";
    client(&database).batch_execute(grant).unwrap();
    let Location::Server(mut alone) = database.clone() else { panic!("a server") };
    alone.config.user("alone");
    let (scratch, exchange) = ended_day(ORDERS);
    catch_up(&scratch, &Location::Server(alone));
    assert_eq!(reconciled(&scratch, &database).differences, 0);
    let trades = ask(&database, Question::Trades, &Filter::default());
    assert_eq!(trades.len(), exchange.trades().len());
}
