//! The commands of brokers: new orders, cancels, replaces, and requests about a whole port or firm.
//!
//! A new order begins in [`trading`]. It passes the checks of the order manager, is matched in
//! [`executing`], and its remaining shares rest in a book. [`bands`], [`display`] and
//! [`self_match`] are rules that apply on the way. Orders with a stop price or a last date are in
//! [`conditional`](crate::conditional).

pub(crate) mod bands;
pub(crate) mod canceling;
pub(crate) mod display;
pub(crate) mod executing;
pub(crate) mod modifying;
pub(crate) mod replacing;
pub(crate) mod requests;
pub(crate) mod self_match;
pub(crate) mod trading;
