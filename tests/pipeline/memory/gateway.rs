//! Checks that after warm-up the less common paths through the gateway allocate no memory: OUCH
//! 4.2, drop copies, refused logins, and frames that shards pass to each other.
//! The tests of `datagrams` check UFO.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Mutex;

use rialto::counters::CounterBlock;
use rialto::gateway::{SESSION_BYTES_MAX, TOKENS_BYTES_MAX};
use rialto::net::device::Device as _;
use rialto::net::steering::{PLACES, Spread, Steering};
use rialto::net::{KernelTransport, MemoryDevice, Stack, StackOptions, Transport as _};
use rialto::sys::alloc_count::counted;
use rialto::types::{Nanos, Quantity, Side, Symbol, TimeInForce};
use rialto::wire::ouch42::{self, Token};
use rialto_harness::pipeline::orders::order;
use zerocopy::IntoBytes as _;

use super::exchange::{Client, Exchange};
use crate::network::{OURS, connect, kernel, loopback, send_datagram, tcp_and_udp};
use crate::uncounted::Uncounted;

const OLDER_AND_COPIES: &str = r#"
[[port]]
name = "ALFA42"
firm = "ALFA"
kind = "order_entry"
protocol = "ouch42"
disconnect = "keep"
default_account = 1001
[[port]]
name = "ALFADC"
firm = "ALFA"
kind = "drop_copy"
"#;

#[test]
fn nothing_is_allocated_for_ouch_4_2_and_drop_copies() {
    const WARM_UP: u32 = 1_000;
    const COUNTED: u32 = 3_000;
    let (mut exchange, address) = open(OLDER_AND_COPIES);
    let [mut older, mut other, mut copies] =
        ["ALFA42", "BETA01", "ALFADC"].map(|port| exchange.client(connect(address), port));
    exchange.run(&mut [&mut older, &mut other, &mut copies]);
    for step in 0..WARM_UP + COUNTED {
        let price = 250_000 + step % 50 * 100;
        let (rests, trades) = (format!("R{step}"), format!("T{step}"));
        older.says(ouch42_order(&trades, price).as_bytes());
        other.says(&order(step + 1, Side::Sell, "ACME", price, TimeInForce::Day));
        older.says(ouch42_order(&rests, 200_000).as_bytes());
        older.says(ouch42::Cancel::new(token(&rests), Quantity::ZERO).as_bytes());
        // Accepted, executed, accepted, canceled; the drop copy gets the same messages.
        older.expected += 4;
        copies.expected += 4;
        other.expected += 2;
        exchange.run(&mut [&mut older, &mut other, &mut copies]);
        if step < WARM_UP {
            exchange.allocated.clear();
        }
    }
    exchange.assert_nothing_allocated();
}

#[test]
fn ouch_4_2_port_takes_its_documented_memory_at_once_and_refuses_orders_beyond_it() {
    const TOKENS: u32 = 200_000;
    const ORDERS_PER_STEP: u32 = 400;
    let (mut exchange, address) = open(OLDER_AND_COPIES);
    // The first session also allocates memory that all sessions share.
    let mut other = exchange.client(connect(address), "BETA01");
    exchange.run(&mut [&mut other]);
    let before = exchange.gateway_bytes;
    let mut older = exchange.client(connect(address), "ALFA42");
    exchange.run(&mut [&mut older]);
    let taken = exchange.gateway_bytes - before;
    assert!(taken <= SESSION_BYTES_MAX + TOKENS_BYTES_MAX, "{taken} bytes");
    assert!(taken >= TOKENS_BYTES_MAX, "{taken} bytes: the documented maximum is too high");
    for step in 0..TOKENS / ORDERS_PER_STEP {
        for number in 1..=ORDERS_PER_STEP {
            // An unknown symbol: each order is answered and none rests.
            let text = format!("T{}", step * ORDERS_PER_STEP + number);
            let symbol = Symbol::new("NONE").unwrap();
            let enter = ouch42::Enter::new(token(&text), Side::Buy, Quantity(100), symbol, 250_000);
            older.says(enter.as_bytes());
        }
        older.expected += u64::from(ORDERS_PER_STEP);
        exchange.run(&mut [&mut older]);
        if step < 20 {
            exchange.allocated.clear();
        }
    }
    // Orders beyond the limit are answered too, and the session continues.
    for number in 1..=ORDERS_PER_STEP {
        older.says(ouch42_order(&format!("BEYOND{number}"), 250_000).as_bytes());
    }
    older.expected += u64::from(ORDERS_PER_STEP);
    exchange.run(&mut [&mut older]);
    exchange.assert_nothing_allocated();
    assert_eq!(exchange.pipeline.gateway.counters().violations, 0);
    assert!(!older.is_refused);
}

