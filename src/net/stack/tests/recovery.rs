//! The cost of losses and of a slow line to a broker, in simulated time and in retransmissions.

use smoltcp::wire::{TcpControl, TcpOption, TcpRepr, TcpSeqNumber};

use super::by_hand::{Player, bench, parsed, peer, syn};
use super::line::{ANSWER_BYTES, Line, MSS, randomly, these};
use super::*;

const ROUND_TRIP: Nanos = Nanos::from_micros(200);
/// A probe: its two round trips and 1 ms, a tick of the timers, and the way of the segments.
const PROBED: Nanos = Nanos::from_millis(3);
const QUIET: Nanos = Nanos::from_millis(100);

#[test]
fn a_lost_answer_is_repeated_when_the_next_one_shows_the_gap() {
    let mut line = Line::new(ROUND_TRIP);
    line.loses = these([0]);
    line.order();
    line.order();
    assert!(line.deliver(0).0 <= 2 * ROUND_TRIP.0);
    assert_eq!((line.repeated(), line.bench.stack.counters.tail_probes), (1, 0));
}

#[test]
fn orders_between_duplicate_acks_do_not_hide_a_loss() {
    for has_sack in [true, false] {
        let mut line = Line::new(ROUND_TRIP);
        (line.loses, line.has_sack) = (these([0]), has_sack);
        (0..8).for_each(|_| line.order());
        assert!(line.deliver(0) <= ROUND_TRIP, "SACK: {has_sack}");
        assert_eq!(line.repeated(), 1);
    }
}

#[test]
fn a_lost_retransmission_is_repeated_without_a_timeout() {
    for later_orders in [0, 3] {
        let mut line = Line::new(ROUND_TRIP);
        line.loses = these([0, 2]);
        line.order();
        line.order();
        line.wait(ROUND_TRIP);
        (0..later_orders).for_each(|_| line.order());
        assert!(line.deliver(0) <= if later_orders == 0 { PROBED } else { ROUND_TRIP });
        assert_eq!((line.lost, line.repeated()), (2, 2));
    }
}

#[test]
fn the_lost_end_of_a_burst_costs_no_timeout() {
    for lost in [1, 2, 3, 20, 30] {
        let mut line = Line::new(ROUND_TRIP);
        line.loses = these(30 - lost..30);
        let time = line.deliver(30 * MSS);
        assert!(
            time <= if lost == 1 { Nanos(2 * PROBED.0) } else { Nanos::from_millis(20) },
            "{time:?} for {lost} segments"
        );
        assert!(line.repeated() <= line.lost + 2, "{} for {lost}", line.repeated());
    }
}

#[test]
fn after_a_loss_single_answers_are_sent_once() {
    let mut line = Line::new(ROUND_TRIP);
    for _ in 0..3 {
        line.loses = these([0]);
        let time = line.deliver(ANSWER_BYTES);
        assert!(time <= Nanos::from_millis(52), "{time:?}");
        assert_single_answers_are_sent_once(&mut line);
    }
}

#[test]
fn the_time_that_a_duty_cycle_took_before_it_sent_a_burst_causes_no_probe() {
    let Line { mut bench, id, .. } = Line::new(ROUND_TRIP);
    assert!(bench.stack.send(id, &[7; 4 * MSS]));
    bench.stack.flush(bench.now);
    bench.answers_at(PROBED, PROBED);
    assert_eq!(bench.stack.counters.tail_probes, 0);
    bench.answers(PROBED);
    assert_eq!(bench.stack.counters.tail_probes, 1);
}

fn assert_single_answers_are_sent_once(line: &mut Line) {
    line.wait(QUIET);
    let before = line.repeated();
    for _ in 0..3 {
        line.order();
        line.wait(QUIET);
    }
    assert_eq!(line.repeated(), before);
}

#[test]
fn a_segment_that_was_only_overtaken_is_not_taken_for_a_loss() {
    for (later, repeated) in [(STEP, 0), (ROUND_TRIP, 1)] {
        let mut line = Line::new(Nanos::from_millis(1));
        line.order();
        line.order();
        let overtaken = line.under_way.pop_front().unwrap();
        line.under_way.push_back((overtaken.0.after(later), overtaken.1, overtaken.2));
        assert_single_answers_are_sent_once(&mut line);
        assert_eq!(line.repeated(), repeated);
    }
}

#[test]
fn an_ack_that_waited_during_a_stall_prevents_the_probe() {
    let mut line = Line::new(ROUND_TRIP);
    line.deliver(2 * MSS);
    line.bench.answers_at(QUIET, QUIET);
    assert_eq!((line.repeated(), line.bench.stack.counters.tail_probes), (0, 0));
}

