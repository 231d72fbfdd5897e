//! Faults of hosts, programs, links and disks.

use std::fs;
use std::os::unix::fs::FileExt as _;

use rialto_event_store::LogTail;

use crate::Failure;
use crate::clients::ouch;
use crate::hosts::{HOSTS, Hosts, Network};
use crate::market::FIX;
use crate::records::{Loss, Time, now};
use crate::run::{MEMBERS, Run};

const DESTROYED: &str = "destroyed";
const COMPANIONS: [&str; 9] =
    ["fix", "fix", "api", "api", "desk", "reporter", "metrics", "link", "days"];

impl Run {
    /// The leader, and the followers in a random order.
    pub(super) fn roles(&mut self) -> Result<(u32, [u32; 2]), Failure> {
        let leader = self.venue.leader()?;
        let [next, last] = [leader % 3 + 1, (leader + 1) % 3 + 1];
        Ok((leader, self.random.pick(&[[next, last], [last, next]])))
    }

    /// Records the loss of the leader, and waits until clients trade on another host.
    fn lost(&mut self, at: Time, leader: u32, how: &'static str) -> Result<(), Failure> {
        self.shared.records().losses.push(Loss { how, at, is_bounded: how == DESTROYED });
        self.await_alert(leader)?;
        self.await_successor(leader)
    }

    pub(super) fn await_successor(&mut self, leader: u32) -> Result<(), Failure> {
        self.venue.wait("another host leads", |v| v.hosts.leader().is_some_and(|h| h != leader))?;
        self.await_trading()
    }

    /// The host falls silent as in a power failure: no connection is closed or reset. Returns
    /// since when.
    fn switch_off(&mut self, host: u32) -> Result<Time, Failure> {
        Hosts::signal(&self.venue.hosts.processes(host), "STOP");
        let at = now();
        Hosts::plug(host, Network::Brokers, false)?;
        Hosts::plug(host, Network::Hosts, false)?;
        self.venue.hosts.stop(host, "KILL").map(|()| at)
    }

    /// Puts an empty host in the place of one that is switched off.
    pub(super) fn replace(&mut self, host: u32) -> Result<(), Failure> {
        self.venue.poll()?;
        self.venue.hosts.wipe(host)?;
        self.venue.witness.forget(host);
        Hosts::plug(host, Network::Brokers, true)?;
        Hosts::plug(host, Network::Hosts, true)
    }

    pub(super) fn destroy(&mut self, is_leader: bool) -> Result<(), Failure> {
        let (leader, [follower, survivor]) = self.roles()?;
        let host = if is_leader { leader } else { follower };
        let at = self.switch_off(host)?;
        if is_leader {
            self.lost(at, leader, DESTROYED)?;
        }
        self.await_alert(host)?;
        self.replace(host)?;
        self.venue.insist(survivor, &format!("cluster token {host} --token token"))?;
        self.venue.join(host, survivor)
    }

    pub(super) fn kill_leader(&mut self) -> Result<(), Failure> {
        let leader = self.venue.leader()?;
        self.venue.hosts.stop(leader, "KILL")?;
        self.lost(now(), leader, "killed")?;
        self.venue.hosts.start(leader)
    }

    pub(super) fn kill_follower(&mut self) -> Result<(), Failure> {
        let (_, [follower, _]) = self.roles()?;
        self.venue.hosts.stop(follower, "KILL")?;
        self.venue.hosts.start(follower)
    }

    pub(super) fn pause_leader(&mut self) -> Result<(), Failure> {
        let leader = self.venue.leader()?;
        let node = self.venue.hosts.node(leader);
        Hosts::signal(&node, "STOP");
        self.lost(now(), leader, "paused")?;
        Hosts::signal(&node, "CONT");
        Ok(())
    }

    pub(super) fn fail_over_twice(&mut self) -> Result<(), Failure> {
        let first = self.venue.leader()?;
        self.venue.hosts.stop(first, "KILL")?;
        let second = self.venue.leader()?;
        self.venue.hosts.start(first)?;
        self.venue.pass(self.random.pick(&[0, 100, 300, 1_000]))?;
        self.venue.hosts.stop(second, "KILL")?;
        self.lost(now(), second, "killed twice")?;
        self.venue.hosts.start(second)
    }

    pub(super) fn lose_quorum(&mut self) -> Result<(), Failure> {
        let (leader, followers) = self.roles()?;
        let nodes = followers.map(|host| self.venue.hosts.node(host)).concat();
        Hosts::signal(&nodes, "STOP");
        self.await_stall(leader)?;
        self.hold(leader, 10_000)?;
        Hosts::signal(&nodes, "CONT");
        Ok(())
    }

    pub(super) fn pause_follower(&mut self) -> Result<(), Failure> {
        let (_, [follower, _]) = self.roles()?;
        let node = self.venue.hosts.node(follower);
        Hosts::signal(&node, "STOP");
        self.await_stall(follower)?;
        self.await_alert(follower)?;
        Hosts::signal(&node, "CONT");
        Ok(())
    }

    /// Waits until the API server of a host whose log has just stopped says so.
    fn await_stall(&mut self, host: u32) -> Result<(), Failure> {
        let (key, stopped) = (&self.shared.key, now());
        let mut claimed = stopped;
        self.venue.until("the API server says that it is not live", |_| {
            let asked = now();
            let (_, status) = key.call(Some(host), ("GET", "/v1/status", ""), 10);
            claimed = if status["live"] == true { asked } else { claimed };
            if status["live"] == false { Ok(()) } else { Err(status.to_string().into()) }
        })?;
        self.shared.records().stalls.push((host, stopped, claimed));
        Ok(())
    }

