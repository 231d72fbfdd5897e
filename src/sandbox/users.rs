//! The ports that the sandbox has for its user.

use rialto_lab::local::market::{Participant, USER, WEB};

/// A counterparty for the user's OUCH client, and the port behind the FIX session.
pub(crate) const USER_2: Participant = Participant { port: "USR2", account: 103 };
pub(crate) const FIX_USER: Participant = Participant { port: "FIX", account: 104 };
pub(crate) const USERS: [Participant; 4] = [USER, WEB, USER_2, FIX_USER];
