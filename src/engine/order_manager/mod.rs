//! The order manager: participants, what they own, and their open orders.
//!
//! It decides everything except matching: definitions, sessions, checks, holds and settlement. It
//! has no access to books or logs, and receives the time as an argument.

mod admission;
mod busts;
mod by_filter;
mod capacity;
mod carried_numbers;
mod changes;
mod client_order_ids;
mod commitments;
mod days;
mod definitions;
mod fees;
mod firm_activity;
mod guess;
mod id_map;
mod instruments;
mod limits;
mod numbers;
mod orders;
mod ports;
mod recent;
mod references;
mod snapshot;
mod stream;
mod suspensions;
mod symbol_messages;
mod table;
mod transfers;
mod wallet;

pub(crate) use admission::checks::{AdmittedOrder, NamedRows, SelfMatch, successor};
pub(crate) use admission::conditions::{StopState, as_triggered, lifetime};
pub(crate) use busts::{BUSTS_MAX, Busts, Party, StandingTrade, TradeValue};
pub(crate) use by_filter::Filter;
pub use capacity::Capacity;
pub(crate) use capacity::FILLS_MAX;
pub(crate) use changes::Effects;
pub use changes::RATIO_MAX;
use client_order_ids::ClientOrderIds;
pub(crate) use commitments::Remainder;
pub use definitions::{Account, Currency, Firm, Instrument, OrderManager};
pub(crate) use definitions::{DISABLED_BY_FIRM, DISABLED_BY_STOP, DISABLED_BY_VENUE};
pub(crate) use fees::{FeeMeter, FeePayer};
pub use fees::{Fees, Rates};
pub(crate) use guess::Guess;
pub use id_map::IdMap;
pub use id_map::IndexSeed;
pub(crate) use id_map::KeyHash;
pub(crate) use instruments::actions::Issue;
use instruments::controls::Controls;
use instruments::listing::{Listings, PriceRange};
pub use instruments::phase::{AUCTION_MS_DEFAULT, Trading};
pub(crate) use instruments::phase::{BandMiddle, cross_of};
pub use limits::limit_max;
pub use limits::scope_takes;
pub use limits::{Limits, Subject};
pub(crate) use orders::ATTRIBUTED;
pub use orders::{OpenOrder, OpenOrders};
pub use ports::{Port, UserRefNums};
use recent::{RecentMarks, RecentOrders};
pub(crate) use stream::Stream;
use symbol_messages::SymbolMessages;
pub use table::Table;
pub(crate) use wallet::Settlement;
pub use wallet::{Asset, Balance, BalanceId, Wallet};

/// The account of `rialto replay`. It has the finest tick of a tick table at every price, so that
/// it can repeat midpoint trades. Version 4 knows it by this number.
pub const RECORD_ACCOUNT: u32 = 4_294_967_290;
