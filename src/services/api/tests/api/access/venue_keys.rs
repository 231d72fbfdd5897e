//! The API keys of a venue are in its log.

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::thread;

use rialto_config::venue::Endpoint;
use rialto_control_plane::registry::{Expect, Grant, Table, Write, Writer};
use rialto_harness::http::printed_key;
use rialto_harness::{Caller, Running, Venue, eventually};
use serde_json::{Value, json};

use crate::site::ApiVenue;
use crate::trading::order;
use crate::venue::{at, key_command, start};

const RELEASED: &str = include_str!("../../released-keys.toml");

/// The keys of [`RELEASED`] for the accounts 1001, 0 and 2001.
fn released_keys() -> Vec<(String, String)> {
    let file: toml::Table = RELEASED.parse().unwrap();
    let text = |key: &toml::Value, name| key[name].as_str().unwrap().to_owned();
    let keys = file["key"].as_array().unwrap().iter();
    keys.map(|key| (text(key, "id"), text(key, "secret"))).collect()
}

fn write_private(path: &Path, text: &str) {
    let file =
        fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
    file.unwrap().write_all(text.as_bytes()).unwrap();
}

/// Account and state of each key.
fn listed(venue: &Venue) -> Vec<String> {
    let keys: Vec<Value> = serde_json::from_str(&key_command(venue, 1, "list --json")).unwrap();
    let line = |key: &Value| format!("{} {}", key["account"], key["state"].as_str().unwrap());
    let mut lines: Vec<_> = keys.iter().map(line).collect();
    lines.sort();
    lines
}

#[test]
fn a_key_is_made_listed_renewed_and_blocked_and_its_secret_is_in_no_file() {
    let venue = start(1, "");
    let made = key_command(&venue, 1, "--account 1001 --scope trade --network 127.0.0.0/8");
    let old = printed_key(&made);
    let caller = at(&venue, 1, Some(&old));
    let buy = |caller: &Caller| caller.post("/v1/order", &order("BUY", "1", "24.00"));
    eventually("it trades", || buy(&caller).status == 201);
    let new = printed_key(&key_command(&venue, 1, &format!("renew {}", old.0)));
    eventually("the old key ends", || caller.get("/v1/account").problem() == (401, "UNKNOWN_KEY"));
    let caller = at(&venue, 1, Some(&new));
    eventually("the new key trades", || buy(&caller).status == 201);
    assert_eq!(listed(&venue), ["1001 active", "1001 revoked"]);
    let table = key_command(&venue, 1, "list --account 1001");
    assert!(table.contains(&format!("{}        1001  trade  active     127.0.0.0/8", new.0)));
    for (words, cause) in [
        (["renew", &old.0], "this key is revoked"),
        (["revoke", &new.1], "no API key with this id"),
        (["--scope=read", "list"], "describe a new key"),
    ] {
        let (is_done, said) = venue.run(1, &[&["api", "key"], &words[..]].concat());
        assert!(!is_done && said.contains(cause) && !said.contains(&new.1), "{said}");
    }
    let create = |account| {
        let (is_done, said) = venue.run(1, &["api", "key", "--account", account]);
        assert!(is_done, "{said}");
        said
    };
    assert!(!create("1001").contains("account"));
    let other_firm = "account 2001 belongs to the firm BETA, but the venue's API serves only ALFA";
    assert!(create("2001").contains(other_firm));
    for (command, account, cause) in [
        ("key", "7777", "there is no account 7777"),
        ("link", "7777", "there is no account 7777"),
        ("link", "2001", other_firm),
    ] {
        let (is_done, said) = venue.run(1, &["api", command, "--account", account]);
        assert!(!is_done && said.contains(cause), "{said}");
    }
    let ended = at(&venue, 1, Some(&old)).get("/v1/account");
    assert!(ended.json["message"].as_str().unwrap().contains("revoked or suspended"));
    let mut grep = rialto_harness::installed("grep", "grep");
    grep.args(["--recursive", "--devices=skip", "--quiet", "--fixed-strings", "--file=-"]);
    let mut grep =
        grep.arg(venue.directory(1)).stdin(std::process::Stdio::piped()).spawn().unwrap();
    writeln!(grep.stdin.take().unwrap(), "{}\n{}", old.1, new.1).unwrap();
    assert_eq!(grep.wait().unwrap().code(), Some(1));

    // As `rialto restore` blocks and releases the keys.
    let grant = Grant::operator(&venue.config(1)).unwrap();
    let mut writer = Writer::new(venue.address(1, Endpoint::Admin), grant);
    writer.write(&Write::store(Table::FACTS, "keys-blocked", Expect::Any, &1)).unwrap();
    eventually("it is blocked", || caller.get("/v1/account").problem() == (503, "KEYS_BLOCKED"));
    assert_eq!(at(&venue, 1, None).get("/v1/products").status, 200);
    writer.write(&Write::delete(Table::FACTS, "keys-blocked", Expect::Any)).unwrap();
    eventually("it is released", || caller.get("/v1/account").status == 200);
}

