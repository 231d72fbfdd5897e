//! The health report: a message that is no [`Body`](super::Body), because only nodes that ask for
//! it know it.

use rialto_protocol::types::Nanos;
use zerocopy::{FromBytes as _, IntoBytes as _};

use super::{Body, Codec, CodecError, Envelope, Packet};
use crate::fitness::Report;
use crate::{Fitness, NodeId, SettingHashes, Troubles};

const REPORT: u8 = 42;

/// The contents of a received message.
#[derive(Debug, PartialEq)]
pub(crate) enum Received<'a> {
    Body(Body<'a>),
    Report(Report),
}

impl Codec {
    /// Encodes a report into `out`, replacing its contents.
    pub(crate) fn encode_report(
        &self,
        (from, to): (NodeId, NodeId),
        report: &Report,
        out: &mut Vec<u8>,
    ) {
        let envelope = Envelope {
            kind: REPORT,
            wanted: report.fitness.troubles.0.into(),
            index: report.fitness.companions.into(),
            commit: report.pause.0,
            payload_bytes: u32::try_from(size_of::<SettingHashes>()).expect("small"),
            ..self.envelope(&Packet { from, to: Some(to), body: Body::Survey })
        };
        out.clear();
        out.extend_from_slice(envelope.as_bytes());
        out.extend_from_slice(report.settings.as_bytes());
        self.sign(out);
    }

    /// Decodes a message of any kind. Returns its sender, its receiver and its contents.
    pub(crate) fn receive<'a>(
        &self,
        bytes: &'a [u8],
    ) -> Result<(NodeId, Option<NodeId>, Received<'a>), CodecError> {
        let (envelope, rest) = self.open(bytes)?;
        if envelope.kind != REPORT {
            let Packet { from, to, body } = self.packet(&envelope, rest)?;
            return Ok((from, to, Received::Body(body)));
        }
        let [from, to] =
            [envelope.from, envelope.to].map(|[host, incarnation]| NodeId { host, incarnation });
        let report = read(&envelope, rest).filter(|_| from.host != 0 && to.host != 0);
        Ok((from, Some(to), Received::Report(report.ok_or(CodecError::Malformed)?)))
    }
}

/// Ignores other fields and further bytes, so that a later release can report more.
fn read(envelope: &Envelope, payload: &[u8]) -> Option<Report> {
    let troubles = Troubles(envelope.wanted.try_into().ok()?);
    Some(Report {
        fitness: Fitness { troubles, companions: envelope.index.try_into().ok()? },
        pause: Nanos(envelope.commit),
        settings: SettingHashes::read_from_prefix(payload).ok()?.0,
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rialto_protocol::types::ClusterKey;

    use super::super::ENVELOPE_BYTES;
    use super::*;

    proptest! {
        #[test]
        fn a_report_is_read_back_also_with_more_bytes_but_not_cut_or_changed(
            (troubles, companions, pause, settings) in any::<(u32, u32, u64, SettingHashes)>(),
            at in 0..ENVELOPE_BYTES + size_of::<SettingHashes>(),
        ) {
            let codec = Codec::new(7, &ClusterKey::new([7; ClusterKey::BYTES]));
            let fitness = Fitness { troubles: Troubles(troubles), companions };
            let report = Report { fitness, pause: Nanos(pause), settings };
            let (from, to, mut bytes) = (NodeId::first(1), NodeId::first(2), Vec::new());
            codec.encode_report((from, to), &report, &mut bytes);
            let sent = Ok((from, Some(to), Received::Report(report)));
            prop_assert_eq!(&codec.receive(&bytes), &sent);

            let mut longer = [&bytes[..], &[9; 8]].concat();
            codec.sign(&mut longer);
            prop_assert_eq!(&codec.receive(&longer), &sent);
            let mut cut = bytes[..at.max(ENVELOPE_BYTES)].to_vec();
            codec.sign(&mut cut);
            prop_assert_eq!(codec.receive(&cut), Err(CodecError::Malformed));
            bytes[at] ^= 1;
            prop_assert_eq!(codec.receive(&bytes), Err(CodecError::Mac));
        }
    }
}
