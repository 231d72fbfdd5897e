//! The path of a person: applies, is admitted, gets a key and money, trades, finds all of it in the
//! reporter's database, and is suspended.

use std::fs;
use std::process::Command;

use rialto_config::venue::{Endpoint, Program};
use rialto_harness::http::{Answer, Caller};
use rialto_harness::{Scratch, VenuePlan, prints, wait_for};
use rialto_reports::{Filter, Location, OpenKey, Reporter, Reports};
use serde_json::{Value, json};

use crate::access::rights::browser;
use crate::documents::example;
use crate::site::{ApiVenue, plan};
use crate::trading::order;

/// A new person on the staff, who calls the desk.
fn hire(site: &ApiVenue, person: &[&str]) -> Caller {
    let secret = prints(site.venue.command(1, &["desk", "person"]).args(person));
    let headers = vec![("Authorization", secret.trim().replace("secret", "Bearer"))];
    Caller { address: site.venue.address(1, Endpoint::Desk), key: None, headers }
}

fn application(name: &str) -> Value {
    json!({
        "name": name, "birthDate": "1985-12-10", "nationality": "GB", "email": "ada@example.com",
        "address": { "street": "12 St James's Square", "city": "London", "country": "GB" },
        "documents": [{ "kind": "PASSPORT", "sha256": "0a".repeat(32) }],
    })
}

fn ask_state(site: &ApiVenue, id: &str, secret: &str) -> Answer {
    let headers = vec![("X-APPLICATION-SECRET", secret.to_owned())];
    Caller { headers, ..site.anybody() }.get(&format!("/v1/application/{id}"))
}

/// Asks until the answer has this status: the server reads keys again each second.
fn await_status(caller: &Caller, path: &str, status: u16) -> Answer {
    wait_for(path, || Some(caller.get(path)).filter(|answer| answer.status == status))
}

