//! Adds and removes the hosts of a venue: asks the node, and keeps the list equal on all hosts.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{io, thread};

use rialto_config::Config;
use rialto_event_store::NodeCounters;
use rialto_runtime::agent::real_time;
use rialto_runtime::sync::lock;
use tracing::{info, warn};

use super::client::ask_host;
use super::message::{Request, Signed};
use super::queue::{Queue, REPLY_TIMEOUT, Reply};
use crate::error::{Cause, Refusal};
use crate::membership::hosts::Hosts;
use crate::membership::removal::{REMOVED, REMOVED_REMEDY, set_removed, was_removed};
use crate::role::Role;

/// Interval between two checks whether the node knows all listed hosts.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Interval at which a changed list of hosts is sent again, for hosts that were down.
const SPREAD_INTERVAL: Duration = Duration::from_secs(5);
/// How long an operator waits for the other hosts to get a changed list.
const SPREAD_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct HostList {
    /// The configuration with which the node started.
    config: Config,
    queue: Queue,
    counters: NodeCounters,
    /// Held from reading the list until the node has answered and the new list is stored.
    changing: Mutex<()>,
    /// The hosts that have been listed ever since the node started, and need no announcement. Held
    /// while the file is compared and replaced.
    known: Mutex<Vec<(u32, SocketAddrV4, bool)>>,
}

pub(super) fn spawn(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new().name("requests".to_owned()).spawn(work).map(drop)
}

impl HostList {
    /// Starts a thread that ends with `queue`. `None` unless `config` is of a venue with a cluster.
    pub(super) fn start(config: &Config, queue: &Queue) -> io::Result<Option<Arc<Self>>> {
        if config.venue().is_none() || config.cluster().is_none() {
            return Ok(None);
        }
        let list = Arc::new(Self {
            config: config.clone(),
            queue: queue.clone(),
            counters: NodeCounters::new(&config.logs().directory),
            changing: Mutex::default(),
            known: Mutex::new(Hosts::configured(config).all().collect()),
        });
        let maintained = Arc::clone(&list);
        spawn(move || maintained.maintain()).map(|()| Some(list))
    }

    pub(super) fn add(self: &Arc<Self>, host: u32, address: SocketAddrV4, votes: bool) -> Reply {
        self.change(|hosts| {
            *hosts = hosts.with(host, address, votes)?;
            let joined = self.counters.read(["replica.voters"]).and_then(|[it]| it).unwrap_or(0);
            if hosts.quorum() as u64 > joined {
                return Err(Refusal::other(format!(
                    "only {joined} voters have joined, which would be no quorum of the listed ones \
                     after a restart: let the hosts that were added join first, or remove them"
                )));
            }
            self.ask(Request::Add { host, address, votes })
        })
    }

    pub(super) fn remove(self: &Arc<Self>, host: u32) -> Reply {
        self.change(|hosts| {
            let is_listed = hosts.address(host).is_some();
            *hosts = hosts.without(host);
            match self.ask(Request::Remove { host }) {
                Err(Refusal { cause: Cause::NotMember, .. }) if is_listed => Ok(format!(
                    "host {host} had not joined or has left, and was removed from the list of hosts"
                )),
                reply => reply,
            }
        })
    }

    fn ask(&self, request: Request) -> Reply {
        self.queue.ask(request, REPLY_TIMEOUT)
    }

    /// Stores and spreads the list as `change` leaves it, unless that fails.
    fn change(self: &Arc<Self>, change: impl FnOnce(&mut Hosts) -> Reply) -> Reply {
        let changing = lock(&self.changing);
        let mut hosts = Hosts::current(&self.config)?;
        let said = change(&mut hosts)?;
        // With the time, the later change wins even if its leader had missed the earlier one.
        hosts.version = (hosts.version + 1).max(real_time().0 / 1_000_000);
        self.adopt(&hosts)?;
        drop(changing);
        let _ = self.spread().recv_timeout(SPREAD_WAIT);
        Ok(said)
    }

    /// Takes another host's list. Answers with this host's if that is newer, and else with nothing.
    pub(super) fn exchange(&self, theirs: &Hosts) -> Reply {
        self.adopt(theirs)?;
        let own = Hosts::current(&self.config)?;
        if own.version <= theirs.version {
            return Ok(String::new());
        }
        serde_json::to_string(&own).map_err(Refusal::other)
    }

    /// Stores `hosts` if it is newer. A removed host keeps its list, which must name the host.
    fn adopt(&self, hosts: &Hosts) -> io::Result<()> {
        let mut known = lock(&self.known);
        if hosts.version <= Hosts::current(&self.config)?.version {
            return Ok(());
        }
        let is_listed = hosts.address(self.config.node().id).is_some();
        if is_listed {
            hosts.store(&self.config)?;
            known.retain(|old| hosts.all().any(|new| new == *old));
            info!(hosts = ?hosts.all().collect::<Vec<_>>(), "the list of hosts has changed");
        } else if was_removed(&self.config) {
            return Ok(());
        } else {
            warn!("{REMOVED}: {REMOVED_REMEDY}");
        }
        set_removed(&self.config, !is_listed)
    }

    /// Exchanges the list of hosts with all others, if it was ever changed, or if this host hears
    /// no leader: it may have been removed. The channel closes when each has answered or failed.
    fn spread(self: &Arc<Self>) -> Receiver<()> {
        let (open, closed) = mpsc::channel();
        let is_alone = Role::in_cluster(&self.counters).leader().is_none();
        let hosts = Hosts::current(&self.config).ok().filter(|hosts| hosts.version > 0 || is_alone);
        let hosts = hosts.unwrap_or_default();
        for (host, ..) in hosts.all().filter(|(host, ..)| *host != self.config.node().id) {
            let this = Arc::clone(self);
            let open = open.clone();
            let list = Signed::Hosts(hosts.clone());
            // A host that is not reached gets the list in a later round.
            let _ = spawn(move || {
                let answer = ask_host(&this.config, host, &list).unwrap_or_default();
                if let Ok(newer) = serde_json::from_str(&answer) {
                    let _repeated_next_round = this.adopt(&newer);
                }
                drop(open);
            });
        }
        closed
    }

    /// Spreads the list of hosts, and tells the node of hosts that were added since its start: only
    /// the leader of that moment expects them, and it may fail before they join.
    fn maintain(self: &Arc<Self>) {
        let mut told = BTreeMap::new();
        let mut spread_at = Instant::now();
        let mut round = None;
        while !self.queue.is_closed() {
            thread::sleep(CHECK_INTERVAL);
            let is_open = |round: &Receiver<()>| round.try_recv() == Err(TryRecvError::Empty);
            if Instant::now() >= spread_at && !round.as_ref().is_some_and(is_open) {
                (round, spread_at) = (Some(self.spread()), Instant::now() + SPREAD_INTERVAL);
            }
            let _changing = lock(&self.changing);
            let Ok(hosts) = Hosts::current(&self.config) else { continue };
            for new in hosts.all().filter(|new| !lock(&self.known).contains(new)) {
                let term = Role::in_cluster(&self.counters).term();
                if told.insert(new, term) != Some(term) {
                    let (host, address, votes) = new;
                    // A follower refuses, but keeps the address.
                    let _ = self.ask(Request::Add { host, address, votes });
                }
            }
        }
    }
}
