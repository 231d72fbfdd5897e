//! Decides when a connection retransmits, and how much it may have in flight. Does no I/O:
//! `retransmit` makes the TCP engine follow these decisions.
//!
//! The engine alone would mend most losses by its timeout, and then send its whole buffer again: it
//! ignores selective acknowledgments (SACK), and each order resets its count of duplicate ACKs.
//!
//! | sign of a loss | response |
//! |---|---|
//! | a SACK block, or the third duplicate ACK | the gap is retransmitted at once |
//! | no ACK for two round trips and 1 ms | a tail loss probe (RFC 8985 7) |
//! | a duplicate SACK (RFC 2883) shows that nothing was lost | the loss is forgotten |
//!
//! A peer may delay its ACK of less than two full segments by 40 ms, so an early probe would double
//! every single answer. Unless it follows a burst, or a loss in the last minute, such a probe waits
//! for 50 ms. Only in that minute is there a congestion window, so it never delays a first burst.

use rialto_protocol::types::Nanos;
use smoltcp::time::{Duration, Instant};

use super::clock::{TIMEOUT_MAX, engine_time, real_time};
use crate::tcp::{Acknowledgment, Offer, is_before};

/// Added to two round trips before a probe, for a peer that is busy.
const PROBE_MARGIN: Nanos = Nanos::from_millis(1);
/// How long kernels delay an ACK, and the shortest time after which such an ACK is overdue.
const PEER_ACK_DELAY: Nanos = Nanos::from_millis(40);
const LATE_PROBE_MIN: Nanos = Nanos::from_millis(50);
/// Probes in a row, each after twice the time. Then the engine's timeout takes over.
const PROBES_MAX: u8 = 3;
/// How long a path counts as lossy after a loss.
const LOSSY_FOR: Nanos = Nanos::from_secs(60);
/// Duplicate ACKs that show a loss (RFC 5681 3.2).
const DUPLICATES: u8 = 3;
/// The longest gap, in segments, that is filled with one segment per round trip.
const SHORT_GAP: u32 = 3;
/// The smallest congestion window in segments, and the largest after many were lost in a row.
const WINDOW_MIN: u32 = 4;
const RESTART_WINDOW_MAX: u32 = 10;
/// Most SYN|ACKs in one handshake. A genuine peer that gets none repeats its request after a
/// second. A host whose address was forged gets no more than this.
pub(super) const SYN_ACKS_MAX: u8 = 2;

/// The sender's view of a connection. Arguments named `next` are the sequence number of the first
/// byte that was never sent.
#[derive(Debug, Default)]
pub(super) struct Recovery {
    /// How far the connection's clock was advanced, in the engine's time.
    ahead: Duration,
    /// When to probe, unless everything is acknowledged by then.
    pub(super) probe_at: Nanos,
    /// When the newest segment was sent.
    sent_at: Nanos,
    /// Sequence number of the oldest byte that is not acknowledged.
    pub(super) oldest: u32,
    /// Sequence number after the bytes received in order, not counting a FIN.
    pub(super) received: u32,
    round_trip_micros: u32,
    /// The window field of the peer's last segment.
    pub(super) window: u16,
    offer: Offer,
    syn_acks: u8,
    /// Whether a burst is not yet acknowledged or the path is lossy. Otherwise `detail` is unused,
    /// so that single answers do not need its cache lines.
    is_alert: bool,
    detail: Box<Detail>,
}

/// What is only needed in a burst or after a loss.
#[derive(Debug, Default)]
struct Detail {
    /// A byte whose ACK the peer will not delay, and when it was sent.
    timed: Option<(u32, Nanos)>,
    congestion: Option<Congestion>,
    /// Whether the engine was shown the congestion window since the peer's last segment.
    is_limited: bool,
    due: Option<Repeat>,
    /// The last retransmission and `next` at its time, until that is acknowledged.
    repeated: Option<(Repeat, u32)>,
    /// Losses before this sequence number have reduced the congestion window already.
    reduced_until: Option<u32>,
    undo: Option<Undo>,
    /// Since `oldest` last moved: duplicate ACKs, probes, and retransmissions of any cause.
    duplicates: u8,
    probes: u8,
    copies: u8,
    /// When `oldest` last moved.
    moved_at: Nanos,
}

/// The most bytes in flight on a lossy path, and until when.
#[derive(Clone, Copy, Debug)]
struct Congestion {
    window: u32,
    until: Nanos,
}

/// The state before `byte` was taken for lost. It returns if all copies arrive as duplicates.
#[derive(Clone, Copy, Debug)]
struct Undo {
    byte: u32,
    copies: u8,
    congestion: Option<Congestion>,
}

