//! Tests of whole nodes: `rialto run` processes on the loopback interface, and clients that know
//! only what a participant, an operator or a reader of the logs can know.
//!
//! What happens when a part fails or lags, and the test that shows it:
//!
//! - Most of the nodes fail: sessions end, logins are refused, no order is acknowledged, and the
//!   feed is silent.
//!   `cluster::without_a_quorum_no_node_serves_and_a_new_quorum_has_everything`
//! - A follower lags: trading continues.
//!   `lagging::a_stopped_or_slow_follower_delays_no_order_and_catches_up`
//! - The shadow engine that takes snapshots stops, or has no room for them: trading continues.
//!   `snapshots::a_stopped_shadow_engine_delays_no_order_and_continues_later`,
//!   `snapshots::a_node_without_room_for_snapshots_trades_and_starts_from_its_log`
//! - The archive lags: trading continues, and the logs keep the days that are not archived.
//!   `retention::days_that_are_not_archived_are_kept`
//! - The reporter or the API server that the node starts is missing or ends: trading continues.
//!   `companions::a_node_starts_its_companions_again_and_trades_without_them`
//! - A subscriber loses datagrams: it knows which messages it missed.
//!   `feed::a_subscriber_detects_a_lost_datagram`
//! - A subscriber over Aeron stops: trading continues, and it recovers what it missed.
//!   `aeron_feed::a_stopped_subscriber_delays_no_order_and_catches_up`
//! - The disk is 90 % full: new orders are rejected, cancels are accepted.
//!   `full_disk::a_node_with_a_nearly_full_disk_rejects_orders_but_not_cancels`
//! - The disk is 95 % full: the leader hands over.
//!   `full_disk::a_leader_with_a_full_disk_hands_over_and_the_next_leader_accepts_orders`
//! - The leader loses its link to the brokers: it hands over.
//!   `health::a_leader_without_a_link_to_the_brokers_hands_over_to_the_voter_that_has_one`

#![allow(clippy::unwrap_used, reason = "tests and their helpers may panic")]
#![allow(clippy::print_stdout, reason = "a failed run prints its seed")]

mod admission;
#[cfg(feature = "aeron")]
mod aeron_feed;
mod auction;
mod bad_disk;
mod bad_input;
mod busts;
mod client;
mod client_order_ids;
mod clock;
mod cluster;
mod cold_history;
mod commands;
mod companions;
mod damage;
mod day;
mod drop_copy;
mod failed_sync;
mod feed;
mod firm_requests;
mod full_disk;
mod group;
mod health;
mod host;
mod hot_segments;
mod identity;
mod images;
mod incarnation;
mod journal;
mod lagging;
mod late_subscribers;
mod lossy;
mod market;
mod members;
mod migrating;
mod moved_logs;
mod observe;
mod older_files;
mod one_bad_file;
mod operator;
mod other_subscribers;
mod ouch42;
mod pipes;
mod placement;
mod probes;
mod rates;
mod raw;
mod recovery;
mod released;
mod replay;
mod requests;
mod resumed;
mod retention;
mod retired;
mod sectors;
mod sessions;
mod shards;
mod slow_disk;
mod snapshots;
mod soupbintcp;
mod start;
#[cfg(feature = "tls")]
mod tls;
mod tools;
mod trading;
mod traffic;
mod tshark;
mod ufo;
mod upgrade;
mod views;
