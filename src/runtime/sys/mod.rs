//! Safe types over the operating system and foreign libraries: files, memory, devices.
//!
//! Except for `ring` and DPDK, this is the only module with `unsafe`, and each block has its proof.
//! Nothing here knows orders, sessions or frames.
#![allow(unsafe_code)]

pub(crate) mod access_times;
pub mod alloc_count;
pub mod atomic_file;
pub mod bare_writes;
pub(crate) mod bus_error;
mod cache_mark;
pub mod clock;
pub mod cpu_time;
pub mod datagrams;
pub mod epoll;
pub mod file;
pub mod frame_filter;
pub mod heap_lock;
pub mod interface;
pub mod listener;
pub mod log_memory;
pub mod log_positions;
pub mod log_sync;
pub mod memory;
mod netlink;
mod overlay;
pub mod owner;
pub mod page_cache;
pub mod prefault;
pub mod process;
pub mod reuse_port;
pub mod scheduling;
pub mod sectors;
pub mod tcp;
pub mod timestamps;
pub mod uncached;
pub mod wait;
pub mod words;
