//! The client order ids that accounts have used today. An account can use each id for one accepted
//! order, whichever port sends it, even after that order was filled or canceled. A rejected order
//! does not use its id.
//!
//! The capacity for the ids of all firms is allocated at the start, but its pages are mapped only
//! when they are used: most orders have no id.

use rialto_protocol::types::command::Identity;
use rialto_protocol::types::{
    ClientOrderId, FirmId, RejectReason, SnapshotError, SnapshotReader, SnapshotWriter, consistent,
};
use serde::{Deserialize, Serialize};
use zerocopy::IntoBytes as _;

use super::capacity::CLIENT_ORDER_IDS_PER_ORDER;
use super::{Admission, Capacity, IdMap, IndexSeed, OrderManager};

/// All ids that were used today.
#[derive(Debug)]
pub(super) struct ClientOrderIds {
    /// In the order in which they were used.
    used: Vec<UsedId>,
    by_id: IdMap,
    /// The number of ids that each firm has used, by the firm's number, from 1.
    of_firm: Vec<u32>,
    seed: IndexSeed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct UsedId {
    /// The account's dense number.
    account: u32,
    id: ClientOrderId,
}

impl ClientOrderIds {
    /// No ids, with room for a venue of this capacity.
    pub(super) fn new(capacity: &Capacity, seed: IndexSeed) -> Self {
        let max = capacity.orders as usize * CLIENT_ORDER_IDS_PER_ORDER as usize;
        Self {
            used: Vec::with_capacity(max),
            by_id: IdMap::with_spare_capacity(max, seed),
            of_firm: vec![0; usize::from(capacity.firms) + 1],
            seed,
        }
    }

    /// Forgets the ids of the day before.
    pub(super) fn start_day(&mut self) {
        if self.used.len() < self.used.capacity() / 64 {
            // Clearing the whole index would map all of its pages.
            for (number, used) in (1..).zip(&self.used) {
                self.by_id.remove(used.key(self.seed), number);
            }
        } else {
            self.by_id.clear();
        }
        self.used.clear();
        self.of_firm.fill(0);
    }

    fn contains(&self, used: &UsedId) -> bool {
        let is_it = |number: u32| self.used[number as usize - 1] == *used;
        self.by_id.get(used.key(self.seed), is_it).is_some()
    }

    /// Notes an id.
    ///
    /// # Panics
    /// If the id was used or there is no room; the caller has checked both.
    fn insert(&mut self, firm: FirmId, used: UsedId) {
        assert!(self.used.len() < self.used.capacity(), "all firms' ids fit");
        self.used.push(used);
        let number = u32::try_from(self.used.len()).expect("eight for each of 2^28 orders");
        let all = &self.used;
        self.by_id.insert(used.key(self.seed), number, |n| all[n as usize - 1] == used);
        self.of_firm[usize::from(firm.0)] += 1;
    }

    /// Writes the ids in the order in which they were used.
    pub(super) fn write(&self, out: &mut SnapshotWriter<'_>) {
        let Self { used, by_id: _, of_firm: _, seed: _ } = self;
        out.put(used);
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
            return Err(RejectReason::Other);
        }
        if self.client_order_ids.contains(&UsedId { account, id }) {
            return Err(RejectReason::ClientOrderIdUsed);
        }
        if self.has_room_for_id(account) { Ok(()) } else { Err(RejectReason::Other) }
    }

    /// Notes the client order id of an accepted order.
    ///
    /// # Panics
    /// If the id was used; the caller has checked it.
    #[inline(always)]
    pub(crate) fn use_client_order_id(&mut self, admission: &Admission, identity: &Identity) {
        let used = UsedId { account: admission.owner, id: identity.id };
        self.client_order_ids.insert(admission.firm, used);
    }

    /// Prefetches the index entry of an account's client order id.
    pub(crate) fn prefetch_client_order_id(&self, account: u32, identity: &Identity) {
        let ClientOrderIds { by_id, seed, .. } = &self.client_order_ids;
        by_id.prefetch(UsedId { account, id: identity.id }.key(*seed));
    }

    fn has_room_for_id(&self, account: u32) -> bool {
        let firm = self.accounts.get(account).and_then(|row| self.firms.get(row.firm.0.into()));
        firm.is_some_and(|firm| {
            let used = self.client_order_ids.of_firm[usize::from(firm.id.0)];
            used / CLIENT_ORDER_IDS_PER_ORDER < firm.open_orders_max
        })
    }

    /// Reads what [`ClientOrderIds::write`] wrote.
    pub(super) fn read_client_order_ids(
        &mut self,
        input: &mut SnapshotReader<'_>,
    ) -> Result<(), SnapshotError> {
        for used in input.take::<Vec<UsedId>>()? {
            let has_room = self.has_room_for_id(used.account);
            consistent(has_room, "a client order id of an unknown account, or too many ids")?;
            consistent(
                !self.client_order_ids.contains(&used),
                "a client order id that was used twice",
            )?;
            let firm = self.accounts.get(used.account).expect("it has room").firm;
            self.client_order_ids.insert(firm, used);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn used(account: u32, id: &str) -> UsedId {
        UsedId { account, id: ClientOrderId::new(id).unwrap() }
    }

    #[test]
    fn id_is_known_for_its_account_until_the_next_day() {
        let mut ids = ClientOrderIds::new(&Capacity::SMALL, IndexSeed::new([7; 16]));
        for count in [3, 5_000] {
            for number in 0..count {
                ids.insert(FirmId(1), used(1, &format!("order-{number}")));
            }
            assert!(ids.contains(&used(1, "order-2")) && !ids.contains(&used(2, "order-2")));
            assert!(!ids.contains(&used(1, "order-")));
            assert_eq!(ids.of_firm[1], count);
            ids.start_day();
            assert!((0..count).all(|n| !ids.contains(&used(1, &format!("order-{n}")))));
            assert_eq!(ids.of_firm[1], 0);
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