#[test]
fn without_loss_a_burst_leaves_at_once_and_at_most_its_end_is_repeated() {
    for round_trip in [ROUND_TRIP, Nanos::from_millis(5)] {
        let mut line = Line::new(round_trip);
        assert_eq!(line.deliver(31 * MSS), round_trip);
        line.deliver(500_000);
        assert_single_answers_are_sent_once(&mut line);
        assert!(line.repeated() <= 1);
    }
}

#[test]
fn each_loss_in_a_replay_costs_a_few_round_trips() {
    const BYTES: usize = 1_500_000;
    let without = Line::new(ROUND_TRIP).deliver(BYTES);
    for seed in 0..5 {
        let mut line = Line::new(ROUND_TRIP);
        (line.loses, line.loses_ack) = (randomly(1, seed), randomly(1, !seed));
        let round_trips = line.deliver(BYTES).since(without).0 / ROUND_TRIP.0;
        let (lost, repeated) = (line.lost, line.repeated());
        assert!(lost > 0 && round_trips <= 8 * lost, "{round_trips} round trips for {lost}");
        assert!(repeated <= lost + 2, "{repeated} repeated for {lost}");
    }
}

#[test]
fn everything_arrives_over_a_very_bad_line() {
    for seed in 0..20 {
        let mut line = Line::new(ROUND_TRIP);
        (line.loses, line.loses_ack) = (randomly(15, seed), randomly(15, !seed));
        line.has_sack = seed % 2 == 0;
        (0..50).for_each(|_| line.order());
        line.deliver(100_000);
        assert!(line.lost > 0 && line.received == 50 * ANSWER_BYTES + 100_000);
    }
}

#[test]
fn a_line_that_becomes_slow_is_filled_but_not_flooded() {
    const BYTES: u64 = 1_000_000;
    for (mbits, queue_bytes, round_trip) in [
        (100, 16_000, ROUND_TRIP),
        (10, 8_000, ROUND_TRIP),
        (10, 30_000, Nanos::from_millis(10)),
        (1, 16_000, ROUND_TRIP),
        (1, 100_000, ROUND_TRIP),
    ] {
        let mut line = Line::new(ROUND_TRIP);
        line.deliver(100_000);
        (line.byte_nanos, line.queue_bytes) = (8_000 / mbits, queue_bytes);
        line.round_trip = round_trip;
        let percent = line.deliver(BYTES.try_into().unwrap()).0 * 100 / (BYTES * line.byte_nanos);
        let scenario =
            format!("{mbits} Mbit/s: {percent} % of the time, {} repeated", line.repeated());
        assert!(percent <= 120 && line.repeated() <= BYTES / MSS as u64 / 4, "{scenario}");
    }
}

#[test]
fn a_lost_order_is_reported_at_once_and_later_ones_are_kept() {
    let (mut bench, broker) = (bench(config()), peer(2, 5000));
    bench.put_segment(broker, &TcpRepr { sack_permitted: true, ..syn() });
    let ack_number = Some(parsed(&bench.cycle()[0]).1.seq_number() + 1);
    let mut send = |number, payload| {
        let (control, seq_number) = (TcpControl::None, TcpSeqNumber(number));
        bench.put_segment(broker, &TcpRepr { control, seq_number, ack_number, payload, ..syn() });
        bench.cycle()
    };
    let answers = send(1004, b"two");
    let (_, report) = parsed(&answers[0]);
    let held = TcpOption::SackRange([Some((1004, 1007)), None, None]);
    assert_eq!(
        (report.ack_number().0, TcpOption::parse(report.options()).unwrap().1),
        (1001, held)
    );
    assert_eq!(parsed(&send(1001, b"one")[0]).1.ack_number().0, 1007);
    assert_eq!(bench.stack.received(ConnectionId { slot: 0, generation: 0 }), b"onetwo");
}

#[test]
fn an_ack_from_the_edge_of_the_receive_window_counts_and_one_from_beyond_does_not() {
    for (beyond, expected) in [(0, &b"second"[..]), (1, &b""[..])] {
        let mut bench = bench(config());
        let (mut player, id) = Player::connect(&mut bench, peer(2, 5000));
        // The peer has room for one answer, so the second needs the ACK of the first.
        player.window = 6;
        player.says(&mut bench, b"");
        bench.cycle();
        assert!(bench.stack.send(id, b"first second"));
        assert_eq!(player.hears(&bench.cycle()), b"first ");
        // The peer has sent a whole window, of which nothing has arrived.
        player.next += u32::try_from(bench.stack.config.rx_buffer_bytes).unwrap() + beyond;
        player.says(&mut bench, b"");
        assert_eq!(player.hears(&bench.cycle()), expected, "{beyond} beyond the edge");
    }
}
