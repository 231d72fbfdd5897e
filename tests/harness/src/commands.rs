//! The usual commands of the small markets that benches and tests give to an engine. A caller
//! changes other fields with the struct update syntax.

use rialto_protocol::types::command::{
    AccountOpen, CommandHeader, CurrencyDefine, DayStart, FirmDefine, InstrumentDefine, NewOrder,
    PortDefine, Transfer,
};
use rialto_protocol::types::{
    AccountId, AccountStatus, AssetKind, CurrencyCode, Date, DisconnectPolicy, Epoch, FirmCode,
    Nanos, PortId, PortKind, PortName, Price, Quantity, Side, Symbol, TimeInForce, UserRefNum,
};
use zerocopy::FromZeros;

/// Makes commands that were received at this time.
#[derive(Clone, Copy, Debug)]
pub struct At(pub Nanos);

impl At {
    pub fn currency(self, code: &str, cash_decimals: u8) -> CurrencyDefine {
        let header = CommandHeader::internal::<CurrencyDefine>(self.0);
        let code = CurrencyCode::new(code).expect("a name");
        CurrencyDefine { header, code, cash_decimals, ..FromZeros::new_zeroed() }
    }

    pub fn firm(self, code: &str) -> FirmDefine {
        let header = CommandHeader::internal::<FirmDefine>(self.0);
        FirmDefine { header, code: FirmCode::new(code).expect("a name"), ..FromZeros::new_zeroed() }
    }

    /// A port for order entry, whose orders stay when its session ends.
    pub fn port(self, name: &str, firm: &str, default_account: u32) -> PortDefine {
        PortDefine {
            header: CommandHeader::internal::<PortDefine>(self.0),
            name: PortName::new(name).expect("a name"),
            firm: FirmCode::new(firm).expect("a name"),
            kind: PortKind::OrderEntry.byte(),
            disconnect: DisconnectPolicy::Keep.byte(),
            default_account: AccountId(default_account),
            ..FromZeros::new_zeroed()
        }
    }

    /// An approved account.
    pub fn account(self, account: u32, firm: &str) -> AccountOpen {
        AccountOpen {
            header: CommandHeader::internal::<AccountOpen>(self.0),
            account: AccountId(account),
            firm: FirmCode::new(firm).expect("a name"),
            status: AccountStatus::Approved.byte(),
            ..FromZeros::new_zeroed()
        }
    }

    /// An instrument with four price decimals and lots of one share.
    pub fn instrument(self, symbol: &str, currency: &str, tick: u64) -> InstrumentDefine {
        InstrumentDefine {
            header: CommandHeader::internal::<InstrumentDefine>(self.0),
            symbol: Symbol::new(symbol).expect("a name"),
            currency: CurrencyCode::new(currency).expect("a name"),
            price_decimals: 4,
            lot_size: 1,
            tick_size: tick,
            ..FromZeros::new_zeroed()
        }
    }

    /// A transfer of cash in USD or KRW, or of the shares of any other asset.
    pub fn transfer(self, reference: u64, to: u32, asset: &str, amount: i64) -> Transfer {
        let kind = if matches!(asset, "USD" | "KRW") { AssetKind::Cash } else { AssetKind::Shares };
        Transfer {
            header: CommandHeader::internal::<Transfer>(self.0),
            reference,
            amount,
            asset: Symbol::new(asset).expect("a name"),
            account: AccountId(to),
            asset_kind: kind.byte(),
            ..FromZeros::new_zeroed()
        }
    }

    /// The start of the first session of a date.
    pub fn day(self, date: Date) -> DayStart {
        DayStart {
            header: CommandHeader::internal::<DayStart>(self.0),
            midnight: date.midnight(),
            date: date.number(),
            session: date.session(1),
            ..FromZeros::new_zeroed()
        }
    }

    /// A displayed day order of a session, with its quantity, symbol and price.
    pub fn order(
        self,
        (port, epoch): (PortId, Epoch),
        number: u32,
        side: Side,
        (quantity, symbol, price): (u32, &str, u64),
    ) -> NewOrder {
        NewOrder {
            header: CommandHeader::new::<NewOrder>(port, epoch, self.0),
            price: Price(price),
            symbol: Symbol::new(symbol).expect("a name"),
            user_ref_num: UserRefNum(number),
            quantity: Quantity(quantity),
            side: side.byte(),
            time_in_force: TimeInForce::Day.byte(),
            display: b'Y',
            capacity: b'A',
            intermarket_sweep: b'N',
            cross_type: b'N',
            ..FromZeros::new_zeroed()
        }
    }
}
