//! Messages on their way, with a constant latency.

use rialto_client::lockstep::Item;

#[derive(Debug)]
pub(super) struct Wire {
    pub(super) latency: u64,
    /// Items with their times of arrival, of which those before `head` have arrived.
    items: Vec<u8>,
    head: usize,
}

impl Wire {
    pub(super) const fn new(latency: u64) -> Self {
        Self { latency, items: Vec::new(), head: 0 }
    }

    pub(super) fn push(&mut self, kind: u8, sent: u64, message: &[u8]) {
        if self.head >= self.bytes() {
            self.items.drain(..std::mem::take(&mut self.head));
        }
        Item { kind, time: sent + self.latency, message }.append_to(&mut self.items);
    }

    /// When the next message arrives.
    pub(super) fn arrival(&self) -> Option<u64> {
        Item::first_of(&self.items[self.head..]).map(|item| item.time)
    }

    pub(super) fn pop(&mut self) -> Option<Item<'_>> {
        let item = Item::first_of(&self.items[self.head..])?;
        self.head += item.size();
        Some(item)
    }

    pub(super) const fn bytes(&self) -> usize {
        self.items.len() - self.head
    }
}
