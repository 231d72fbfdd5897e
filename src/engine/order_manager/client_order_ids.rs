//! The client order ids that accounts have used today. An account can use each id for one accepted
//! order, whichever port sends it, even after that order was filled or canceled. A rejected order
//! does not use its id.
//!
//! From version 4 on an id is remembered while it is in the window of its firm or of its port, or
//! its order is open. Earlier versions refuse a firm's ids once its window is full.
//!
//! A clock hand frees the slots of forgotten ids, a few for each new one. No outcome depends on
//! when it gets to a slot, and snapshots have only the remembered ids.

use rialto_protocol::types::command::{Identity, NewOrder};
use rialto_protocol::types::{
    ClientOrderId, FirmId, PortId, RejectReason, SnapshotError, SnapshotReader, SnapshotWriter,
    UserRefNum, consistent,
};
use rialto_runtime::sys::prefault::prefault;
use serde::{Deserialize, Serialize};
use zerocopy::IntoBytes as _;

use super::capacity::CLIENT_ORDER_IDS_PER_ORDER;
use super::{Capacity, IdMap, IndexSeed, OrderManager};

/// Slots that the hand passes for each new id. So about one slot in eight is wasted at most.
const SWEEP: usize = 8;

#[derive(Debug)]
pub(super) struct ClientOrderIds {
    /// Until an id is forgotten, in the order of their use.
    slots: Vec<(UsedId, Origin)>,
    /// For each slot the firm, and the id's place among the firm's, from 1; 0 = the slot is free.
    /// Apart from `slots`, so that a sweep reads one cache line.
    ages: Vec<(FirmId, u32)>,
    free: Vec<u32>,
    /// `None` until a window is full.
    hand: Option<usize>,
    /// Numbers of slots, from 1.
    by_id: IdMap,
    /// By the firm's number.
    of_firm: Vec<Window>,
    /// The number of ids that each port has used.
    of_port: Vec<u32>,
    /// This many of a port's last ids stay, however busy the firm's other ports are.
    port_window: u32,
    seed: IndexSeed,
}

/// The places of the last id that has left a firm's window, and of its newest one.
#[derive(Clone, Copy, Debug, Default)]
struct Window {
    left: u32,
    newest: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct UsedId {
    /// The account's dense number.
    account: u32,
    id: ClientOrderId,
}

/// The order that has used an id. Zero before version 4, whose snapshots have no room for it.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Origin {
    port: PortId,
    channel: u8,
    number: UserRefNum,
    /// The id's place among the port's, from 1.
    place: u32,
}

impl ClientOrderIds {
    /// No ids, with room for full windows of a venue of this capacity. Pages are mapped when they
    /// are used.
    pub(super) fn new(capacity: &Capacity, seed: IndexSeed) -> Self {
        let windows = capacity.orders as usize * CLIENT_ORDER_IDS_PER_ORDER as usize;
        let max = windows + windows / 6;
        Self {
            slots: Vec::with_capacity(max),
            ages: Vec::with_capacity(max),
            free: Vec::with_capacity(max / SWEEP),
            hand: None,
            by_id: IdMap::with_spare_capacity(max, seed),
            of_firm: vec![Window::default(); usize::from(capacity.firms) + 1],
            of_port: vec![0; capacity.all_ports() as usize + 1],
            port_window: (capacity.orders / capacity.ports.max(1)).max(1),
            seed,
        }
    }

    pub(super) fn prefault(&mut self) {
        prefault(&mut self.slots);
        prefault(&mut self.ages);
        prefault(&mut self.free);
        self.by_id.prefault();
    }

    /// Forgets the ids of the day before.
    pub(super) fn start_day(&mut self) {
        if self.slots.len() < self.slots.capacity() / 64 {
            // Clearing the whole index would map all of its pages.
            for (number, (used, _)) in (1..).zip(&self.slots) {
                self.by_id.remove(used.key(self.seed), number);
            }
        } else {
            self.by_id.clear();
        }
        self.slots.clear();
        self.ages.clear();
        self.free.clear();
        self.hand = None;
        self.of_firm.fill(Window::default());
        self.of_port.fill(0);
    }

    /// The slot of an id, which may be forgotten already.
    fn find(&self, used: &UsedId) -> Option<usize> {
        let is_it = |number: u32| self.slots[number as usize - 1].0 == *used;
        self.by_id.get(used.key(self.seed), is_it).map(|number| number as usize - 1)
    }

    fn release(&mut self, slot: usize) {
        let number = u32::try_from(slot + 1).expect("it is in the index");
        self.by_id.remove(self.slots[slot].0.key(self.seed), number);
        self.ages[slot].1 = 0;
        self.free.push(number);
    }

