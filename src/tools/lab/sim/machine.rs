//! The exchange above a node's committed frames: the real engine with a small market. Also builds
//! the commands.

use std::collections::VecDeque;
use std::convert::Infallible;

use rialto_consensus::Sample;
use rialto_engine::{Capacity, Engine, IndexSeed};
use rialto_protocol::types::command::{
    AccountOpen, CommandHeader, CurrencyDefine, DayStart, FirmDefine, InstrumentDefine, NewOrder,
    PortDefine, PortUp, StateHash, TermStart, Transfer,
};
use rialto_protocol::types::{
    AccountId, AccountStatus, AssetKind, CurrencyCode, Date, DisconnectPolicy, Epoch, FirmCode,
    FrameHeader, FrameKind, FrameSink, Line, Nanos, PortId, PortKind, PortName, Price, Quantity,
    Record, SessionId, Side, Symbol, TimeInForce, UserRefNum, split_record,
};
use rialto_runtime::rng::Rng;
use serde::{Deserialize, Serialize};
use zerocopy::FromZeros;

/// Number of brokers. Each has a port and an account.
const BROKERS: u32 = 2;
/// Segment size of the derived event logs.
const EVENT_SEGMENT_BYTES: u64 = 1 << 20;
/// Offset of the session's epoch in a command's header.
const EPOCH_AT: usize = 8;
const CAPACITY: Capacity = Capacity {
    orders: 1_024,
    balances: 16,
    currencies: 2,
    firms: 4,
    ports: 4,
    accounts: 4,
    instruments: 2,
};

/// The engine of a node, with what a leader needs to continue.
#[derive(Debug)]
pub(super) struct Machine {
    engine: Engine,
    pub(super) applied: u64,
    epochs: [Epoch; BROKERS as usize],
    /// The last announced term.
    term: u32,
    /// The last hashes of the engine's state, one after every [`SAMPLE_FRAMES`] frames.
    samples: VecDeque<Sample>,
    /// Whether the log contains a state hash of most nodes that differs from this machine's.
    pub(super) has_diverged: bool,
}

/// Frames between two state hashes, and the number of hashes that are kept. The intervals of a real
/// engine are too long for a simulation.
const SAMPLE_FRAMES: u64 = 32;
const SAMPLES_MAX: usize = 16;

/// State of a machine, from which another machine can continue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MachineState {
    engine: Vec<u8>,
    applied: u64,
    epochs: [u64; BROKERS as usize],
    term: u32,
}

impl Machine {
    /// The current state.
    pub(super) fn state(&self) -> MachineState {
        MachineState {
            engine: self.engine.snapshot(),
            applied: self.applied,
            epochs: self.epochs.map(|epoch| epoch.0),
            term: self.term,
        }
    }

    /// Creates a machine that continues from `state`.
    pub(super) fn from_state(state: &MachineState) -> Self {
        let limits = CAPACITY.limits(EVENT_SEGMENT_BYTES);
        let engine = Engine::from_snapshot(&state.engine, &limits, IndexSeed::new([1; 16]));
        Self {
            engine: engine.expect("what an engine wrote"),
            applied: state.applied,
            epochs: state.epochs.map(Epoch),
            term: state.term,
            samples: VecDeque::new(),
            has_diverged: false,
        }
    }

    /// Hash of the event chain so far.
    pub(super) fn events(&self) -> u64 {
        self.engine.chain().hash
    }

    pub(super) fn new() -> Self {
        Self {
            engine: Engine::new(&CAPACITY.limits(EVENT_SEGMENT_BYTES), IndexSeed::new([0; 16])),
            applied: 0,
            epochs: [Epoch::NONE; BROKERS as usize],
            term: 0,
            samples: VecDeque::new(),
            has_diverged: false,
        }
    }

