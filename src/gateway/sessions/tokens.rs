//! The tokens of an OUCH 4.2 port, and the user reference number that stands for each. OUCH 5.0
//! clients send these numbers themselves.
//!
//! The gateway numbers orders as it sequences them, and learns from events which numbers were used.
//! So every node has the same numbers, also after a restart.

use std::collections::HashMap;

use rialto_protocol::events;
use rialto_protocol::types::UserRefNum;
use rialto_protocol::types::event::Event;
use rialto_protocol::wire::ouch42::Token;

/// Most tokens of a port in one day. Memory for all of them is allocated at once, because moving a
/// growing table would delay other participants' orders.
pub(crate) const TOKENS_MAX: u32 = 200_000;

/// The most memory that the tokens of an OUCH 4.2 port take.
pub const TOKENS_BYTES_MAX: usize = TABLE_BUCKETS * (size_of::<(Token, UserRefNum)>() + 1)
    + TABLE_END_BYTES
    + TOKENS_MAX as usize * size_of::<Token>();
/// Buckets of a hash table for all tokens: one in eight stays empty, and each has a byte of its
/// hash.
const TABLE_BUCKETS: usize = (TOKENS_MAX as usize * 8 / 7).next_power_of_two();
/// Bytes that the table needs for the end of its control bytes and for alignment.
const TABLE_END_BYTES: usize = 64;

/// The limit that the documentation states.
const _: () = assert!(TOKENS_BYTES_MAX < 8 << 20);

/// A port's tokens of the day.
#[derive(Debug, Default)]
pub(crate) struct Tokens {
    by_token: HashMap<Token, UserRefNum>,
    /// By number; the first is number 1.
    by_number: Vec<Token>,
    /// The highest number seen in an event. Numbers above it were assigned, and their result is not
    /// known yet.
    answered: u32,
    /// The highest number of an order refused because all tokens were used, 0 = none.
    refused: u32,
}

impl Tokens {
    /// The number of a token; `None` if the port has not used the token.
    pub(crate) fn number_of(&self, token: Token) -> Option<UserRefNum> {
        self.by_token.get(&token).copied()
    }

    /// The token of the order with this number.
    pub(crate) fn token_of(&self, number: UserRefNum) -> Token {
        let index = (number.0 as usize).wrapping_sub(1);
        self.by_number.get(index).copied().unwrap_or(Token::BLANK)
    }

    /// Whether all tokens of the day are used.
    pub(crate) fn are_used_up(&self) -> bool {
        self.last() >= TOKENS_MAX
    }

    /// Assigns the next number to a new token.
    pub(crate) fn give(&mut self, token: Token) -> UserRefNum {
        debug_assert!(!self.are_used_up(), "the table never grows");
        self.make_room();
        let number = UserRefNum(self.last() + 1);
        self.by_number.push(token);
        self.by_token.insert(token, number);
        number
    }

    /// Returns a number above those of all tokens, for an order that is refused because all tokens
    /// are used. The order's token is not remembered.
    pub(crate) fn refuse(&mut self) -> UserRefNum {
        self.refused = self.refused.max(TOKENS_MAX) + 1;
        UserRefNum(self.refused)
    }

    fn last(&self) -> u32 {
        u32::try_from(self.by_number.len()).expect("at most TOKENS_MAX")
    }

    /// Learns an order's number from an event of the port's stream. Lower numbers without an event
    /// will never get one, because the engine handles orders in their sequence; their tokens are
    /// free again.
    pub(crate) fn learn(&mut self, event: &Event<'_>) {
        let (number, token) = match event {
            Event::Accepted(e) => (e.user_ref_num, e.cl_ord_id),
            Event::Replaced(e) => (e.user_ref_num, e.cl_ord_id),
            Event::Rejected(e) => (e.user_ref_num, e.cl_ord_id),
            events! {
                TermStarted DayStarted DayEnded TimePassed SystemMessage Refused VenueLimitsSet
                StateConfirmed VersionActivated CurrencyDefined FirmDefined PortDefined
                AccountDefined BalanceChanged InstrumentDefined TradingAction FeeSet RiskLimitSet
                CalendarSet PriceBandSet SharesSplit TimeZoneSet FeeRemoved ShortSalesSet PortWentUp
                PortWentDown EntrySwitched AccountAnswered Modified Rested Executed Canceled Reduced
                Restated SelfMatchCanceled MassCanceled CrossTraded Indication TradeBusted
                TradeCorrected CancelRejected FillBusted FillCorrected Reprinted OrderIdentified
                RowPut TickTableDefined InstrumentNamed ActionNoted IssueDefined
            } => return,
        };
        if number.is_none() {
            return;
        }
        if number.0 > TOKENS_MAX {
            self.refused = self.refused.max(number.0);
            return;
        }
        self.make_room();
        // The numbers that this event skips were never used.
        for given in self.answered + 1..number.0.min(self.last() + 1) {
            self.forget(given);
        }
        self.answered = self.answered.max(number.0);
        // Another gateway or an earlier run may have assigned the number.
        if self.last() < number.0 {
            self.by_number.resize(number.0 as usize, Token::BLANK);
        }
        self.by_number[number.0 as usize - 1] = token;
        self.by_token.insert(token, number);
    }

