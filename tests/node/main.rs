//! Tests of whole nodes: `rialto run` processes on the loopback interface, and clients that know
//! only what a participant, an operator or a reader of the logs can know.
//!
//! What happens when a part fails or lags, and the test that shows it:
//!
//! - Most of the nodes fail: sessions end, logins are refused, no order is acknowledged, and the
//!   feed is silent.
//!   `cluster::failover::without_a_quorum_no_node_serves_and_a_new_quorum_has_everything`
//! - A follower lags: trading continues.
//!   `cluster::lagging::a_stopped_or_slow_follower_delays_no_order_and_catches_up`
//! - The shadow engine that takes snapshots stops, or has no room for them: trading continues.
//!   `storage::snapshots::a_stopped_shadow_engine_delays_no_order_and_continues_later`,
//!   `storage::snapshots::a_node_without_room_for_snapshots_trades_and_starts_from_its_log`
//! - The archive lags: trading continues, and the logs keep the days that are not archived.
//!   `storage::retention::days_that_are_not_archived_are_kept`
//! - The reporter or the API server that the node starts is missing or ends: trading continues.
//!   `commands::companions::a_node_starts_its_companions_again_and_trades_without_them`
//! - A subscriber loses datagrams: it knows which messages it missed.
//!   `feed::multicast::a_subscriber_detects_a_lost_datagram`
//! - A subscriber over Aeron stops: trading continues, and it recovers what it missed.
//!   `feed::aeron_feed::a_stopped_subscriber_delays_no_order_and_catches_up`
//! - The disk is 90 % full: new orders are rejected, cancels are accepted.
//!   `storage::full_disk::a_node_with_a_nearly_full_disk_rejects_orders_but_not_cancels`
//! - The disk is 95 % full: the leader hands over.
//!   `storage::full_disk::a_leader_with_a_full_disk_hands_over_and_the_next_leader_accepts_orders`
//! - The leader loses its link to the brokers: it hands over.
//!   `cluster::health::a_leader_without_a_link_to_the_brokers_hands_over_to_the_voter_that_has_one`

#![allow(clippy::unwrap_used, reason = "tests and their helpers may panic")]
#![allow(clippy::print_stdout, reason = "a failed run prints its seed")]

mod cluster;
mod commands;
mod feed;
mod replay;
mod sessions;
mod storage;
mod trading;
mod traffic;
