//! Upgrades a venue of the last release host by host while clients trade, by the steps of the
//! manual: it upgrades all hosts, goes back, upgrades them again, and activates the newest rules.

use std::path::Path;

use crate::Failure;
use crate::hosts::HOSTS;
use crate::run::Run;

/// The newest version of the rules. The checker does not link the engine, which defines it.
const RULES_VERSION: u32 = 9;

impl Run {
    /// All hosts must run the programs in `released`.
    pub(crate) fn upgrade(&mut self, released: &Path) -> Result<(), Failure> {
        let new = self.shared.site.programs.clone();
        self.await_trading()?;
        for programs in [&new, released, &new] {
            let leader = self.venue.leader()?;
            let followers = HOSTS.into_iter().filter(|host| *host != leader);
            for host in followers.chain([leader]) {
                println!("upgrade: host {host} gets the programs in {}", programs.display());
                self.replace_programs(host, programs)?;
            }
        }
        println!("upgrade: version {RULES_VERSION} of the rules");
        self.venue.insist(1, &format!("cluster activate {RULES_VERSION}"))?;
        self.await_trading()
    }

    /// Restarts a host with these programs, after it has handed the lead over if it has that.
    fn replace_programs(&mut self, host: u32, programs: &Path) -> Result<(), Failure> {
        self.venue.until("another host leads", |venue| {
            if venue.hosts.leader().ok_or("none does")? != host {
                return Ok(());
            }
            venue.hosts.site.rialto(host, "cluster transfer")?;
            Err(format!("host {host} does").into())
        })?;
        self.venue.hosts.stop(host, "TERM")?;
        self.await_trading()?;

        self.venue.hosts.install(host, programs);
        self.venue.hosts.start(host)?;
        self.venue.await_whole()?;
        self.await_trading()
    }
}
