//! Transfers images between nodes (see [`Images`](crate::Images)): requests, sends and receives
//! them. After it has received an image, a node ends, and its next start continues from the image.

use raft::SnapshotStatus;
use raft::eraftpb::{Message, MessageType};
use rialto_protocol::types::Nanos;

use crate::codec::Body;
use crate::failure::NodeFailure;
use crate::images::catch_up::{ImageRequest, Need, PartStatus, WINDOW_PARTS};
use crate::node::{Node, has_entry};
use crate::replication::repair::FETCH_BYTES_MAX;
use crate::storage::raft_storage::snapshot_at;
use crate::storage::read_ahead::CHUNK_FRAMES;
use crate::storage::{Control, FrameLog};
use crate::{IMAGE_PART_BYTES_MAX, LogBlock, Moment, NodeId, Offer, Transport};

const _: () = assert!(WINDOW_PARTS * (IMAGE_PART_BYTES_MAX as u64) <= FETCH_BYTES_MAX as u64);

impl<L: FrameLog, C: Control> Node<L, C> {
    /// Handles the leader's message that its log begins after a certain frame. A node that has this
    /// frame confirms it; a node that lacks it needs an image.
    pub(crate) fn handle_log_base(&mut self, mut message: Message) {
        let index = message.index;
        let term = message.log_term;
        let leader = NodeId::from_raft(message.from).host;
        if message.term < self.term() {
            return; // An old leader learns the new term when its heartbeats are answered.
        }
        if !self.has_frame(index, term) {
            self.catch_up.needs(Need { index, term, leader });
            return;
        }
        // Raft only checks that this node is among these members.
        let mut members = self.saved.members.to_raft();
        members.learners.push(self.settings.id.raft());
        message.set_snapshot(snapshot_at(index, term, members));
        self.step_raft(message);
    }

    fn has_frame(&self, index: u64, term: u64) -> bool {
        index <= self.committed || has_entry(self.log(), index, term)
    }

    /// Tells `to` where this leader's log begins. The message is repeated with the next heartbeat,
    /// so the snapshot is reported as failed at once: there is nothing to wait for until the node
    /// has an image.
    pub(crate) fn send_log_base(&mut self, mut message: Message, transport: &mut impl Transport) {
        let metadata = message.get_snapshot().get_metadata();
        (message.index, message.log_term) = (metadata.index, metadata.term);
        message.clear_snapshot();
        let to = message.to;
        self.send(NodeId::from_raft(to), Body::Raft(message), transport);
        self.raft.report_snapshot(to, SnapshotStatus::Failure);
    }

    /// Tells a follower whose log ends before damage of this leader's that the log begins after the
    /// damage, as if those frames were retired. The follower then asks for an image, unless it gets
    /// the frames in time after all.
    pub(crate) fn skip_follower_past_damage(&mut self, to: NodeId, transport: &mut impl Transport) {
        let Some(first) = self.images().first_after_damage() else { return };
        let Some(matched) = self.progress(to).map(|progress| progress.matched) else { return };
        // Old frames are read in whole chunks, and that of the first may include the damage.
        let next_chunk = first.next_multiple_of(CHUNK_FRAMES);
        if matched >= next_chunk {
            return;
        }
        let index = if self.log().prefetch(first..=first) { first } else { next_chunk };
        if matched < index
            && index <= self.committed
            && let Some(header) = self.log().header(index)
        {
            let message = Message {
                msg_type: MessageType::MsgSnapshot,
                to: to.raft(),
                from: self.settings.id.raft(),
                term: self.term(),
                index,
                log_term: header.term.into(),
                ..Message::default()
            };
            self.send(to, Body::Raft(message), transport);
        }
    }

