//! A sorted map that does not allocate: an AVL tree whose nodes are in a slab.

use std::cmp::Ordering;

use crate::matching::Slab;

#[derive(Debug)]
pub(super) struct SortedMap<K, V> {
    /// Slot 0 is the empty tree, of height 0.
    nodes: Slab<Node<K, V>>,
    root: u32,
}

#[derive(Clone, Copy, Debug, Default)]
#[repr(C)]
struct Node<K, V> {
    key: K,
    /// The subtrees of lower and of higher keys. Their heights differ by one at most.
    below: [u32; 2],
    height: u8,
    value: V,
}

impl<K: Copy + Default + Ord, V: Copy + Default> SortedMap<K, V> {
    /// Pages are mapped when they are used. Only more than `room` entries allocate.
    pub(super) fn with_room(room: u32) -> Self {
        Self { nodes: Slab::sparse(room), root: 0 }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.root == 0
    }

    pub(super) fn get(&self, key: K) -> Option<&V> {
        self.first_from(key).filter(|(found, _)| *found == key).map(|(_, value)| value)
    }

    /// The first entry from `key` on.
    pub(super) fn first_from(&self, key: K) -> Option<(K, &V)> {
        let node = self.nodes.get(self.first(|other| other >= key)?);
        Some((node.key, &node.value))
    }

    /// The entries from `key` on, in order.
    pub(super) fn from(&self, key: K) -> impl Iterator<Item = (K, &V)> {
        let mut last = None;
        std::iter::from_fn(move || {
            let node = self.nodes.get(self.first(|other| other >= key && Some(other) > last)?);
            last = Some(node.key);
            Some((node.key, &node.value))
        })
    }

    /// The default must be the lowest key.
    pub(super) fn iter(&self) -> impl Iterator<Item = (K, &V)> {
        self.from(K::default())
    }

    pub(super) fn insert(&mut self, key: K, value: V) {
        self.root = self.with(self.root, key, &value);
    }

    pub(super) fn remove(&mut self, key: K) {
        self.root = self.without(self.root, &key);
    }

    /// Gives an entry a lower key. The tree changes only if the entry passes another.
    pub(super) fn lower(&mut self, key: K, to: K) {
        let next = self.first(|other| other >= to).map(|at| self.nodes.get_mut(at));
        if let Some(node) = next.filter(|node| node.key == key) {
            node.key = to;
        } else if let Some(&value) = self.get(key) {
            self.remove(key);
            self.insert(to, value);
        }
    }

    /// The slot of the lowest key that is high enough.
    fn first(&self, is_high_enough: impl Fn(K) -> bool) -> Option<u32> {
        let mut at = self.root;
        let mut found = None;
        while at != 0 {
            let &Node { key, below: [lower, higher], .. } = self.nodes.get(at);
            (at, found) = if is_high_enough(key) { (lower, Some(at)) } else { (higher, found) };
        }
        found
    }

    /// This and the following functions change the subtree `at`, and return its new root.
    fn with(&mut self, at: u32, key: K, value: &V) -> u32 {
        if at == 0 {
            let leaf = Node { key, below: [0; 2], height: 1, value: *value };
            return self.nodes.insert(leaf).expect("fewer than 2^32 entries");
        }
        let node = self.nodes.get_mut(at);
        if key == node.key {
            node.value = *value;
            return at;
        }
        let side = usize::from(key > node.key);
        self.balanced(at, side, |tree, child| tree.with(child, key, value))
    }

    fn without(&mut self, at: u32, key: &K) -> u32 {
        let &Node { key: ref own, below, height, .. } = self.nodes.get(at);
        match (key.cmp(own), below) {
            _ if at == 0 => 0,
            (Ordering::Equal, [0, only] | [only, 0]) => {
                self.nodes.remove(at);
                only
            }
            (Ordering::Equal, _) => {
                // The next entry moves here, and is removed from the higher subtree.
                let next = *self.nodes.get(self.first(|other| other > *key).expect("a child"));
                *self.nodes.get_mut(at) = Node { below, height, ..next };
                self.balanced(at, 1, |tree, child| tree.without(child, &next.key))
            }
            (order, _) => self.balanced(at, order.is_gt().into(), |tree, it| tree.without(it, key)),
        }
    }

    fn balanced(
        &mut self,
        at: u32,
        side: usize,
        change: impl FnOnce(&mut Self, u32) -> u32,
    ) -> u32 {
        let before = self.nodes.get(at).below[side];
        let height = self.nodes.get(before).height;
        let child = change(self, before);
        if (child, self.nodes.get(child).height) == (before, height) {
            return at;
        }
        self.link(at, side, child);
        let [lower, higher] = self.heights(at);
        if lower.abs_diff(higher) < 2 {
            return at;
        }
        let heavy = usize::from(higher > lower);
        let child = self.nodes.get(at).below[heavy];
        if self.heights(child)[1 - heavy] > self.heights(child)[heavy] {
            let child = self.rotated(child, 1 - heavy);
            self.link(at, heavy, child);
        }
        self.rotated(at, heavy)
    }

    /// The child of this side becomes the root.
    fn rotated(&mut self, at: u32, side: usize) -> u32 {
        let child = self.nodes.get(at).below[side];
        self.link(at, side, self.nodes.get(child).below[1 - side]);
        self.link(child, 1 - side, at);
        child
    }

    fn link(&mut self, at: u32, side: usize, child: u32) {
        self.nodes.get_mut(at).below[side] = child;
        let [lower, higher] = self.heights(at);
        self.nodes.get_mut(at).height = lower.max(higher) + 1;
    }

    fn heights(&self, at: u32) -> [u8; 2] {
        self.nodes.get(at).below.map(|child| self.nodes.get(child).height)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_is_a_balanced_btree_map(steps in prop::collection::vec((0..60_u8, 0..5_u8), 1..200)) {
            let (mut map, mut model) = (SortedMap::with_room(8), BTreeMap::new());
            for (key, value) in steps {
                if value == 0 {
                    prop_assert_eq!(map.get(key).copied(), model.remove(&key));
                    map.remove(key);
                } else if value == 1 {
                    map.lower(key, key.saturating_sub(2));
                    let moved = model.remove(&key);
                    model.extend(moved.map(|value| (key.saturating_sub(2), value)));
                } else {
                    map.insert(key, value);
                    model.insert(key, value);
                }
                prop_assert!(map.from(key).eq(model.range(key..).map(|(key, it)| (*key, it))));
            }
            prop_assert_eq!([map.nodes.len(), map.iter().count()], [model.len(); 2]);
            for (at, node) in map.nodes.iter().filter(|(_, node)| node.height > 0) {
                let [lower, higher] = map.heights(at);
                prop_assert!(lower.abs_diff(higher) < 2 && node.height == lower.max(higher) + 1);
            }
        }
    }
}
