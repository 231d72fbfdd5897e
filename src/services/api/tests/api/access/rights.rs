//! Browsers and streams have the rights that their key has now, a signature counts once, and a
//! certificate can be renewed.

use std::fs;
use std::process::Command;

use rialto_config::venue::Program;
use rialto_harness::http::{Caller, now};
use rialto_harness::websocket::{ask, ending, hear, open, subscribed};
use rialto_harness::{VenuePlan, eventually, installed, run, signal, succeeds};
use serde_json::json;

use crate::site::ApiVenue;
use crate::trading::order;

/// A browser that the caller's key has signed in.
pub(crate) fn browser(caller: &Caller) -> Caller {
    let anybody = Caller::new(caller.address, None);
    let link = caller.send("POST", "/v1/session", "").json["path"].clone();
    let cookie = anybody.get(link.as_str().unwrap()).headers["set-cookie"].clone();
    let cookie = cookie.split(';').next().unwrap().to_owned();
    let headers = vec![("Cookie", cookie), ("Origin", format!("http://{}", caller.address))];
    Caller { headers, ..anybody }
}

/// Replaces a text in the keys file.
fn edit_keys(site: &ApiVenue, from: &str, to: &str) {
    let (path, new) = (site.venue.path("keys.toml"), site.venue.path("keys.new"));
    fs::copy(&path, &new).unwrap();
    fs::write(&new, fs::read_to_string(&path).unwrap().replace(from, to)).unwrap();
    fs::rename(new, path).unwrap();
}

#[test]
fn a_browser_and_its_stream_follow_the_scopes_networks_and_secret_of_their_key() {
    let site = ApiVenue::separate(&VenuePlan::bare_node());
    let browser = browser(&site.trader);
    let mut socket = subscribed(&browser, "fills");
    let buy = || browser.post("/v1/order", &order("BUY", "1", "24.00"));
    assert_eq!(browser.get("/v1/account").json["readOnly"], false);
    assert_eq!(buy().status, 201);
    edit_keys(&site, ", \"trade\"", "");
    eventually("it may not trade", || buy().problem() == (403, "KEY_MAY_NOT_TRADE"));
    assert_eq!(browser.get("/v1/account").status, 200);
    assert_eq!(browser.get("/v1/account").json["readOnly"], true);

    edit_keys(&site, "127.0.0.0/8", "192.0.2.0/24");
    assert_eq!(ending(&mut socket), "1008 ADDRESS_NOT_ALLOWED");
    assert_eq!(browser.get("/v1/account").problem(), (403, "ADDRESS_NOT_ALLOWED"));
    assert_eq!(browser.get("/v1/products").status, 200);
    let mut socket = open(&browser);
    ask(&mut socket, &json!({ "op": "subscribe", "channel": "fills" }));
    assert_eq!(hear(&mut socket)["code"], "ADDRESS_NOT_ALLOWED");

    edit_keys(&site, "192.0.2.0/24", "127.0.0.0/8");
    eventually("it may read again", || browser.get("/v1/account").status == 200);
    let mut socket = subscribed(&browser, "fills");
    edit_keys(&site, &site.trader.key.as_ref().unwrap().1, &"0".repeat(64));
    assert_eq!(ending(&mut socket), "1008 KEY_ENDED");
    assert_eq!(browser.get("/v1/account").problem(), (401, "NOT_SIGNED_IN"));
    assert_eq!(site.reader.get("/v1/account").status, 200);
}

#[test]
fn a_browser_that_signs_out_without_rights_does_not_get_them_back() {
    let site = ApiVenue::separate(&VenuePlan::bare_node());
    let (leaving, staying) = (browser(&site.trader), browser(&site.trader));
    edit_keys(&site, "127.0.0.0/8", "192.0.2.0/24");
    eventually("it has no rights", || leaving.get("/v1/account").status == 403);
    for status in [204, 401] {
        let answer = leaving.send("DELETE", "/v1/session", "");
        assert_eq!(answer.status, status);
        assert!(answer.headers["set-cookie"].contains("Max-Age=0"));
    }
    edit_keys(&site, "192.0.2.0/24", "127.0.0.0/8");
    eventually("the key is back", || staying.get("/v1/account").status == 200);
    assert_eq!(leaving.get("/v1/account").problem(), (401, "NOT_SIGNED_IN"));
}

