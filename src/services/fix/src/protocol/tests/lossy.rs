//! A careful broker on a line that loses messages in both directions, and breaks.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::fields::number_of;

/// The messages that the broker has sent and received.
#[derive(Default)]
struct LossyInitiator {
    /// By `MsgSeqNum` from 1: the `ClOrdID` of an order, or `None` for a session message.
    sent: Vec<Option<usize>>,
    orders: usize,
    /// The last `MsgSeqNum` received in sequence.
    last_in: u64,
    reports: Vec<usize>,
}

impl LossyInitiator {
    /// The next message, of a type and with a body.
    fn next(&mut self, kind: &str, body: &str) -> String {
        self.sent.push((kind == "D").then_some(self.orders));
        self.orders += usize::from(kind == "D");
        format!("35={kind}|34={}|{body}", self.sent.len())
    }

    fn log_on(&mut self, scenario: &mut Scenario, has_next_expected: bool) {
        let expected = has_next_expected.then(|| format!("|789={}", self.last_in + 1));
        scenario.connect(&self.next("A", &format!("98=0|108=30{}", expected.unwrap_or_default())));
    }

    fn resend(&self, scenario: &mut Scenario, first: u64) {
        for (number, order) in (1..).zip(&self.sent).filter(|(number, _)| *number >= first) {
            scenario.send(&match order {
                Some(id) => format!("35=D|34={number}|43=Y|122=NOW|11={id}"),
                None => format!("35=4|34={number}|43=Y|123=Y|36={}", number + 1),
            });
        }
    }

    /// Takes the gateway's output. Returns whether there was any.
    fn hear(&mut self, scenario: &mut Scenario) -> bool {
        let (output, mut highest) = (scenario.output(), 0);
        for frame in &output {
            let number = |tag| value_of(frame, tag).and_then(number_of);
            let given = number(34).unwrap();
            assert!(!matches!(value_of(frame, 35), Some(b"3" | b"5")), "{}", frame.escape_ascii());
            assert!(given > self.last_in || value_of(frame, 43) == Some(b"Y"));
            if let Some(first) = number(7).or(number(789)) {
                self.resend(scenario, first);
            }
            highest = highest.max(given);
            if given == self.last_in + 1 {
                self.last_in = number(36).map_or(given, |next| next - 1);
                self.reports.extend(number(11).map(|id| usize::try_from(id).unwrap()));
            }
        }
        if highest > self.last_in {
            scenario.send(&self.next("2", &format!("7={}|16=0", self.last_in + 1)));
        }
        !output.is_empty()
    }
}

proptest! {
    #[test]
    fn every_order_is_handled_and_reported_once_and_in_order(
        steps in vec(0..8, 0..60),
        version in prop_oneof![Just(Version::Fix44), Just(Version::Fix50Sp2)],
    ) {
        let (mut scenario, mut broker) = (Scenario::new(version), LossyInitiator::default());
        broker.log_on(&mut scenario, false);
        for step in steps {
            let order = format!("11={}", broker.orders);
            match step {
                0 | 1 => _ = scenario.send(&broker.next("D", &order)),
                2 => _ = broker.next("D", &order),
                3 => _ = scenario.send(&broker.next("1", "112=t")),
                4 => _ = scenario.output(),
                5 => _ = broker.hear(&mut scenario),
                _ => {
                    scenario.output();
                    broker.log_on(&mut scenario, step == 6);
                }
            }
        }
        // The line is sound from here on. A request for a gap may be lost, and is repeated.
        scenario.wait(RESEND_TIMEOUT.as_secs(), true);
        for _ in 0..2 {
            scenario.send(&broker.next("1", "112=t"));
            prop_assert!((0..10).any(|_| !broker.hear(&mut scenario)));
        }
        prop_assert_eq!(broker.reports, (0..broker.orders).collect::<Vec<_>>());
    }
}
