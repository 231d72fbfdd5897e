//! The operations of a workload as packets that brokers send.

use rialto::matching::BookSide;
use rialto::types::{Price, Quantity, Side, TimeInForce, UserRefNum};
use rialto::wire::ouch::{
    CANCEL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Options, REPLACE_BYTES_MAX, Replace,
};
use rialto::wire::soup;
use rialto_workloads::{Kind, Operation, Workload, symbol};

use super::node::SESSIONS;

/// A packet with an order, a replace or a cancel.
#[derive(Debug)]
pub(super) struct Request {
    /// The session that sends it, from 0.
    pub(super) session: usize,
    pub(super) packet: Vec<u8>,
}

/// The owner of an order: its session, and the number by which this session knows it.
type Name = (usize, UserRefNum);

/// One request for each operation. The orders belong to the sessions in turns.
pub(super) fn requests(workload: &Workload) -> Vec<Request> {
    let mut last = [UserRefNum(0); SESSIONS];
    let mut names: Vec<Name> = vec![(0, UserRefNum(0)); workload.numbers as usize + 1];
    let requests = workload.operations.iter().map(|operation| {
        let &Operation { kind, number, target, .. } = operation;
        let original = names[target as usize];
        let session = if kind == Kind::Enter { number as usize % SESSIONS } else { original.0 };
        if kind != Kind::Cancel {
            last[session].0 += 1;
            names[number as usize] = (session, last[session]);
        }
        let message = message(operation, last[session], original.1);
        let header = soup::unsequenced_header(message.len()).expect("a short message");
        Request { session, packet: [&header[..], &message].concat() }
    });
    requests.collect()
}

fn message(operation: &Operation, number: UserRefNum, original: UserRefNum) -> Vec<u8> {
    let &Operation { kind, side, instrument, price, quantity, executed, .. } = operation;
    let price = Price(price);
    let options = Options::default();
    match kind {
        Kind::Enter => {
            let side = if side == BookSide::Bids { Side::Buy } else { Side::Sell };
            let quantity = Quantity(quantity);
            let symbol = symbol(instrument);
            let enter = Enter::new(number, side, quantity, symbol, price, TimeInForce::Day);
            let mut bytes = [0; ENTER_BYTES_MAX];
            let length = enter.emit(&options, &mut bytes);
            bytes[..length].to_vec()
        }
        Kind::Cancel => {
            let mut bytes = [0; CANCEL_BYTES_MAX];
            let length = Cancel::new(original, Quantity::ZERO).emit(&options, &mut bytes);
            bytes[..length].to_vec()
        }
        Kind::Replace => {
            let replace = Replace::new(original, number, Quantity(quantity + executed), price);
            let mut bytes = [0; REPLACE_BYTES_MAX];
            let length = replace.emit(&options, &mut bytes);
            bytes[..length].to_vec()
        }
    }
}