    /// Applies the next committed frame, and returns the hash of the event chain. With `skips` the
    /// engine ignores orders: a sabotage.
    pub(super) fn apply(&mut self, header: &FrameHeader, payload: &[Line], skips: bool) -> u64 {
        assert_eq!(header.index, self.applied + 1, "not the next frame");
        self.applied = header.index;
        if header.kind == FrameKind::Normal as u8 {
            let mut payload = payload.to_vec();
            if skips && order_number(&payload).is_some_and(|number| number > 100) {
                payload[0].0[EPOCH_AT] ^= 1; // The epoch of no current session.
            }
            let payload = payload.as_slice();
            let applied = self.engine.apply(header, payload, &mut Nowhere);
            applied.unwrap_or_else(|error| panic!("frame {}: {error}", header.index));
            for (sequence, record) in (header.first_sequence..).zip(records(payload)) {
                self.learn_command(sequence, record);
            }
        }
        if self.applied.is_multiple_of(SAMPLE_FRAMES) {
            self.samples.push_back(Sample { at: self.applied, hash: self.engine.state_hash() });
            if self.samples.len() > SAMPLES_MAX {
                self.samples.pop_front();
            }
        }
        self.events()
    }

    /// The record with the hash of the engine's state, if one was taken after the last frame.
    pub(super) fn new_sample(&self) -> Option<Vec<Line>> {
        let &Sample { at: at_sequence, hash } =
            self.samples.back().filter(|it| it.at == self.applied)?;
        let header = CommandHeader::internal::<StateHash>(Nanos::ZERO);
        Some(StateHash { header, at_sequence, hash, reserved: [0; 24] }.lines().to_vec())
    }

    fn learn_command(&mut self, sequence: u64, record: &[Line]) {
        if let Some(start) = TermStart::view(record).filter(|_| kind(record) == TermStart::KIND) {
            (self.term, self.epochs) = (start.term, [Epoch::NONE; BROKERS as usize]);
        } else if let Some(agreed) =
            StateHash::view(record).filter(|_| kind(record) == StateHash::KIND)
        {
            let ours = self.samples.iter().find(|sample| sample.at == agreed.at_sequence);
            self.has_diverged |= ours.is_some_and(|ours| ours.hash != agreed.hash);
        } else if kind(record) == PortUp::KIND {
            let port = CommandHeader::view(record).expect("whole lines").port;
            self.epochs[port.0 as usize - 1] = Epoch(sequence);
        }
    }

    /// A hash of all of the engine's state.
    pub(super) fn state_hash(&self) -> u64 {
        self.engine.full_state_hash()
    }

    /// The logins of all brokers.
    pub(super) fn logins() -> impl Iterator<Item = Vec<Line>> {
        (1..=BROKERS).map(|port| {
            let header = CommandHeader::new::<PortUp>(PortId(port), Epoch::NONE, Nanos::ZERO);
            PortUp { header, ..PortUp::new_zeroed() }.lines().to_vec()
        })
    }

    /// Whether all brokers have logged in since the start of `term`.
    pub(super) fn has_sessions(&self, term: u32) -> bool {
        self.term == term && !self.epochs.contains(&Epoch::NONE)
    }

    /// A broker's order with the unique number `number`.
    pub(super) fn order(&self, number: u64, rng: &mut Rng) -> Vec<Line> {
        let broker = u32::try_from(rng.below(BROKERS.into())).expect("small");
        let epoch = self.epochs[broker as usize];
        let side = rng.pick(&[Side::Buy, Side::Sell]);
        let time = rng.pick(&[TimeInForce::Day, TimeInForce::ImmediateOrCancel]);
        let header = CommandHeader::new::<NewOrder>(PortId(broker + 1), epoch, Nanos::ZERO);
        let order = NewOrder {
            header,
            price: Price(99_0000 + rng.below(200) * 100),
            symbol: symbol(),
            user_ref_num: UserRefNum(u32::try_from(number).expect("orders of a simulation")),
            quantity: Quantity(u32::try_from(rng.between(1, 500)).expect("small")),
            side: side.byte(),
            time_in_force: time.byte(),
            display: b'Y',
            capacity: b'A',
            intermarket_sweep: b'N',
            cross_type: b'N',
            ..NewOrder::new_zeroed()
        };
        order.lines().to_vec()
    }
}

