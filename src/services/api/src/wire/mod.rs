//! The formats that all endpoints share: parameters, numbers, errors and request ids.

pub(crate) mod error;
pub(crate) mod number;
pub(crate) mod params;
pub(crate) mod rejects;
pub(crate) mod request_id;