#[test]
fn a_keys_file_of_a_release_works_until_it_is_migrated_and_a_stale_copy_revives_nothing() {
    let venue = start(1, "");
    let file = venue.directory(1).join("keys.toml");
    let (path, keys) = (file.to_str().unwrap(), released_keys());
    write_private(&file, RELEASED);
    let state = venue.directory(1).join("separate");
    let mut command = venue.command(1, &["api", "serve", "--listen", "127.0.0.1:0", "--rate", "0"]);
    command.arg("--config").arg(venue.config_file(1)).args(["--keys", path, "--state"]).arg(&state);
    let separate = Running::start(&mut command, &state.with_extension("log")).unwrap();
    let old_way = Caller::new(separate.address().unwrap(), Some(keys[0].clone()));
    let new_way = at(&venue, 1, Some(&keys[0]));
    let status = |caller: &Caller| caller.get("/v1/account").status;
    assert_eq!([status(&old_way), status(&new_way)], [200, 401]);

    let migrate =
        |more: &[&str]| venue.run(1, &[&["api", "migrate", "--keys", path], more].concat());
    let (is_done, said) = migrate(&["--dry-run"]);
    assert!(is_done && said.contains("would import 2") && said.contains("account 0"), "{said}");
    assert_eq!((fs::read_to_string(&file).unwrap(), listed(&venue)), (RELEASED.to_owned(), vec![]));
    assert!(migrate(&[]).1.contains("imported 2"));
    assert!(migrate(&[]).1.contains("migrated already"));
    assert_eq!(fs::read_to_string(file.with_extension("toml.migrated")).unwrap(), RELEASED);
    eventually("both know it", || [status(&old_way), status(&new_way)] == [200, 200]);
    // The command of a release follows the marker.
    let made = printed_key(&key_command(&venue, 1, &format!("--keys {path} --account 1001")));
    eventually("it is a row", || status(&at(&venue, 1, Some(&made))) == 200);

    key_command(&venue, 1, &format!("revoke {}", keys[0].0));
    eventually("both refuse it", || [status(&old_way), status(&new_way)] == [401, 401]);
    write_private(&file, RELEASED);
    eventually("the copy is read", || separate.log_text().contains("reloaded 2 API keys"));
    assert_eq!(status(&old_way), 401);
    let (_, said) = migrate(&[]);
    assert!(said.contains("is revoked in the venue") && said.contains("imported 0"), "{said}");
    assert_eq!(listed(&venue), ["1001 active", "1001 revoked", "2001 active"]);

    let other = RELEASED.replace(&keys[2].1, &"0".repeat(64)).replace(&keys[0].0, "new");
    write_private(&file, &other);
    let (is_done, said) = migrate(&[]);
    assert!(!is_done && said.contains("number 3: the venue has another key"), "{said}");
    assert_eq!((fs::read_to_string(&file).unwrap(), listed(&venue).len()), (other, 3));
}

#[test]
fn without_postgresql_the_server_starts_and_refuses_only_applications() {
    let away = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("postgres://rialto@{}/people", away.local_addr().unwrap());
    thread::spawn(move || away.incoming().for_each(drop));
    let key = rialto_reports::OpenKey::generate().seal_key().to_string();
    let site =
        ApiVenue::with(&format!("venue.applications = '{url}'\napi.applications_key = '{key}'"));
    let application = json!({
        "name": "Ada Lovelace", "birthDate": "1985-12-10", "nationality": "GB",
        "address": { "street": "12 Long Lane", "city": "London", "country": "GB" },
        "email": "ada@example.com", "documents": [],
    });
    let refused = site.anybody().post("/v1/application", &application);
    assert_eq!(refused.problem(), (503, "UNAVAILABLE"));
    assert!(refused.json["message"].as_str().unwrap().contains("cannot be reached"));
    site.enter(&order("BUY", "1", "24.00"));
}
