//! The kernel's sockets and interfaces.

pub mod datagrams;
pub mod epoll;
pub mod frame_filter;
pub mod interface;
pub mod listener;
mod netlink;
pub mod reuse_port;
pub mod tcp;
pub mod timestamps;
pub mod wait;
