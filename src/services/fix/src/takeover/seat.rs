//! A session's part in takeovers: it stands by, claims its mark at a Logon, and gives it up.
//!
//! A gateway that has lost a mark starts again, so nothing of its tenure can reach the exchange or
//! the broker later.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fs, io};

use ironfix_core::message::MsgType;
use rialto_runtime::sync::lock;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::keeper::Host;
use super::mark::{Mark, Notice, Point, Token};
use super::tenure::{Claim, Contents, IntactJournal, Opening, Tenure};
use crate::Failure;
use crate::counters::COUNTS;
use crate::execution_reports::backfill;
use crate::journal::NextOut;
use crate::log_follower::{Exit, MarketState, Staleness};
use crate::protocol::{Numbered, is_resent};
use crate::session::{Session, now};

/// How long a Logon waits for its claim.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(5);
const CLAIM_POLL: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub(crate) struct Seat {
    pub(crate) host: Arc<Host>,
    /// Has the token of the journal beside it, and the page cache in which that was written.
    token_file: PathBuf,
    /// The id of the present page cache.
    cache_id: String,
    /// It is taken after the market state and before the journal: see the
    /// [lock order](crate::session).
    pub(super) state: Mutex<SeatState>,
    /// Whether the mark is this gateway's, and the journal is ready.
    is_open: AtomicBool,
    /// Whether another gateway may serve the session by now.
    is_deposed: AtomicBool,
    /// Whether the session has no mark, because it has never logged on.
    pub(super) is_unmarked: AtomicBool,
}

#[derive(Debug, Default)]
pub(super) struct SeatState {
    /// The mark that the log has.
    pub(super) row: Option<MarkRow>,
    pub(super) tenure: Option<(Tenure, Opening)>,
    /// See [`Claim::journal`].
    pub(super) journal: Option<IntactJournal>,
    /// The generation at startup.
    pub(super) generation: GenerationRow,
    /// The event after which the reports began at startup.
    pub(super) start: u64,
    /// Events before this one were retired unread.
    pub(super) retired: u64,
}