/// The records of a frame's payload.
pub(super) fn records(mut payload: &[Line]) -> impl Iterator<Item = &[Line]> {
    std::iter::from_fn(move || {
        let (record, behind) = split_record(payload).ok()?;
        payload = behind;
        Some(record)
    })
}

/// The number of an order that [`Machine::order`] built.
pub(super) fn order_number(record: &[Line]) -> Option<u64> {
    let order = NewOrder::view(record).filter(|_| kind(record) == NewOrder::KIND)?;
    Some(order.user_ref_num.0.into())
}

fn kind(record: &[Line]) -> u8 {
    record[0].0[0]
}

fn symbol() -> Symbol {
    Symbol::new("ACME").expect("a symbol")
}

/// The records that define the market, in order.
pub(super) fn market() -> Vec<Line> {
    let now = Nanos::from_secs(1_772_461_800);
    let usd = CurrencyCode::new("USD").expect("a code");
    let mut records = Vec::new();
    let mut add = |lines: &[Line]| records.extend_from_slice(lines);
    add(CAPACITY.limits(EVENT_SEGMENT_BYTES).lines());
    add(CurrencyDefine {
        header: CommandHeader::internal::<CurrencyDefine>(now),
        code: usd,
        cash_decimals: 4,
        ..CurrencyDefine::new_zeroed()
    }
    .lines());
    add(InstrumentDefine {
        header: CommandHeader::internal::<InstrumentDefine>(now),
        symbol: symbol(),
        currency: usd,
        price_decimals: 4,
        lot_size: 1,
        tick_size: 100,
        ..InstrumentDefine::new_zeroed()
    }
    .lines());
    for broker in 1..=BROKERS {
        let firm = FirmCode::new(["ALFA", "BRAV"][broker as usize - 1]).expect("a code");
        let name = PortName::new(["ALFA01", "BRAV01"][broker as usize - 1]).expect("a name");
        let account = AccountId(broker);
        add(FirmDefine {
            header: CommandHeader::internal::<FirmDefine>(now),
            code: firm,
            ..FirmDefine::new_zeroed()
        }
        .lines());
        add(PortDefine {
            header: CommandHeader::internal::<PortDefine>(now),
            name,
            firm,
            kind: PortKind::OrderEntry.byte(),
            disconnect: DisconnectPolicy::Keep.byte(),
            default_account: account,
            ..PortDefine::new_zeroed()
        }
        .lines());
        add(AccountOpen {
            header: CommandHeader::internal::<AccountOpen>(now),
            account,
            firm,
            status: AccountStatus::Approved.byte(),
            ..AccountOpen::new_zeroed()
        }
        .lines());
        let assets = [(AssetKind::Cash, "USD", 1 << 50), (AssetKind::Shares, "ACME", 1 << 30)];
        for (reference, (kind, asset, amount)) in (1..).zip(assets) {
            add(Transfer {
                header: CommandHeader::internal::<Transfer>(now),
                reference: u64::from(broker) * 10 + reference,
                amount,
                asset: Symbol::new(asset).expect("a symbol"),
                account,
                asset_kind: kind.byte(),
                ..Transfer::new_zeroed()
            }
            .lines());
        }
    }
    add(DayStart {
        header: CommandHeader::internal::<DayStart>(now),
        midnight: Date::of(now).midnight(),
        date: 20_260_302,
        session: SessionId::new("2603020001").expect("a session id"),
        ..DayStart::new_zeroed()
    }
    .lines());
    records
}

/// Drops all events, because their hash chain is enough.
struct Nowhere;

impl FrameSink for Nowhere {
    type Error = Infallible;

    fn frame(&mut self, _: &FrameHeader, _: &[Line]) -> Result<(), Infallible> {
        Ok(())
    }
}
