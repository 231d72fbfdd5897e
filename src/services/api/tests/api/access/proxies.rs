//! The server behind reverse proxies: the three of the manual, with its blocks and Debian's
//! programs, and the headers that others send.

use std::fs;
use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use rialto_config::venue::Endpoint;
use rialto_harness::http::{Answer, now};
use rialto_harness::{Caller, Running, Scratch, Venue, eventually, installed, run};

use crate::access::sessions::link;
use crate::page_access::{TESTS, key, play};
use crate::site::ApiVenue;
use crate::venue::{at, start};

const MANUAL: &str = include_str!("../../../../../../docs/operating/api-server.md");
/// The browser resolves this name to the proxies' address.
const NAME: &str = "venue.example.com";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Program {
    Nginx,
    HaProxy,
    Caddy,
}

struct Proxy {
    program: Program,
    address: SocketAddr,
    process: Running,
}

impl Program {
    /// The name of its command, of its package, and of the language of its block.
    const fn name(self) -> &'static str {
        match self {
            Self::Nginx => "nginx",
            Self::HaProxy => "haproxy",
            Self::Caddy => "caddy",
        }
    }

    /// Its block of the manual. Only addresses and paths differ.
    fn block(self, venue: &Venue, address: SocketAddr, files: &Scratch) -> String {
        let (_, rest) = MANUAL.split_once(&format!("```{}\n", self.name())).unwrap();
        let (block, _) = rest.split_once("```").unwrap();
        let mut block = match self {
            Self::Nginx => block.replace(" 443 ", &format!(" {address} ")),
            Self::HaProxy => block.replace(" :443 ", &format!(" {address} ")),
            Self::Caddy => block.replace(":443 ", &format!(":{} ", address.port())),
        };
        for host in 1..=3 {
            let server = venue.address(host, Endpoint::Api).to_string();
            block = block.replace(&format!("10.0.0.1{host}:8080"), &server);
        }
        assert!(!block.contains("10.0.0.") && !block.contains("443 "), "{block}");
        block.replace("/etc/ssl/venue.pem", &files.file("venue.pem"))
    }

    /// Writes the block, inside the global settings that keep the program to `files` and loopback.
    fn command(self, block: &str, address: SocketAddr, files: &Scratch) -> Command {
        let mut command = installed(self.name(), self.name());
        let path = files.file(self.name());
        let text = match self {
            Self::Nginx => {
                command.args(["-p", &files.file(""), "-e", "stderr", "-c", &path]);
                let folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
                let folders = folders.map(|kind| format!("{kind}_temp_path {kind};")).concat();
                format!(
                    "daemon off; master_process off; pid nginx.pid; events {{}}\n\
                     http {{ access_log off; {folders}\n{block}}}\n"
                )
            }
            Self::HaProxy => {
                command.args(["-db", "-f", &path]);
                format!("global\n    maxconn 200\n{block}")
            }
            Self::Caddy => {
                command.args(["run", "--adapter", "caddyfile", "--config", &path]);
                command
                    .envs(["XDG_DATA_HOME", "XDG_CONFIG_HOME"].map(|it| (it, files.file("home"))));
                let ip = address.ip();
                format!("{{\nadmin off\nauto_https off\ndefault_bind {ip}\n}}\n{block}")
            }
        };
        fs::write(path, text).unwrap();
        command
    }
}

impl Proxy {
    fn start(program: Program, venue: &Venue, files: &Scratch) -> Self {
        let address = SocketAddr::from((venue.ip(9), 7_001 + program as u16));
        let mut command = program.command(&program.block(venue, address, files), address, files);
        let log = files.join(format!("{}.log", program.name()));
        Self { program, address, process: Running::spawn(&mut command, &log).unwrap() }
    }

    /// Whether a `GET` succeeds that a client sends from the address `source`.
    fn serves(&self, source: &str, path: &str, headers: &[(&str, String)]) -> bool {
        let ip = self.address.ip();
        let port = self.address.port();
        let mut curl = installed("curl", "curl");
        curl.args(["--silent", "--fail", "--insecure", "--noproxy", "*", "--interface", source]);
        curl.args(["--resolve", &format!("{NAME}:{port}:{ip}")]);
        for (name, value) in headers {
            curl.args(["--header", &format!("{name}: {value}")]);
        }
        run(curl.arg(format!("https://{NAME}:{port}{path}"))).0
    }

