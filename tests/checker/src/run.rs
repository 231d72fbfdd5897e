//! One run: builds the venue, lets faults happen while clients trade, and brings it to rest.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto_runtime::rng::Rng;

use crate::alerts::{self, Watch};
use crate::clients::rest::Key;
use crate::clients::{self, Shared};
use crate::faults::Revoked;
use crate::hosts::{HOSTS, HostFiles, Hosts, add_cards, join_hosts_network, trading};
use crate::market::{self, CLIENTS, COPY, FIX, OUCH, QUICKFIX, REST, SERVICE, UFO};
use crate::records::{Fix, Ouch, Time, now};
use crate::rules::{self, Evidence, Finding, Rule};
use crate::script::random_for;
use crate::witness::Witness;
use crate::{Arguments, Failure, heavy, upkeep, views};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// After this many crashes of nodes the run has failed, and no wait goes on.
const CRASHES_MAX: usize = 30;
/// The hosts' addresses in their own network, which `lab.sh` gives them.
pub(crate) const MEMBERS: &str = "10.9.1.1,10.9.1.2,10.9.1.3";

/// The hosts, and the one reader of their logs.
#[derive(Debug)]
pub(crate) struct Venue {
    pub(crate) hosts: Hosts,
    pub(crate) witness: Witness,
    /// Bounds every wait. It only ends a run that has failed.
    pub(crate) timeout: Duration,
    crashes: Vec<String>,
}

impl Venue {
    /// Three empty hosts.
    pub(crate) fn new(arguments: &Arguments, site: HostFiles) -> Result<Self, Failure> {
        let hosts = Hosts::new(site, arguments)?;
        let timeout = Duration::from_secs(arguments.patience);
        Ok(Self { hosts, witness: Witness::new(), timeout, crashes: Vec::new() })
    }

    /// Reads the new events of all hosts, and notices nodes that have ended.
    pub(crate) fn poll(&mut self) -> Result<(), Failure> {
        self.crashes.extend(self.hosts.restart_ended()?);
        for host in HOSTS.into_iter().filter(|host| self.hosts.hung != Some(*host)) {
            self.hosts.share_boot_id(host)?;
            self.hosts.share_hot_segments(host)?;
            self.witness.read(host, &self.hosts.site.logs(host))?;
        }
        Ok(())
    }

    /// Repeats an attempt until it succeeds. An error at the end has the last one.
    pub(crate) fn until<T>(
        &mut self,
        what: &str,
        mut attempt: impl FnMut(&mut Self) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let began = Instant::now();
        loop {
            self.poll()?;
            let tried = Instant::now();
            match attempt(self) {
                Ok(result) => return Ok(result),
                Err(error)
                    if began.elapsed() > self.timeout || self.crashes.len() > CRASHES_MAX =>
                {
                    return Err(format!("waited in vain until {what}: {error}").into());
                }
                // Dear attempts get longer pauses, so that they leave time to the venue.
                Err(_) => {
                    thread::sleep((2 * tried.elapsed()).clamp(POLL_INTERVAL, 20 * POLL_INTERVAL));
                }
            }
        }
    }

    pub(crate) fn wait(
        &mut self,
        what: &str,
        is_so: impl Fn(&Self) -> bool,
    ) -> Result<(), Failure> {
        self.until(what, |venue| if is_so(venue) { Ok(()) } else { Err("it is not so".into()) })
    }

    /// Lets time pass.
    pub(crate) fn pass(&mut self, ms: Time) -> Result<(), Failure> {
        let end = now() + ms;
        while now() < end {
            thread::sleep(POLL_INTERVAL);
            self.poll()?;
        }
        Ok(())
    }

    pub(crate) fn leader(&mut self) -> Result<u32, Failure> {
        self.until("a host leads", |venue| venue.hosts.leader().ok_or_else(|| "none does".into()))
    }

    /// Runs an operator's command that may be repeated until it succeeds.
    pub(crate) fn insist(&mut self, host: u32, line: &str) -> Result<String, Failure> {
        self.until("a command succeeds", |venue| venue.hosts.site_of(host).rialto(host, line))
    }

    /// Starts the first host, which `init` or `restore` has prepared, and joins the others to it.
    pub(crate) fn form(&mut self) -> Result<(), Failure> {
        self.hosts.start(1)?;
        for host in [2, 3] {
            let site = &self.hosts.site;
            let token = site.data(1).join(format!("tokens/{host}.token"));
            fs::copy(token, site.directory.join("token"))?;
            self.join(host, 1)?;
        }
        self.await_whole()
    }

    /// Joins an empty host with the file `token`, and starts its service.
    pub(crate) fn join(&mut self, host: u32, through: u32) -> Result<(), Failure> {
        self.insist(host, &format!("join 10.9.1.{through} --token token"))?;
        fs::remove_file(self.hosts.site.directory.join("token"))?;
        self.hosts.start(host)
    }

