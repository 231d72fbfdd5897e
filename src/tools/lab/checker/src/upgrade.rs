//! Begins with a cluster of the last release, whose first host has the API server and the FIX
//! gateway, and upgrades it to a venue by the steps of the manual.

use std::fmt::Write as _;
use std::fs;
use std::process::Child;

use crate::clients::rest::Key;
use crate::hosts::{HOSTS, Hosts, Site};
use crate::market::{
    self, API_PORT, COPY, FIX, FIX_PORT, OUCH_PORT, Party, QUICKFIX, REST, SERVICE, SPARE,
};
use crate::records::now;
use crate::run::{Run, Venue, all_trade};
use crate::{Arguments, Failure};

const CONFIG: &str = "--config /etc/rialto/node.toml";
const DATA: &str = "/var/lib/rialto";

/// The file of a host of the release, or at the end of the migration.
fn node_toml(arguments: &Arguments, host: u32, is_migrated: bool) -> String {
    let member = |host| format!("{{ host = {host}, address = '10.9.1.{host}:9200' }}");
    let settings = market::settings(arguments);
    let (settings, later) = settings.split_once("api.rate = 0\n").expect("it has that line");
    let mut text = format!(
        "{settings}node.id = {host}\nnode.name = 'rialto-{host}'\n\
         logs.directory = '{DATA}/logs'\ncontrol.directory = '{DATA}'\n\
         order_entry.backend = 'kernel'\norder_entry.listen = '{SERVICE}:{OUCH_PORT}'\n\
         order_entry.interface = 'front'\norder_entry.allow = ['10.9.0.0/24']\n\
         feed.source = '10.9.0.1{host}'\ncluster.members = [{}]\n",
        HOSTS.map(member).join(", ")
    );
    if is_migrated {
        let _infallible = writeln!(text, "{later}api = {{ port = '{}', rate = 0 }}", REST.port);
        let sessions = sessions("fix.session");
        let _infallible = write!(text, "[venue]\naddress = '{SERVICE}'\n{sessions}");
    } else if host == 1 {
        let api = format!(
            "--listen 0.0.0.0:{API_PORT} --rate 0 --keys {DATA}/keys/keys.toml --user {} \
             --secrets {DATA}/secrets.txt --connect {SERVICE}:{OUCH_PORT}",
            REST.port
        );
        let _infallible =
            writeln!(text, "api.arguments = {:?}", api.split(' ').collect::<Vec<_>>());
    }
    text
}

fn sessions(table: &str) -> String {
    let session = |Party { port, .. }| {
        let terms = "version = 'FIX.4.4'\nnetworks = ['10.9.0.0/24']";
        format!("[[{table}]]\ncomp_id = '{port}'\nport = '{port}'\n{terms}\n")
    };
    [FIX, QUICKFIX, COPY, SPARE, market::FIX_RUNAWAY].map(session).concat()
}

fn start_gateway(site: &Site) -> Result<Child, Failure> {
    let addresses = format!("--listen 0.0.0.0:{FIX_PORT} --connect {SERVICE}:{OUCH_PORT}");
    let files = format!("--secrets {DATA}/secrets.txt --sessions /etc/rialto/fix.toml");
    site.spawn(1, &format!("fix serve {CONFIG} {addresses} {files} --state {DATA}/fix"))
}

fn stop_gateway(mut gateway: Child) -> Result<(), Failure> {
    Hosts::signal(&[gateway.id()], "TERM");
    Ok(gateway.wait().map(drop)?)
}