    /// Notes an id that has no slot, as the newest of a firm whose window has this `size`.
    #[inline(always)]
    fn insert(&mut self, (firm, place): (FirmId, u32), size: u32, used: UsedId, origin: Origin) {
        let number = if let Some(number) = self.free.pop() {
            let slot = number as usize - 1;
            self.slots[slot] = (used, origin);
            self.ages[slot] = (firm, place);
            number
        } else {
            self.slots.push((used, origin));
            self.ages.push((firm, place));
            u32::try_from(self.slots.len()).expect("at most 13 for each of 2^28 orders")
        };
        let all = &self.slots;
        self.by_id.insert(used.key(self.seed), number, |n| all[n as usize - 1].0 == used);
        self.of_port[origin.port.0 as usize] = origin.place;
        self.of_firm[usize::from(firm.0)] =
            Window { left: place.saturating_sub(size), newest: place };
        if place > size {
            self.hand.get_or_insert(0);
        }
    }

    fn next_place(&self, firm: FirmId) -> u32 {
        // The firm's stream runs out of sequences earlier.
        self.of_firm[usize::from(firm.0)].newest.saturating_add(1)
    }
}

impl UsedId {
    fn key(&self, seed: IndexSeed) -> u64 {
        let (words, last) = self.id.as_bytes().as_chunks();
        let last = u32::from_le_bytes(last.try_into().expect("four words and a half"));
        let last = u64::from(last) << u32::BITS | u64::from(self.account);
        seed.key_of(words.iter().map(|&word| u64::from_le_bytes(word)).chain([last]))
    }
}

impl OrderManager {
    /// Checks the client order id of a new order. If the order names no account of its firm, the id
    /// passes, because later checks reject the order.
    ///
    /// # Errors
    /// [`RejectReason::ClientOrderIdUsed`], or [`RejectReason::Other`] if the id is invalid or
    /// there is no room for it.
    pub(crate) fn check_client_order_id(
        &self,
        account: Option<u32>,
        identity: &Identity,
    ) -> Result<(), RejectReason> {
        let Some(account) = account else { return Ok(()) };
        let id = identity.id;
        if !id.is_sound() {
            let needs_none =
                id.is_none() && identity.has_conditions() && self.rules.has_conditions();
            return if needs_none { Ok(()) } else { Err(RejectReason::Other) };
        }
        let slot = self.client_order_ids.find(&UsedId { account, id });
        if slot.is_some_and(|slot| self.remembers_id(slot)) {
            return Err(RejectReason::ClientOrderIdUsed);
        }
        if self.has_room_for_id(account) { Ok(()) } else { Err(RejectReason::Other) }
    }

    /// Notes the client order id of an accepted order, which has passed the check.
    #[inline(always)]
    pub(crate) fn use_client_order_id(
        &mut self,
        order: &NewOrder,
        account: u32,
        firm: FirmId,
        identity: &Identity,
    ) {
        let used = UsedId { account, id: identity.id };
        if let Some(hand) = self.client_order_ids.hand {
            self.sweep_ids(hand, &used);
        }
        let size = self.id_window(firm);
        let ids = &mut self.client_order_ids;
        let mut origin = Origin::default();
        if self.rules.ids_have_a_window() {
            let port = order.header.port;
            let place = ids.of_port[port.0 as usize].saturating_add(1);
            origin =
                Origin { port, channel: order.user_ref_idx, number: order.user_ref_num, place };
        }
        ids.insert((firm, ids.next_place(firm)), size, used, origin);
    }

    /// Frees the slots of forgotten ids: those under the hand, and that of `new`.
    fn sweep_ids(&mut self, hand: usize, new: &UsedId) {
        let count = self.client_order_ids.ages.len();
        for slot in hand..count.min(hand + SWEEP) {
            if self.client_order_ids.ages[slot].1 != 0 && !self.remembers_id(slot) {
                self.client_order_ids.release(slot);
            }
        }
        let ids = &mut self.client_order_ids;
        ids.hand = Some(if hand + SWEEP < count { hand + SWEEP } else { 0 });
        if let Some(slot) = ids.find(new) {
            ids.release(slot);
        }
    }

    #[inline(always)]
    fn remembers_id(&self, slot: usize) -> bool {
        let ids = &self.client_order_ids;
        let (firm, place) = ids.ages[slot];
        let is_spared = || {
            let Origin { port, channel, number, place } = ids.slots[slot].1;
            !port.is_none()
                && (ids.of_port[port.0 as usize] - place < ids.port_window
                    || self.orders.find(port, channel, number).is_some())
        };
        place > ids.of_firm[usize::from(firm.0)].left || (place != 0 && is_spared())
    }

