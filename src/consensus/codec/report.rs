//! The health report: a message that is no [`Body`](super::Body), because only nodes read it.

use rialto_event_store::{ExchangeId, Identity};
use rialto_protocol::types::Nanos;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use super::{Body, Codec, Contents, Envelope, Packet};
use crate::health::fitness::Report;
use crate::membership::history::{History, Mismatch};
use crate::{Fitness, NodeId, Reception, SettingHashes, Troubles};

pub(super) const REPORT: u8 = 42;

/// The payload of a report.
#[derive(FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct Payload {
    settings: SettingHashes,
    /// Zero if the sender knows no identity.
    exchange: [u8; 16],
    generation: u64,
    committed: u64,
    mark: u64,
    /// A [`Mismatch`]; 0 = none.
    refusal: u64,
}

/// The fields that follow the payload.
#[derive(FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct Trailer {
    reconciled: u64,
    probes: [u64; 2],
    /// 1 if the trouble "no link" is only the verdict of the probes.
    is_isolated: u64,
    lost_hosts: u64,
    naks: u64,
}

impl Codec {
    /// Encodes a report and `padding` zero bytes into `out`, replacing its contents.
    pub(crate) fn encode_report(
        &self,
        from: NodeId,
        to: NodeId,
        report: &Report,
        padding: usize,
        serial: u64,
        out: &mut Vec<u8>,
    ) {
        let envelope = Envelope {
            kind: REPORT,
            wanted: report.fitness.troubles.0.into(),
            index: report.fitness.companions.into(),
            commit: report.pause.0,
            term: report.clock.0,
            log_term: report.confirmed.0,
            commit_term: report.unserved,
            reject_hint: report.path,
            payload_bytes: u32::try_from(size_of::<Payload>()).expect("small"),
            ..Self::envelope(&Packet { from, to: Some(to), body: Body::Survey })
        };
        Self::begin(envelope, serial, out);
        let History { identity, committed, mark, refusal } = report.history;
        let payload = Payload {
            settings: report.settings,
            exchange: identity.map_or([0; 16], |identity| identity.exchange.0),
            generation: identity.map_or(0, |identity| identity.generation),
            committed,
            mark,
            refusal: refusal.map_or(0, |why| why as u64),
        };
        let trailer = Trailer {
            reconciled: report.reconciled,
            probes: report.probes,
            is_isolated: report.fitness.is_isolated.into(),
            lost_hosts: report.reception.lost_hosts,
            naks: report.reception.naks,
        };
        out.extend_from_slice(payload.as_bytes());
        out.extend_from_slice(trailer.as_bytes());
        out.resize(out.len() + padding, 0);
        self.sign(out);
    }
}

/// Ignores other fields and further bytes, so that a later release can report more.
pub(super) fn read(envelope: &Envelope, bytes: &[u8]) -> Option<Contents<'static>> {
    if bytes.len() < size_of::<Payload>() + size_of::<Trailer>() {
        return Some(Contents::ShortReport);
    }
    let troubles = Troubles(envelope.wanted.try_into().ok()?);
    let (Payload { settings, exchange, generation, committed, mark, refusal }, more) =
        Payload::read_from_prefix(bytes).ok()?;
    let identity = Identity { exchange: ExchangeId(exchange), generation };
    let identity = (exchange != [0; 16]).then_some(identity);
    let refusals = [Mismatch::OtherExchange, Mismatch::OtherHistory];
    let refusal = refusals.into_iter().find(|why| *why as u64 == refusal);
    let (Trailer { reconciled, probes, is_isolated, lost_hosts, naks }, _) =
        Trailer::read_from_prefix(more).ok()?;
    let companions = envelope.index.try_into().ok()?;
    Some(Contents::Report(Report {
        fitness: Fitness { troubles, companions, is_isolated: is_isolated != 0 },
        pause: Nanos(envelope.commit),
        settings,
        history: History { identity, committed, mark, refusal },
        clock: Nanos(envelope.term),
        confirmed: Nanos(envelope.log_term),
        path: envelope.reject_hint,
        reconciled,
        unserved: envelope.commit_term,
        probes,
        reception: Reception { lost_hosts, naks },
    }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rialto_protocol::types::ClusterKey;

    use super::super::mac::MAC_BYTES;
    use super::super::{CodecError, Incoming};
    use super::*;

    proptest! {
        #[test]
        fn a_report_is_read_back_also_with_more_bytes_but_not_cut_or_changed(
            (troubles, companions, pause, settings) in any::<(u32, u32, u64, SettingHashes)>(),
            (id, generation, committed, mark) in any::<(u128, u64, u64, u64)>(),
            (clock, confirmed, path, reconciled, unserved) in any::<(u64, u64, u64, u64, u64)>(),
            (probes, is_isolated, lost_hosts, naks) in any::<([u64; 2], bool, u64, u64)>(),
            at in 0..size_of::<Envelope>() + size_of::<Payload>() + size_of::<Trailer>(),
        ) {
            let codec = Codec::new(7, &ClusterKey::new([7; ClusterKey::BYTES]));
            let fitness = Fitness { troubles: Troubles(troubles), companions, is_isolated };
            let exchange = ExchangeId((id | 1).to_le_bytes());
            let identity = Some(Identity { exchange, generation });
            let refusal = (mark % 2 == 0).then_some(Mismatch::OtherHistory);
            let history = History { identity, committed, mark, refusal };
            let [pause, clock, confirmed] = [pause, clock, confirmed].map(Nanos);
            let report = Report {
                fitness, pause, settings, history, clock, confirmed, path, reconciled, probes,
                unserved, reception: Reception { lost_hosts, naks },
            };
            let (from, to, mut bytes) = (NodeId::first(1), NodeId::first(2), Vec::new());
            codec.encode_report(from, to, &report, 0, 77, &mut bytes);
            let contents = Contents::Report(report);
            let sent = Ok(Incoming { from, to: Some(to), serial: 77, contents });
            prop_assert_eq!(&codec.receive(&bytes), &sent);

            let mut longer = [&bytes[..bytes.len() - MAC_BYTES], &[9; 8]].concat();
            codec.sign(&mut longer);
            prop_assert_eq!(&codec.receive(&longer), &sent);
            let mut cut = bytes[..at.max(size_of::<Envelope>())].to_vec();
            codec.sign(&mut cut);
            prop_assert_eq!(codec.receive(&cut).unwrap().contents, Contents::ShortReport);
            bytes[at] ^= 1;
            prop_assert_eq!(codec.receive(&bytes), Err(CodecError::Mac));
        }
    }
}