/// The retransmissions that the engine is capable of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Repeat {
    /// The oldest segment.
    Oldest,
    /// All segments from the oldest on, as the windows allow.
    All,
}

impl Recovery {
    /// Starts again for a peer whose SYN made `offer`.
    pub(super) fn reset(&mut self, offer: Offer) {
        (self.ahead, self.probe_at, self.offer) = (Duration::ZERO, Nanos::MAX, offer);
        (self.syn_acks, self.is_alert, *self.detail) = (0, false, Detail::default());
    }

    /// The engine's time for this connection.
    #[inline]
    pub(super) fn engine_time(&self, now: Nanos) -> Instant {
        engine_time(now) + self.ahead
    }

    /// The real time at which the connection's clock shows `instant`.
    #[inline]
    pub(super) fn real_time(&self, instant: Instant) -> Nanos {
        real_time(instant - self.ahead)
    }

    /// Advances the connection's clock beyond the engine's retransmission timeout.
    pub(super) fn expire(&mut self) {
        self.ahead += TIMEOUT_MAX;
    }

    /// Notes that a SYN|ACK was sent, which acknowledges `received`.
    pub(super) fn answered(&mut self, next: u32, received: u32, now: Nanos) {
        if self.syn_acks == 0 {
            (self.oldest, self.received, self.sent_at) = (next, received, now);
        }
        self.syn_acks = self.syn_acks.saturating_add(1);
    }

    /// Whether another SYN|ACK may be sent.
    pub(super) fn may_answer(&self) -> bool {
        self.syn_acks < SYN_ACKS_MAX
    }

    /// Notes that the peer has finished the handshake.
    pub(super) fn established(&mut self, now: Nanos) {
        self.round_trip_micros = micros(now.since(self.sent_at));
    }

    /// Whether a retransmission may be due or a congestion window may apply.
    pub(super) const fn is_alert(&self) -> bool {
        self.is_alert
    }

    /// Whether a retransmission waits for the connection's turn.
    #[inline]
    pub(super) fn is_due(&self) -> bool {
        self.is_alert && self.detail.due.is_some()
    }

    /// Notes that a segment was sent for the first time.
    #[inline]
    pub(super) fn sent(&mut self, next: u32, now: Nanos) {
        self.sent_at = now;
        if self.is_burst(next) {
            self.is_alert = true;
            // The ACK of the last segment may be delayed, but not that of the one before.
            let byte = next.wrapping_sub(self.segments(1) + 1);
            self.detail.timed.get_or_insert((byte, now));
        }
        // New answers must not put off the probe for a lost retransmission.
        if !self.is_alert || self.detail.copies == 0 {
            self.schedule(now);
        }
    }

    /// Notes that the engine has taken an acknowledgment of `bytes` more bytes.
    #[inline]
    pub(super) fn advanced(&mut self, bytes: u32, next: u32, now: Nanos) {
        self.oldest = self.oldest.wrapping_add(bytes);
        if self.is_alert {
            self.advanced_while_alert(bytes, next, now);
        }
        if is_before(self.oldest, next) {
            self.schedule(now);
        } else {
            self.probe_at = Nanos::MAX;
            // This ACK may have been delayed, so it can only lower the estimate.
            self.round_trip_micros = self.round_trip_micros.min(micros(now.since(self.sent_at)));
        }
    }

    fn advanced_while_alert(&mut self, bytes: u32, next: u32, now: Nanos) {
        let (oldest, segment, is_burst) = (self.oldest, self.segments(1), self.is_burst(next));
        let detail = &mut *self.detail;
        if let Some((_, at)) = detail.timed.take_if(|(byte, _)| is_before(*byte, oldest)) {
            // Rises at once and falls in steps, because too low an estimate wastes a slow line.
            let sample = micros(now.since(at));
            self.round_trip_micros = sample + self.round_trip_micros.saturating_sub(sample) / 2;
        }
        detail.repeated.take_if(|(_, until)| !is_before(oldest, *until));
        detail.reduced_until.take_if(|until| !is_before(oldest, *until));
        if is_burst && detail.probes > 0 && detail.repeated.is_some() {
            // The line may be so slow that this silence is the usual time between two ACKs.
            let silence = now.since(detail.moved_at.max(self.sent_at));
            self.round_trip_micros = self.round_trip_micros.max(micros(silence));
        }
        (detail.duplicates, detail.probes, detail.copies) = (0, 0, 0);
        (detail.due, detail.moved_at) = (None, now);
        // The gap has closed before anything was retransmitted.
        if let Some(undo) = detail.undo.take_if(|undo| undo.copies == 0) {
            detail.congestion = undo.congestion;
        }
        detail.congestion.take_if(|congestion| congestion.until <= now);
        if let Some(Congestion { window, .. }) = &mut detail.congestion {
            // One segment more for each window that arrives (RFC 5681 3.1).
            *window = window.saturating_add(segment.saturating_mul(bytes.min(*window)) / *window);
        }
        self.relax(next);
    }

