//! Keeps the venue's own ports defined, with the secrets that the cluster key in use gives them.
//!
//! The leader compares the log with what it wants and proposes the difference. So the ports appear
//! after a founding or an upgrade and follow a rotation, whichever node leads.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rialto_config::venue::{Program, Venue};
use rialto_control_plane::registry::Grant;
use rialto_engine::Engine;
use rialto_protocol::types::command::{CommandHeader, PortDefine, SecretReplace};
use rialto_protocol::types::event::PortDefined;
use rialto_protocol::types::{
    DisconnectPolicy, FirmCode, Line, OuchVersion, OwnPort, PortKind, PortName, Record as _, Rules,
};
use rialto_runtime::agent::steady_time;
use rialto_runtime::ring::Producer;
use zerocopy::FromZeros as _;

/// Time after which a proposal without effect is repeated.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct OwnPorts {
    /// The port of the market file through which the API trades.
    api: Option<PortName>,
    /// The verifiers that the ports should have.
    wanted: BTreeMap<PortName, [u8; 32]>,
    /// Their verifiers in the log.
    defined: BTreeMap<PortName, [u8; 32]>,
    /// When the last proposals were made.
    proposed: Option<Instant>,
    /// A release that knows only version 3 would give the API server's own port all rights.
    pub(crate) rules: Rules,
    runs_api: bool,
}

impl OwnPorts {
    pub(crate) fn new(venue: &Venue, grant: &Grant, engine: &Engine) -> Self {
        let (wanted, defined) = Default::default();
        let api = venue.api.port.map(PortName::upper);
        let runs_api = venue.runs(Program::Api);
        let mut ports = Self {
            api,
            wanted,
            defined,
            proposed: None,
            rules: Rules::of(engine.version()),
            runs_api,
        };
        ports.derive(grant);
        for port in engine.order_manager().ports.rows() {
            ports.record_port(port.name, port.kind.byte(), port.verifier);
        }
        ports
    }

    /// Derives the secrets from the key that is now in use.
    pub(crate) fn derive(&mut self, grant: &Grant) {
        let own = OwnPort::EVERY.iter().flat_map(|user| user.names());
        let own = own.map(|&name| (name, grant.port_secret(name)));
        let secrets = own.chain(self.api.map(|name| (name, grant.order_secret())));
        let verifier =
            |(name, secret): (_, Option<_>)| Some((name, grant.verifier(name, &secret?)?));
        let wanted = secrets.filter_map(verifier).collect();
        if std::mem::replace(&mut self.wanted, wanted) != self.wanted {
            self.proposed = None;
        }
    }

    pub(crate) fn learn(&mut self, port: &PortDefined) {
        self.record_port(port.name, port.kind, port.verifier);
    }

    fn record_port(&mut self, name: PortName, kind: u8, verifier: [u8; 32]) {
        // A mistake in `api.port` must not give the API an administrative port.
        let is_fit = Some(name) != self.api || kind == PortKind::OrderEntry.byte();
        if is_fit && self.wanted.contains_key(&name) {
            self.defined.insert(name, verifier);
        }
    }

    /// Proposes what the log lacks, if this node may.
    pub(crate) fn poll(&mut self, may_propose: bool, proposals: &mut Producer) {
        let is_right = |(name, wanted)| match self.defined.get(name) {
            Some(defined) => defined == wanted,
            None if OwnPort::named(*name) == Some(OwnPort::Api) => {
                !(self.runs_api && self.rules.has_supervision())
            }
            None => Some(*name) == self.api,
        };
        if !may_propose || self.wanted.iter().all(is_right) {
            self.proposed = None;
            return;
        }
        if self.proposed.is_some_and(|at| at.elapsed() < PAUSE) {
            return;
        }
        self.proposed = Some(Instant::now());
        for (&name, &verifier) in self.wanted.iter().filter(|&port| !is_right(port)) {
            let command = command(name, verifier, self.defined.contains_key(&name));
            let _repeated_after_the_pause = proposals.push(&command);
        }
    }
}

fn command(name: PortName, verifier: [u8; 32], exists: bool) -> Vec<Line> {
    if exists {
        let header = CommandHeader::internal::<SecretReplace>(steady_time());
        let replace = SecretReplace { header, verifier, port: name, ..SecretReplace::new_zeroed() };
        return replace.lines().to_vec();
    }
    let define = PortDefine {
        header: CommandHeader::internal::<PortDefine>(steady_time()),
        verifier,
        name,
        firm: FirmCode::BLANK,
        kind: PortKind::Admin.byte(),
        disconnect: DisconnectPolicy::Keep.byte(),
        ouch_version: OuchVersion::V50.byte(),
        ..PortDefine::new_zeroed()
    };
    define.lines().to_vec()
}