#[derive(Debug)]
pub(super) struct MarkRow {
    pub(super) version: u64,
    pub(super) mark: Mark,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GenerationRow {
    pub(super) version: u64,
    pub(super) number: u64,
}

impl Seat {
    pub(crate) fn new(host: Arc<Host>, token_file: PathBuf, cache_id: String) -> Self {
        Self {
            host,
            token_file,
            cache_id,
            state: Mutex::default(),
            is_open: AtomicBool::new(false),
            is_deposed: AtomicBool::new(false),
            is_unmarked: AtomicBool::new(false),
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.is_open.load(Ordering::Acquire)
    }

    /// Whether the session goes on from this host's journal, wherever the log's reader is.
    pub(super) fn has_own_journal(&self) -> bool {
        self.is_open() || matches!(lock(&self.state).tenure, Some((_, Opening::Continued)))
    }

    pub(crate) fn is_deposed(&self) -> bool {
        self.is_deposed.load(Ordering::Acquire)
    }

    /// Whether this host may serve brokers.
    pub(crate) fn leads(&self) -> bool {
        self.host.leads() && !self.is_deposed()
    }

    /// Whether a venue's gateway has written the journal. Otherwise it is a separate gateway's.
    pub(crate) fn has_token(&self) -> bool {
        self.token_file.exists()
    }

    /// The journal's token, unless a reboot or a new mount may have lost its last records.
    pub(super) fn read_token(&self) -> Option<Token> {
        let text = fs::read_to_string(&self.token_file).ok()?;
        let mut words = text.split_whitespace();
        let owner = words.next()?.parse().ok()?;
        let resets = words.next()?.parse().ok()?;
        (words.next()? == self.cache_id).then_some(Token { owner, resets })
    }

    /// `None` says that the journal cannot continue its session.
    pub(crate) fn write_token(&self, token: Option<Token>) -> io::Result<()> {
        let text =
            token.map(|Token { owner, resets }| format!("{owner} {resets} {}\n", self.cache_id));
        fs::write(&self.token_file, text.unwrap_or_default())
    }

    fn with<T>(&self, action: impl FnOnce(&mut Tenure) -> T) -> Option<T> {
        lock(&self.state).tenure.as_mut().map(|(tenure, _)| action(tenure))
    }

    /// Whether the journaled messages may leave. If not, a mark is on its way.
    pub(crate) fn may_send(&self) -> bool {
        let may_send = self.with(|tenure| tenure.may_send()) == Some(true);
        if !may_send {
            self.host.wake_keeper();
        }
        may_send
    }

    pub(crate) fn awaits_position(&self) -> bool {
        self.with(|tenure| tenure.awaits_position()) == Some(true)
    }

    /// Whether the broker must reset because the exchange has lost history.
    pub(crate) fn owes_reset_for_generation(&self) -> bool {
        self.with(|tenure| tenure.mark().is_reset_owed && tenure.mark().generation > 0)
            == Some(true)
    }

    pub(crate) fn on_logon(&self, number: u64) {
        self.with(|tenure| tenure.on_logon(number));
    }

    /// See [`Tenure::on_request`].
    pub(crate) fn on_request(&self, number: u64) -> bool {
        self.with(|tenure| tenure.on_request(number)) != Some(false)
    }

    pub(crate) fn on_journaled(&self, end: Point, messages: &[Numbered]) {
        let has_report = messages.iter().any(|message| is_resent(message.msg_type.as_str()));
        let has_notice = messages.iter().any(|message| message.msg_type == MsgType::News);
        self.with(|tenure| tenure.on_journaled(end, Contents { has_report, has_notice }));
    }

    /// See [`Tenure::begin_probe`]. The journal ends at `end`.
    pub(crate) fn begin_probe(&self, end: Point) -> bool {
        self.on_journaled(end, &[]);
        self.with(Tenure::begin_probe) == Some(true)
    }

    pub(crate) fn acknowledge(&self) {
        self.with(Tenure::acknowledge);
    }

    /// Events before this one were retired unread.
    pub(crate) fn on_retired(&self, event: u64) {
        lock(&self.state).retired = event;
    }

    /// The log shows that this node leads. Another leader's gateway may claim the mark at any time,
    /// so no report of a later event may leave.
    pub(crate) fn on_term(&self, leader: u32) {
        if leader != self.host.id && lock(&self.state).tenure.is_some() {
            self.depose();
        }
    }

    /// The log has this generation in a row with this version.
    pub(crate) fn on_generation(&self, generation: u64, version: u64) {
        let known = lock(&self.state).generation;
        if version > known.version && generation != known.number {
            self.is_deposed.store(true, Ordering::Release);
            self.host.exit(Exit::Restart("the exchange has a new generation"));
        }
    }

    /// The session's mark needs events that this gateway has passed.
    pub(crate) fn read_again(&self) {
        if !self.is_deposed.swap(true, Ordering::AcqRel) {
            self.host.exit(Exit::Restart("a session needs earlier events"));
        }
    }

    fn depose(&self) {
        self.is_deposed.store(true, Ordering::Release);
        self.host.exit(Exit::Restart("another host leads"));
    }

    /// The journal has failed. A restart, or another host, continues the session without it.
    pub(crate) fn fail(&self, error: &io::Error) {
        let why = format!("{error}; the gateway stops, so that its sessions can be taken over");
        let path = self.token_file.with_extension("journal");
        self.host.exit(Failure::File { path, why }.into());
    }
}

impl Session {
    /// Whether this is a venue's session that this gateway does not serve.
    pub(crate) fn stands_by(&self) -> bool {
        self.seat.as_ref().is_some_and(|seat| !seat.is_open())
    }

    /// Whether this is a venue's session that has never logged on.
    pub(crate) fn is_unmarked(&self) -> bool {
        self.seat.as_ref().is_some_and(|seat| seat.is_unmarked.load(Ordering::Relaxed))
    }

