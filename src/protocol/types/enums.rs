//! The enumerations that records carry as single bytes. A value that a wire protocol has too uses
//! that protocol's character.

macro_rules! byte_enum {
    (
        $(#[$doc:meta])* $name:ident {
            $( $(#[$variant_doc:meta])* $variant:ident = $byte:literal, )*
        }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum $name {
            $( $(#[$variant_doc])* $variant = $byte, )*
        }

        impl $name {
            /// The value that this byte stands for.
            #[must_use]
            pub const fn from_byte(byte: u8) -> Option<Self> {
                match byte {
                    $( $byte => Some(Self::$variant), )*
                    _ => None,
                }
            }

            /// The byte that stands for this value.
            #[must_use]
            pub const fn byte(self) -> u8 {
                self as u8
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_u8(self.byte())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let unknown = || serde::de::Error::custom(concat!("no ", stringify!($name)));
                Self::from_byte(u8::deserialize(deserializer)?).ok_or_else(unknown)
            }
        }
    };
}
pub(super) use byte_enum;

byte_enum! {
    /// The side of an order, as OUCH writes it.
    Side {
        /// Buy.
        Buy = b'B',
        /// Sell shares held.
        Sell = b'S',
        /// Sell short.
        SellShort = b'T',
        /// Sell short, exempt.
        SellShortExempt = b'E',
    }
}

impl Side {
    /// Whether this is the buying side.
    #[must_use]
    pub const fn is_buy(self) -> bool {
        matches!(self, Self::Buy)
    }

    /// Whether it is a short sale.
    #[must_use]
    pub const fn is_short(self) -> bool {
        matches!(self, Self::SellShort | Self::SellShortExempt)
    }
}

byte_enum! {
    /// Time in force, as OUCH writes it.
    TimeInForce {
        /// Until the end of the day.
        Day = b'0',
        /// Immediate or cancel. With a minimum quantity equal to the quantity: fill or kill.
        ImmediateOrCancel = b'3',
        /// Extended hours.
        Extended = b'5',
        /// Good till a time.
        GoodTillTime = b'6',
        /// After hours.
        AfterHours = b'E',
    }
}

byte_enum! {
    /// Why shares of an order were canceled, as OUCH writes it.
    CancelReason {
        /// Requested by the participant.
        User = b'U',
        /// The rest of an immediate-or-cancel order.
        ImmediateOrCancel = b'I',
        /// The order's time in force ended.
        Timeout = b'T',
        /// Canceled by the exchange's supervision, or on disconnect.
        Supervisory = b'S',
        /// The owner may not trade any more.
        Regulatory = b'D',
        /// Self-match prevention.
        SelfMatch = b'Q',
        /// Canceled by the system.
        System = b'Z',
        /// The market closed.
        Closed = b'E',
        /// The market halted.
        Halted = b'H',
        /// A post-only order that would have traded at once.
        PostOnly = b'G',
        /// The auction that the order was for is over.
        Cross = b'C',
        /// An order without a limit price could have traded only too far from the reference price.
        Collars = b'K',
    }
}

byte_enum! {
    /// Why an order was restated, as OUCH writes it.
    RestateReason {
        /// The next part of a reserve order is shown.
        Refresh = b'R',
    }
}

byte_enum! {
    /// Whether a fill's order added or removed liquidity, or traded in an auction, as OUCH writes
    /// it.
    Liquidity {
        /// The order rested in the book and was shown.
        Added = b'A',
        /// The order rested in the book and was hidden.
        AddedHidden = b'J',
        /// The incoming order.
        Removed = b'R',
        /// Either side of the opening auction.
        OpeningCross = b'O',
        /// Either side of the closing auction.
        ClosingCross = b'C',
        /// Either side of an auction that restarts trading after a halt or a pause.
        HaltCross = b'H',
    }
}

byte_enum! {
    /// An auction, with the characters of OUCH's cross type and ITCH.
    Cross {
        /// The auction that begins the day's trading.
        Opening = b'O',
        /// The auction that ends the day's trading.
        Closing = b'C',
        /// The auction that restarts trading after a halt or a pause.
        Halt = b'H',
    }
}

impl Cross {
    /// The liquidity flag of fills in this auction.
    #[must_use]
    pub const fn liquidity(self) -> Liquidity {
        match self {
            Self::Opening => Liquidity::OpeningCross,
            Self::Closing => Liquidity::ClosingCross,
            Self::Halt => Liquidity::HaltCross,
        }
    }
}

impl Liquidity {
    /// The auction that fills with this flag belong to, `None` for continuous trading.
    #[must_use]
    pub const fn cross(self) -> Option<Cross> {
        match self {
            Self::OpeningCross => Some(Cross::Opening),
            Self::ClosingCross => Some(Cross::Closing),
            Self::HaltCross => Some(Cross::Halt),
            Self::Added | Self::AddedHidden | Self::Removed => None,
        }
    }
}

byte_enum! {
    /// The phase of an instrument's trading day. `order_manager::phase` lists the orders that each
    /// phase takes.
    Phase {
        /// Orders are collected for the opening auction.
        PreOpen = 1,
        /// As [`Phase::PreOpen`], but on-open orders can no longer be canceled or replaced.
        OpeningAuction = 2,
        /// Orders trade as they arrive.
        Continuous = 3,
        /// Trading is paused; orders are collected for an auction that finds a new price.
        VolatilityAuction = 4,
        /// Only cancels are accepted.
        Halted = 5,
        /// Orders are collected for the auction that ends a halt.
        ReopeningAuction = 6,
        /// Orders are collected for the closing auction; on-close orders can no longer be canceled
        /// or replaced.
        ClosingAuction = 7,
        /// New orders are refused, and the book has only those that outlive the day.
        Closed = 8,
    }
}

impl Phase {
    /// The trading state that the feed publishes for this phase.
    #[must_use]
    pub const fn trading_state(self) -> TradingState {
        match self {
            Self::PreOpen
            | Self::OpeningAuction
            | Self::ReopeningAuction
            | Self::ClosingAuction => TradingState::QuotationOnly,
            Self::Continuous => TradingState::Trading,
            Self::VolatilityAuction => TradingState::Paused,
            Self::Halted | Self::Closed => TradingState::Halted,
        }
    }

    /// The auction that orders are collected for, `None` if no auction follows.
    #[must_use]
    pub const fn cross(self) -> Option<Cross> {
        match self {
            Self::PreOpen | Self::OpeningAuction => Some(Cross::Opening),
            Self::VolatilityAuction | Self::ReopeningAuction => Some(Cross::Halt),
            Self::ClosingAuction => Some(Cross::Closing),
            Self::Continuous | Self::Halted | Self::Closed => None,
        }
    }
}

byte_enum! {
    /// Whether an accepted order is still open, as OUCH writes it.
    OrderState {
        /// It may still trade.
        Live = b'L',
        /// It is closed, and no further message will be about it.
        Dead = b'D',
    }
}

byte_enum! {
    /// The purpose of a port.
    PortKind {
        /// Order entry by a broker.
        OrderEntry = b'O',
        /// An operator's port for administrative commands; accepted on loopback only.
        Admin = b'A',
        /// A read-only copy of a firm's events.
        DropCopy = b'D',
    }
}

byte_enum! {
    /// The version of OUCH that an order entry port speaks.
    OuchVersion {
        /// OUCH 5.0.
        V50 = 0,
        /// OUCH 4.2, in which orders have tokens instead of numbers.
        V42 = 42,
    }
}

byte_enum! {
    /// The policy for a port's orders when its session is lost.
    DisconnectPolicy {
        /// They stay in the book.
        Keep = b'K',
        /// They are canceled when the grace period ends.
        Cancel = b'C',
    }
}

byte_enum! {
    /// The status of an account. Only an approved account trades.
    AccountStatus {
        /// The holder is not checked yet.
        Pending = b'P',
        /// The account may trade.
        Approved = b'A',
        /// The account may not trade any more, and its open orders are canceled.
        Suspended = b'S',
    }
}

byte_enum! {
    /// The kind of asset that an amount counts.
    AssetKind {
        /// Cash of a currency.
        Cash = b'C',
        /// Shares of an instrument.
        Shares = b'S',
    }
}

byte_enum! {
    /// The trading state of an instrument, as ITCH `H` writes it.
    TradingState {
        /// Halted.
        Halted = b'H',
        /// Paused.
        Paused = b'P',
        /// Orders are collected for an auction and do not trade yet.
        QuotationOnly = b'Q',
        /// Trading.
        Trading = b'T',
    }
}

byte_enum! {
    /// The day's system events: ITCH `S` has all of them, OUCH `S` only
    /// [`SystemCode::StartOfSystem`] and [`SystemCode::EndOfSystem`].
    SystemCode {
        /// First message of the day's feed.
        StartOfMessages = b'O',
        /// The system accepts messages.
        StartOfSystem = b'S',
        /// Trading begins.
        StartOfMarket = b'Q',
        /// Trading has ended.
        EndOfMarket = b'M',
        /// The system accepts no more messages.
        EndOfSystem = b'E',
        /// Last message of the day's feed.
        EndOfMessages = b'C',
    }
}

byte_enum! {
    /// Why a session of a port ended.
    DownReason {
        /// The participant logged out.
        Logout = b'O',
        /// The connection was lost, or was silent for too long.
        Lost = b'L',
        /// The participant violated the protocol.
        Violation = b'V',
        /// A newer login replaced the session.
        Replaced = b'R',
        /// The day's session ended.
        EndOfSession = b'Z',
    }
}

byte_enum! {
    /// Why an operator's command was refused.
    Refusal {
        /// The port is not administrative, or its session has ended.
        NotAllowed = 1,
        /// The request number is not above the port's last one.
        RepeatedRequest = 2,
        /// The command refers to something that is not defined.
        Unknown = 3,
        /// The command defines something that exists already.
        Exists = 4,
        /// A field is out of range.
        Invalid = 5,
        /// The command needs a trading day in another state, open or closed.
        Day = 6,
        /// The balance is too small, or compliance has suspended the account.
        Balance = 7,
        /// The venue's capacity for it is used up.
        Capacity = 8,
        /// The transfer's external reference was used before.
        RepeatedReference = 9,
        /// The instrument's phase does not allow the command.
        Phase = 16,
        /// The trade was busted or corrected since, so its terms in the command are out of date.
        TradeOver = 17,
        /// The trade's terms in the command contradict what the exchange knows.
        TradeTerms = 18,
        /// The day's midnight was computed in another time zone than the market's.
        TimeZone = 24,
        /// The active version of the rules does not have the command.
        Version = 25,
    }
}

byte_enum! {
    /// Why a trade was busted or corrected, as OUCH writes it.
    BustReason {
        /// It was clearly erroneous.
        Erroneous = b'E',
        /// Both sides agreed.
        Consent = b'C',
        /// The exchange's supervision decided it.
        Supervisory = b'S',
        /// An authority outside the exchange decided it.
        External = b'X',
    }
}

byte_enum! {
    /// Which orders of a firm must not trade with each other.
    SelfMatchKey {
        /// Any two orders may trade.
        None = 0,
        /// Orders of the firm.
        Firm = 1,
        /// Orders of one account.
        Account = 2,
        /// Orders of one group of the firm. Orders without a group form a group too.
        Group = 3,
    }
}

byte_enum! {
    /// The action when two orders that must not trade with each other would match, as OUCH writes
    /// it. The incoming order's strategy applies.
    SelfMatchStrategy {
        /// The resting order is canceled.
        CancelOldest = b'O',
        /// The rest of the incoming order is canceled.
        CancelNewest = b'W',
        /// Both orders lose the shares that would have traded.
        DecrementBoth = b'D',
    }
}

byte_enum! {
    /// The scope of a limit. It applies to every order in the scope. For a firm, counts and sums
    /// are those of all its accounts together; for any other scope they are those of each account.
    /// Message rates are counted for each port.
    RiskScope {
        /// All participants.
        Venue = b'V',
        /// The accounts of a firm, or for message rates its ports.
        Firm = b'F',
        /// An account.
        Account = b'A',
        /// An instrument, for all participants.
        Symbol = b'S',
        /// An instrument, for the accounts of a firm.
        FirmSymbol = b'G',
        /// An instrument, for one account.
        AccountSymbol = b'B',
        /// A port.
        Port = b'P',
    }
}

impl RiskScope {
    /// Whether limits of this scope are for one instrument.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_instrument(self) -> bool {
        matches!(self, Self::Symbol | Self::FirmSymbol | Self::AccountSymbol)
    }
}

byte_enum! {
    /// The kind of a limit, which determines the unit of its value. `order_manager::risk` lists
    /// the reject code of each.
    RiskKey {
        /// Shares in one order.
        OrderQuantity = 1,
        /// Value of one order.
        OrderNotional = 2,
        /// How far an order's limit price may be beyond the reference price, in basis points of
        /// that.
        Collar = 3,
        /// Shares of one instrument that an account, or a firm, may trade in a day, open orders
        /// included.
        SharesPerDay = 4,
        /// Open orders of an account, or of a firm.
        OpenOrders = 5,
        /// Value of what an account, or a firm, buys plus what it sells in a day, open orders
        /// included.
        GrossExposure = 6,
        /// Value of what an account, or a firm, buys less what it sells in a day, or the reverse,
        /// open orders included.
        NetExposure = 7,
        /// New orders and replaces that a port may send in a second of log time.
        MessageRate = 8,
        /// New orders and replaces of one instrument that a port may send in a second of log time.
        SymbolMessageRate = 9,
        /// Time in which an account may not enter an identical order again, in milliseconds.
        DuplicateWindow = 10,
        /// 1 = the instrument may not be traded.
        Restricted = 11,
        /// 1 = market orders are not allowed.
        NoMarketOrders = 12,
    }
}

/// Why an order was rejected, with the codes of OUCH 5.0; codes from 0x80 on are extensions. Zero
/// in a record means "not rejected".
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u16)]
#[expect(missing_docs, reason = "the names are the specification's own words")]
pub enum RejectReason {
    InvalidDisplay = 0x03,
    InvalidMaxFloor = 0x04,
    Halted = 0x07,
    IsoNotAllowed = 0x08,
    InvalidSide = 0x09,
    ProcessingError = 0x0A,
    FirmNotAuthorized = 0x0C,
    InvalidMinQuantity = 0x0D,
    Other = 0x0F,
    PeggingNotAllowed = 0x11,
    InvalidQuantity = 0x13,
    InvalidCross = 0x14,
    ReplaceNotAllowed = 0x15,
    RoutingNotAllowed = 0x16,
    InvalidSymbol = 0x17,
    InvalidPrice = 0x1D,
    SharesExceedThreshold = 0x1E,
    ExceedsMaxNotional = 0x1F,
    AggregateExposure = 0x20,
    RestrictedStock = 0x22,
    ShortSellRestricted = 0x23,
    FatFinger = 0x26,
    SymbolMessageRate = 0x28,
    PortMessageRate = 0x29,
    DuplicateOrder = 0x2A,
    MarketOrderNotAllowed = 0x2C,
    PreMarket = 0x2D,
    PostMarket = 0x2E,
    OrderNotional = 0x30,
    OrderQuantity = 0x31,
    InvalidSelfMatch = 0x40,
    ClientOrderIdUsed = 0x80,
    NumberTakenByCarriedOrder = 0x83,
    DiskFull = 0x84,
}

impl RejectReason {
    /// The code, as on the wire and in records.
    #[must_use]
    pub const fn code(self) -> u16 {
        self as u16
    }
}
