//! Faults and tasks that concern all hosts at once.

use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

use rialto_event_store::write_out;

use crate::hosts::{HOSTS, SPARES, output};
use crate::run::Run;
use crate::{Durability, Failure};

impl Run {
    pub(super) fn restart_with_wrong_clock(&mut self) -> Result<(), Failure> {
        let (wrong, site) = (self.venue.leader()?, self.shared.site.clone());
        self.kill_all()?;
        site.set_clock(wrong, 400 * 86_400)?;
        HOSTS.into_iter().try_for_each(|host| self.venue.hosts.start(host))?;
        self.venue
            .wait("it knows of its clock", |_| site.counter(wrong, "replica.wrong_clock") == 1)?;
        self.await_successor(wrong)?;
        self.await_alert(wrong)?;
        self.venue.hosts.stop(wrong, "TERM")?;
        site.set_clock(wrong, 0)?;
        self.venue.hosts.start(wrong)
    }

    pub(super) fn kill_all(&mut self) -> Result<(), Failure> {
        HOSTS.into_iter().try_for_each(|host| self.venue.hosts.stop(host, "KILL"))
    }

    /// With a new boot id the hot segments are lost. With "memory" the disks get them first, so
    /// that the survivors are known, but no node can know that.
    pub(super) fn cut_power(&mut self) -> Result<(), Failure> {
        let site = self.shared.site.clone();
        self.kill_all()?;
        // Clients read what they were sent.
        self.venue.pass(4_000)?;
        let kept = self.venue.witness.log().end;
        if self.venue.hosts.durability == Durability::Memory {
            for host in HOSTS {
                write_out(&site.logs(host).join("commands"), 0)?;
            }
        }
        // In the checker's own mount namespace, because readers of the logs compare it too.
        let boot = site.directory.join(format!("boot{kept}"));
        fs::write(&boot, fs::read("/proc/sys/kernel/random/uuid")?)?;
        output(
            Command::new("mount").arg("--bind").arg(boot).arg("/proc/sys/kernel/random/boot_id"),
        )?;
        if self.venue.hosts.durability == Durability::Memory {
            return self.recover_quorum(kept);
        }
        self.await_alert(HOSTS[0])?;
        for host in HOSTS {
            self.venue.witness.forget(host);
            self.venue.hosts.start(host)?;
        }
        Ok(())
    }

    /// Starts all hosts after a boot, and follows the manual. The first `kept` events must survive.
    pub(super) fn recover_quorum(&mut self, kept: u64) -> Result<(), Failure> {
        let site = self.shared.site.clone();
        HOSTS.into_iter().try_for_each(|host| self.venue.hosts.start(host))?;
        let knows = |host| site.counter(host, "replica.quorum_lost") == 1;
        // The logs are not read here: after a boot, a reader would keep the node from opening them.
        let began = Instant::now();
        while !HOSTS.into_iter().all(knows) || self.lasts(HOSTS[0], 0)? {
            if began.elapsed() > self.venue.timeout {
                return Err("a host does not know that the quorum is lost".into());
            }
            thread::sleep(Duration::from_millis(100));
        }
        self.venue.witness.begin_generation(kept);
        self.venue.until("the longest log continues", |_| {
            // The nodes may no longer know that the removal of a spare host was committed.
            let recover =
                |host| site.rialto(host, "cluster recover-quorum --lost 4 --lost 5").map(drop);
            recover(1).or_else(|_| recover(2)).or_else(|_| recover(3))
        })
    }

    pub(super) fn resize(&mut self) -> Result<(), Failure> {
        let (first, followers) = self.roles()?;
        followers.into_iter().try_for_each(|host| self.remove(host, first))?;
        self.await_trading()?;
        for (host, voters) in followers.into_iter().chain(SPARES).zip(2..) {
            self.venue
                .insist(first, &format!("cluster add {host}@10.9.1.{host}:9200 --token token"))?;
            self.venue.join(host, first)?;
            self.venue
                .wait("it votes", |v| v.hosts.site.counter(first, "replica.voters") == voters)?;
        }
        self.await_trading()?;
        SPARES.into_iter().try_for_each(|host| self.remove(host, first))
    }

    fn remove(&mut self, host: u32, leader: u32) -> Result<(), Failure> {
        self.venue.until("the host is removed", |venue| {
            venue.hosts.site.rialto(leader, &format!("cluster transfer --to {leader}"))?;
            venue.hosts.site.rialto(leader, &format!("cluster remove {host}"))
        })?;
        self.venue.hosts.stop(host, "TERM")?;
        self.replace(host)
    }

    pub(super) fn drill(&mut self) -> Result<(), Failure> {
        let (site, host, spare) = (self.shared.site.clone(), self.random.pick(&HOSTS), SPARES[0]);
        self.back_up(host, "drill")?;
        if site.rialto(spare, &format!("restore drill --hosts 10.9.1.{spare}")).is_ok() {
            return Err("a restore beside the venue was not refused".into());
        }
        site.rialto(host, "restore drill --drill")?;
        Ok(fs::remove_file(site.directory.join("drill.keys"))?)
    }

    /// A host that has just joined refuses until it has fetched the archive.
    pub(crate) fn back_up(&mut self, host: u32, name: &str) -> Result<(), Failure> {
        self.venue.until("the backup is complete", |venue| {
            let _none_yet = fs::remove_dir_all(venue.hosts.site.directory.join(name));
            venue.hosts.site.rialto(host, &format!("backup {name}")).map(drop)
        })
    }
}