    /// The log has this mark of the session.
    pub(crate) fn on_mark(&self, seat: &Seat, version: u64, mark: Mark) {
        let mut state = lock(&seat.state);
        if self.is_removed() || state.row.as_ref().is_some_and(|row| row.version >= version) {
            return;
        }
        // A claim that lost against another write is made again.
        let lost = state.tenure.take_if(|(tenure, _)| !tenure.on_stored(&mark));
        if lost.is_some_and(|(tenure, _)| tenure.is_owner()) {
            seat.depose();
        } else if state.tenure.is_none() && !seat.is_deposed() {
            let reported_event = mark.acknowledged().reported_event;
            let mut session_state = self.lock_state();
            if mark.generation != state.generation.number {
                // The reports since `start` stay.
            } else if session_state.has_dropped_after(reported_event) {
                seat.read_again();
            } else {
                session_state.drop_through(reported_event);
            }
        } else {
            self.lock_state().acknowledge(mark.acknowledged().reported_event);
        }
        seat.is_unmarked.store(false, Ordering::Relaxed);
        state.row = Some(MarkRow { version, mark });
    }

    /// A trading day begins with this event.
    pub(crate) fn begin_marked_day(&self, seat: &Seat, event: u64) {
        let mut state = self.lock_state();
        if seat.is_unmarked.load(Ordering::Relaxed) {
            state.stand_by(event);
        }
        let since = state.progress().reported_event;
        state.begin_day(event);
        let has_passed = state.progress().reported_event > since;
        drop(state);
        if has_passed && seat.is_open() {
            seat.with(|tenure| tenure.pass_to(since, event));
        }
    }

    /// Makes the session this gateway's, before a Logon is answered.
    pub(crate) async fn claim(&self, seat: &Seat) -> Result<(), String> {
        let mut started = Instant::now();
        while !seat.is_open() {
            self.log_follower().poll();
            if self.log_follower().lock().reports.saved.lacks_orders(self) {
                let main = Arc::clone(self.log_follower());
                let index = self.index;
                spawn_blocking(move || backfill(&main, index))
                    .await
                    .map_err(|it| it.to_string())?;
                started = Instant::now();
            }
            let opened = self.advance_claim(seat, &mut self.log_follower().lock());
            opened.inspect_err(|error| seat.fail(error)).map_err(|error| error.to_string())?;
            if seat.is_open() {
                break;
            } else if !seat.leads() {
                return Err("this host does not lead".to_owned());
            } else if started.elapsed() > CLAIM_TIMEOUT {
                return Err("the session's mark could not be written within 5 s".to_owned());
            }
            sleep(CLAIM_POLL).await;
        }
        seat.with(Tenure::on_connection);
        Ok(())
    }

