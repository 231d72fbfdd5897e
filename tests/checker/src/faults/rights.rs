//! Operators take rights away, repeat payments and replace the cluster key.

use rialto_client::ClientError;
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::soup::LoginReject;

use crate::Failure;
use crate::clients::rest::Key;
use crate::clients::{Shared, fix, ouch};
use crate::hosts::HOSTS;
use crate::market::{
    BURSTER, COPY, FIX, FIX_RUNAWAY, OPERATOR, OUCH, OUCH_RUNAWAY, PARKER, QUICKFIX, REPLAYER,
    SPARE, UFO,
};
use crate::records::{Hold, Payment, Revocation, Transfer, now};
use crate::rules::IN_FLIGHT_MS;
use crate::run::Run;

/// Revocations that are tried again after each fault.
const REMEMBERED: usize = 3;

#[derive(Clone, Debug)]
pub(crate) enum Revoked {
    Key(Key),
    /// A secret of the spare port.
    Secret(String),
}

impl Revoked {
    /// Tries it everywhere, and records the answers that are clear. Fails unless all refuse it.
    fn attempt(&self, shared: &Shared, record: usize) -> Result<(), Failure> {
        let mut is_refused = true;
        let mut attempt = |place: String, works: &dyn Fn() -> Option<bool>| {
            let (tried, works) = (now(), works());
            is_refused &= works == Some(false);
            shared.records().revocations[record].attempts.extend(works.map(|w| (place, tried, w)));
        };
        match self {
            Self::Key(key) => HOSTS.into_iter().for_each(|host| {
                attempt(format!("host {host}"), &|| {
                    let (status, answer) = key.call(Some(host), ("GET", "/v1/account", ""), 10);
                    (status == 200 || answer["code"] == "UNKNOWN_KEY").then_some(status == 200)
                });
            }),
            Self::Secret(old) => {
                attempt("OUCH".to_owned(), &|| match ouch::log_in(
                    SPARE.port,
                    old,
                    SessionId::BLANK,
                    0,
                ) {
                    Ok(_) => Some(true),
                    Err(ClientError::Refused(LoginReject::NotAuthorized)) => Some(false),
                    Err(_) => None,
                });
                attempt("FIX".to_owned(), &|| Some(fix::accepts(SPARE, old)));
            }
        }
        if is_refused { Ok(()) } else { Err("it is not refused everywhere".into()) }
    }
}

impl Run {
    /// Records a revocation that was just made, and tries it until it holds everywhere.
    fn revoked(&mut self, what: &'static str, revoked: Revoked) -> Result<(), Failure> {
        let (shared, record) = (&self.shared, self.revoked.len());
        shared.records().revocations.push(Revocation { what, at: now(), attempts: Vec::new() });
        self.venue.until("the revocation holds", |_| revoked.attempt(shared, record))?;
        self.revoked.push((record, revoked));
        Ok(())
    }

    /// A failover or a new host must not bring a key back. Secrets are left out, because the
    /// exchange slows down an address after failed logins, and all clients have the same one.
    pub(super) fn try_revoked(&self) {
        let keys = self.revoked.iter().filter(|(_, revoked)| matches!(revoked, Revoked::Key(_)));
        for (record, revoked) in keys.rev().take(REMEMBERED) {
            let _recorded = revoked.attempt(&self.shared, *record);
        }
    }

    pub(super) fn revoke_key(&mut self) -> Result<(), Failure> {
        let (maker, revoker) = (self.random.pick(&HOSTS), self.random.pick(&HOSTS));
        let line = format!("api key --account {} --scope trade", SPARE.account);
        let key = Key::parse(&self.venue.insist(maker, &line)?)?;
        self.venue.until("the key works", |_| HOSTS.into_iter().try_for_each(|h| key.works(h)))?;
        self.venue.insist(revoker, &format!("api key revoke {}", key.id))?;
        self.revoked("API key", Revoked::Key(key))
    }

    pub(super) fn revoke_secret(&mut self) -> Result<(), Failure> {
        let (old, host) = (self.shared.secret(SPARE.port), self.random.pick(&HOSTS));
        self.venue.wait("the secret works", |_| fix::accepts(SPARE, &old))?;
        self.replace_secret(host, SPARE.port)?;
        let new = self.shared.secret(SPARE.port);
        self.revoked("secret", Revoked::Secret(old.clone()))?;
        // The gateway refuses by silence, which proves nothing unless it takes the new secret.
        self.venue.wait("the new secret works", |_| fix::accepts(SPARE, &new))?;
        let _recorded = Revoked::Secret(old).attempt(&self.shared, self.revoked.len() - 1);
        Ok(())
    }