    fn relax(&mut self, next: u32) {
        if self.oldest == next && self.detail.congestion.is_none() {
            (self.is_alert, *self.detail) = (false, Detail::default());
        }
    }

    /// Notes that a segment of the peer replaces the window that the engine was shown. Returns
    /// whether that was the congestion window.
    #[inline]
    pub(super) fn lift_limit(&mut self) -> bool {
        self.is_alert && std::mem::take(&mut self.detail.is_limited)
    }

    /// Looks for signs of a loss in an acknowledgment of `oldest`.
    pub(super) fn read(
        &mut self,
        ack: &Acknowledgment<'_>,
        is_duplicate: bool,
        next: u32,
        now: Nanos,
    ) {
        let (twice, held) = ack.selective();
        if let Some(twice) = twice {
            self.arrived_twice(twice);
            self.relax(next);
            // The line is busy with needless copies, and more would prolong that.
            if self.in_flight(next) > 0 {
                self.schedule(now);
            }
        }
        let held = held.filter(|&(_, end)| !is_before(next, end));
        if held.is_none() && (!is_duplicate || twice.is_some()) {
            return;
        }
        self.is_alert = true;
        self.detail.duplicates = self.detail.duplicates.saturating_add(is_duplicate.into());
        let is_first = self.detail.copies == 0;
        let gap = match (held, self.detail.repeated) {
            // Bytes have arrived that were sent after the last retransmission.
            (Some((start, end)), Some((_, until))) if is_before(until, end) => start,
            // While everything is sent again, a known gap says nothing new.
            (Some((start, _)), None | Some((Repeat::Oldest, _))) if is_first => start,
            _ if is_first && self.detail.duplicates >= DUPLICATES => self.oldest,
            _ => return,
        };
        if self.detail.due.is_none() {
            let is_short = gap.wrapping_sub(self.oldest) <= self.segments(SHORT_GAP);
            let repeat = if is_short { Repeat::Oldest } else { Repeat::All };
            self.lost(repeat, next, now);
            self.detail.due = Some(repeat);
        }
    }

    fn arrived_twice(&mut self, (start, end): (u32, u32)) {
        let detail = &mut *self.detail;
        let covers = |undo: &&mut Undo| !is_before(undo.byte, start) && is_before(undo.byte, end);
        let Some(undo) = detail.undo.as_mut().filter(covers) else { return };
        undo.copies = undo.copies.saturating_sub(1);
        if undo.copies == 0 {
            (detail.congestion, detail.undo) = (undo.congestion, None);
        }
    }

    /// Takes the oldest byte for lost, and reduces the congestion window.
    fn lost(&mut self, repeat: Repeat, next: u32, now: Nanos) {
        let Detail { congestion, copies, reduced_until, .. } = *self.detail;
        let before = congestion.map_or(u32::MAX, |congestion| congestion.window);
        let used = before.min(self.in_flight(next));
        let window = match repeat {
            // A few answers have not filled a queue.
            _ if !self.is_burst(next) => before,
            Repeat::Oldest if reduced_until.is_some() => before,
            // The factor of CUBIC (RFC 9438 4.6).
            Repeat::Oldest => used / 10 * 7,
            Repeat::All => (used / 2).min(self.segments(RESTART_WINDOW_MAX)),
        };
        let window = window.max(self.segments(WINDOW_MIN));
        let detail = &mut *self.detail;
        if reduced_until.is_none() {
            detail.reduced_until = Some(next);
            detail.undo = Some(Undo { byte: self.oldest, copies, congestion });
        }
        detail.congestion = Some(Congestion { window, until: now.after(LOSSY_FOR) });
        (detail.timed, detail.is_limited) = (None, false);
    }