    /// Host, name and process of a random companion.
    fn companion(&mut self) -> Result<(u32, &'static str, u32), Failure> {
        let (leader, [follower, _]) = self.roles()?;
        let host = self.random.pick(&[leader, leader, leader, follower]);
        // Only the gateways have an alert that fires before the node restarts them.
        let name =
            self.random.pick(if self.watch.is_some() { &["fix", "api"] } else { &COMPANIONS[..] });
        eprintln!("    {name} on host {host}, while {leader} leads");
        Ok((host, name, self.await_companion(host, name, None)?))
    }

    pub(super) fn await_companion(
        &mut self,
        host: u32,
        name: &str,
        old: Option<u32>,
    ) -> Result<u32, Failure> {
        self.venue.until("the companion runs", |venue| {
            let new = venue.hosts.companion(host, name).filter(|process| Some(*process) != old);
            new.ok_or_else(|| format!("host {host} has no {name}").into())
        })
    }

    pub(super) fn kill_companion(&mut self) -> Result<(), Failure> {
        let (host, name, process) = self.companion()?;
        Hosts::signal(&[process], "KILL");
        self.await_companion(host, name, Some(process)).map(drop)
    }

    pub(super) fn pause_companion(&mut self) -> Result<(), Failure> {
        let (host, _, process) = self.companion()?;
        let (began, ms) = (now(), self.random.pick(&[1_000, 4_000, 12_000]));
        Hosts::signal(&[process], "STOP");
        self.hold(host, ms)?;
        self.shared.records().pauses.push(began..now());
        Hosts::signal(&[process], "CONT");
        Ok(())
    }

    pub(super) fn cut(&mut self, networks: &[Network], how: &'static str) -> Result<(), Failure> {
        let leader = self.venue.leader()?;
        let plug = |is_in| networks.iter().try_for_each(|each| Hosts::plug(leader, *each, is_in));
        plug(false)?;
        self.lost(now(), leader, how)?;
        plug(true)
    }

    pub(super) fn kill_switch_port(&mut self) -> Result<(), Failure> {
        let leader = self.venue.leader()?;
        Hosts::forward(leader, false)?;
        self.lost(now(), leader, Loss::OF_LINK)?;
        Hosts::forward(leader, true)
    }

    pub(super) fn fill_disk(&mut self) -> Result<(), Failure> {
        let leader = self.venue.leader()?;
        if self.watch.is_some() {
            // The alert must come before orders are refused.
            self.venue.hosts.fill_disk(leader, 85)?;
            self.await_alert(leader)?;
            self.venue.hosts.fill_disk(leader, 0)?;
        }
        self.venue.hosts.fill_disk(leader, 96)?;
        self.await_successor(leader)?;
        self.venue.hosts.fill_disk(leader, 0)
    }

    pub(super) fn damage_journal(&mut self) -> Result<(), Failure> {
        let leader = self.venue.leader()?;
        let gateway = self.await_companion(leader, "fix", None)?;
        let path = self.shared.site.data(leader).join(format!("fix/{}.journal", FIX.port));
        Hosts::signal(&[gateway], "STOP");
        // The file is longer than its records, and zeroes follow them.
        let used = fs::read(&path)?.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        let journal = fs::File::options().write(true).open(&path)?;
        journal.write_all_at(b"damage", self.random.index(used + 1) as u64)?;
        Hosts::signal(&[gateway], "KILL");
        self.await_companion(leader, "fix", Some(gateway)).map(drop)
    }

    pub(super) fn force_image(&mut self) -> Result<(), Failure> {
        let (leader, [follower, other]) = self.roles()?;
        self.venue.hosts.stop(follower, "TERM")?;
        self.await_alert(follower)?;
        let site = self.shared.site.clone();
        let commands = |host| -> Result<_, Failure> {
            Ok(LogTail::open(&site.logs(host))?.ok_or("a host has no logs")?.commands())
        };
        let end = commands(follower)?.committed();
        self.venue.until("the others have retired the follower's end", |_| {
            if commands(leader)?.beginning().end > end && commands(other)?.beginning().end > end {
                return Ok(());
            }
            ouch::fill_log(&self.shared, 200)?;
            Err("they have it".into())
        })?;
        self.venue.hosts.start(follower)
    }

    pub(super) fn hand_over(&mut self) -> Result<(), Failure> {
        let (_, [successor, _]) = self.roles()?;
        let host = self.random.pick(&HOSTS);
        self.venue.until("the lead is handed over", |venue| {
            if venue.hosts.leader() != Some(successor) {
                venue.hosts.site.rialto(host, &format!("cluster transfer --to {successor}"))?;
            }
            Ok(())
        })
    }

    pub(super) fn restore(&mut self) -> Result<(), Failure> {
        self.venue.poll()?;
        let (kept, host) = (self.venue.witness.log().end, self.random.pick(&HOSTS));
        let backup = format!("backup{}", self.venue.witness.logs.len());
        self.venue.await_whole()?;
        self.back_up(host, &backup)?;
        self.await_trading()?;
        self.venue.pass(2_000)?;
        HOSTS.into_iter().try_for_each(|host| self.switch_off(host).map(drop))?;
        // A client that was sent something just before has read it when it is cut off this long.
        self.venue.pass(4_000)?;
        HOSTS.into_iter().try_for_each(|host| self.replace(host))?;
        // First, because the command itself starts the new generation's day.
        self.venue.witness.begin_generation(kept);
        self.shared.site.rialto(1, &format!("restore {backup} --hosts {MEMBERS}"))?;
        self.venue.form()?;
        self.await_alert(host)?;
        self.venue.insist(host, "restore --release all --auction-ms 1000").map(drop)
    }
}