    /// Handles all messages about images.
    ///
    /// # Errors
    /// [`NodeFailure::Moved`] after the last part, or an error of the disk.
    pub(crate) fn handle_image_message(
        &mut self,
        now: Moment,
        from: NodeId,
        body: &Body<'_>,
        transport: &mut impl Transport,
    ) -> Result<(), NodeFailure> {
        let monotonic = now.monotonic;
        match *body {
            Body::Seek { index } => self.offer(now, from, index, transport),
            Body::Offer { offer, description } => {
                self.begin(monotonic, from, &offer, description)?;
            }
            Body::Get { image, part, wanted } => {
                if let Some(block) = LogBlock::of(image, part) {
                    self.serve_block(from, block, transport);
                    return Ok(());
                }
                for part in parts_of(part, wanted) {
                    let mut bytes = Vec::new();
                    if !self.images().read(monotonic, image, part, &mut bytes) {
                        break;
                    }
                    let body = Body::Part { image, part, bytes: &bytes };
                    self.send(from, body, transport);
                    self.counters.parts_served += 1;
                }
            }
            Body::Part { image, part, bytes } => {
                if let Some(block) = LogBlock::of(image, part) {
                    self.images().take_block(block, bytes);
                }
                let status = self.catch_up.note_part(monotonic, from, image, part);
                if status != PartStatus::Unexpected {
                    self.images().take(part, bytes)?;
                }
                if status == PartStatus::Last {
                    return self.finish();
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn offer(&mut self, now: Moment, from: NodeId, index: u64, transport: &mut impl Transport) {
        // An image has the stored members.
        if self.is_reading_members() {
            return;
        }
        let mut description = Vec::new();
        if let Some(offer) = self.images().offer(now.monotonic, index, &mut description) {
            let body = Body::Offer { offer, description: &description };
            self.send(from, body, transport);
        }
    }

    fn begin(
        &mut self,
        now: Nanos,
        from: NodeId,
        offer: &Offer,
        description: &[u8],
    ) -> Result<(), NodeFailure> {
        if self.catch_up.offered(now, from, *offer) && !self.images().begin(offer, description)? {
            self.catch_up.refuse();
        }
        Ok(())
    }

    /// Installs an image of which all parts have arrived.
    fn finish(&mut self) -> Result<(), NodeFailure> {
        let Some(Offer { index, term, .. }) = self.catch_up.taking() else { return Ok(()) };
        // The log may have received these frames in the meantime and acknowledged more, which must
        // not be lost.
        if self.has_frame(index, term) {
            self.catch_up.give_up();
            return Ok(());
        }
        if self.images().finish()? {
            return Err(NodeFailure::Moved { index });
        }
        self.catch_up.refuse();
        Ok(())
    }

    /// Sends the next request for an image or its parts, if one is needed.
    pub(crate) fn request_image(&mut self, now: Moment, transport: &mut impl Transport) {
        let Some(Need { index, term, leader }) = self.catch_up.need() else { return };
        if self.has_frame(index, term) || self.is_leader() {
            self.catch_up.give_up();
            return;
        }
        match self.catch_up.poll(now.monotonic) {
            None => {}
            Some(ImageRequest::Seek { turn, index }) => {
                let Some(host) = self.image_source(turn, leader) else { return };
                self.send_to_host(host, Body::Seek { index }, transport);
            }
            Some(ImageRequest::Get { node, image, part, wanted }) => {
                self.counters.parts_asked += u64::from(wanted.count_ones());
                self.send(node, Body::Get { image, part, wanted }, transport);
            }
        }
    }

    /// The host to ask for an image: the other hosts in turn, the leader last, because it has the
    /// most to do.
    fn image_source(&self, turn: u32, leader: u32) -> Option<u32> {
        let settings = &self.settings;
        let is_other = |host: &u32| ![settings.id.host, leader].contains(host);
        let hosts = settings.voters.iter().chain(&settings.learners).copied();
        let mut hosts: Vec<_> = hosts.filter(is_other).collect();
        hosts.push(leader);
        hosts.get(turn as usize % hosts.len()).copied()
    }
}

/// The numbers of the parts that a request asks for.
fn parts_of(first: u64, wanted: u64) -> impl Iterator<Item = u64> {
    let bits = (0..WINDOW_PARTS).filter(move |bit| wanted >> bit & 1 == 1);
    bits.filter_map(move |bit| first.checked_add(bit))
}
