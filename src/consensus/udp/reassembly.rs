//! Reassembles the messages of one sender in memory of fixed size. There are no timeouts: an
//! incomplete message is kept until a later one needs its place, and is then lost.

use super::fragment::{FRAGMENTS_MAX, Fragment, MessageShape};
use crate::MESSAGE_BYTES_MAX;

/// Maximum number of messages of a sender that are kept at the same time, incomplete or recently
/// completed.
pub const KEPT_MESSAGES_MAX: usize = 8;

/// Messages of one sender that arrive in several parts.
#[derive(Debug)]
pub struct Reassembly {
    kept: Vec<Kept>,
    /// Number of parts received so far, which serves as the time at which a message was last
    /// extended.
    taken: u64,
    counters: ReassemblyCounters,
}

/// Counters of parts and messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReassemblyCounters {
    /// Parts received more than once.
    pub doubled: u64,
    /// Incomplete messages dropped in favour of a later one.
    pub abandoned: u64,
}

#[derive(Debug)]
struct Kept {
    /// The kept message; `None` before the first.
    message: Option<MessageShape>,
    /// Bit `i` is set if part `i` has arrived.
    present: u64,
    /// Value of `taken` when a part of the message last arrived.
    touched: u64,
    bytes: Box<[u8]>,
}

impl Reassembly {
    /// Allocates all memory that will ever be needed.
    #[must_use]
    pub fn new() -> Self {
        let place = || Kept {
            message: None,
            present: 0,
            touched: 0,
            bytes: vec![0; MESSAGE_BYTES_MAX].into(),
        };
        let kept = (0..KEPT_MESSAGES_MAX).map(|_| place()).collect();
        Self { kept, taken: 0, counters: ReassemblyCounters::default() }
    }

    /// Adds a part. Returns whether its message is now complete; [`Reassembly::whole`] then returns
    /// the message, until the next part is added. Repeated parts do not complete a message again,
    /// except for messages of one part, which are not kept.
    ///
    /// Parts with equal numbers but different sizes belong to different messages. At most one of
    /// these is the sender's.
    pub fn take(&mut self, fragment: &Fragment<'_>) -> bool {
        let Fragment { message, index, part } = *fragment;
        if message.parts() == 1 {
            return true;
        }
        self.taken += 1;
        let known = self.kept.iter().position(|kept| kept.message == Some(message));
        let at = known.unwrap_or_else(|| self.make_room(message));
        let kept = &mut self.kept[at];
        let bit = 1 << index;
        if kept.present & bit != 0 {
            self.counters.doubled += 1;
            return false;
        }
        kept.present |= bit;
        kept.touched = self.taken;
        let offset = message.offset(index);
        kept.bytes[offset..offset + part.len()].copy_from_slice(part);
        kept.is_whole()
    }

    /// The message that the part belongs to, if it is complete.
    #[must_use]
    pub fn whole<'a>(&'a self, fragment: &Fragment<'a>) -> Option<&'a [u8]> {
        let Fragment { message, part, .. } = *fragment;
        if message.parts() == 1 {
            return Some(part);
        }
        let kept = self.kept.iter().find(|kept| kept.message == Some(message))?;
        kept.is_whole().then_some(&kept.bytes[..message.bytes])
    }

    /// Counters of parts and messages.
    #[must_use]
    pub const fn counters(&self) -> &ReassemblyCounters {
        &self.counters
    }

    /// Frees the place of the message that was extended least recently. Complete messages stay as
    /// long as others, because late duplicates would otherwise start them again.
    fn make_room(&mut self, message: MessageShape) -> usize {
        let oldest = (0..self.kept.len()).min_by_key(|at| self.kept[*at].touched);
        let oldest = oldest.expect("KEPT_MESSAGES_MAX is not zero");
        let kept = &mut self.kept[oldest];
        if kept.message.is_some() && !kept.is_whole() {
            self.counters.abandoned += 1;
        }
        kept.message = Some(message);
        kept.present = 0;
        oldest
    }
}

impl Default for Reassembly {
    fn default() -> Self {
        Self::new()
    }
}

impl Kept {
    fn is_whole(&self) -> bool {
        let parts = self.message.map_or(0, |message| message.parts());
        debug_assert!(parts <= FRAGMENTS_MAX);
        self.present.count_ones() as usize == parts
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    const STRIDE: usize = 1_200;

    /// A message whose bytes depend on its number.
    fn message(number: u64, bytes: usize) -> Vec<u8> {
        let mixed = (0..bytes as u64).map(|at| at.wrapping_mul(31) ^ number.wrapping_mul(97));
        mixed.map(|mixed| mixed.to_le_bytes()[0]).collect()
    }

    /// Index of the message with this number. Numbers begin at 100.
    fn at(number: u64) -> usize {
        usize::try_from(number - 100).unwrap()
    }

    fn parts(messages: &[Vec<u8>]) -> Vec<Fragment<'_>> {
        let numbered = messages.iter().zip(100..);
        numbered.flat_map(|(message, number)| Fragment::of(message, number, STRIDE)).collect()
    }