#[test]
fn a_person_applies_is_admitted_trades_and_is_suspended() {
    let scratch = Scratch::on_disk();
    let site = ApiVenue::start(&plan(1).only(&[Program::Api, Program::Desk]));
    let ann = hire(&site, &["Ann", "--scope=compliance", "--scope=treasury"]);
    let bob = hire(&site, &["Bob", "--scope=treasury"]);

    // Applies.
    let name = "=Ada <b>\u{202e}";
    let apply = || site.anybody().post("/v1/application", &application(name));
    let applied =
        wait_for("the desk has made its key", || Some(apply()).filter(|it| it.status != 503));
    wait_for("the desk listens", || ann.try_get("/"));
    assert_eq!(applied.status, 201, "{applied:?}");
    let [id, secret] = ["applicationId", "secret"].map(|key| applied.json[key].as_str().unwrap());
    assert_eq!(applied.headers["location"], format!("/v1/application/{id}"));
    assert_eq!(ask_state(&site, id, secret).json["status"], "PENDING");
    assert_eq!(ask_state(&site, id, "0").problem(), (404, "UNKNOWN_APPLICATION"));
    assert_eq!(site.anybody().get(&applied.headers["location"]).problem(), (401, "SECRET_NEEDED"));

    // Is admitted, by somebody who may.
    let seen = ann.get(&format!("/v1/applications/{id}")).json;
    assert_eq!((&seen["state"], &seen["personal"]["name"]), (&json!("pending"), &json!(name)));
    assert_eq!(bob.get(&format!("/v1/applications/{id}")).status, 403);
    let admit = json!({ "reason": "passport seen", "action": {
        "kind": "admit", "application": id.parse::<u64>().unwrap(), "account": 1017, "firm": "ALFA",
    } });
    assert_eq!(bob.post("/v1/actions", &admit).status, 403);
    let admitted = ann.post("/v1/actions", &admit);
    assert_eq!((admitted.status, &admitted.json["state"]), (200, &json!("done")), "{admitted:?}");
    assert_eq!(ann.post("/v1/actions", &admit).status, 409);
    let state = ask_state(&site, id, secret).json;
    assert_eq!((&state["status"], &state["account"]), (&json!("APPROVED"), &json!("1017")));

    // Has a key and, once two people agree, money.
    let (application, password) = (id, secret);
    let [id, secret] = ["id", "secret"].map(|key| admitted.json["shown"][key].as_str().unwrap());
    let ada = Caller::new(site.address, Some((id.to_owned(), secret.to_owned())));
    assert_eq!(await_status(&ada, "/v1/account", 200).json["balances"], json!([]));
    let deposit = json!({ "reason": "bank transfer", "action": {
        "kind": "deposit", "account": 1017, "amount": "5000.00", "asset": "USD", "reference": 9,
    } });
    let proposed = bob.post("/v1/actions", &deposit).json;
    assert_eq!(proposed["state"], "proposed", "{proposed}");
    let path = format!("/v1/actions/{}/approve", proposed["number"]);
    assert_eq!(bob.send("POST", &path, "").status, 403);
    let approved = ann.send("POST", &path, "");
    assert_eq!(approved.json["state"], "done", "{approved:?}");

    // Trades.
    let _beta = site.beta_offers();
    let bought = ada.post("/v1/order", &order("BUY", "60", "25.00"));
    assert_eq!((bought.status, &bought.json["status"]), (201, &json!("FILLED")), "{bought:?}");
    let resting = ada.post("/v1/order", &order("BUY", "10", "20.00"));
    assert_eq!(resting.json["status"], "NEW", "{resting:?}");

    // Is suspended: the open order is canceled, and the key rejected until the account is back.
    let status = |kind: &str| {
        let action = json!({ "kind": kind, "account": 1017 });
        let done = ann.post("/v1/actions", &json!({ "reason": "complaint", "action": action }));
        assert_eq!(done.json["state"], "done", "{done:?}");
    };
    let page = browser(&ada);
    let link = ada.send("POST", "/v1/session", "").json["path"].as_str().unwrap().to_owned();
    status("suspend");
    assert_eq!(await_status(&ada, "/v1/account", 401).problem().1, "UNKNOWN_KEY");
    let sign_in = ada.send("POST", "/v1/session", "");
    for answer in [page.get("/v1/account"), site.anybody().get(&link), sign_in] {
        assert_eq!(answer.problem(), (401, "ACCOUNT_SUSPENDED"));
    }
    site.await_book("bids", &json!([]));
    assert_eq!(ask_state(&site, application, password).json["status"], "SUSPENDED");
    status("reinstate");
    assert_eq!(await_status(&ada, "/v1/account", 200).json["status"], "APPROVED");

    // Finds all of it in the reporter's database.
    let lines = statement(&site, &scratch);
    let lines: Vec<_> = lines
        .iter()
        .map(|line| ["asset", "movement", "amount"].map(|name| line[name].as_str().unwrap()))
        .collect();
    let expected = [
        ["USD", "opening", "0.0000"],
        ["USD", "transfer", "5000.0000"],
        ["USD", "trade", "-1500.0000"],
        ["USD", "fee", "-0.0450"],
        ["USD", "closing", "0.0000"],
        ["ACME", "opening", "0"],
        ["ACME", "trade", "60"],
        ["ACME", "closing", "0"],
    ];
    assert_eq!(lines, expected);
}

/// The statement of account 1017 for today.
fn statement(site: &ApiVenue, scratch: &Scratch) -> Vec<Value> {
    let database = Location::File(scratch.join("report.db"));
    let mut reporter = Reporter::open(&site.venue.logs(1), None, &database).unwrap();
    while !reporter.step().unwrap().is_current() {}
    let mut rows = Vec::new();
    let filter = Filter { account: Some(1017), ..Filter::default() };
    let see = &mut |row: &rialto_reports::Record<'_>| {
        rows.push(row.json());
        Ok(())
    };
    Reports::open(&database).unwrap().statement(1017, &filter, see).unwrap();
    rows
}

