//! Tests applicants: their sealed data, the decisions about them, and how data is erased.

use postgres::NoTls;
use postgres::config::Host;
use rialto::types::Nanos;
use rialto_harness::postgresql::Server;
use rialto_harness::{Scratch, exit_of, must_end};
use rialto_reports::{Decision, Location, OpenKey, People};
use serde_json::{Map, json};

use crate::answers::told;
use crate::databases::{InFile as _, OnServer as _};
use crate::process::{address, program};
use crate::rows;

#[test]
fn an_applicant_is_sealed_decided_about_and_erased() {
    let scratch = Scratch::in_memory();
    let server = Server::start();
    for database in [scratch.sqlite(), server.database("people")] {
        let key = OpenKey::generate();
        let mut people = People::open(&database).unwrap();
        let person = |name: &str| Map::from_iter([("name".to_owned(), json!(name))]);
        let ada = people.apply(&person("Ada"), &key.seal_key(), Nanos(1)).unwrap();
        let bob = people.apply(&person("=Bob"), &key.seal_key(), Nanos(2)).unwrap();
        people.add_document(ada, ("passport", "00ff"), Nanos(3)).unwrap();
        people.add_document(ada, ("bill", "11ff"), Nanos(4)).unwrap();
        for (decision, account) in [("refused", 0), ("approved", 1001)] {
            let decision = Decision { decision, account, decided_by: "clerk", reason: "seen" };
            people.decide(ada, &decision, Nanos(5)).unwrap();
        }
        assert_eq!(people.personal(ada, &key).unwrap(), Some(person("Ada")));
        assert_eq!(people.personal(bob, &key).unwrap(), Some(person("=Bob")));
        assert!(people.personal(ada, &OpenKey::generate()).is_err());

        people.set_secret(ada, "aa").unwrap();
        people.set_secret(ada, "bb").unwrap_err();
        let standing = people.standing(ada, "aa").unwrap().unwrap();
        assert_eq!((&*standing.decision, standing.account), ("approved", 1001));
        for (applicant, secret) in [(ada, "bb"), (ada, ""), (bob, "aa"), (99, "aa")] {
            assert_eq!(people.standing(applicant, secret).unwrap(), None);
        }

        people.erase(ada).unwrap();
        assert_eq!(people.personal(ada, &key).unwrap(), None);
        let listed = told(&rows(|see| people.list(see)), "decision account documents personal");
        assert_eq!(listed, "approved 1001 2 erased\npending 0 0 sealed\n");
        let error = people.erase(99).unwrap_err().to_string();
        assert!(error.contains("no applicant has number 99"), "{error}");
    }
}

#[test]
fn every_access_to_personal_data_leaves_a_trace_and_an_erased_applicant_is_not_approved() {
    let scratch = Scratch::in_memory();
    let server = Server::start();
    for database in [scratch.sqlite(), server.database("accesses")] {
        let (key, other) = (OpenKey::generate(), OpenKey::generate());
        let mut people = People::open(&database).unwrap();
        let ada = Map::from_iter([("name".to_owned(), json!("Ada"))]);
        people.apply(&ada, &key.seal_key(), Nanos(1)).unwrap();
        let clerk = |words: &str, key: &OpenKey| {
            let mut command = program();
            command.arg("people").args(words.split(' ')).args(["--database", &address(&database)]);
            exit_of(command.env("RIALTO_PEOPLE_KEY", key.reveal()).env("SUDO_USER", "clerk"))
        };
        must_end(&clerk("show 1", &key), 0, "Ada");
        assert_eq!(clerk("show 1", &other).0, Some(1));
        must_end(&clerk("erase 1", &key), 0, "");
        must_end(&clerk("decide 1 approved --by me", &key), 1, "a new application is needed");
        let accesses = rows(|see| people.accesses(see));
        assert_eq!(told(&accesses, "applicant action"), "1 read\n1 read refused\n1 erased\n");
        must_end(&clerk("accesses", &key), 0, " clerk\n");
    }
}

#[test]
fn an_address_with_two_hosts_follows_the_one_that_accepts_writes() {
    let (standby, mut primary) = (Server::start(), Server::start());
    let [of_standby, _] = [&standby, &primary].map(|server| server.database("people"));
    let mut promoted = People::open(&of_standby).unwrap();
    let set_read_only = |value: &str| {
        let sql = format!("ALTER DATABASE people SET default_transaction_read_only = {value}");
        standby.config("postgres").connect(NoTls).unwrap().batch_execute(&sql).unwrap();
    };
    set_read_only("on");
    let (mut both, second) = (standby.config("people"), primary.config("people"));
    let [Host::Unix(socket)] = second.get_hosts() else { panic!("one socket") };
    both.host_path(socket);
    let both = rialto_reports::Server { config: both, root_certificate: None };
    let mut people = People::open(&Location::Server(Box::new(both))).unwrap();
    people.keep_reasons(&[(1, "before".to_owned())]).unwrap();

    primary.crash();
    set_read_only("off");
    people.keep_reasons(&[(2, "after".to_owned())]).unwrap();
    assert_eq!(promoted.reasons(&[1, 2]).unwrap(), [(2, "after".to_owned())]);
}

#[test]
fn an_erasure_takes_the_reasons_and_leaves_nothing_in_the_files_of_an_open_database() {
    let (scratch, server) = (Scratch::in_memory(), Server::start());
    for database in [scratch.sqlite(), server.database("people")] {
        let (mut api, key) = (People::open(&database).unwrap(), OpenKey::generate().seal_key());
        let [ada, bob] = [1, 2].map(|at| api.apply(&Map::new(), &key, Nanos(at)).unwrap());
        let decision = Decision {
            decision: "refused",
            account: 0,
            decided_by: "clerk",
            reason: "Lovelace lied",
        };
        api.decide(ada, &decision, Nanos(3)).unwrap();
        api.keep_reasons(&[(1, "Lovelace lied".to_owned())]).unwrap();
        api.keep_reasons_about(&[
            (2, (Some(ada), "Lovelace rang".into())),
            (3, (Some(bob), "fine".into())),
        ])
        .unwrap();
        People::open(&database).unwrap().erase(ada).unwrap();
        let left = api.reasons(&[1, 2, 3]).unwrap();
        assert_eq!(left.iter().map(|it| &it.1).collect::<Vec<_>>(), ["erased", "erased", "fine"]);
        if let Location::File(path) = &database {
            let bytes =
                ["", "-wal"].map(|end| std::fs::read(format!("{}{end}", path.display())).unwrap());
            let text = String::from_utf8_lossy(&bytes.concat()).into_owned();
            assert!(text.contains("clerk") && !text.contains("Lovelace"));
        }
    }
}

#[test]
fn verify_full_trusts_only_the_root_certificate_and_only_for_its_names() {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/tls/certificate.pem");
    let (_server, port) = Server::with_tls(root.as_ref());
    let open = |host: &str, more: &str| {
        let url = format!(
            "postgres://reporter@{host}:{port}/postgres?hostaddr=127.0.0.1&sslmode=verify-full{more}"
        );
        People::open(&url.parse().unwrap()).map(drop).map_err(|error| error.to_string())
    };
    let trusting = format!("&sslrootcert={root}");
    assert_eq!(open("localhost", &trusting), Ok(()));
    for (host, more, words) in [
        ("localhost", "", "TLS"),
        ("db.invalid", &trusting, "TLS"),
        ("localhost", "&sslrootcert=/no/such", "/no/such"),
    ] {
        let error = open(host, more).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}