    /// Without a health check, a proxy reaches the leader only with each third request.
    fn await_leader(&mut self) {
        let has_check = self.program != Program::Nginx;
        eventually(&format!("{:?} reaches the leader", self.program), || {
            assert_eq!(self.process.status(), None, "{:?} has ended", self.program);
            let mut answers = (0..6).map(|_| self.serves("127.0.0.1", "/leader", &[]));
            if has_check { answers.all(|leads| leads) } else { answers.any(|leads| leads) }
        });
    }
}

#[test]
fn a_customer_trades_behind_each_proxy_of_the_manual_and_through_a_change_of_leader() {
    let files = Scratch::on_disk();
    for (from, to) in [("certificate.pem", "venue.pem"), ("key.pem", "venue.pem.key")] {
        fs::copy(format!("{TESTS}/tls/{from}"), files.file(to)).unwrap();
    }
    let api = format!("api.trusted_proxies = ['127.0.0.1']\napi.names = ['{NAME}']");
    let mut venue = start(3, &format!("{api}\ncluster.election_ms = 3000"));
    let mut proxies = [Program::Nginx, Program::Caddy, Program::HaProxy]
        .map(|program| Proxy::start(program, &venue, &files));
    let office = venue.caller(&["--account=1001", "--scope=read", "--network=127.7.0.0/24"]);
    let office = at(&venue, 1, office.unwrap().key.as_ref());
    for proxy in &mut proxies {
        proxy.await_leader();
        let signed = || office.signed(now(), "GET", "/v1/account", "");
        eventually("the address arrives", || proxy.serves("127.7.0.1", "/v1/account", &signed()));
        let mut claimed = signed();
        claimed.push(("X-Forwarded-For", "127.7.0.1".to_owned()));
        assert!(!proxy.serves("127.8.0.1", "/v1/account", &claimed), "{:?}", proxy.program);
    }

    let addresses = proxies.each_ref().map(|proxy| proxy.address.to_string());
    play(&["live/proxies.js", NAME, &addresses.join(" ")], &mut venue, |venue, act| {
        if act == "key" {
            return key(venue);
        }
        venue.kill(venue.leader());
        String::new()
    });
    for proxy in &mut proxies {
        proxy.await_leader();
    }
}

/// The answer to a new sign-in link that is opened with these headers.
fn signed_in(site: &ApiVenue, headers: &[(&'static str, &str)]) -> Answer {
    let headers = headers.iter().map(|&(name, value)| (name, value.to_owned())).collect();
    Caller { headers, ..site.anybody() }.get(&link(&site.trader))
}

#[test]
fn the_cookie_is_secure_behind_a_proxy_and_plain_http_is_refused_unless_it_is_allowed() {
    let is_secure = |answer: Answer| answer.headers["set-cookie"].ends_with("; Secure");
    let client = ("X-Forwarded-For", "127.7.0.1");
    let plain = [("X-Forwarded-Proto", "http"), ("Forwarded", "proto=http")];

    let site = ApiVenue::with("api.trusted_proxies = ['127.0.0.1']");
    assert!(is_secure(signed_in(&site, &[client, ("Origin", "null")])));
    assert!(!is_secure(signed_in(&site, &[])));
    for header in plain {
        assert_eq!(signed_in(&site, &[client, header]).problem(), (403, "TLS_REQUIRED"));
    }

    let site = ApiVenue::with("api = { trusted_proxies = ['127.0.0.1'], allow_plain_http = true }");
    assert!(!is_secure(signed_in(&site, &[client])));
    assert!(!is_secure(signed_in(&site, &plain)));
    assert!(is_secure(signed_in(&site, &[("X-Forwarded-Proto", "https")])));
}

mod long {
    use super::*;

    #[test]
    fn a_trusted_proxy_keeps_an_idle_connection_for_over_a_minute() {
        let site = ApiVenue::with("api.trusted_proxies = ['127.0.0.1']");
        let mut connection = TcpStream::connect(site.address).unwrap();
        for idle in [0, 65] {
            std::thread::sleep(std::time::Duration::from_secs(idle));
            connection.write_all(b"GET /v1/time HTTP/1.1\r\nHost: localhost\r\n\r\n").unwrap();
            assert_eq!(Answer::read(&connection).unwrap().status, 200);
        }
    }
}