    /// Waits until all hosts vote and have caught up.
    pub(crate) fn await_whole(&mut self) -> Result<(), Failure> {
        self.poll()?;
        let end = self.witness.log().end;
        self.until("all hosts vote and have caught up", |venue| {
            let leader = venue.hosts.leader().ok_or("no host leads")?;
            let counter = |host, name| venue.hosts.site.counter(host, name);
            let lags = |host: &u32| {
                counter(*host, "replica.leader") != u64::from(leader)
                    || counter(*host, "replica.votes") == 0
                    || counter(*host, "replica.voters") != 3
                    || venue.witness.end_of(*host) <= end
            };
            HOSTS.into_iter().find(lags).map_or(Ok(()), |host| Err(format!("not {host}").into()))
        })
    }
}

#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) venue: Venue,
    pub(crate) shared: Arc<Shared>,
    pub(crate) random: Rng,
    /// Keys and secrets that must stay refused, with the index of their record.
    pub(crate) revoked: Vec<(usize, Revoked)>,
    /// How often each day's directory in a host's archive was damaged.
    pub(crate) decays: BTreeMap<PathBuf, u32>,
    /// Set by `--alerts`.
    pub(crate) watch: Option<Watch>,
}

impl Run {
    /// Builds the venue by the commands of the manual, and lets the clients trade.
    pub(crate) fn begin(
        arguments: &Arguments,
        site: &HostFiles,
        seed: u64,
    ) -> Result<Self, Failure> {
        let file = |name: &str| site.directory.join(name);
        let (mut market, mut settings) = (market::market(arguments), market::settings(arguments));
        if arguments.file_system.is_some() {
            fs::create_dir_all(file(upkeep::COPIES))?;
            settings += &market::disk_settings(arguments, &file(upkeep::COPIES));
        } else if arguments.heavy_member {
            market += &heavy::market();
            settings = market::log_settings(arguments) + heavy::SETTINGS;
        } else {
            market += &market::calendar(arguments.day_seconds);
        }
        if arguments.alerts.is_some() {
            fs::create_dir(file("prometheus"))?;
            settings += alerts::SETTINGS;
        }
        fs::write(file("market.toml"), market)?;
        fs::write(file("settings.toml"), settings)?;
        let mut venue = Venue::new(arguments, site.clone())?;
        if let Some(released) = &arguments.released {
            for host in HOSTS {
                venue.hosts.install(host, released);
            }
        }
        // The API's firm has a drop copy, which must see the API's orders.
        let mut init = format!(
            "init --market market.toml --hosts {MEMBERS} --api-firm {} --unsafe-api-firm \
             --settings settings.toml",
            REST.firm
        );
        if arguments.no_service_address {
            join_hosts_network()?;
            init = format!("{init} --allow {}", trading(CLIENTS));
        } else {
            init = format!("{init} --address {SERVICE}");
        }
        if arguments.dpdk_aeron {
            add_cards()?;
            let card = "net_af_packet0,iface=card";
            init = format!("{init} --dpdk {card}@{}/24 --transport aeron", trading(SERVICE));
        }
        venue.hosts.site_of(1).rialto(1, &init)?;
        venue.form()?;
        for name in ["admin1.secret", "admin2.secret"] {
            fs::copy(site.data(1).join("staff").join(name), file(name))?;
        }
        let key = venue.insist(2, &format!("api key --account {} --scope trade", REST.account))?;
        let key = Key::parse(&key)?;
        venue.until("all hosts know the key", |_| {
            HOSTS.into_iter().try_for_each(|h| key.works(h))
        })?;
        Self::trade(arguments, venue, key, seed)
    }

    /// Starts the clients.
    fn trade(
        arguments: &Arguments,
        mut venue: Venue,
        key: Key,
        seed: u64,
    ) -> Result<Self, Failure> {
        let site = venue.hosts.site.clone();
        let file = site.data(1).join("secrets.txt");
        let text = venue.until("the secrets are written", |_| Ok(fs::read_to_string(&file)?))?;
        let shared = Arc::new(Shared::new(site, seed, key)?);
        shared.learn_secrets(&text);
        let sessions = [FIX, COPY].into_iter().chain(arguments.python.as_ref().map(|_| QUICKFIX));
        shared.records().fix.extend(sessions.map(|party| (party.port, Fix::default())));
        shared.records().load.extend(market::load(arguments).map(|party| (party, Ouch::default())));
        clients::start(&shared, arguments);
        let is_on = |fix: &Fix| fix.heard.iter().any(|message| message.get(35) == "A");
        venue.wait("all sessions of FIX are on", |_| shared.records().fix.values().all(is_on))?;
        shared.let_send(true);
        Ok(Self {
            venue,
            shared,
            random: random_for(seed, "faults"),
            revoked: Vec::new(),
            decays: BTreeMap::new(),
            watch: None,
        })
    }

    /// Waits until every client has an answer to an order that it sends from now on.
    pub(crate) fn await_trading(&mut self) -> Result<(), Failure> {
        let (shared, since) = (&self.shared, now());
        self.venue.until("all clients trade", |_| all_trade(shared, since))
    }