    /// Prefetches the index entry of an account's client order id.
    pub(crate) fn prefetch_client_order_id(&self, account: u32, identity: &Identity) {
        let ClientOrderIds { by_id, seed, .. } = &self.client_order_ids;
        by_id.prefetch(UsedId { account, id: identity.id }.key(*seed));
    }

    /// The size of a firm's window.
    fn id_window(&self, firm: FirmId) -> u32 {
        let orders = self.firms.get(firm.0.into()).map_or(0, |firm| firm.open_orders_max);
        orders.saturating_mul(CLIENT_ORDER_IDS_PER_ORDER)
    }

    fn has_room_for_id(&self, account: u32) -> bool {
        let has_room = |firm| self.client_order_ids.next_place(firm) <= self.id_window(firm);
        self.rules.ids_have_a_window()
            || self.accounts.get(account).is_some_and(|account| has_room(account.firm))
    }

    /// Writes the ids in the order of their use; from format 10 on firm by firm, with their places
    /// and origins.
    pub(super) fn write_client_order_ids(&self, out: &mut SnapshotWriter<'_>) {
        let ClientOrderIds { slots, ages, .. } = &self.client_order_ids;
        if out.format() < 10 {
            out.put(&slots.len());
            return slots.iter().for_each(|(used, _)| out.put(used));
        }
        let remembered = (0_u32..).zip(ages).filter(|(slot, _)| self.remembers_id(*slot as usize));
        let mut sorted: Vec<_> =
            remembered.map(|(slot, (firm, place))| (firm.0, *place, slot)).collect();
        sorted.sort_unstable();
        out.put(&sorted.len());
        for (_, place, slot) in sorted {
            let (used, origin) = &slots[slot as usize];
            out.put(&(used, place, origin));
        }
    }

    /// Reads what [`OrderManager::write_client_order_ids`] wrote.
    pub(super) fn read_client_order_ids(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        for _ in 0..input.take::<usize>()? {
            let (used, ids): (UsedId, _) = (input.take()?, &self.client_order_ids);
            let account =
                self.accounts.get(used.account).filter(|_| self.has_room_for_id(used.account));
            let unknown = "a client order id of an unknown account, or too many ids";
            let firm = account.ok_or(SnapshotError::Contradiction(unknown))?.firm;
            consistent(!used.id.is_none(), "an empty client order id")?;
            consistent(ids.find(&used).is_none(), "a client order id that was used twice")?;
            let next = ids.next_place(firm);
            let (place, origin) =
                if input.format() < 10 { (next, Origin::default()) } else { input.take()? };
            let is_next_of_port = self.ports.get(origin.port.0).is_some_and(|port| {
                port.firm == firm && origin.place > ids.of_port[origin.port.0 as usize]
            });
            let is_in_order = place >= next && (origin.port.is_none() || is_next_of_port);
            consistent(is_in_order, "client order ids are out of order")?;
            let size = self.id_window(firm);
            self.client_order_ids.insert((firm, place), size, used, origin);
        }
        Ok(())
    }

    /// The slots that client order ids take, free ones included.
    #[cfg(test)]
    pub(crate) const fn client_order_id_slots(&self) -> usize {
        self.client_order_ids.slots.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl ClientOrderIds {
        fn contains(&self, used: &UsedId) -> bool {
            self.find(used).is_some()
        }
    }

    fn used(account: u32, id: &str) -> UsedId {
        UsedId { account, id: ClientOrderId::new(id).unwrap() }
    }

    #[test]
    fn id_is_known_for_its_account_until_the_next_day() {
        let mut ids = ClientOrderIds::new(&Capacity::SMALL, IndexSeed::new([7; 16]));
        for count in [3, 5_000] {
            for number in 0..count {
                let id = used(1, &format!("order-{number}"));
                ids.insert((FirmId(1), number + 1), count, id, Origin::default());
            }
            assert!(ids.contains(&used(1, "order-2")) && !ids.contains(&used(2, "order-2")));
            assert!(!ids.contains(&used(1, "order-")));
            assert_eq!(ids.of_firm[1].newest, count);
            ids.start_day();
            assert!((0..count).all(|n| !ids.contains(&used(1, &format!("order-{n}")))));
            assert_eq!(ids.of_firm[1].newest, 0);
        }
    }

    #[test]
    fn similar_ids_have_different_keys() {
        let ids = ["a", "b", "a0", "abcdefgh", "abcdefghi", "abcdefgh0", "ihgfedcba"];
        for seed in [IndexSeed::new([7; 16]), IndexSeed::new([8; 16])] {
            let keys = ids.iter().flat_map(|id| [1, 2].map(|account| used(account, id).key(seed)));
            let mut keys: Vec<_> = keys.collect();
            keys.sort_unstable();
            keys.dedup();
            assert_eq!(keys.len(), 2 * ids.len());
        }
    }
}
