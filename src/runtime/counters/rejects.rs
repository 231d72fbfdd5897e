//! Finds the port with the most rejects, so that doctor and alerts can name a flooder.

use std::collections::HashMap;

use rialto_protocol::types::{Nanos, PortName};

const WINDOW_S: u64 = 10;
/// Ports that are counted without an allocation.
const PORTS_PREPARED: usize = 1_024;

/// The rejects of each port in windows of ten seconds.
#[derive(Debug)]
pub struct Rejects {
    window: u64,
    counts: HashMap<PortName, u64>,
    /// The highest count, in the last window and in this one.
    most: [Option<(u64, PortName)>; 2],
}

impl Default for Rejects {
    fn default() -> Self {
        Self { window: 0, counts: HashMap::with_capacity(PORTS_PREPARED), most: [None; 2] }
    }
}

impl Rejects {
    /// The names of the [`Rejects::counters`].
    pub const NAMES: &[&str] = &["per_second", "port"];

    /// Counts a reject.
    pub fn count_reject(&mut self, port: PortName, now: Nanos) {
        self.advance(now);
        let count = self.counts.entry(port).or_default();
        *count += 1;
        self.most[1] = self.most[1].max(Some((*count, port)));
    }

    /// The highest rate of a port, and the bytes of its name as a number.
    pub fn counters(&mut self, now: Nanos) -> [u64; 2] {
        self.advance(now);
        self.most[0]
            .max(self.most[1])
            .filter(|most| most.0 >= WINDOW_S)
            .map_or([0; 2], |(count, port)| [count / WINDOW_S, Self::counter_of(port)])
    }

    /// The bytes of a port's name as a number, for a counter.
    #[must_use]
    pub fn counter_of(port: PortName) -> u64 {
        port.0.iter().fold(0, |all, byte| all << 8 | u64::from(*byte))
    }

    /// The name in a counter from [`Rejects::counter_of`].
    #[must_use]
    pub fn port(counter: u64) -> String {
        counter.to_be_bytes().into_iter().filter(u8::is_ascii_graphic).map(char::from).collect()
    }

    fn advance(&mut self, now: Nanos) {
        let window = now.second() / WINDOW_S;
        if window > self.window {
            self.most = [self.most[1].filter(|_| window == self.window + 1), None];
            self.window = window;
            self.counts.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_port_is_named_until_a_window_after_its_flood() {
        let mut rejects = Rejects::default();
        for (port, count) in [("ALFA01", 20), ("GAMA", 5_000), ("BETA01", 30)] {
            (0..count)
                .for_each(|_| rejects.count_reject(PortName::new(port).unwrap(), Nanos::SECOND));
        }
        let [during, after, later] = [2, 19, 20].map(|it| rejects.counters(Nanos::from_secs(it)));
        assert_eq!((during[0], Rejects::port(during[1]).as_str()), (500, "GAMA"));
        assert_eq!((after, later), (during, [0; 2]));
    }
}