    /// Handles the silence until `probe_at`. Returns whether a retransmission has become due.
    pub(super) fn probe(&mut self, next: u32, now: Nanos) -> bool {
        // A closed window is probed by the engine.
        if self.window == 0 || self.in_flight(next) == 0 || self.is_due() {
            return false;
        }
        let is_late = !std::mem::replace(&mut self.is_alert, true);
        // A retransmission has arrived, but not the segments that were sent before it.
        let lacks_more = self.detail.repeated.is_some() && self.detail.copies == 0;
        let repeat = if lacks_more && self.is_burst(next) { Repeat::All } else { Repeat::Oldest };
        if repeat == Repeat::All || is_late {
            self.lost(repeat, next, now);
        }
        self.detail.probes = if is_late { PROBES_MAX } else { self.detail.probes + 1 };
        self.detail.due = Some(repeat);
        true
    }

    /// Notes that the peer is reached another way. A stalled connection tries it at once.
    pub(super) fn rerouted(&mut self) {
        if self.is_alert && self.detail.probes > 0 {
            (self.detail.probes, self.detail.due) = (0, Some(Repeat::All));
        }
    }

    /// Takes the retransmission that is due. The send buffer holds `queued` bytes.
    pub(super) fn take_due(&mut self, queued: u32, next: u32, now: Nanos) -> Option<Repeat> {
        let due = self.detail.due.take().filter(|_| self.window > 0)?;
        // The engine's fast retransmit ignores the peer's window, and forgets a lone FIN.
        let fits = (1..=self.peer_window()).contains(&queued.min(self.segments(1)));
        let repeat = if fits { due } else { Repeat::All };
        self.note_repeat(repeat, next, now);
        Some(repeat)
    }

    /// Notes a retransmission that was not just asked for: the engine's timeout has expired.
    pub(super) fn timed_out(&mut self, next: u32, now: Nanos) {
        // A single byte is the probe of a closed window.
        if self.in_flight(next) > 1 && !matches!(self.detail.repeated, Some((Repeat::All, _))) {
            self.is_alert = true;
            self.lost(Repeat::All, next, now);
            self.detail.probes = PROBES_MAX;
            self.note_repeat(Repeat::All, next, now);
        }
    }

    fn note_repeat(&mut self, repeat: Repeat, next: u32, now: Nanos) {
        let detail = &mut *self.detail;
        let repeats_all = matches!(detail.repeated, Some((Repeat::All, _)));
        detail.repeated = Some((if repeats_all { Repeat::All } else { repeat }, next));
        detail.copies = detail.copies.saturating_add(1);
        if let Some(undo) = detail.undo.as_mut().filter(|undo| undo.byte == self.oldest) {
            undo.copies = detail.copies;
        }
        // The ACK belongs to the latest copy, or else another probe would have followed.
        if detail.timed.is_none_or(|(byte, _)| byte == self.oldest) {
            let is_timed = repeat == Repeat::Oldest && detail.probes < PROBES_MAX;
            detail.timed = is_timed.then_some((self.oldest, now));
        }
        detail.is_limited = false;
        self.schedule(now);
    }

    /// The congestion window as a window field, if the engine has to be shown it now.
    pub(super) fn take_limit(&mut self, queued: u32) -> Option<u16> {
        let window = self.detail.congestion?.window;
        if self.detail.is_limited || queued.min(self.peer_window()) <= window {
            return None;
        }
        self.detail.is_limited = true;
        u16::try_from(window.div_ceil(1 << self.offer.window_shift)).ok()
    }

    #[inline]
    fn schedule(&mut self, now: Nanos) {
        let round_trips = Nanos::from_micros(2 * u64::from(self.round_trip_micros));
        let early = round_trips.after(PROBE_MARGIN);
        self.probe_at = if !self.is_alert {
            let late = round_trips.after(PEER_ACK_DELAY).max(LATE_PROBE_MIN);
            self.sent_at.after(late).max(now.after(early))
        } else if self.detail.probes < PROBES_MAX {
            now.after(Nanos(early.0 << self.detail.probes))
        } else {
            Nanos::MAX
        };
    }

    /// Whether so much is in flight that the peer must not delay its ACK (RFC 9293 3.8.6.3).
    #[inline]
    fn is_burst(&self, next: u32) -> bool {
        self.in_flight(next) >= self.segments(2)
    }

    /// The engine also takes an acknowledgment of queued bytes that it has not sent.
    #[inline]
    pub(super) fn in_flight(&self, next: u32) -> u32 {
        if is_before(self.oldest, next) { next.wrapping_sub(self.oldest) } else { 0 }
    }

    #[inline]
    fn segments(&self, count: u32) -> u32 {
        count * u32::from(self.offer.mss)
    }

    fn peer_window(&self) -> u32 {
        u32::from(self.window) << self.offer.window_shift
    }
}

#[inline]
fn micros(span: Nanos) -> u32 {
    u32::try_from(span.0 / 1_000).unwrap_or(u32::MAX)
}