    /// Carries out an action of the desk that needs no second person.
    fn act(&mut self, line: &str) -> Result<(), Failure> {
        let (shared, host) = (&self.shared, self.random.pick(&HOSTS));
        self.venue.until("the desk has acted", |_| {
            let case = shared.desk(host, 1, &format!("{line} --reason check"))?;
            if case["state"] == "done" { Ok(()) } else { Err(case.to_string().into()) }
        })
    }

    pub(super) fn suspend(&mut self) -> Result<(), Failure> {
        let account = self.random.pick(&[OUCH, FIX]).account;
        self.venue.poll()?;
        let asked = self.venue.witness.log().end;
        self.act(&format!("suspend {account}"))?;
        // Neither of these owns the suspension.
        let host = self.random.pick(&HOSTS);
        self.venue.insist(host, "market apply --market /etc/rialto/market.toml")?;
        self.hand_over()?;
        let (shared, since) = (&self.shared, now());
        self.venue.wait("an order of the account is rejected", |_| {
            let records = shared.records();
            if account == OUCH.account {
                let mut heard =
                    records.ouch.heard.iter().rev().take_while(|heard| heard.at > since);
                heard.any(|heard| heard.message.is_some_and(|wire| wire.kind == 'J'))
            } else {
                let heard = records.fix[FIX.port].heard.iter().rev();
                heard.take_while(|heard| heard.at > since).any(|heard| heard.get(150) == "8")
            }
        })?;
        self.venue.poll()?;
        let between = (asked, self.venue.witness.log().end);
        self.shared.records().holds.push(Hold { at: now(), account, between });
        self.act(&format!("reinstate {account}"))
    }

    /// The usual clients of FIX and REST go on sending during the stop.
    pub(super) fn stop_firms(&mut self) -> Result<(), Failure> {
        let firms = [OUCH_RUNAWAY.firm, FIX_RUNAWAY.firm];
        for firm in firms {
            self.act(&format!("stop-firm {firm}"))?;
        }
        let stopped = now();
        let shared = &self.shared;
        self.venue.until("a program has flooded OUCH", |_| ouch::run_away(shared))?;
        let mut runaway =
            self.venue.until("a program has flooded FIX", |_| fix::Runaway::flood(shared))?;
        self.venue.pass(IN_FLIGHT_MS + 500)?;
        shared.records().stops.push(stopped..now());
        for firm in firms {
            self.act(&format!("start-firm {firm}"))?;
        }
        self.venue.until("the flood of FIX is resent", |_| runaway.resend(&self.shared))
    }

    pub(super) fn repeat_transfer(&mut self) -> Result<(), Failure> {
        // The desk's references are higher. A repetition is refused once its event is retired.
        let paid = self.venue.witness.log().transfers.keys().copied();
        let paid: Vec<_> = paid.collect();
        let new = (1..u64::MAX).find(|reference| !paid.contains(reference)).unwrap_or_default();
        let deposit =
            |reference| format!("market deposit {} 1.00 USD --reference {reference}", FIX.account);
        self.venue.insist(self.random.pick(&HOSTS), &deposit(new))?;
        let transfer = Transfer { at: now(), reference: new, outcome: Payment::Confirmed };
        self.shared.records().transfers.push(transfer);
        let earlier = [paid.first(), paid.iter().find(|old| **old > new), paid.last()];
        for reference in earlier.into_iter().flatten().chain([&new]) {
            let _judged_by_the_log =
                self.shared.site.rialto(self.random.pick(&HOSTS), &deposit(*reference));
        }
        Ok(())
    }

    fn replace_secret(&mut self, host: u32, port: &str) -> Result<(), Failure> {
        self.shared.learn_secrets(&self.venue.insist(host, &format!("market secret {port}"))?);
        Ok(())
    }

    pub(super) fn rotate_key(&mut self) -> Result<(), Failure> {
        let host = self.random.pick(&HOSTS);
        let ring = self.venue.insist(host, "key list")?;
        let is_id = |word: &&str| word.len() == 8 && word.chars().all(|c| c.is_ascii_hexdigit());
        let old = ring
            .lines()
            .filter(|line| !line.contains("retired"))
            .find_map(|line| line.split(' ').find(is_id))
            .ok_or("key list has printed no key")?;
        self.venue.insist(host, "key add")?;
        self.venue.insist(self.random.pick(&HOSTS), "key use")?;
        self.await_trading()?;
        for port in [
            OUCH.port,
            UFO.port,
            FIX.port,
            QUICKFIX.port,
            COPY.port,
            SPARE.port,
            PARKER.port,
            BURSTER.port,
            OUCH_RUNAWAY.port,
            FIX_RUNAWAY.port,
            REPLAYER,
            OPERATOR,
        ] {
            self.replace_secret(host, port)?;
        }
        self.venue.insist(self.random.pick(&HOSTS), &format!("key retire {old}")).map(drop)
    }
}
