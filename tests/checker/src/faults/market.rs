//! Halts, outages and corporate actions, each across a change of the leader.

use rialto_protocol::types::{Date, Nanos, Phase};

use crate::Failure;
use crate::hosts::HOSTS;
use crate::log::Log;
use crate::market::OUTAGE_S;
use crate::run::Run;

impl Run {
    /// Repeats a command until the log shows its effect. Its answer is lost if a day starts.
    pub(crate) fn command(
        &mut self,
        line: &str,
        has_effect: impl Fn(&Log) -> bool,
    ) -> Result<(), Failure> {
        let host = self.random.pick(&HOSTS);
        self.venue.until(line, |venue| {
            if has_effect(venue.witness.log()) {
                return Ok(());
            }
            let said = venue.hosts.site.rialto(host, &format!("market {line}"));
            venue.pass(1_000)?;
            Err(said?.into())
        })
    }

    pub(super) fn halt(&mut self) -> Result<(), Failure> {
        self.command("halt --symbol ACME --reason T1", |log| log.halts == 1)?;
        self.command("halt", |log| log.halts == 2)?;
        let orders = self.venue.witness.log().facts.orders.len();
        self.hand_over()?;
        self.command("resume", |log| log.halts == 1)?;
        if self.venue.witness.log().facts.orders.len() > orders {
            return Err("a halted share has taken orders".into());
        }
        self.command("resume --symbol ACME --auction-ms 2000", |log| log.halts == 0)
    }

    pub(super) fn outage(&mut self) -> Result<(), Failure> {
        self.kill_all()?;
        self.venue.pass(OUTAGE_S * 1_000 + 1_000)?;
        self.await_alert(HOSTS[0])?;
        let log = self.venue.witness.log();
        let (before, has_orders) =
            (log.reopenings, log.facts.orders.values().any(|it| it.leaves > 0));
        let is_due = has_orders && log.phase == Some(Phase::Continuous);
        HOSTS.into_iter().try_for_each(|host| self.venue.hosts.start(host))?;
        self.venue.wait("an auction begins", |it| !is_due || it.witness.log().reopenings > before)
    }

    /// All sessions of a run have one date, so each action is a late one, of a date of its own.
    pub(super) fn take_actions(&mut self) -> Result<(), Failure> {
        let before = self.venue.witness.log().actions.len();
        for (count, action) in (before..).zip(["dividend ACME 0.01", "split ACME 1001:1000"]) {
            let date = Date::of(Nanos::from_secs((18_000 + count as u64) * 86_400));
            self.command(&format!("{action} --late --date {date}"), |log| {
                log.actions.len() > count
            })?;
        }
        self.hand_over()?;
        let days = self.venue.witness.log().days.len();
        self.command("day-end", |log| log.days[days - 1].ended.is_some())?;
        self.command("day-start", |log| log.days.len() > days)?;
        self.venue.wait("each action is carried out once", |venue| {
            venue.witness.log().actions.values().all(|times| *times == 1)
        })
    }
}
