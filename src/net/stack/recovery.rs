//! Decides when a connection retransmits, and how much it may have in flight. Does no I/O:
//! `segments` makes smoltcp follow these decisions.
//!
//! smoltcp alone would repair most losses by its timeout, and then send its whole buffer again: it
//! ignores selective acknowledgments (SACK), and each order resets its count of duplicate ACKs.
//!
//! | sign of a loss | response |
//! |---|---|
//! | a SACK block, or the third duplicate ACK | the gap is retransmitted at once |
//! | no ACK for two round trips and 1 ms | a tail loss probe (RFC 8985 7) |
//! | a duplicate SACK (RFC 2883) shows that nothing was lost | the loss is forgotten |
//!
//! A peer may delay its ACK of a single segment by 40 ms, so an early probe would double every
//! single answer. Outside a burst or a recovery the probe therefore waits for 50 ms. There is a
//! congestion window only in the minute after a loss, so it never delays a first burst.

use rialto_protocol::types::Nanos;
use smoltcp::time::{Duration, Instant};

use super::clock::{TIMEOUT_MAX, real_time, smoltcp_time};
use crate::tcp::{Acknowledgment, SynOptions, is_before};

/// Added to two round trips before a probe, for a peer that is busy.
const PROBE_MARGIN: Nanos = Nanos::from_millis(1);
/// How long kernels delay an ACK, and the shortest time after which such an ACK is overdue.
const PEER_ACK_DELAY: Nanos = Nanos::from_millis(40);
const LATE_PROBE_MIN: Nanos = Nanos::from_millis(50);
/// Probes in a row, each after twice the time. Then smoltcp's timeout takes over.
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

/// The sender's view of a connection. Sequence numbers have their names of RFC 9293.
#[derive(Debug, Default)]
pub(super) struct Recovery {
    /// How far the connection's clock was advanced, in smoltcp's time.
    ahead: Duration,
    /// When to probe, unless everything is acknowledged by then.
    pub(super) probe_at: Nanos,
    /// When the newest segment was sent.
    sent_at: Nanos,
    /// Sequence number of the oldest byte that is not acknowledged.
    pub(super) snd_una: u32,
    /// Sequence number after the bytes received in order, not counting a FIN.
    pub(super) rcv_nxt: u32,
    pub(super) round_trip_micros: u32,
    /// The window field of the peer's last segment.
    pub(super) window: u16,
    options: SynOptions,
    syn_acks: u8,
    /// Whether a burst is not yet acknowledged or the path is lossy. Otherwise `detail` is unused,
    /// so that single answers do not need its cache lines.
    is_armed: bool,
    detail: Box<Detail>,
}

/// The state that is only needed in a burst or after a loss.
#[derive(Debug, Default)]
struct Detail {
    timed: Option<Timed>,
    congestion: Option<Congestion>,
    /// Whether smoltcp was shown the congestion window since the peer's last segment.
    is_limited: bool,
    due: Option<Retransmit>,
    /// The last retransmission, until all that was sent before it is acknowledged.
    retransmitted: Option<Retransmitted>,
    /// Losses before this sequence number have reduced the congestion window already.
    reduced_until: Option<u32>,
    undo: Option<Undo>,
    /// Since `snd_una` last moved: duplicate ACKs, probes, and retransmissions of any cause.
    duplicates: u8,
    probes: u8,
    retransmits: u8,
    /// When `snd_una` last moved.
    moved_at: Nanos,
}

/// A byte whose ACK the peer will not delay, so that it measures the round trip.
#[derive(Clone, Copy, Debug)]
struct Timed {
    byte: u32,
    sent_at: Nanos,
}

/// A retransmission that was made.
#[derive(Clone, Copy, Debug)]
struct Retransmitted {
    kind: Retransmit,
    /// `snd_nxt` at its time.
    snd_nxt: u32,
}

impl Detail {
    /// Whether all segments are being sent again.
    fn retransmits_all(&self) -> bool {
        self.retransmitted.is_some_and(|last| last.kind == Retransmit::All)
    }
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
    retransmits: u8,
    congestion: Option<Congestion>,
}

/// The retransmissions that smoltcp is capable of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retransmit {
    /// The oldest segment.
    Oldest,
    /// All segments from the oldest on, as the windows allow.
    All,
}

impl Recovery {
    /// Starts again for a peer whose SYN had `options`.
    pub(super) fn reset(&mut self, options: SynOptions) {
        self.ahead = Duration::ZERO;
        self.probe_at = Nanos::MAX;
        self.options = options;
        self.syn_acks = 0;
        self.is_armed = false;
        *self.detail = Detail::default();
    }

    /// smoltcp's time for this connection.
    #[inline]
    pub(super) fn smoltcp_time(&self, now: Nanos) -> Instant {
        smoltcp_time(now) + self.ahead
    }