#[test]
fn an_application_is_checked_and_an_address_makes_ten_at_once() {
    let scratch = Scratch::on_disk();
    let site =
        ApiVenue::with(&format!("api.applications_key = '{}'", OpenKey::generate().seal_key()));
    let somebody = site.anybody();
    let post = |application: &Value| somebody.post("/v1/application", application);
    for (field, value, code) in [
        ("name", json!(""), "INVALID_NAME"),
        ("name", json!("Ada\u{0}"), "INVALID_NAME"),
        ("name", json!("x".repeat(201)), "INVALID_NAME"),
        ("name", json!(7), "INVALID_BODY"),
        ("birthDate", json!("10.12.1985"), "INVALID_BIRTH_DATE"),
        ("birthDate", json!("1985-13-10"), "INVALID_BIRTH_DATE"),
        ("nationality", json!("Britain"), "INVALID_NATIONALITY"),
        ("address", json!({ "street": "x", "city": " ", "country": "GB" }), "INVALID_ADDRESS"),
        ("email", json!("x"), "INVALID_EMAIL"),
        ("phone", json!("\n"), "INVALID_PHONE"),
        ("phone", json!("abc"), "INVALID_PHONE"),
        ("taxId", json!("x".repeat(41)), "INVALID_TAX_ID"),
        ("sourceOfFunds", json!(""), "INVALID_SOURCE_OF_FUNDS"),
        ("documents", json!([{ "kind": "OTHER", "sha256": "0A".repeat(32) }]), "INVALID_DOCUMENTS"),
        ("documents", json!([{ "kind": "CAT", "sha256": "" }]), "INVALID_BODY"),
        ("isAdmin", json!(true), "INVALID_BODY"),
    ] {
        let mut wrong = application("Ada");
        wrong[field] = value;
        assert_eq!(post(&wrong).problem(), (400, code), "{wrong}");
    }
    for (place, value, code) in [
        ("birthDate", "1985-02-31", "INVALID_BIRTH_DATE"),
        ("birthDate", "2099-01-01", "INVALID_BIRTH_DATE"),
        ("nationality", "ZZ", "INVALID_NATIONALITY"),
        ("email", "no address", "INVALID_EMAIL"),
        ("address.country", "UK", "INVALID_ADDRESS"),
        ("address.street", "-", "INVALID_ADDRESS"),
        ("address.city", "123", "INVALID_ADDRESS"),
        ("address.postalCode", "?", "INVALID_ADDRESS"),
    ] {
        let mut wrong = application("Ada");
        *place.split('.').fold(&mut wrong, |object, name| &mut object[name]) = json!(value);
        let answer = post(&wrong);
        assert_eq!(answer.problem(), (400, code), "{wrong}");
        assert!(answer.json["message"].as_str().unwrap().starts_with(place), "{answer:?}");
    }
    // The example of the manual is the first good one.
    let example = example("sh", "/v1/application");
    fs::write(scratch.file("passport.pdf"), "a passport").unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-c", &example]).env("RIALTO", format!("http://{}", site.address));
    let output = shell.current_dir(&scratch).output().unwrap();
    assert!(output.stdout.starts_with(br#"{"applicationId":"1","secret":""#), "{output:?}");
    for _ in 1..10 {
        assert_eq!(post(&application("Ada")).status, 201);
    }
    let refused = post(&application("Ada"));
    assert_eq!(refused.problem(), (429, "TOO_MANY_APPLICATIONS"));
    assert_eq!(refused.headers["retry-after"], "3600");

    // What is stored cannot be read without the secret key.
    for file in ["applications.db", "applications.db-wal"] {
        let stored = fs::read(site.venue.directory(1).join("applications").join(file)).unwrap();
        assert!(!stored.windows(9).any(|bytes| bytes == b"St James'"));
    }
    let without = ApiVenue::separate(&VenuePlan::bare_node());
    let closed = without.anybody().post("/v1/application", &application("Ada"));
    assert_eq!(closed.problem(), (404, "NO_APPLICATIONS_HERE"));
    assert_eq!(without.anybody().get("/v1/status").json["applications"], false);
}

#[test]
fn an_application_with_a_secret_of_the_callers_choice_is_made_once() {
    let site =
        ApiVenue::with(&format!("api.applications_key = '{}'", OpenKey::generate().seal_key()));
    assert_eq!(site.anybody().get("/v1/status").json["applications"], true);
    let applicant = |secret: String| Caller {
        headers: vec![("X-APPLICATION-SECRET", secret)],
        ..site.anybody()
    };
    let apply = |caller: &Caller| caller.post("/v1/application", &application("Ada"));
    let ada = applicant("5f".repeat(16));
    assert_eq!(ada.get("/v1/application").problem(), (404, "UNKNOWN_APPLICATION"));

    for answer in [apply(&ada), apply(&ada), ada.get("/v1/application")] {
        assert_eq!(answer.json["applicationId"], "1", "{answer:?}");
    }
    assert_eq!(apply(&applicant("0c".repeat(16))).json["applicationId"], "2");
    assert_eq!(apply(&applicant("short".to_owned())).problem(), (400, "INVALID_SECRET"));
}
