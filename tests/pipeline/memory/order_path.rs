//! Checks that after warm-up the stages on an order's path allocate no memory, over kernel sockets
//! on loopback and over our own TCP stack on a wire in memory.

use std::cell::RefCell;
use std::net::SocketAddrV4;
use std::rc::Rc;

use rialto::net::device::Device;
use rialto::net::{ClientConnection, ClientHost, MemoryDevice, NetEvent, StackConfig, Transport};
use rialto::sys::alloc_count::{counted, counted_bytes, counted_held, uncounted};
use rialto::types::command::{CommandHeader, NewOrder, PortUp, SetPhase};
use rialto::types::{Epoch, Line, Nanos, Phase, PortId, Price, Record, Side, TimeInForce};
use rialto_harness::commands::At;
use rialto_harness::pipeline::orders::{cancel, order};
use rialto_harness::pipeline::{Core, fees_and_limits};
use zerocopy::FromZeros as _;

use super::exchange::{Exchange, SEGMENT_BYTES, Wire};
use crate::network::{
    THEIRS, connect, host, kernel, loopback, send_datagram, stack, tcp, tcp_and_udp,
};

/// Steps before and during the count. Each step has a trade, and an order that is canceled.
const WARM_UP: u32 = 2_000;
const COUNTED: u32 = 5_000;

/// Limits and fees for every check, so high that nothing is refused.
fn rules() -> String {
    fees_and_limits(1001) + "duplicate_window_ms = 1\n"
}

#[test]
fn nothing_is_allocated_over_kernel_sockets() {
    let (transport, address) = kernel(&loopback());
    story(Exchange::open(transport, &rules()), [connect(address), connect(address)]);
}

#[test]
fn nothing_is_allocated_over_our_own_tcp() {
    let (stack, far) = stack(tcp(), 1_024);
    let exchange = Exchange::open(stack, &rules());
    let host = Rc::new(RefCell::new(host(far, exchange.pipeline.core.now)));
    let wires = [40_001, 40_002].map(|port| {
        let connection = host.borrow_mut().connect(port);
        HostWire { host: Rc::clone(&host), connection, unsent: Vec::new() }
    });
    story(exchange, wires);
}

#[test]
fn connection_takes_its_documented_memory_at_the_start() {
    const CONNECTIONS: usize = 2_000;
    let made =
        |connections_max| counted_bytes(|| stack(StackConfig { connections_max, ..tcp() }, 1_024));
    let (none, stated) = (made(1).1, tcp().bytes_per_connection());
    let ((mut stack, far), bytes) = made(CONNECTIONS + 1);
    let each = (bytes - none) / CONNECTIONS;
    assert!(each <= stated, "{each} bytes each, {stated} stated");
    assert!(stated <= each + 1_024, "{each} bytes each, {stated} stated");

    // As many connections as one host may have are opened and closed again.
    let mut now = Nanos::SECOND;
    let mut host = host(far, now);
    let wires: Vec<_> = (40_000..40_200).map(|port| host.connect(port)).collect();
    let (mut opened, mut allocated) = (Vec::with_capacity(wires.len()), 0);
    for _ in 0..1_000 {
        now = now.after(Nanos::from_micros(100));
        host.poll(now);
        let ((), count) = counted(|| {
            stack.poll(now);
            stack.flush(now);
            while let Some(event) = stack.next_event() {
                if let NetEvent::Opened { connection, .. } = event {
                    opened.push(connection);
                }
            }
            if opened.len() == wires.len() {
                for &connection in &opened {
                    stack.abort(connection);
                }
            }
        });
        allocated += count;
    }
    assert_eq!((opened.len(), stack.connection_count()), (wires.len(), 0));
    assert_eq!(allocated, 0);
}

#[test]
fn nothing_is_allocated_for_datagrams_received_or_lost() {
    let (mut stack, mut far) = stack(tcp_and_udp(), 1_024);
    let theirs = SocketAddrV4::new(THEIRS, 7_001);
    let mut allocated = 0;
    for cycle in 0..COUNTED {
        for _ in 0..30 {
            send_datagram(&mut far, theirs, b"order");
        }
        while far.receive().is_some() {}
        let now = Nanos::from_millis(u64::from(cycle));
        let ((), count) = counted(|| {
            stack.poll(now);
            // The user reads only every 16th cycle, so that some datagrams are lost.
            while cycle % 16 == 0
                && let Some((from, payload)) = stack.next_datagram()
            {
                assert_eq!((from, payload), (theirs, &b"order"[..]));
            }
        });
        allocated += count;
    }
    assert!(stack.counters().datagrams_lost > 0 && stack.counters().datagrams_received > 0);
    assert_eq!(allocated, 0);
}

