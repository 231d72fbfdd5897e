//! The endpoints of `/v1`.
#![expect(clippy::struct_field_names, reason = "structs and fields are named as in JSON")]
#![expect(
    unused_qualifications,
    reason = "code that `utoipa` generates for `params(...)` has them"
)]

pub(crate) mod account;
pub(crate) mod applications;
pub(crate) mod candles;
pub(crate) mod entitlements;
pub(crate) mod holdings;
pub(crate) mod market;
pub(crate) mod orders;
pub(crate) mod session;
pub(crate) mod statement;
pub(crate) mod trades;
