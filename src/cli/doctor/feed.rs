//! The check that no other exchange sends to the group of this venue's feed.
//!
//! Only the leader sends there; the lines that all hosts send have other groups. A host does not
//! know from which address another host sends, so a follower can only count the senders.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Instant;

use rialto_client::FeedSocket;
use rialto_config::Config;
use rialto_control_plane::ControlPlane;
use rialto_node::checks::{Finding, Level, Question};

/// Listens for a second. Finds nothing on a network that the kernel cannot hear.
pub(super) fn other_senders(config: &Config) -> Option<Finding> {
    let (venue, service) = (config.venue()?, config.service()?);
    let (group, source) = (service.feed.group, service.feed.source);
    let mut own = vec![source, venue.host_address, *service.order_entry.listen.ip()];
    own.extend(venue.address);
    own.extend(config.network().feed.as_ref().map(|feed| feed.address));
    let listen = || {
        let knows_sender =
            !source.is_unspecified() && ControlPlane::separate(config).role().leads();
        let senders = FeedSocket::join(group, source).ok()?.senders(Instant::now());
        has_stranger(&senders, knows_sender.then_some(&own)).then_some(senders)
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

/// `leader` has the addresses from which the leader may send, if they are known.
fn has_stranger(senders: &BTreeSet<SocketAddrV4>, leader: Option<&[Ipv4Addr]>) -> bool {
    senders.len() > 1 || leader.is_some_and(|own| senders.iter().any(|it| !own.contains(it.ip())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lone_sender_is_a_stranger_only_to_a_leader_with_other_addresses() {
        let [own, other] = [1, 2].map(|host| SocketAddrV4::new([10, 9, 0, host].into(), 9_100));
        let (leader, neighbor) = ([*own.ip()], SocketAddrV4::new(*own.ip(), 40_000));
        assert!(!has_stranger(&[own].into(), Some(&leader)));
        assert!(!has_stranger(&[other].into(), None));
        assert!(has_stranger(&[other].into(), Some(&leader)));
        assert!(has_stranger(&[own, other].into(), None));
        assert!(has_stranger(&[own, neighbor].into(), Some(&leader)));
    }
}