#[test]
fn nothing_is_allocated_in_an_auction() {
    let mut core = Core::open(SEGMENT_BYTES, &rules());
    let port = PortId(1);
    let header = CommandHeader::new::<PortUp>(port, Epoch::NONE, Nanos::ZERO);
    core.commands.push(PortUp { header, ..PortUp::new_zeroed() }.lines()).unwrap();
    core.cycle();
    let epoch = core.engine.engine().order_manager().ports.get(port.0).unwrap().epoch;
    let mut number = 0;
    let mut allocated = 0;
    for round in 0..40 {
        let mut give = |command: &[Line]| {
            core.commands.push(command).unwrap();
            core.now = core.now.after(Nanos::SECOND);
            let count = counted(|| core.cycle()).1;
            allocated += if round < 20 { 0 } else { count };
        };
        give(phase(Phase::PreOpen).lines());
        for step in 0..30 {
            number += 1;
            let price = if step < 2 { Price::MARKET.0 } else { 250_000 + step * 100 };
            let side = if number % 2 == 0 { Side::Buy } else { Side::Sell };
            let order = At(Nanos::ZERO).order((port, epoch), number, side, (100, "ACME", price));
            give(NewOrder { cross_type: if step < 10 { b'O' } else { b'N' }, ..order }.lines());
        }
        give(phase(Phase::Continuous).lines());
        give(phase(Phase::Closed).lines());
    }
    let last_price = core.engine.engine().order_manager().instruments.get(1).unwrap().trading;
    assert!(last_price.last_price > Price(250_000), "{last_price:?}");
    assert_eq!(allocated, 0);
}

fn phase(phase: Phase) -> SetPhase {
    let header = CommandHeader::internal::<SetPhase>(Nanos::ZERO);
    SetPhase { header, phase: phase.byte(), ..SetPhase::new_zeroed() }
}

#[test]
fn an_allocation_is_counted() {
    let (boxed, count) = counted(|| Box::new(uncounted(|| String::from("not this one"))));
    assert_eq!((boxed.len(), count), (12, 1));
    let (mut kept, held) = counted_held(|| vec![7_u8; 1_000]);
    assert_eq!(held, 1_000);
    let ((), held) = counted_held(|| {
        kept.reserve_exact(9_000);
        drop(vec![7_u8; 500]);
    });
    assert_eq!(held, 9_000);
    assert_eq!(counted_held(|| drop(kept)).1, -10_000);
}

/// Lets two participants trade with each other, first without and then with counting.
fn story(mut exchange: Exchange<impl Transport + std::fmt::Debug>, [one, other]: [impl Wire; 2]) {
    let (mut alfa, mut beta) = (exchange.client(one, "ALFA01"), exchange.client(other, "BETA01"));
    exchange.run(&mut [&mut alfa, &mut beta]);
    let enter = |number, side, price| order(number, side, "ACME", price, TimeInForce::Day);
    for step in 0..WARM_UP + COUNTED {
        if step == WARM_UP {
            exchange.allocated.clear();
        }
        let (number, price) = (3 * step, 250_000 + step % 50 * 100);
        alfa.says(&enter(number + 1, Side::Buy, price));
        beta.says(&enter(number + 2, Side::Sell, price));
        alfa.says(&enter(number + 3, Side::Buy, 200_000 + step % 70 * 100));
        alfa.says(&cancel(number + 3));
        // Accepted, executed, accepted and canceled; accepted and executed.
        alfa.expected += 4;
        beta.expected += 2;
        exchange.run(&mut [&mut alfa, &mut beta]);
    }
    assert!(!alfa.is_refused && !beta.is_refused);
    exchange.assert_nothing_allocated();
}

struct HostWire {
    host: Rc<RefCell<ClientHost<MemoryDevice>>>,
    connection: ClientConnection,
    /// Bytes that are not sent yet, for example before the connection is open.
    unsent: Vec<u8>,
}

impl Wire for HostWire {
    fn send(&mut self, bytes: &[u8]) {
        self.unsent.extend_from_slice(bytes);
    }

    fn receive(&mut self, now: Nanos, into: &mut [u8]) -> usize {
        let mut host = self.host.borrow_mut();
        host.poll(now);
        let sent = host.send(self.connection, &self.unsent);
        self.unsent.drain(..sent);
        host.receive(self.connection, into)
    }
}