#[test]
fn session_takes_no_more_than_its_documented_memory_for_any_replay() {
    const SESSIONS: usize = 32;
    // More messages than a session remembers positions of.
    const ORDERS: u32 = 5_000;
    let name = |number: usize| format!("COPY{number:02}");
    let copies = (0..SESSIONS).map(|number| {
        format!("[[port]]\nname = \"{}\"\nfirm = \"ALFA\"\nkind = \"drop_copy\"\n", name(number))
    });
    let (mut exchange, address) = open(&copies.collect::<String>());
    let mut alfa = exchange.client(connect(address), "ALFA01");
    for number in 1..=ORDERS {
        alfa.says(&order(number, Side::Sell, "ACME", 250_000, TimeInForce::ImmediateOrCancel));
        alfa.expected += 1;
        exchange.run(&mut [&mut alfa]);
    }
    let before = exchange.gateway_bytes;
    for number in 0..SESSIONS {
        let mut copy =
            Client::new(connect(address), &exchange.pipeline.login_from(&name(number), 1));
        // The orders' messages come after that for the start of the day.
        copy.expected += 1 + u64::from(ORDERS);
        exchange.run(&mut [&mut copy]);
        std::mem::forget(copy);
    }
    let each = (exchange.gateway_bytes - before) / SESSIONS;
    assert!(each <= SESSION_BYTES_MAX, "{each} bytes each");
    assert!(2 * each >= SESSION_BYTES_MAX, "{each} bytes each: the documented maximum is too high");
}

#[test]
fn nothing_is_allocated_for_refused_logins() {
    const WARM_UP: u32 = 20;
    // Fewer in total than one host may have connections, because closed ones count for a while.
    const COUNTED: u32 = 200;
    let (mut exchange, address) = open("");
    for step in 0..WARM_UP + COUNTED {
        // Wrong secrets for a port, which the gateway soon refuses without checking them, and
        // unknown names.
        let name = if step % 2 == 0 { "ALFA01".to_owned() } else { format!("X{step:05}") };
        guess(&mut exchange, address, &name);
        if step < WARM_UP {
            exchange.allocated.clear();
        }
    }
    let counters = exchange.pipeline.gateway.counters();
    assert_eq!(counters.logins_rejected, u64::from(WARM_UP + COUNTED), "{counters:?}");
    assert!(counters.logins_backed_off > 100, "{counters:?}");
    exchange.assert_nothing_allocated();
}

#[test]
fn repeated_guesses_of_secrets_do_not_fill_the_log() {
    const STRANGERS: usize = 150;
    let (mut exchange, address) = open("");
    let (log, writer) = std::io::pipe().unwrap();
    let subscriber = tracing_subscriber::fmt().with_writer(Mutex::new(writer)).finish();
    tracing::subscriber::with_default(subscriber, || {
        for _ in 0..STRANGERS {
            guess(&mut exchange, address, "ALFA01");
        }
    });
    assert_eq!(exchange.pipeline.gateway.counters().logins_rejected, STRANGERS as u64);
    let log = std::io::read_to_string(log).unwrap();
    // Less than a second of simulated time passes, so only the first burst of lines is logged.
    assert_eq!(log.matches("login refused").count(), 100);
}

#[test]
fn nothing_is_allocated_for_frames_passed_between_shards() {
    const ROUNDS: u64 = 5_000;
    let spread = Spread::new(2, *OURS.ip(), PLACES);
    let shard = |part| {
        let (near, far) = MemoryDevice::pair(1_024);
        let options = StackOptions { steering: Some(part), ..StackOptions::default() };
        let stack = Stack::new(tcp_and_udp(), Uncounted::new(near), CounterBlock::none(), options);
        (stack.unwrap(), far)
    };
    let (mut stacks, mut fars): (Vec<_>, Vec<_>) =
        Steering::mesh(&spread, None).into_iter().map(shard).unzip();
    let host = (2..200).map(|last| Ipv4Addr::new(10, 9, 0, last));
    let host = host.into_iter().find(|&host| spread.shard_of(host) == 1).unwrap();
    // The device delivers to the first shard frames that belong to the second.
    let far = &mut fars[0];
    let (mut taken, mut allocated) = (0, 0);
    for round in 0..ROUNDS {
        send_datagram(far, SocketAddrV4::new(host, 7_001), b"order");
        while far.receive().is_some() {}
        let now = Nanos::from_millis(round);
        for stack in &mut stacks {
            let (heard, count) = counted(|| {
                stack.poll(now);
                stack.next_datagram().is_some()
            });
            taken += u64::from(heard);
            allocated += count;
        }
    }
    let passed = [stacks[0].counters().passed_on, stacks[1].counters().passed_here];
    assert_eq!((passed, taken), ([ROUNDS; 2], ROUNDS));
    assert_eq!(allocated, 0);
}

/// The whole path over kernel sockets, and its address.
fn open(rules: &str) -> (Exchange<KernelTransport>, SocketAddr) {
    let (transport, address) = kernel(&loopback());
    (Exchange::open(transport, rules), address)
}

/// Logs in under this name with a wrong secret, and waits for the refusal.
fn guess(exchange: &mut Exchange<KernelTransport>, address: SocketAddr, name: &str) {
    let mut login = exchange.pipeline.login("ALFA01");
    login[3..9].copy_from_slice(name.as_bytes());
    login[9] ^= 1;
    let mut stranger = Client::new(connect(address), &login);
    exchange.run(&mut [&mut stranger]);
    assert!(stranger.is_refused);
}

fn token(name: &str) -> Token {
    Token::new(name).unwrap()
}

fn ouch42_order(name: &str, price: u32) -> ouch42::Enter {
    let symbol = Symbol::new("ACME").unwrap();
    ouch42::Enter::new(token(name), Side::Buy, Quantity(100), symbol, price)
}
