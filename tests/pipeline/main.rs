//! The agents of a node on one thread, run cycle by cycle in simulated time: fairness between
//! sessions, hostile participants, and the memory and instructions that each stage takes.
#![allow(clippy::unwrap_used, reason = "this is a test, its helpers too")]

#[cfg(all(feature = "aeron", feature = "dpdk"))]
mod aeron_port;
mod datagrams;
mod fairness;
mod hostile;
mod instructions;
mod namespace;
mod network;
mod turns;
mod uncounted;

mod memory {
    mod cluster;
    mod connections;
    mod engine;
    mod exchange;
    mod gateway;
    mod order_path;
    mod views;
    mod workloads;
}

use rialto::sys::alloc_count::CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;