#[test]
fn a_broken_file_disables_its_keys_and_a_deleted_one_ends_them() {
    let site = ApiVenue::separate(&VenuePlan::bare_node());
    let (_, secret) = site.reader.key.clone().unwrap();
    let mut socket = subscribed(&site.reader, "orders");
    edit_keys(&site, &format!("{secret}\""), &secret);
    assert_eq!(ending(&mut socket), "1008 KEY_ENDED");
    assert_eq!(site.trader.get("/v1/account").problem(), (401, "UNKNOWN_KEY"));
    eventually("it complains", || site.log().contains("API keys are disabled until it is valid"));
    assert!(!site.log().contains(&secret));
    edit_keys(&site, &secret, &format!("{secret}\""));
    eventually("the keys are back", || site.reader.get("/v1/account").status == 200);
    let mut socket = subscribed(&site.reader, "orders");
    site.trader.post("/v1/order", &order("BUY", "1", "24.00"));
    assert_eq!(hear(&mut socket)["orders"][0]["status"], "NEW");

    let browser = browser(&site.trader);
    let mut of_browser = subscribed(&browser, "orders");
    assert_eq!(browser.send("DELETE", "/v1/session", "").status, 204);
    assert_eq!(ending(&mut of_browser), "1008 SESSION_ENDED");

    fs::remove_file(site.venue.path("keys.toml")).unwrap();
    assert_eq!(ending(&mut socket), "1008 KEY_ENDED");
    assert_eq!(site.trader.get("/v1/account").problem(), (401, "UNKNOWN_KEY"));
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-api"));
    command.args(["key", "--account", "0", "--keys", &site.venue.path("keys.toml")]);
    let (is_made, said) = run(&mut command);
    assert!(!is_made && said.contains("an account number is from 1"), "{said}");
}

#[test]
fn after_a_restart_an_earlier_signature_enters_no_order_but_cancels_one() {
    signs_before_a_restart(ApiVenue::new());
    signs_before_a_restart(ApiVenue::separate(&VenuePlan::bare_node()));
}

fn signs_before_a_restart(mut site: ApiVenue) {
    let body = order("BUY", "1", "24.00").to_string();
    let with_long_window = |time, method, path: &str, body: &str| {
        let mut headers = site.trader.signed(time, method, path, body);
        headers.push(("X-RECV-WINDOW", "60000".to_owned()));
        headers
    };
    // The client's clock is ahead, as far as the server allows.
    let enter = with_long_window(now() + 999, "POST", "/v1/order", &body);
    let path = site.trader.send_as("POST", "/v1/order", &enter, &body).headers["location"].clone();
    let cancel = with_long_window(now(), "DELETE", &path, "");
    site.restart_api();
    let again = site.trader.send_as("POST", "/v1/order", &enter, &body);
    assert_eq!(again.problem(), (401, "TIMESTAMP_OUT_OF_WINDOW"));
    assert_eq!(site.trader.send_as("DELETE", &path, &cancel, "").json["status"], "CANCELED");
    assert_eq!(site.trader.send("POST", "/v1/order", &body).status, 201);
    assert_eq!(site.reader.get("/v1/orders").json["orders"].as_array().unwrap().len(), 2);
}

#[test]
fn sighup_reloads_the_certificate_and_ends_no_server() {
    let site = ApiVenue::new();
    signal(site.venue.companion(1, Program::Api), "HUP");
    eventually("it says so", || site.log().contains("no TLS certificate to reload"));
    assert_eq!(site.anybody().get("/v1/time").status, 200);

    let [chain, key, kept, state, config] =
        ["chain.pem", "key.pem", "kept.pem", "tls", "node.toml"].map(|name| site.venue.path(name));
    let renew = || {
        let mut openssl = installed("openssl", "openssl");
        openssl.args(["req", "-x509", "-nodes", "-newkey", "ec", "-subj", "/CN=test"]);
        openssl.args(["-pkeyopt", "ec_paramgen_curve:P-256", "-out", &chain, "-keyout", &key]);
        succeeds(openssl.args(["-addext", "subjectAltName=IP:127.0.0.1"]));
        fs::copy(&chain, &kept).unwrap();
    };
    renew();
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-api"));
    command.args(["serve", "--listen", "127.0.0.1:0", "--config", &config, "--state", &state]);
    command.args(["--tls-certificate", &chain, "--tls-key", &key]);
    let api = site.venue.start_beside("secure", &mut command);
    let is_presented = || {
        let url = format!("{}v1/time", api.ready());
        run(installed("curl", "curl").args(["--silent", "--fail", "--cacert", &kept, &url])).0
    };
    assert!(is_presented());
    renew();
    assert!(!is_presented());
    signal(api.id(), "HUP");
    eventually("the new certificate is presented", is_presented);
    fs::write(&chain, "broken").unwrap();
    signal(api.id(), "HUP");
    eventually("it complains", || api.log_text().contains("previous TLS certificate stays"));
    assert!(is_presented());
}

#[test]
fn a_link_survives_a_head_request_but_not_its_key() {
    let site = ApiVenue::new();
    let [probed, revoked] = [&site.reader, &site.trader].map(|caller| {
        caller.send("POST", "/v1/session", "").json["path"].as_str().unwrap().to_owned()
    });
    assert!(!site.anybody().send("HEAD", &probed, "").headers.contains_key("set-cookie"));
    assert!(site.anybody().get(&probed).headers.contains_key("set-cookie"));
    succeeds(
        &mut site.venue.command(1, &["api", "key", "revoke", &site.trader.key.as_ref().unwrap().0]),
    );
    eventually("the key ends", || site.trader.get("/v1/account").status == 401);
    assert_eq!(site.anybody().get(&revoked).problem(), (401, "UNKNOWN_KEY"));
}
