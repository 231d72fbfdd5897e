//! CIDR ranges for allowlists.

pub use rialto_text::cidr::Network;