    fn advance_claim(&self, seat: &Seat, market: &mut MarketState) -> io::Result<()> {
        let mut state = lock(&seat.state);
        let SeatState { row, tenure, journal, generation, start, .. } = &mut *state;
        let is_leader = market.is_replaying()
            || market.reports.saved.log.leader.is_none_or(|leader| leader == seat.host.id);
        match tenure {
            _ if !seat.leads() || !is_leader => {}
            None if market.reports.saved.lacks_orders(self) => {}
            None => {
                let start = match row {
                    Some(_) => *start,
                    None if self.access.is_order_entry() => market.reports.saved.log.sequence,
                    None => market.day_start(),
                };
                let row = row.as_ref().map(|row| &row.mark);
                // The clock may be behind that of the last owner.
                let owner = now().0.max(row.map_or(0, |mark| mark.token.owner + 1));
                let claim =
                    Claim { owner, generation: generation.number, journal: *journal, start };
                let (claimed, opening) = Tenure::claim(row, claim);
                // A whole journal says what the broker has. Otherwise only the log's end can.
                let may_be_behind = opening == Opening::Continued && market.has_last_day();
                if market.staleness().is_some_and(|why| why != Staleness::Behind || !may_be_behind)
                {
                    return Ok(());
                }
                market.reports.attend(self);
                *tenure = Some((claimed, opening));
                seat.is_unmarked.store(false, Ordering::Relaxed);
                seat.host.wake_keeper();
            }
            Some((tenure, opening)) if tenure.is_owner() => {
                self.open(tenure, *opening, market)?;
                // Last, so that a crash leaves no token beside the journal of an earlier tenure.
                seat.write_token(Some(tenure.mark().token))?;
                self.announce(&mut state)?;
                seat.is_open.store(true, Ordering::Release);
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Prepares the journal and the queue of reports, once the log has the claim.
    fn open(&self, tenure: &Tenure, opening: Opening, market: &MarketState) -> io::Result<()> {
        let comp_id = &self.settings.comp_id;
        let mut point = tenure.now();
        if tenure.awaits_position() {
            point.reported_event = tenure.mark().acknowledged().reported_event;
        }
        self.lock_state().resume_at(point.progress());
        if opening == Opening::Continued {
            self.recall_answers()?;
            return self.journal.begin_day(market.day_start()).map(drop);
        }
        let mut poss_resend_through = 0;
        if opening == Opening::TakenOver {
            // Earlier owners have reported nothing after the claim.
            poss_resend_through = market.reports.saved.log.sequence;
            COUNTS.takeovers.add(1);
            tracing::info!("{comp_id}: taking the session over, from MsgSeqNum {}", point.next);
        }
        let next_out = NextOut { seq_num: point.next, is_reset_owed: tenure.mark().is_reset_owed };
        self.journal.begin_anew(next_out, market.day_start(), poss_resend_through)
    }

    /// Has the journal keep the notice that the broker must get, if there is one.
    fn announce(&self, state: &mut SeatState) -> io::Result<()> {
        let Some((tenure, _)) = state.tenure.as_mut().filter(|(t, _)| !t.awaits_position()) else {
            return Ok(());
        };
        if tenure.now().reported_event + 1 < std::mem::take(&mut state.retired) {
            tenure.add_notice(Notice::Missing);
        }
        let Some(notice) = tenure.mark().notice else { return Ok(()) };
        self.journal.add_notice(notice.text()).map_err(|why| io::Error::other(why.to_string()))
    }

    /// See [`Tenure::set_position`]. Returns the next inbound `MsgSeqNum`.
    pub(crate) fn set_broker_position(&self, seat: &Seat, expected: u64) -> io::Result<u64> {
        let mut state = lock(&seat.state);
        let point = state.owned()?.set_position(expected);
        self.lock_state().resume_at(point.progress());
        self.announce(&mut state)?;
        Ok(point.answered_seq_num + 1)
    }

    /// See [`Tenure::reset`]. The journal's reset must follow: until the log has the new token, a
    /// restart does not trust the journal.
    pub(crate) fn reset_mark(&self, seat: &Seat) -> io::Result<()> {
        let mut state = lock(&seat.state);
        let tenure = state.owned()?;
        tenure.reset();
        seat.write_token(Some(tenure.mark().token))?;
        self.announce(&mut state)
    }

    /// The mark to write now, with the version that it must replace.
    pub(super) fn due_mark(&self, seat: &Seat, is_hurried: bool) -> Option<(Option<u64>, Mark)> {
        let mut state = lock(&seat.state);
        let version = state.row.as_ref().map(|row| row.version);
        if let Some((tenure, _)) = &mut state.tenure {
            return tenure.due(Instant::now(), is_hurried).map(|mark| (version, mark.clone()));
        }
        // The leader also moves an absent broker's mark past the days that had no report for it.
        let MarkRow { mark, .. } = state.row.as_ref().filter(|_| seat.leads())?;
        let reported_event = mark.acknowledged().reported_event;
        let passed = self.journal.progress().reported_event;
        let is_complete =
            mark.generation == state.generation.number && reported_event + 1 >= state.retired;
        (is_complete && reported_event < passed).then(|| {
            let mut mark = mark.clone();
            mark.pass_to(reported_event, passed);
            (version, mark)
        })
    }
}

impl SeatState {
    fn owned(&mut self) -> io::Result<&mut Tenure> {
        let tenure = self.tenure.as_mut().map(|(tenure, _)| tenure);
        tenure.ok_or_else(|| io::Error::other("another host has taken the session over"))
    }

    /// Whether a successor would learn nothing from a further mark.
    pub(super) fn is_stored(&self) -> bool {
        self.tenure.as_ref().is_none_or(|(tenure, _)| !tenure.is_owner() || tenure.is_stored())
    }
}
