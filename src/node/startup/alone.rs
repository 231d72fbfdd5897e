//! The parts of a start that only a node without a cluster has: it commits its whole log, begins a
//! new term, and after a loss a new session.

use rialto_event_store::{
    Control, ControlFile, HotPlace, Journal, JournalOptions, StoreError, Writer,
};
use rialto_protocol::types::command::{CommandHeader, TermStart};
use rialto_protocol::types::{Line, Position, SessionId};
use rialto_restart::RestartError;
use zerocopy::FromZeros as _;

use crate::NodeError;
use crate::administration::exchange;
use crate::startup::boot::{Finished, KeptEvents, Market, Occasion, Opened, Restored, Starting};
use crate::startup::booted::{Alone, SequencingMode};
use crate::startup::command_log::{OnLoss, OpenedCommands, open_commands};
use crate::startup::days::{day_after_loss, used_by_now};
use crate::startup::first_commands::{feed_decimals, holds_a_day, term_grace_ms};
use crate::startup::logs::open_log;
use crate::startup::time_jump;

/// A lone node during its start.
pub(crate) struct StartingAlone {
    /// Declared before `log`, because its thread reads the log.
    journal: Option<Journal>,
    log: Writer,
}

impl Starting for StartingAlone {
    fn open(
        occasion: Occasion<'_>,
        control: &mut ControlFile,
    ) -> Result<(Self, Opened), NodeError> {
        let Occasion { config, new_incarnation, has_market, .. } = occasion;
        let directory = config.logs().directory.clone();
        if control.state().is_some_and(|known| known.members_index > 0) {
            return Err(NodeError::ClusterGone { directory });
        }
        let on_loss = OnLoss::at_start(new_incarnation);
        let OpenedCommands { mut log, recovered, verdict } =
            open_commands(config, control, on_loss, |options| open_log(config, options))
                .map_err(NodeError::without_peers)?;
        // Without a cluster, appended commands are committed.
        let end = recovered.chain;
        log.commit(end.end);

        let is_empty = recovered.frames == 0;
        if !is_empty && !holds_a_day(&mut log.reader())? {
            return Err(RestartError::MarketIncomplete { directory }.into());
        }
        if has_market && !is_empty {
            return Err(NodeError::MarketNotWanted { directory });
        }
        if !has_market && is_empty {
            return Err(NodeError::MarketWanted { directory });
        }

        // A loss counts until the trading day continues under a new session id, even if starts fail
        // in between.
        let was = control.state().copied().unwrap_or_default();
        let cut = !is_empty && (was.cut || !verdict.is_whole);
        let term = was.term.max(end.term) + 1;
        let mut state = Control { term, node: config.node().id, cut, ..was };
        if new_incarnation {
            state.incarnation += 1;
            state.durable = Position::FIRST;
            state.durable_sequence = 1;
        }
        let has_snapshot = verdict.landmarks.is_some_and(|it| it.commands.end <= end.end);
        let events = if !cut && !is_empty {
            KeptEvents::All
        } else if has_snapshot && !new_incarnation {
            KeptEvents::UpTo(end.index)
        } else {
            KeptEvents::OnlyIfNeeded(end.index)
        };
        Ok((Self { journal: None, log }, Opened { verdict, is_empty, state, events }))
    }

    fn writer(&self) -> &Writer {
        &self.log
    }

    fn use_hot_segments(&mut self, place: &HotPlace) -> Result<(), StoreError> {
        self.log.use_hot_segments(place)
    }

    fn open_journal(&mut self, options: JournalOptions) -> Result<&Journal, StoreError> {
        Ok(self.journal.insert(Journal::open(&mut self.log, options)?))
    }

    fn finish(self, occasion: Occasion<'_>, parts: Restored<'_>) -> Result<Finished, NodeError> {
        let Occasion { config, now, .. } = occasion;
        let last_time = self.log.chain().time;
        let engine = parts.derived.engine.engine();
        time_jump::check(config, engine, (last_time, now), time_jump::CONFIRM)?;

        let Control { term, node, cut, .. } = parts.control.state();
        let mut proposals = Proposals::default();
        if cut {
            proposals = after_loss(occasion, &parts)?;
        } else if let Some(Market { commands, session }) = parts.market {
            proposals = Proposals { commands, day: Some(session) };
        }
        let start = TermStart {
            header: CommandHeader::internal::<TermStart>(now),
            term,
            node,
            term_grace_ms: term_grace_ms(config),
            ..TermStart::new_zeroed()
        }
        .with_feed(feed_decimals(config))
        .with_reopening_ms(config.outage().reopening_ms(now.since(last_time)));
        let alone = Alone {
            journal: self.journal,
            log: self.log,
            durability_switch: parts.durability_switch,
            start,
            proposals: proposals.commands,
            day: proposals.day,
        };
        let sequencing = SequencingMode::Alone(Box::new(alone));
        Ok(Finished { sequencing, blocks: None, session: proposals.day })
    }
}

/// The commands that the sequencer proposes after the start of its term.
#[derive(Debug, Default)]
struct Proposals {
    commands: Vec<Line>,
    /// The session of the trading day that starts with them, if any.
    day: Option<SessionId>,
}

/// If commits may be lost, the day continues under a new session id and generation.
fn after_loss(occasion: Occasion<'_>, parts: &Restored<'_>) -> Result<Proposals, NodeError> {
    let Occasion { config, new_incarnation, now, .. } = occasion;
    let engine = parts.derived.engine.engine();
    let mut used = parts.control.state().session;
    // A control file that is new, or comes from a backup, knows nothing of the lost days.
    if new_incarnation || used == SessionId::BLANK {
        used = used.max(used_by_now(engine, now));
        parts.control.update(|state| Control { session: used, ..state })?;
    }
    let (day_start, day) = day_after_loss(engine, used, now).unzip();
    let identity = exchange::after_loss(config, engine, now)?.map(|(_, logged)| logged);
    Ok(Proposals { commands: [identity, day_start].into_iter().flatten().flatten().collect(), day })
}
