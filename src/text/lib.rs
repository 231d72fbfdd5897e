//! Text that users write: one reader for all their files, and decimals, hex and CIDR. It links no
//! other crate of Rialto, so every program can use it.

pub mod cidr;
pub mod csv;
pub mod decimal;
pub mod file;
pub mod hex;
pub mod lines;
pub mod pem;
pub mod program;
pub mod toml;
