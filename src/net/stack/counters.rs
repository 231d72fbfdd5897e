//! Counters of the stack.

use rialto_runtime::counters::counter_set;

counter_set! {
    /// Counters since the stack was created.
    pub struct Counters {
        /// Frames received.
        rx_frames,
        /// Frames handed to the device.
        tx_frames,
        /// Frames received for another shard and passed on to it.
        passed_on,
        /// Frames for another shard that were lost because that shard was too slow.
        passed_lost,
        /// Frames received by another shard and passed on to this one.
        passed_here,
        /// Frames that are malformed, have a wrong checksum, or have an impossible source address.
        malformed,
        /// Frames whose checksum is wrong according to the device.
        checksum_wrong,
        /// Fragments dropped; they are never reassembled.
        fragments,
        /// Frames for another host, or of an unsupported protocol.
        not_ours,
        /// Packets dropped because their address is not allowed.
        denied,
        /// Frames dropped because their Ethernet address is not the one configured for their IPv4
        /// address.
        impostors,
        /// Frames dropped because their sender exceeded its rate.
        source_flood,
        /// Connection requests and ARP requests dropped because their sender sent too many.
        source_questions,
        /// Connections reset because their peer's address is no longer allowed.
        expelled,
        /// ARP packets received.
        arp,
        /// Datagrams received and passed to the user.
        datagrams_received,
        /// Datagrams dropped because they were too long, or because earlier ones were not taken in
        /// time.
        datagrams_lost,
        /// Datagrams dropped because they were sent to another port.
        datagrams_unwanted,
        /// Reports sent about membership in multicast groups.
        membership_reports,
        /// Times that a connection was processed: for a frame, a timer, its user, or to send. Idle
        /// connections are not processed.
        visits,
        /// Connections opened by peers.
        opened,
        /// Connection requests dropped because all slots were taken.
        syn_dropped,
        /// Connection requests dropped because their address already had its most connections.
        source_full,
        /// Connection requests for a connection that is open here. The peer was asked with an ACK
        /// whether it has lost the connection.
        challenged,
        /// Resets without the expected sequence number. If the number was in the window, the peer
        /// was asked with an ACK whether it has reset the connection.
        resets_doubted,
        /// Handshakes given up because they took too long.
        half_open_expired,
        /// Handshakes given up to make room for newer ones.
        half_open_gave_way,
        /// Closed connections that were reset because the peer did not close in time.
        linger_expired,
        /// Segments retransmitted.
        repeated,
        /// Retransmissions before smoltcp's timeout, because an ACK was overdue.
        tail_probes,
        /// Resets sent for segments without a connection.
        rst_sent,
        /// Segments without a connection that were not answered because of the limit on resets.
        rst_suppressed,
        /// Pings answered.
        echo_replies,
        /// ARP requests for this address that were not answered because of the limit.
        arp_suppressed,
        /// Duty cycles that left frames unread because the device had no room for answers.
        tx_full,
        /// Duty cycles that left segments unsent because the device was full or the cycle's bound
        /// was reached.
        egress_cut,
        /// Datagrams sent.
        datagrams,
        /// Datagrams not sent because the neighbour's address was unknown.
        neighbour_unknown,
        /// Duty cycles that left frames unread because the user had not taken earlier events.
        events_full,
        /// Connections now, including those in handshake and those that are closing.
        connections,
    }
}