    /// The real time at which the connection's clock shows `instant`.
    #[inline]
    pub(super) fn real_time(&self, instant: Instant) -> Nanos {
        real_time(instant - self.ahead)
    }

    /// Advances the connection's clock beyond smoltcp's retransmission timeout.
    pub(super) fn expire(&mut self) {
        self.ahead += TIMEOUT_MAX;
    }

    /// Notes that a SYN|ACK was sent, which acknowledges `rcv_nxt`.
    pub(super) fn answered(&mut self, snd_nxt: u32, rcv_nxt: u32, now: Nanos) {
        if self.syn_acks == 0 {
            self.snd_una = snd_nxt;
            self.rcv_nxt = rcv_nxt;
            self.sent_at = now;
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
    pub(super) const fn is_armed(&self) -> bool {
        self.is_armed
    }

    /// Whether a retransmission waits for the connection's turn.
    #[inline]
    pub(super) fn is_due(&self) -> bool {
        self.is_armed && self.detail.due.is_some()
    }

    /// Notes that a segment was sent for the first time.
    #[inline]
    pub(super) fn sent(&mut self, snd_nxt: u32, now: Nanos) {
        self.sent_at = now;
        if self.is_burst(snd_nxt) {
            self.is_armed = true;
            // The ACK of the last segment may be delayed, but not that of the one before.
            let byte = snd_nxt.wrapping_sub(self.segments(1) + 1);
            self.detail.timed.get_or_insert(Timed { byte, sent_at: now });
        }
        // New answers must not put off the probe for a lost retransmission.
        if !self.is_armed || self.detail.retransmits == 0 {
            self.schedule(snd_nxt, now);
        }
    }

    /// Notes that smoltcp has taken an acknowledgment of `bytes` more bytes.
    #[inline]
    pub(super) fn advanced(&mut self, bytes: u32, snd_nxt: u32, now: Nanos) {
        self.snd_una = self.snd_una.wrapping_add(bytes);
        if self.is_armed {
            self.advanced_while_armed(bytes, snd_nxt, now);
        }
        if is_before(self.snd_una, snd_nxt) {
            self.schedule(snd_nxt, now);
        } else {
            self.probe_at = Nanos::MAX;
            // This ACK may have been delayed, so it can only lower the estimate.
            self.round_trip_micros = self.round_trip_micros.min(micros(now.since(self.sent_at)));
        }
    }

    fn advanced_while_armed(&mut self, bytes: u32, snd_nxt: u32, now: Nanos) {
        let snd_una = self.snd_una;
        let segment = self.segments(1);
        let is_burst = self.is_burst(snd_nxt);
        let detail = &mut *self.detail;
        if let Some(timed) = detail.timed.take_if(|timed| is_before(timed.byte, snd_una)) {
            // Rises at once and falls in steps, because too low an estimate wastes a slow line.
            let sample = micros(now.since(timed.sent_at));
            self.round_trip_micros = sample + self.round_trip_micros.saturating_sub(sample) / 2;
        }
        detail.retransmitted.take_if(|last| !is_before(snd_una, last.snd_nxt));
        detail.reduced_until.take_if(|until| !is_before(snd_una, *until));
        if is_burst && detail.probes > 0 && detail.retransmitted.is_some() {
            // The line may be so slow that this silence is the usual time between two ACKs.
            let silence = now.since(detail.moved_at.max(self.sent_at));
            self.round_trip_micros = self.round_trip_micros.max(micros(silence));
        }
        detail.duplicates = 0;
        detail.probes = 0;
        detail.retransmits = 0;
        detail.due = None;
        detail.moved_at = now;
        // The gap has closed before anything was retransmitted.
        if let Some(undo) = detail.undo.take_if(|undo| undo.retransmits == 0) {
            detail.congestion = undo.congestion;
        }
        detail.congestion.take_if(|congestion| congestion.until <= now);
        if let Some(Congestion { window, .. }) = &mut detail.congestion {
            // One segment more for each window that arrives (RFC 5681 3.1).
            *window = window.saturating_add(segment.saturating_mul(bytes.min(*window)) / *window);
        }
        self.disarm_if_recovered(snd_nxt);
    }

    fn disarm_if_recovered(&mut self, snd_nxt: u32) {
        if self.snd_una == snd_nxt && self.detail.congestion.is_none() {
            self.is_armed = false;
            *self.detail = Detail::default();
        }
    }

    /// Notes that a segment of the peer replaces the window that smoltcp was shown. Returns
    /// whether that was the congestion window.
    #[inline]
    pub(super) fn lift_limit(&mut self) -> bool {
        self.is_armed && std::mem::take(&mut self.detail.is_limited)
    }

    /// Looks for signs of a loss in an acknowledgment of `snd_una`.
    pub(super) fn detect_loss(
        &mut self,
        ack: &Acknowledgment<'_>,
        is_duplicate: bool,
        snd_nxt: u32,
        now: Nanos,
    ) {
        let (twice, held) = ack.selective();
        if let Some(twice) = twice {
            self.arrived_twice(twice);
            self.disarm_if_recovered(snd_nxt);
            // The line is busy with needless copies, and more would prolong that.
            if self.in_flight(snd_nxt) > 0 {
                self.schedule(snd_nxt, now);
            }
        }
        let held = held.filter(|&(_, end)| !is_before(snd_nxt, end));
        if held.is_none() && (!is_duplicate || twice.is_some()) {
            return;
        }
        self.is_armed = true;
        self.detail.duplicates = self.detail.duplicates.saturating_add(is_duplicate.into());
        let is_first = self.detail.retransmits == 0;
        let gap = match (held, self.detail.retransmitted) {
            // Bytes have arrived that were sent after the last retransmission.
            (Some((start, end)), Some(last)) if is_before(last.snd_nxt, end) => start,
            // While everything is sent again, a known gap says nothing new.
            (Some((start, _)), _) if is_first && !self.detail.retransmits_all() => start,
            _ if is_first && self.detail.duplicates >= DUPLICATES => self.snd_una,
            _ => return,
        };
        if self.detail.due.is_none() {
            let is_short = gap.wrapping_sub(self.snd_una) <= self.segments(SHORT_GAP);
            let retransmit = if is_short { Retransmit::Oldest } else { Retransmit::All };
            self.lost(retransmit, snd_nxt, now);
            self.detail.due = Some(retransmit);
        }
    }

    fn arrived_twice(&mut self, (start, end): (u32, u32)) {
        let detail = &mut *self.detail;
        let covers = |undo: &&mut Undo| !is_before(undo.byte, start) && is_before(undo.byte, end);
        let Some(undo) = detail.undo.as_mut().filter(covers) else { return };
        undo.retransmits = undo.retransmits.saturating_sub(1);
        if undo.retransmits == 0 {
            detail.congestion = undo.congestion;
            detail.undo = None;
        }
    }

    /// Takes the oldest byte for lost, and reduces the congestion window.
    fn lost(&mut self, retransmit: Retransmit, snd_nxt: u32, now: Nanos) {
        let Detail { congestion, retransmits, reduced_until, .. } = *self.detail;
        let before = congestion.map_or(u32::MAX, |congestion| congestion.window);
        let used = before.min(self.in_flight(snd_nxt));
        let window = match retransmit {
            // A few answers have not filled a queue.
            _ if !self.is_burst(snd_nxt) => before,
            Retransmit::Oldest if reduced_until.is_some() => before,
            // The factor of CUBIC (RFC 9438 4.6).
            Retransmit::Oldest => used / 10 * 7,
            Retransmit::All => (used / 2).min(self.segments(RESTART_WINDOW_MAX)),
        };
        let window = window.max(self.segments(WINDOW_MIN));
        let detail = &mut *self.detail;
        if reduced_until.is_none() {
            detail.reduced_until = Some(snd_nxt);
            detail.undo = Some(Undo { byte: self.snd_una, retransmits, congestion });
        }
        detail.congestion = Some(Congestion { window, until: now.after(LOSSY_FOR) });
        detail.timed = None;
        detail.is_limited = false;
    }

    /// Handles the silence until `probe_at`. Returns whether a retransmission has become due.
    pub(super) fn probe(&mut self, snd_nxt: u32, now: Nanos) -> bool {
        // A closed window is probed by smoltcp.
        if self.window == 0 || self.in_flight(snd_nxt) == 0 || self.is_due() {
            return false;
        }
        let is_late = self.may_delay_ack(snd_nxt);
        self.is_armed = true;
        // A retransmission has arrived, but not the segments that were sent before it.
        let lacks_more = self.detail.retransmitted.is_some() && self.detail.retransmits == 0;
        let retransmit =
            if lacks_more && self.is_burst(snd_nxt) { Retransmit::All } else { Retransmit::Oldest };
        if retransmit == Retransmit::All || is_late {
            self.lost(retransmit, snd_nxt, now);
        }
        self.detail.probes = if is_late { PROBES_MAX } else { self.detail.probes + 1 };
        self.detail.due = Some(retransmit);
        true
    }

    /// Whether the last probe for `snd_una` was sent, so that only timeouts are left.
    pub(super) fn is_stalled(&self) -> bool {
        self.is_armed && self.detail.probes >= PROBES_MAX
    }

    /// Notes that the peer is reached another way. A stalled connection tries it at once.
    pub(super) fn rerouted(&mut self) {
        if self.is_armed && self.detail.probes > 0 {
            self.detail.probes = 0;
            self.detail.due = Some(Retransmit::All);
        }
    }

    /// Takes the retransmission that is due. The send buffer holds `queued` bytes.
    pub(super) fn take_due(&mut self, queued: u32, snd_nxt: u32, now: Nanos) -> Option<Retransmit> {
        let due = self.detail.due.take().filter(|_| self.window > 0)?;
        // smoltcp's fast retransmit ignores the peer's window, and forgets a lone FIN.
        let fits = (1..=self.peer_window()).contains(&queued.min(self.segments(1)));
        let retransmit = if fits { due } else { Retransmit::All };
        self.note_retransmit(retransmit, snd_nxt, now);
        Some(retransmit)
    }

    /// Notes a retransmission that was not just asked for: smoltcp's timeout has expired.
    pub(super) fn timed_out(&mut self, snd_nxt: u32, now: Nanos) {
        // A single byte is the probe of a closed window.
        if self.in_flight(snd_nxt) > 1 && !self.detail.retransmits_all() {
            self.is_armed = true;
            self.lost(Retransmit::All, snd_nxt, now);
            self.detail.probes = PROBES_MAX;
            self.note_retransmit(Retransmit::All, snd_nxt, now);
        }
    }

    fn note_retransmit(&mut self, retransmit: Retransmit, snd_nxt: u32, now: Nanos) {
        let detail = &mut *self.detail;
        let kind = if detail.retransmits_all() { Retransmit::All } else { retransmit };
        detail.retransmitted = Some(Retransmitted { kind, snd_nxt });
        detail.retransmits = detail.retransmits.saturating_add(1);
        if let Some(undo) = detail.undo.as_mut().filter(|undo| undo.byte == self.snd_una) {
            undo.retransmits = detail.retransmits;
        }
        // The ACK belongs to the latest copy, or else another probe would have followed.
        if detail.timed.is_none_or(|timed| timed.byte == self.snd_una) {
            let is_timed = retransmit == Retransmit::Oldest && detail.probes < PROBES_MAX;
            detail.timed = is_timed.then_some(Timed { byte: self.snd_una, sent_at: now });
        }
        detail.is_limited = false;
        self.schedule(snd_nxt, now);
    }

    /// The congestion window as a window field, if smoltcp has to be shown it now.
    pub(super) fn take_limit(&mut self, queued: u32) -> Option<u16> {
        let window = self.detail.congestion?.window;
        if self.detail.is_limited || queued.min(self.peer_window()) <= window {
            return None;
        }
        self.detail.is_limited = true;
        u16::try_from(window.div_ceil(1 << self.options.window_shift)).ok()
    }

    #[inline]
    fn schedule(&mut self, snd_nxt: u32, now: Nanos) {
        let round_trips = Nanos::from_micros(2 * u64::from(self.round_trip_micros));
        let early = round_trips.after(PROBE_MARGIN);
        self.probe_at = if self.may_delay_ack(snd_nxt) {
            let late = round_trips.after(PEER_ACK_DELAY).max(LATE_PROBE_MIN);
            self.sent_at.after(late).max(now.after(early))
        } else if self.detail.probes < PROBES_MAX {
            now.after(Nanos(early.0 << self.detail.probes))
        } else {
            Nanos::MAX
        };
    }

    /// Whether a delayed ACK would explain the peer's silence (RFC 8985 7.2).
    #[inline]
    fn may_delay_ack(&self, snd_nxt: u32) -> bool {
        !self.is_armed
            || (self.in_flight(snd_nxt) <= self.segments(1)
                && self.detail.retransmitted.is_none()
                && self.detail.duplicates == 0)
    }

    /// Whether so much is in flight that the peer must not delay its ACK (RFC 9293 3.8.6.3).
    #[inline]
    fn is_burst(&self, snd_nxt: u32) -> bool {
        self.in_flight(snd_nxt) >= self.segments(2)
    }

    /// smoltcp also takes an acknowledgment of queued bytes that it has not sent.
    #[inline]
    pub(super) fn in_flight(&self, snd_nxt: u32) -> u32 {
        if is_before(self.snd_una, snd_nxt) { snd_nxt.wrapping_sub(self.snd_una) } else { 0 }
    }

    #[inline]
    fn segments(&self, count: u32) -> u32 {
        count * u32::from(self.options.mss)
    }

    fn peer_window(&self) -> u32 {
        u32::from(self.window) << self.options.window_shift
    }
}

#[inline]
fn micros(span: Nanos) -> u32 {
    u32::try_from(span.0 / 1_000).unwrap_or(u32::MAX)
}