impl Run {
    /// Returns the run, and the process of the FIX gateway.
    pub(crate) fn begin_released(
        arguments: &Arguments,
        site: &Site,
        released: &Site,
        seed: u64,
    ) -> Result<(Self, Child), Failure> {
        let mut venue = Venue::new(arguments, site.clone())?;
        for host in HOSTS {
            fs::write(site.etc(host).join("node.toml"), node_toml(arguments, host, false))?;
            let market = market::market(arguments) + &market::port(REST);
            let market = market.replace("issuer_account", "# issuer_account");
            fs::write(site.etc(host).join("market.toml"), market)?;
        }
        fs::write(site.etc(1).join("fix.toml"), sessions("session"))?;
        // A migration refuses a keys file beside the node's own files.
        fs::create_dir(site.data(1).join("keys"))?;
        let key = format!("api key --keys {DATA}/keys/keys.toml --account {}", REST.account);
        let key = Key::parse(&released.rialto(1, &(key + " --scope trade"))?)?;

        let founding = format!("--market /etc/rialto/market.toml --secrets {DATA}/secrets.txt");
        venue.hosts.adopt(1, released.spawn(1, &format!("run {CONFIG} {founding}"))?);
        let cluster_key = |host| site.data(host).join("cluster.key");
        venue.wait("the founder runs", |_| site.counter(1, "replica.host") > 0)?;
        for host in [2, 3] {
            fs::copy(cluster_key(1), cluster_key(host))?;
            venue.hosts.adopt(host, released.spawn(host, &format!("run {CONFIG}"))?);
        }
        venue.await_whole()?;
        venue.until("the API server knows the key", |_| key.works(1))?;
        let gateway = start_gateway(released)?;
        Ok((Self::trade(arguments, venue, key, seed)?, gateway))
    }

    /// Restarts a host's node from these programs.
    fn roll(&mut self, host: u32, programs: &Site) -> Result<(), Failure> {
        self.venue.hosts.stop(host, "TERM")?;
        self.venue.hosts.adopt(host, programs.spawn(host, &format!("run {CONFIG}"))?);
        self.venue.await_whole()?;
        self.trade_at_first()
    }

    /// Waits until all clients trade. The first host must lead for that, because the clients reach
    /// its services at the leader's address.
    fn trade_at_first(&mut self) -> Result<(), Failure> {
        let (shared, since) = (&self.shared, now());
        self.venue.until("all clients trade at the first host", |venue| {
            let leader = venue.hosts.leader().ok_or("no host leads")?;
            if leader != 1 {
                // The released nodes cannot be told a successor, but the new ones can.
                let transfer =
                    |to| shared.site.rialto(leader, &format!("cluster transfer{to} {CONFIG}"));
                transfer(" --to 1").or_else(|_| transfer(""))?;
                return Err(format!("host {leader} leads").into());
            }
            all_trade(shared, since)
        })
    }

    pub(crate) fn upgrade(
        &mut self,
        arguments: &Arguments,
        released: &Site,
        gateway: Child,
    ) -> Result<(), Failure> {
        let site = self.shared.site.clone();
        self.trade_at_first()?;
        println!("upgrade: two hosts, back again with one, then all");
        for (host, programs) in [(3, &site), (2, &site), (2, released), (2, &site), (1, &site)] {
            self.roll(host, programs)?;
        }
        stop_gateway(gateway)?;
        self.shared.records().upgraded = now();
        let gateway = start_gateway(&site)?;
        self.trade_at_first()?;
        self.venue.insist(1, &format!("cluster activate 3 {CONFIG}"))?;
        self.trade_at_first()?;

        println!("upgrade: migration");
        for host in [3, 2, 1] {
            self.venue.insist(host, "migrate")?;
            self.roll(host, &site)?;
        }
        self.venue.insist(1, "migrate")?;
        stop_gateway(gateway)?;
        for host in HOSTS {
            fs::write(site.etc(host).join("node.toml"), node_toml(arguments, host, true))?;
            self.roll(host, &site)?;
        }
        self.venue.insist(1, "cluster activate 4")?;
        let calendar = market::calendar(arguments.day_seconds);
        for file in HOSTS.map(|host| site.etc(host).join("market.toml")) {
            fs::write(&file, fs::read_to_string(&file)?.replace("# ", "") + &calendar)?;
        }
        self.venue.insist(1, "market apply --market /etc/rialto/market.toml")?;
        for name in ["admin1", "admin2"] {
            let scopes = "--scope compliance --scope treasury --scope supervision";
            let secret = self.venue.insist(1, &format!("desk person {name} {scopes}"))?;
            fs::write(site.directory.join(format!("{name}.secret")), secret)?;
        }
        Ok(())
    }
}
