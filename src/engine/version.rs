//! The version of the engine's rules. A command may give other events under another version, so
//! every node must switch at the same command, whichever program it runs.
//!
//! A program knows all versions up to [`VERSION_MAX`]. The active version is part of the state: an
//! empty log has version 1, and [`ActivateVersion`] raises it. A node that begins a log activates
//! the newest version with its first commands. For an existing log an operator does it with `rialto
//! cluster activate`; the leader of a cluster proposes the command once all members have reported
//! that they know the version. A program stops at a version that it does not know.
//!
//! To add a version, raise `VERSION_MAX`, add a predicate to `types::Rules` for each rule that
//! differs, and keep the behaviour of earlier versions, because old logs are replayed. Commands
//! that a version introduces are refused while an earlier one is active.
//!
//! `docs/operating/upgrading.md` describes the steps of an upgrade.

use rialto_protocol::types::command::ActivateVersion;
use rialto_protocol::types::event::{EventHeader, VersionActivated};
use rialto_protocol::types::{InstrumentId, Rules};

use crate::administration::definitions::{feed_state, trading_action};
use crate::events::{EventSink, Route};
use crate::{CommandError, Engine};

/// The highest version that this program knows.
pub const VERSION_MAX: u32 = 9;

impl Engine {
    /// The active version of the engine's rules.
    #[must_use]
    pub const fn version(&self) -> u32 {
        self.manager.rules.version()
    }

    /// Takes over the decimals that a leader states for its feed. A leader that states none, such
    /// as a restore, changes nothing.
    pub(crate) fn learn_feed(&mut self, decimals: Option<u8>) {
        if decimals.is_some() && self.manager.rules.feed_bounds_prices() {
            self.manager.set_feed_decimals(decimals);
        }
    }

    /// Switches to a later version. A command for an earlier or the active version, and any from a
    /// participant, is ignored.
    ///
    /// The feed gets the trading states that differ under the new rules. Otherwise an auction that
    /// is collecting orders now would end without a message, because its state would not change.
    pub(super) fn activate_version(
        &mut self,
        c: &ActivateVersion,
        out: &mut dyn EventSink,
    ) -> Result<(), CommandError> {
        if !c.header.port.is_none() || c.version <= self.version() {
            self.counters.not_allowed += 1;
            return Ok(());
        }
        if c.version > VERSION_MAX {
            let sequence = self.sequence;
            let version = c.version;
            return Err(CommandError::UnknownVersion { sequence, version, knows: VERSION_MAX });
        }
        let rules = Rules::of(c.version);
        let before = std::mem::replace(&mut self.manager.rules, rules);
        if rules.has_safeguards() && !before.has_safeguards() {
            self.manager.begin_controls();
        }
        if rules.stops_persist() && !before.stops_persist() {
            self.fix_stop_limits();
        }
        self.learn_feed(c.feed());
        for number in 1..=self.manager.instruments.len() {
            self.start_band(InstrumentId(u16::try_from(number).expect("ids are u16")));
            let row = self.manager.instruments.get(number).expect("numbers are dense");
            let state_before = feed_state(row.trading.phase, before).byte();
            let event = trading_action(row, rules, [b' '; 4], 0);
            if self.day.is_some() && event.state != state_before {
                self.emit(Route::FEED, &event, out);
            }
        }
        self.emit(Route::NONE, &version_activated(c.version), out);
        if rules.stops_have_protection() && !before.stops_have_protection() {
            self.protect_stops(out);
        }
        Ok(())
    }
}

pub(super) fn version_activated(version: u32) -> VersionActivated {
    let header = EventHeader::new::<VersionActivated>();
    VersionActivated { header, version, reserved: [0; 20] }
}
