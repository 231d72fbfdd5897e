//! A browser's session ends when it signs out, and when it signs in again.

use rialto_harness::{Caller, eventually};

use crate::access::rights::browser;
use crate::site::ApiVenue;

pub(crate) fn link(key: &Caller) -> String {
    key.send("POST", "/v1/session", "").json["path"].as_str().unwrap().to_owned()
}

#[test]
fn a_new_sign_in_ends_the_old_session_of_the_browser() {
    let site = ApiVenue::new();
    let old = browser(&site.trader);
    assert_eq!(old.get("/sign-in?token=5f0c").problem(), (401, "LINK_USED"));
    assert_eq!(old.get("/v1/account").status, 200, "a link that fails ends nothing");

    assert!(old.get(&link(&site.reader)).headers.contains_key("set-cookie"));
    assert_eq!(old.get("/v1/account").problem(), (401, "NOT_SIGNED_IN"));
}

#[test]
fn the_account_has_the_time_of_its_keys_last_sign_out() {
    let site = ApiVenue::new();
    let last_sign_out = |key: &Caller| key.get("/v1/account").json["lastSignOut"].as_u64();
    browser(&site.trader).get(&link(&site.trader));
    assert_eq!(last_sign_out(&site.trader), None, "a new sign-in is no sign-out");

    let before = site.anybody().get("/v1/time").json["time"].as_u64().unwrap();
    assert_eq!(browser(&site.trader).send("DELETE", "/v1/session", "").status, 204);
    assert!(last_sign_out(&site.trader) >= Some(before));
    assert_eq!(last_sign_out(&site.reader), None);
}

#[test]
fn a_browser_signs_out_while_the_node_is_stalled_or_no_server_answers() {
    rialto_harness::keep_users_deadlines();
    let mut site = ApiVenue::new();
    let stalled = browser(&site.trader);
    let offline = signed_out(&browser(&site.trader));
    assert_eq!(offline.get("/v1/account").problem(), (401, "NOT_SIGNED_IN"));
    assert_eq!(offline.send("DELETE", "/v1/session", "").status, 204);

    site.venue.node(1).suspend();
    eventually("the log stalls", || site.anybody().get("/v1/status").json["live"] == false);
    let answer = stalled.send("DELETE", "/v1/session", "");
    site.venue.signal(1, "CONT");
    assert!(answer.headers["set-cookie"].contains("Max-Age=0"), "{answer:?}");
}

/// A browser whose page has marked it as signed out.
fn signed_out(browser: &Caller) -> Caller {
    let mut marked = browser.clone();
    let (_, cookie) = marked.headers.iter_mut().find(|(name, _)| *name == "Cookie").unwrap();
    cookie.push_str("; rialto-signed-out=1");
    marked
}

#[test]
fn a_pending_sign_out_ends_the_old_session_and_leaves_a_new_cookie_alone() {
    let site = ApiVenue::new();
    let old = browser(&site.trader);
    let pending = signed_out(&old);
    assert_eq!(pending.get(&link(&site.reader)).status, 303);
    assert_eq!(old.get("/v1/account").problem(), (401, "NOT_SIGNED_IN"));
    assert!(site.trader.get("/v1/account").json["lastSignOut"].is_u64());

    let late = pending.send("DELETE", "/v1/session", "");
    assert_eq!((late.status, late.headers.get("set-cookie")), (401, None));
}

#[test]
fn a_browser_gets_the_page_for_every_failure_of_a_link() {
    let site = ApiVenue::new();
    let whole = link(&site.trader);
    for (method, path, scheme, code) in [
        ("GET", "/sign-in", "https", "INVALID_PARAMETER"),
        ("POST", &whole[..whole.len() - 2], "https", "UNKNOWN_KEY"),
        ("POST", &whole, "http", "TLS_REQUIRED"),
    ] {
        let headers =
            [("Accept", "text/html".to_owned()), ("X-Forwarded-Proto", scheme.to_owned())];
        let answer = site.anybody().send_as(method, path, &headers, "");
        assert_eq!(answer.headers["location"], format!("/?link={code}#me"));
    }
}

#[test]
fn the_session_of_the_printed_link_outlives_a_restart_in_a_venue() {
    let mut site = ApiVenue::with("api.arguments = ['--sign-in=1001']");
    let log = site.log();
    let path = log[log.find("/sign-in?").unwrap()..].lines().next().unwrap();
    let cookie = site.anybody().get(path).headers["set-cookie"].clone();
    let cookie = cookie.split(';').next().unwrap().to_owned();
    let browser = Caller { headers: vec![("Cookie", cookie)], ..site.anybody() };
    site.restart_api();
    assert_eq!(browser.get("/v1/account").json["account"], "1001");
    assert_eq!(site.anybody().get(path).problem(), (401, "LINK_USED"));
}
