//! Safe types over the operating system and foreign libraries: files, memory, devices.
//!
//! Except for `ring` and DPDK, this is the only module with `unsafe`, and each block has its proof.
//! Nothing here knows orders, sessions or frames.
#![allow(unsafe_code)]

pub mod alloc_count;
pub(crate) mod bus_error;
pub mod clock;
pub mod cpu_time;
pub mod disk;
pub mod heap_lock;
pub mod log_memory;
pub mod log_positions;
pub mod memory;
pub mod network;
pub mod owner;
pub mod prefault;
pub mod process;
pub mod scheduling;
pub mod words;
