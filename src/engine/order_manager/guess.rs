//! Predicted places of the rows that the next command refers to, found while the command was
//! prefetched.
//!
//! A prediction saves an index look-up and has no effect on outcomes: it is compared with the row's
//! own key before use, and if it is wrong the row is looked up.

use rialto_protocol::types::{AccountId, InstrumentId, OrderHandle, PortId, Symbol, UserRefNum};

use super::{Account, Asset, BalanceId, OrderManager, Wallet};

/// The rows that a command probably refers to; zeroes mean no prediction.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Guess {
    /// The resting order.
    pub(crate) order: OrderHandle,
    /// The account's dense number.
    pub(crate) account: u32,
    /// The instrument.
    pub(crate) instrument: InstrumentId,
    /// The account's shares of the instrument.
    pub(crate) shares: BalanceId,
}

#[cfg(any(test, feature = "scenarios"))]
impl Guess {
    /// Arbitrary predictions, rarely right but often of rows that exist.
    pub(crate) fn wild(number: u64) -> Self {
        let any = |salt: u64, below: u64| {
            let mixed = (number + salt).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 33;
            u32::try_from(mixed % below).expect("below a u32")
        };
        Self {
            order: OrderHandle(any(1, 500)),
            account: any(2, 60),
            instrument: InstrumentId(u16::try_from(any(3, 6)).expect("few")),
            shares: BalanceId::any(any(4, 300)),
        }
    }
}

impl OrderManager {
    /// The open order that a port identifies by this channel and number.
    #[must_use]
    pub(crate) fn find_order(
        &self,
        port: PortId,
        channel: u8,
        number: UserRefNum,
    ) -> Option<OrderHandle> {
        let guess = self.guess.order;
        if self.orders.is_open(guess, port, channel, number) {
            return Some(guess);
        }
        self.orders.find(port, channel, number)
    }

    /// The dense number of the account with this id.
    #[must_use]
    pub fn account(&self, id: AccountId) -> Option<u32> {
        let guess = self.guess.account;
        if self.accounts.get(guess).is_some_and(|row| row.id == id) {
            return Some(guess);
        }
        self.accounts.find(u64::from(id.0))
    }

    /// The instrument with this symbol.
    #[must_use]
    pub fn instrument(&self, symbol: Symbol) -> Option<InstrumentId> {
        let guess = self.guess.instrument;
        if self.instruments.get(guess.0.into()).is_some_and(|row| row.symbol == symbol) {
            return Some(guess);
        }
        self.find_instrument(symbol)
    }
}

impl Guess {
    /// The account's balances of this cash and these shares, if both exist.
    #[inline(always)]
    pub(super) fn balances(
        self,
        wallet: &Wallet,
        account: u32,
        row: &Account,
        [cash, shares]: [Asset; 2],
    ) -> Option<(BalanceId, BalanceId)> {
        // The account's row remembers the balances of its last order.
        let likely_shares =
            if self.shares == BalanceId::default() { row.shares } else { self.shares };
        let is_cash = wallet.is(row.cash, account, cash);
        let cash = if is_cash { row.cash } else { wallet.find(account, cash)? };
        let is_shares = wallet.is(likely_shares, account, shares);
        let shares = if is_shares { likely_shares } else { wallet.find(account, shares)? };
        Some((cash, shares))
    }
}
