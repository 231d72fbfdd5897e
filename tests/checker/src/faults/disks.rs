//! Faults of block devices: power cuts, and disks that hang or are slow.

use std::sync::atomic::Ordering;

use rialto_event_store::Control;

use crate::disks::{Behaviour, Misbehaviour};
use crate::hosts::{HOSTS, Hosts, Network};
use crate::records::{Time, now};
use crate::run::Run;
use crate::{Durability, Failure};

/// Longer than a node needs to become unfit and to hand over.
const STALL_MS: Time = 17_000;
/// Over twice the 15 s that the manual gives a leader whose disk hangs.
const HAND_OVER_MAX_MS: Time = 35_000;
/// The shares of its cached sectors that a disk keeps at a power cut, in percent.
const KEPT_PERCENT: [usize; 5] = [0, 0, 10, 50, 90];

fn plug(host: u32, is_in: bool) -> Result<(), Failure> {
    Hosts::plug(host, Network::Brokers, is_in)?;
    Hosts::plug(host, Network::Hosts, is_in)
}

impl Run {
    fn misbehave(&self, hosts: &[u32], how: Behaviour) -> Result<Vec<Misbehaviour>, Failure> {
        hosts.iter().map(|host| self.shared.site.misbehave(*host, how)).collect()
    }

    /// Mostly the leader.
    pub(super) fn victim(&mut self) -> Result<u32, Failure> {
        let (leader, [follower, _]) = self.roles()?;
        let host = self.random.pick(&[leader, leader, follower]);
        eprintln!("    host {host}, while {leader} leads");
        Ok(host)
    }

    /// Cuts the power of these hosts and boots them, but does not start their services. The disks
    /// stop first, so that an order that is acknowledged before its sync is lost.
    fn power_cycle(&mut self, hosts: &[u32]) -> Result<(), Failure> {
        let site = self.shared.site.clone();
        let kind = self.venue.hosts.file_system.ok_or("the hosts have no block devices")?;
        // A cut always meets the full load.
        self.shared.full_load_until.fetch_max(now() + 4_000, Ordering::Relaxed);
        let lies = self.venue.hosts.ignore_flushes;
        let lying = self.misbehave(if lies { hosts } else { &[] }, Behaviour::IgnoresFlushes)?;
        if lies {
            self.await_trading()?;
        }
        self.venue.pass(500 + self.random.index(3_000) as u64)?;
        let stalls = self.misbehave(hosts, Behaviour::Hangs)?;
        let all: Vec<_> = hosts.iter().flat_map(|host| self.venue.hosts.processes(*host)).collect();
        Hosts::signal(&all, "STOP");
        hosts.iter().try_for_each(|host| plug(*host, false))?;
        for &host in hosts {
            // Without flushes, only the loss of the whole cache leaves a sound file system.
            let percent = if lies { 0 } else { self.random.pick(&KEPT_PERCENT) };
            site.power_off(host, percent, self.random.index(1 << 30) as u64)?;
        }
        drop((lying, stalls));
        hosts.iter().try_for_each(|host| self.venue.hosts.stop(*host, "KILL"))?;
        // The old page cache has every event that a client has heard. After the boot each log is
        // compared with these from its beginning.
        self.venue.poll()?;
        for &host in hosts {
            site.power_on(host, kind)?;
            self.venue.witness.forget(host);
            plug(host, true)?;
        }
        Ok(())
    }

    pub(super) fn black_out_one(&mut self) -> Result<(), Failure> {
        let host = self.victim()?;
        self.power_cycle(&[host])?;
        self.venue.hosts.start(host)
    }

    pub(super) fn black_out_all(&mut self) -> Result<(), Failure> {
        self.power_cycle(&HOSTS)?;
        // At night that also holds for "memory".
        let is_durable = |host: &&u32| {
            let control = Control::read(&self.shared.site.data(**host).join("control/control"));
            control.is_ok_and(|it| it.durability == rialto_event_store::Durability::Disk)
        };
        if self.venue.hosts.durability == Durability::Disk
            || HOSTS.iter().filter(is_durable).count() > 1
        {
            return HOSTS.into_iter().try_for_each(|host| self.venue.hosts.start(host));
        }
        // Clients read what they were sent.
        self.venue.pass(4_000)?;
        self.recover_quorum(0)
    }

    pub(super) fn hang_disk(&mut self, is_leader: bool) -> Result<(), Failure> {
        let (leader, [follower, _]) = self.roles()?;
        let host = if is_leader { leader } else { follower };
        eprintln!("    host {host}, while {leader} leads");
        let _stall = self.misbehave(&[host], Behaviour::Hangs)?;
        self.venue.hosts.hung = Some(host);
        let traded = if is_leader {
            // At the end of a segment even a leader that notices nothing would fall silent.
            self.shared.fills_log.store(false, Ordering::Relaxed);
            self.await_hand_over(leader).and_then(|()| self.await_alert(host))
        } else {
            self.hold(host, STALL_MS).and_then(|()| self.await_trading())
        };
        self.venue.hosts.hung = None;
        self.shared.fills_log.store(true, Ordering::Relaxed);
        traded
    }

    fn await_hand_over(&mut self, leader: u32) -> Result<(), Failure> {
        let end = now() + HAND_OVER_MAX_MS;
        while self.venue.hosts.leader().is_none_or(|host| host == leader) {
            if now() > end {
                return Err(format!("host {leader} keeps the lead while its disk hangs").into());
            }
            self.venue.pass(100)?;
        }
        self.await_trading()
    }

    pub(super) fn slow_one_disk(&mut self) -> Result<(), Failure> {
        let host = self.victim()?;
        let _stall = self.misbehave(&[host], Behaviour::Slow)?;
        self.hold(host, STALL_MS)?;
        self.await_trading()
    }

    /// The lead may move, because the hosts notice at different times. It must not come back.
    pub(super) fn slow_all_disks(&mut self) -> Result<(), Failure> {
        let mut leaders = vec![self.venue.leader()?];
        let _stalls = self.misbehave(&HOSTS, Behaviour::Slow)?;
        let end = now() + 3 * STALL_MS;
        while self.lasts(leaders[0], end)? {
            self.venue.pass(100)?;
            leaders.extend(self.venue.hosts.leader());
            leaders.dedup();
        }
        eprintln!("    leaders: {leaders:?}");
        if (1..leaders.len()).any(|at| leaders[..at].contains(&leaders[at])) {
            return Err(format!("the lead has circled: {leaders:?}").into());
        }
        Ok(())
    }
}
