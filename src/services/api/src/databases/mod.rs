//! The optional SQL databases: earlier trading days, and KYC onboarding applications.

pub(crate) mod history;
pub(crate) mod onboarding;