    /// Starts a session. All commands of the previous session were handled by now, so numbers
    /// without an event are unused.
    pub(crate) fn begin_session(&mut self) {
        for given in self.answered + 1..=self.last() {
            self.forget(given);
        }
        self.by_number.truncate(self.answered as usize);
        self.make_room();
    }

    /// Allocates the memory for a whole day, once.
    fn make_room(&mut self) {
        if self.by_number.capacity() == 0 {
            self.by_token.reserve(TOKENS_MAX as usize);
            self.by_number.reserve_exact(TOKENS_MAX as usize);
        }
    }

    /// Frees the token of an unused number.
    fn forget(&mut self, number: u32) {
        let token = self.token_of(UserRefNum(number));
        if self.by_token.get(&token) == Some(&UserRefNum(number)) {
            self.by_token.remove(&token);
        }
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Record;
    use rialto_protocol::types::event::{Accepted, EventHeader};
    use zerocopy::FromZeros as _;

    use super::*;

    fn token(text: &str) -> Token {
        Token::new(text).unwrap()
    }

    fn accepted(tokens: &mut Tokens, number: u32, text: &str) {
        let event = Accepted {
            header: EventHeader::new::<Accepted>(),
            user_ref_num: UserRefNum(number),
            cl_ord_id: token(text),
            ..Accepted::new_zeroed()
        };
        tokens.learn(&Event::parse(event.lines()).unwrap());
    }

    #[test]
    fn tokens_get_numbers_in_the_order_of_arrival() {
        let mut tokens = Tokens::default();
        tokens.begin_session();
        assert_eq!(tokens.number_of(token("A")), None);
        assert_eq!(tokens.give(token("A")), UserRefNum(1));
        assert_eq!(tokens.give(token("B")), UserRefNum(2));
        assert_eq!(tokens.number_of(token("A")), Some(UserRefNum(1)));
        accepted(&mut tokens, 1, "A");
        accepted(&mut tokens, 2, "B");
        assert_eq!(tokens.token_of(UserRefNum(2)), token("B"));
        assert_eq!(tokens.token_of(UserRefNum(3)), Token::BLANK);
        assert_eq!(tokens.token_of(UserRefNum::NONE), Token::BLANK);
    }

    #[test]
    fn a_token_whose_number_was_not_used_may_be_used_again() {
        let mut tokens = Tokens::default();
        for text in ["A", "B", "C"] {
            tokens.give(token(text));
        }
        accepted(&mut tokens, 1, "A");
        accepted(&mut tokens, 3, "C");
        assert_eq!(tokens.number_of(token("B")), None);
        assert_eq!(tokens.give(token("B")), UserRefNum(4));
        accepted(&mut tokens, 4, "B");
        assert_eq!(tokens.number_of(token("B")), Some(UserRefNum(4)));
    }

    #[test]
    fn numbers_from_events_are_kept_and_numbers_without_events_are_freed() {
        let mut tokens = Tokens::default();
        accepted(&mut tokens, 1, "A");
        accepted(&mut tokens, 3, "C");
        tokens.begin_session();
        assert_eq!(tokens.give(token("D")), UserRefNum(4));
        assert_eq!(tokens.give(token("E")), UserRefNum(5));
        accepted(&mut tokens, 4, "D");
        tokens.begin_session();
        assert_eq!(tokens.number_of(token("D")), Some(UserRefNum(4)));
        assert_eq!(tokens.number_of(token("E")), None);
        assert_eq!(tokens.give(token("F")), UserRefNum(5));
    }

    #[test]
    fn a_days_tokens_fit_in_the_memory_allocated_at_the_start() {
        let mut tokens = Tokens::default();
        tokens.begin_session();
        let prepared = (tokens.by_token.capacity(), tokens.by_number.capacity());
        // Removed entries can make the table report less capacity.
        let has_not_grown = |tokens: &Tokens| {
            tokens.by_token.capacity() <= prepared.0 && tokens.by_number.capacity() == prepared.1
        };
        for number in 1..=TOKENS_MAX {
            assert!(!tokens.are_used_up());
            let text = format!("T{number}");
            assert_eq!(tokens.give(token(&text)), UserRefNum(number));
            // Every third number stays unused, so its token may be used again.
            if number % 3 > 0 {
                accepted(&mut tokens, number, &text);
            }
        }
        assert!(tokens.are_used_up());
        assert!(has_not_grown(&tokens));
        let last = format!("T{TOKENS_MAX}");
        assert_eq!(tokens.number_of(token(&last)), Some(UserRefNum(TOKENS_MAX)));
        assert_eq!(tokens.number_of(token("T3")), None);
        tokens.begin_session();
        assert!(has_not_grown(&tokens) && tokens.are_used_up());
        // Refused orders have numbers too, which other nodes learn from the rejects.
        assert_eq!(tokens.refuse(), UserRefNum(TOKENS_MAX + 1));
        assert_eq!(tokens.refuse(), UserRefNum(TOKENS_MAX + 2));
        accepted(&mut tokens, TOKENS_MAX + 9, "BEYOND");
        assert_eq!(tokens.refuse(), UserRefNum(TOKENS_MAX + 10));
        assert!(has_not_grown(&tokens) && tokens.number_of(token("BEYOND")).is_none());
    }
}
