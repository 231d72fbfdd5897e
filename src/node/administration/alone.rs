//! Carries out operators' requests on a node that is not in a cluster.

use rialto_control_plane::Refusal;
use rialto_control_plane::requests::{Reply, Request};
use rialto_engine::VERSION_MAX;
use rialto_protocol::types::Record as _;
use rialto_runtime::ring::Producer;

use crate::startup::first_commands::activation;

/// Carries out a request. Returns a message about what happens now, or why the request is refused.
pub(crate) fn carry_out(
    request: &Request,
    feed_decimals: Option<u8>,
    proposals: &mut Producer,
) -> Reply {
    let busy = |_| Refusal::other("the node is busy with earlier requests: try again");
    if let Request::Limits(capacity, segment_bytes) = *request {
        proposals.push(capacity.limits(segment_bytes).lines()).map_err(busy)?;
        return Ok(String::new());
    }
    let &Request::Activate { version } = request else {
        return Err(Refusal::other(
            "this node is in no cluster: its configuration has no [cluster] section",
        ));
    };
    if !(1..=VERSION_MAX).contains(&version) {
        return Err(Refusal::other(format!(
            "this program knows versions 1 to {VERSION_MAX} of the rules"
        )));
    }
    proposals.push(activation(version).with_feed(feed_decimals).lines()).map_err(busy)?;
    Ok(format!(
        "version {version} of the rules is active from now on, unless a later one already was"
    ))
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::RECORD_LINES_MAX;
    use rialto_protocol::types::command::Command;
    use rialto_runtime::ring::ring;

    use super::*;

    #[test]
    fn only_a_known_version_is_proposed() {
        let (mut proposals, mut proposed) = ring(16, RECORD_LINES_MAX);
        for request in [
            Request::Activate { version: 0 },
            Request::Activate { version: VERSION_MAX + 1 },
            Request::Transfer,
        ] {
            let refused = carry_out(&request, None, &mut proposals).unwrap_err();
            let reason = if request == Request::Transfer { "no cluster" } else { "knows versions" };
            assert!(refused.text.contains(reason), "{refused}");
            assert!(proposed.peek().is_none());
        }
        carry_out(&Request::Activate { version: VERSION_MAX }, Some(2), &mut proposals).unwrap();
        let command = Command::parse(proposed.peek().unwrap());
        let Ok(Command::ActivateVersion(activate)) = command else { panic!("{command:?}") };
        assert_eq!((activate.version, activate.feed()), (VERSION_MAX, Some(2)));
    }
}
