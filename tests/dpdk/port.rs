//! Tests EAL and a DPDK port without a network. Each test runs in a process of its own.

use std::assert_matches;

use rialto::net::steering::SPREAD_KEY;
use rialto::sys::dpdk::{DpdkError, Eal, Mempool, Port, PortConfig};

use crate::lab::{apart, eal};

const ONE_QUEUE: PortConfig =
    PortConfig { queues: 1, spread_key: &SPREAD_KEY, rx_descriptors: 256, tx_descriptors: 256 };

#[test]
fn frames_pass_a_port_and_all_buffers_are_returned() {
    apart(&[], || {
        let before = core_affinity::get_core_ids();
        // A port whose transmit ring is its receive ring.
        let eal = Eal::start(&eal("-l 0 --vdev=net_ring0")).unwrap();
        assert_eq!(core_affinity::get_core_ids(), before, "EAL moved the thread");
        eal.register_thread();
        assert_matches!(Eal::start(&[]), Err(DpdkError::StartedBefore));

        let pool = Mempool::new(&eal, 1023).unwrap();
        let mut port = Port::start(&pool, ONE_QUEUE).unwrap().pop().unwrap();
        assert!(port.receive().is_none());
        for round in 0..100_u8 {
            assert_eq!(port.room(), Port::OUTBOX_MAX);
            for number in 0..40_u8 {
                let written = port.transmit(60, |frame| {
                    frame.fill(round);
                    frame[0] = number;
                    number
                });
                assert_eq!(written, Some(number));
            }
            assert_eq!((port.flush(), port.flush()), (40, 0));
            let mut number = 0;
            while let Some(mut burst) = port.receive() {
                // The last burst is dropped half read.
                while let Some(frame) = burst.next_frame().filter(|_| number < 36) {
                    assert_eq!((frame.len(), frame[0], frame[59]), (60, number, round));
                    number += 1;
                }
            }
            assert_eq!(number, 36);
        }
        assert!(port.transmit(4000, |_| ()).is_none(), "longer than a buffer");
        let stats = port.stats();
        assert_eq!((stats.rx_packets, stats.tx_packets), (4000, 4000));
        let mut watch = port.watch();
        let [queue] = watch.queues() else { panic!("{watch:?}") };
        assert_eq!((queue.rx_packets, queue.tx_packets, queue.rx_dropped), (4000, 4000, 0));
        drop((port, watch));
        assert_eq!(pool.available(), 1023, "buffers are lost");
    });
}

/// A packet file as `tcpdump` writes it, with frames of 60 bytes that have these timestamps in
/// microseconds.
fn capture(stamps: &[u64]) -> Vec<u8> {
    const MAGIC: u32 = 0xA1B2_C3D4;
    const ETHERNET: u32 = 1;
    let words = |words: [u32; 4]| words.map(u32::to_ne_bytes).concat();
    let version = [2_u16, 4].map(u16::to_ne_bytes).concat();
    let mut file = [&MAGIC.to_ne_bytes()[..], &version, &words([0, 0, 65_535, ETHERNET])].concat();
    for stamp in stamps {
        let [seconds, micros] = [stamp / 1_000_000, stamp % 1_000_000];
        let [seconds, micros] = [seconds, micros].map(|part| u32::try_from(part).unwrap());
        file.extend(words([seconds, micros, 60, 60]));
        file.extend([0; 60]);
    }
    file
}

#[test]
fn driver_timestamps_are_read_and_not_trusted_without_a_readable_clock() {
    apart(&[], || {
        let stamps: Vec<u64> =
            (0..50).map(|number| 1_700_000_000_000_000 + 1_000_003 * number).collect();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, capture(&stamps)).unwrap();
        let device = format!("-l 0 --vdev=net_pcap0,rx_pcap={}", file.path().display());
        let eal = Eal::start(&eal(&device)).unwrap();
        eal.register_thread();
        let pool = Mempool::new(&eal, 1023).unwrap();
        let mut port = Port::start(&pool, ONE_QUEUE).unwrap().pop().unwrap();
        assert_eq!((port.stamps(), port.clock()), (false, None), "a file has no clock");
        let mut read = Vec::new();
        while let Some(mut burst) = port.receive() {
            while let Some(stamp) = burst.next_stamp() {
                read.push(stamp);
                assert_eq!(burst.next_frame().map(<[u8]>::len), Some(60));
            }
            assert!(burst.next_frame().is_none(), "a frame without a timestamp");
        }
        assert_eq!(read, stamps);
    });
}

#[test]
fn eal_leaves_thread_ids_free_on_any_number_of_cores() {
    const THREADS: usize = 127; // DPDK has 128 thread ids, of which EAL itself takes one.
    let log = apart(&[], || {
        tracing_subscriber::fmt().with_ansi(false).with_writer(std::io::stderr).init();
        let before = core_affinity::get_core_ids();
        let eal = Eal::start(&eal("")).unwrap();
        assert_eq!(core_affinity::get_core_ids(), before, "EAL moved the thread");
        let all_are_there = std::sync::Barrier::new(THREADS);
        std::thread::scope(|scope| {
            for _ in 0..THREADS {
                scope.spawn(|| {
                    eal.register_thread();
                    all_are_there.wait();
                });
            }
        });
    });
    if let Some(log) = log {
        assert!(!log.contains("this thread has no buffer caches"), "{log}");
    }
}

#[test]
fn error_of_eal_is_returned_and_its_messages_are_logged() {
    let log = apart(&[], || {
        tracing_subscriber::fmt().with_ansi(false).with_writer(std::io::stderr).init();
        let error = Eal::start(&["--no-such-option".to_owned()]).unwrap_err().to_string();
        assert!(error.contains("--no-such-option"), "{error}");
    });
    if let Some(log) = log {
        assert!(log.contains("ERROR dpdk: EAL: Invalid"), "{log}");
    }
}