    /// Waits until all hosts have the same days in their archives. New hosts fetch them one by one,
    /// and a disk that is lost before that may have the only copy.
    pub(crate) fn await_copies(&mut self) -> Result<(), Failure> {
        let days = |host| -> BTreeSet<_> {
            let entries = fs::read_dir(self.shared.site.data(host).join("archive"));
            let names = entries.into_iter().flatten().flatten().map(|entry| entry.file_name());
            // Only the leader has `.open`, the day that it is still writing.
            names.filter(|name| !name.as_encoded_bytes().starts_with(b".")).collect()
        };
        self.venue.until("all hosts have the archive", |_| {
            let [first, others @ ..] = HOSTS.map(days);
            let is_equal = others.iter().all(|other| *other == first);
            if is_equal { Ok(()) } else { Err("a host lacks days".into()) }
        })
    }

    /// Lets clients trade until all have done enough.
    pub(crate) fn stop_trading(&mut self) -> Result<(), Failure> {
        let shared = &self.shared;
        self.venue.until("all clients have done enough", |venue| {
            venue.pass(500)?;
            let idle = rules::idle(&evidence(shared, venue)?);
            idle.first().map_or(Ok(()), |finding| Err(finding.to_string().into()))
        })?;
        shared.let_send(false);
        self.venue.pass(500)
    }

    /// Ends the day, and waits until nothing is missing in the clients' records or a host's views.
    pub(crate) fn end(&mut self) -> Result<(), Failure> {
        let shared = &self.shared;
        self.venue.until("the last day with orders is archived", |venue| {
            let log = venue.witness.log();
            let last = log.facts.orders.values().next_back().ok_or("there is no order")?;
            if log.days[last.day].ended.is_none() {
                venue.hosts.site.rialto(1, "market day-end")?;
                return Err("it is open".into());
            }
            let day = format!("archive/{}", log.days[last.day].session);
            let lacks = HOSTS.into_iter().find(|host| !shared.site.data(*host).join(&day).exists());
            lacks.map_or(Ok(()), |host| Err(format!("host {host} lacks {day}").into()))
        })?;
        // The findings of the last attempt are those of the report.
        let _found = self.venue.until("the venue has come to rest", |venue| {
            let log = venue.witness.log();
            let first_day = venue.hosts.file_system.map_or(0, |_| upkeep::first_kept(log));
            let views = HOSTS.map(|host| (host, views::read(shared, host, log, first_day)));
            shared.records().views = views.into();
            let findings = rules::check(&evidence(shared, venue)?, false);
            let may_pass = [Rule::Delivery, Rule::Outcome, Rule::Views];
            let waits = findings.iter().any(|finding| may_pass.contains(&finding.rule));
            if waits { Err("something is missing".into()) } else { Ok(()) }
        });
        if self.venue.hosts.file_system.is_some() { self.verify_backup() } else { Ok(()) }
    }

    /// Applies the rules, and writes `findings.log`. A run that is not complete has no views.
    pub(crate) fn judge(
        &mut self,
        is_complete: bool,
        is_timed: bool,
    ) -> Result<(Evidence, Vec<Finding>), Failure> {
        if !is_complete {
            // Sending stops first, so that requests under way are not reported as unanswered.
            self.shared.let_send(false);
            self.venue.pass(3_000)?;
        }
        let evidence = self.evidence()?;
        let mut findings = rules::check(&evidence, is_timed);
        if !is_complete {
            findings.retain(|finding| ![Rule::Views, Rule::Coverage].contains(&finding.rule));
        }
        let lines: Vec<_> = findings.iter().map(|finding| format!("{finding}\n")).collect();
        fs::write(self.shared.site.directory.join("findings.log"), lines.concat())?;
        Ok((evidence, findings))
    }

    /// Everything so far, with the panics in the hosts' journals.
    fn evidence(&mut self) -> Result<Evidence, Failure> {
        let mut evidence = evidence(&self.shared, &mut self.venue)?;
        for host in HOSTS {
            let journal = fs::read(self.shared.site.journal(host))?;
            let journal = String::from_utf8_lossy(&journal);
            let is_crash = |line: &&str| line.contains("panicked") || line.contains("SIGABRT");
            let panics = journal.lines().filter(is_crash);
            evidence.records.crashes.extend(panics.map(|line| format!("host {host}: {line}")));
        }
        Ok(evidence)
    }
}

/// The records are taken first, so that the log has everything that was heard.
fn evidence(shared: &Shared, venue: &mut Venue) -> Result<Evidence, Failure> {
    let mut records = shared.records().clone();
    venue.poll()?;
    records.crashes.extend_from_slice(&venue.crashes);
    Ok(Evidence { logs: venue.witness.logs.clone(), records })
}

/// Fails unless every client has an answer to an order that it has sent after this time.
pub(crate) fn all_trade(shared: &Shared, since: Time) -> Result<(), Failure> {
    let records = shared.records();
    let waits = [OUCH, UFO, REST, FIX, QUICKFIX]
        .into_iter()
        .chain(records.load.keys().copied())
        .find(|party| {
            let last = records.traded.get(party.name).and_then(|traded| traded.last());
            (*party != QUICKFIX || records.fix.contains_key(party.port))
                && last.is_none_or(|(sent, _)| *sent <= since)
        });
    waits.map_or(Ok(()), |party| Err(format!("{} does not", party.name).into()))
}