    /// Adds `parts` in this order, and returns the numbers of the completed messages. Checks that
    /// these are unchanged.
    fn delivered(parts: &[Fragment<'_>], messages: &[Vec<u8>], into: &mut Reassembly) -> Vec<u64> {
        let mut numbers = Vec::new();
        for part in parts {
            if into.take(part) {
                let number = part.message.number;
                let sent = messages[at(number)].as_slice();
                assert!(into.whole(part) == Some(sent), "message {number}");
                numbers.push(number);
            }
        }
        numbers
    }

    /// Sizes of messages, and what the network does to each part: a delay by a few places, and loss
    /// or duplication.
    fn disturbed() -> impl Strategy<Value = (Vec<usize>, Vec<(u8, u8)>)> {
        let sizes = prop::collection::vec(1..20 * STRIDE, 1..30);
        (sizes, prop::collection::vec((0..16_u8, any::<u8>()), 700))
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        /// However parts are lost, duplicated and reordered, completed messages are unchanged, and
        /// those of several parts complete once. A message without lost parts always completes, as
        /// long as no more messages are mixed than can be kept.
        #[test]
        fn messages_without_lost_parts_are_delivered_unchanged(
            (sizes, fates) in disturbed(),
            loses in any::<bool>(),
        ) {
            let numbered = sizes.iter().zip(100..);
            let messages: Vec<_> =
                numbered.map(|(bytes, number)| message(number, *bytes)).collect();
            let parts = parts(&messages);
            let mut arriving = Vec::new();
            let mut lost = BTreeMap::new();
            for (at, (part, (late, fate))) in parts.iter().zip(fates.iter().cycle()).enumerate() {
                // Parts of a message are neighbours, so no part overtakes more than four messages.
                let place = at as u64 + u64::from(late % 4);
                match fate {
                    0..=9 if loses => *lost.entry(part.message.number).or_insert(0) += 1,
                    10..=40 => arriving.extend([(place, *part), (place + 2, *part)]),
                    _ => arriving.push((place, *part)),
                }
            }
            arriving.sort_by_key(|(place, _)| *place);
            let arriving: Vec<_> = arriving.into_iter().map(|(_, part)| part).collect();
            let mut reassembly = Reassembly::new();
            let mut came = delivered(&arriving, &messages, &mut reassembly);
            came.sort_unstable();
            came.dedup_by(|one, other| one == other && sizes[at(*one)] <= STRIDE);
            let expected: Vec<_> =
                (100..100 + messages.len() as u64).filter(|n| !lost.contains_key(n)).collect();
            prop_assert_eq!(came, expected);
        }

        /// In any order, completed messages are unchanged.
        #[test]
        fn parts_in_any_order_give_only_unchanged_messages(
            (sizes, _) in disturbed(),
            order in prop::collection::vec(any::<prop::sample::Index>(), 0..700),
        ) {
            let numbered = sizes.iter().zip(100..);
            let messages: Vec<_> =
                numbered.map(|(bytes, number)| message(number, *bytes)).collect();
            let parts = parts(&messages);
            let arriving: Vec<_> = order.iter().map(|index| *index.get(&parts)).collect();
            let mut reassembly = Reassembly::new();
            delivered(&arriving, &messages, &mut reassembly);
            prop_assert_eq!(reassembly.kept.len(), KEPT_MESSAGES_MAX);
        }
    }

    #[test]
    fn an_incomplete_message_is_dropped_for_later_ones() {
        let messages: Vec<_> = (100..120).map(|number| message(number, 3 * STRIDE)).collect();
        let mut parts = parts(&messages);
        parts.retain(|part| part.message.number % 2 == 0 || part.index != 1);
        let mut reassembly = Reassembly::new();
        let came = delivered(&parts, &messages, &mut reassembly);
        assert_eq!(came, (100..120).step_by(2).collect::<Vec<_>>());
        assert_eq!(reassembly.counters().abandoned, 10 - KEPT_MESSAGES_MAX as u64 / 2);
    }

    #[test]
    fn repeated_parts_do_not_complete_a_message_again() {
        let messages = [message(100, 3 * STRIDE)];
        let parts = parts(&messages);
        let mut reassembly = Reassembly::new();
        assert_eq!(delivered(&parts, &messages, &mut reassembly), [100]);
        assert!(delivered(&parts, &messages, &mut reassembly).is_empty());
        assert_eq!(reassembly.counters().doubled, 3);
    }

    #[test]
    fn parts_of_equal_number_but_different_size_are_never_mixed() {
        let (ours, other) = (message(100, 2 * STRIDE), vec![0xEE; 2 * STRIDE + 1]);
        let mut reassembly = Reassembly::new();
        let forged: Vec<_> = Fragment::of(&other, 100, STRIDE).collect();
        let parts: Vec<_> = Fragment::of(&ours, 100, STRIDE).collect();
        assert!(!reassembly.take(&forged[0]));
        assert!(!reassembly.take(&parts[0]));
        assert!(!reassembly.take(&forged[1]));
        assert!(reassembly.take(&parts[1]));
        assert_eq!(reassembly.whole(&parts[0]), Some(&ours[..]));
    }
}
