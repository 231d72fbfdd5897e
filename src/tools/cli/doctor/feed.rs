//! The check that no other exchange sends to the group of this venue's feed.
//!
//! Only the leader sends there; the lines that all hosts send have other groups. A host does not
//! know from which address another host sends, so a follower can only count the senders.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::thread;
use std::time::{Duration, Instant};

use rialto_client::FeedSocket;
use rialto_config::{Backend, Config};
use rialto_control_plane::ControlPlane;
use rialto_net::stack::FeedGroupCounters;
use rialto_node::checks::{Finding, Level, Question};
use rialto_runtime::counters::CounterReader;

/// A quiet feed has a heartbeat each second, and counters are published every 100 ms.
const PORT_SAMPLE_TIME: Duration = Duration::from_millis(1_500);

/// Listens for a second, through the kernel and at the node's DPDK port.
pub(super) fn other_senders(config: &Config) -> Option<Finding> {
    let venue = config.venue()?;
    let service = config.service()?;
    let group = service.feed.group;
    let source = service.feed.source;
    let mut own = vec![source, venue.host_address, *service.order_entry.listen.ip()];
    own.extend(venue.address);
    own.extend(config.network().feed.as_ref().map(|feed| feed.address));
    let has_port = service.order_entry.backend == Backend::Dpdk;
    let listen = || {
        let leads = ControlPlane::separate(config).role().leads();
        let begun = Instant::now();
        let before = port_counters(config);
        let socket = FeedSocket::join(group, source);
        let senders = socket.map_or_default(|socket| socket.senders(Instant::now()));
        if has_foreign_sender(&senders, (leads && !source.is_unspecified()).then_some(&own)) {
            return Some(senders);
        }
        if !has_port {
            return None;
        }
        thread::sleep(PORT_SAMPLE_TIME.saturating_sub(begun.elapsed()));
        let after = port_counters(config);
        let shards = after.iter().zip(&before);
        let mut senders: BTreeSet<_> =
            shards.flat_map(|(after, before)| after.senders_since(before)).collect();
        if leads {
            // A port does not receive its own datagrams.
            let feed = config.network().feed.as_ref();
            let address = feed.map_or(*service.order_entry.listen.ip(), |feed| feed.address);
            senders.insert(SocketAddrV4::new(address, group.port()));
        }
        has_foreign_sender(&senders, None).then_some(senders)
    };
    // During a failover two hosts send within one second, so a second sample must agree.
    listen()?;
    let senders: Vec<_> = listen()?.iter().map(ToString::to_string).collect();
    Some(Finding {
        check: "group",
        question: Question::Now,
        level: Level::Warning,
        text: format!(
            "another exchange sends to {group}, so subscribers get wrong books; all senders: {}",
            super::market::some(&senders)
        ),
        remedy: Some("give one of the exchanges another feed.group, or a sandbox another --feed"),
    })
}

/// The counters of each shard of order entry; none without a DPDK port.
fn port_counters(config: &Config) -> Vec<FeedGroupCounters> {
    let Ok(reader) = CounterReader::open(&config.logs().directory) else { return Vec::new() };
    let counters: BTreeMap<_, _> = reader.counters().collect();
    let shards = counters.keys().filter_map(|name| name.strip_suffix(".feed_group.datagrams"));
    let of_shard = |shard| {
        let get = |name| counters.get(&format!("{shard}.feed_group.{name}")).copied().unwrap_or(0);
        FeedGroupCounters {
            datagrams: get("datagrams"),
            sender: get("sender"),
            previous_sender: get("previous_sender"),
            previous_sender_at: get("previous_sender_at"),
        }
    };
    shards.map(of_shard).collect()
}

/// `leader` has the addresses from which the leader may send, if they are known.
fn has_foreign_sender(senders: &BTreeSet<SocketAddrV4>, leader: Option<&[Ipv4Addr]>) -> bool {
    senders.len() > 1 || leader.is_some_and(|own| senders.iter().any(|it| !own.contains(it.ip())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lone_sender_is_foreign_only_to_a_leader_with_other_addresses() {
        let [own, other] = [1, 2].map(|host| SocketAddrV4::new([10, 9, 0, host].into(), 9_100));
        let (leader, neighbor) = ([*own.ip()], SocketAddrV4::new(*own.ip(), 40_000));
        assert!(!has_foreign_sender(&[own].into(), Some(&leader)));
        assert!(!has_foreign_sender(&[other].into(), None));
        assert!(has_foreign_sender(&[other].into(), Some(&leader)));
        assert!(has_foreign_sender(&[own, other].into(), None));
        assert!(has_foreign_sender(&[own, neighbor].into(), Some(&leader)));
    }
}
