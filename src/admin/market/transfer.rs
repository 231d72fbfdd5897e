//! `rialto market deposit` and `withdraw`: transfers of cash or shares into and out of the
//! exchange.

use rialto_config::market::Defined;
use rialto_config::{Config, decimal};
use rialto_console::println;
use rialto_control_plane::market::read_defined;
use rialto_protocol::types::command::{CommandHeader, Transfer};
use rialto_protocol::types::event::AccountDefined;
use rialto_protocol::types::{
    AccountId, AssetKind, CurrencyCode, Nanos, Record, Refusal, SessionId, SuspensionCauses, Symbol,
};
use zerocopy::FromZeros as _;

use super::operator::{Answer, Operator, on_host};
use crate::AdminError;

/// Arguments of `rialto market deposit` and `withdraw`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The account.
    account: u32,
    /// The amount, such as 1000.00, or a number of whole shares.
    amount: String,
    /// A currency or a symbol.
    #[arg(value_name = "CURRENCY|SYMBOL")]
    asset: String,
    /// Your number for this transfer, above 0 and unique. A repeated command with the same number
    /// does not transfer again.
    #[arg(long, value_name = "NUMBER",
        value_parser = clap::value_parser!(u64).range(1..=REFERENCE_MAX))]
    reference: u64,
    #[command(flatten)]
    operator: Operator,
}

/// Higher numbers are references of opening balances.
pub(super) const REFERENCE_MAX: u64 = i64::MAX.cast_unsigned();

/// Direction of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    In,
    Out,
}

pub(super) fn transfer(args: &Args, way: Way) -> Result<(), AdminError> {
    let defined = read_defined(&args.operator.current_config()?)?;
    let wanted = (args.account, &*args.amount, &*args.asset);
    let Some(command) = prepare(wanted, way, args.reference, &defined)? else {
        println!("reference {} was already carried out: nothing was changed", args.reference);
        return Ok(());
    };
    let mut session = args.operator.login(SessionId::BLANK, 0)?;
    let account = args.account;
    let what = format!("{} {}", args.amount, command.asset);
    match args.operator.requests().ask(&mut session, command.lines()) {
        Ok(Answer::Done) if way == Way::In => println!("deposited {what} to account {account}"),
        Ok(Answer::Done) => println!("withdrew {what} from account {account}"),
        Ok(Answer::SessionOver) => return Err(AdminError::DayRolled),
        Err(error) => return Err(explained(error, &command, &defined)),
    }
    session.logout()?;
    Ok(())
}

/// Adds the causes for which the engine has no refusal of their own.
fn explained(error: AdminError, command: &Transfer, defined: &Defined) -> AdminError {
    let may_be_short = defined.account(command.account).is_some_and(|it| it.short_allowed == 1);
    let also = match (&error, command.asset_kind == AssetKind::Cash.byte()) {
        (AdminError::Refused(Some(Refusal::Balance)), true) if may_be_short => {
            "the value of short positions stays in the account"
        }
        (AdminError::Refused(Some(Refusal::Capacity)), false) => {
            let usual = "all accounts together hold at most the instrument's issued_shares";
            return AdminError::Transfer(format!("{usual}; if they have room, it is {error}"));
        }
        _ => return error,
    };
    AdminError::Transfer(format!("{error}; {also}"))
}

/// Makes the engine of a venue refuse these references from now on, and moves nothing.
///
/// # Errors
/// The leader cannot be reached, or does not answer.
pub fn use_up_references(config: &Config, references: &[u64]) -> Result<(), AdminError> {
    let (mut session, mut requests) = on_host(config)?;
    for &reference in references {
        let header = CommandHeader::internal::<Transfer>(Nanos::ZERO);
        let command = Transfer { header, reference, ..Transfer::new_zeroed() };
        match requests.ask(&mut session, command.lines()) {
            Err(AdminError::Refused(Some(Refusal::RepeatedReference))) => {}
            answer => return Err(answer.err().unwrap_or(AdminError::DayRolled)),
        }
    }
    Ok(session.logout()?)
}

/// The command for a transfer of an account, an amount and an asset; `None` if it was made before.
pub(super) fn prepare(
    wanted: (u32, &str, &str),
    way: Way,
    reference: u64,
    defined: &Defined,
) -> Result<Option<Transfer>, AdminError> {
    let Moved { kind, asset, id, units } = moved(wanted, defined)?;
    let amount = if way == Way::In { units } else { -units };
    if let Some(known) = defined.transfer(reference) {
        let account = known.account;
        let same = (account.0, known.change) == (wanted.0, amount)
            && known.asset_kind == kind.byte()
            && id == (known.currency.0, known.header.instrument.0);
        return if same { Ok(None) } else { Err(AdminError::ReferenceUsed { reference, account }) };
    }
    let causes = defined.account(AccountId(wanted.0)).map(AccountDefined::causes);
    if way == Way::Out && causes.is_some_and(|all| all.contains(SuspensionCauses::COMPLIANCE)) {
        return Err(AdminError::Transfer(format!(
            "compliance has suspended account {}: nothing can be withdrawn until `rialto desk \
             reinstate` lifts that",
            wanted.0
        )));
    }
    Ok(Some(Transfer {
        header: CommandHeader::internal::<Transfer>(Nanos::ZERO),
        reference,
        amount,
        asset,
        account: AccountId(wanted.0),
        asset_kind: kind.byte(),
        ..Transfer::new_zeroed()
    }))
}

/// An amount of an asset.
struct Moved {
    kind: AssetKind,
    asset: Symbol,
    /// The numbers of the currency and of the instrument; one of them is 0.
    id: (u16, u16),
    /// Amount in the exchange's units.
    units: i64,
}

fn moved(
    (account, amount, name): (u32, &str, &str),
    defined: &Defined,
) -> Result<Moved, AdminError> {
    let wrong = |why: String| AdminError::Transfer(why);
    if !defined.has_account(AccountId(account)) {
        return Err(wrong(format!("there is no account {account}")));
    }
    let capital = name.to_ascii_uppercase();
    let asset = Symbol::new(&capital).unwrap_or(Symbol::BLANK);
    let currency = CurrencyCode::new(&capital).and_then(|code| defined.currency(code));
    let (kind, decimals, id) = match (currency, defined.instrument(asset)) {
        (Some(currency), _) => (AssetKind::Cash, currency.cash_decimals, (currency.currency.0, 0)),
        (None, Some(instrument)) => (AssetKind::Shares, 0, (0, instrument.header.instrument.0)),
        (None, None) => {
            return Err(wrong(format!("{name:?} is neither a currency nor an instrument here")));
        }
    };
    let units = decimal::parse(amount, decimals);
    let units = units.map_err(|rule| wrong(format!("{amount:?} {rule}")))?;
    let units = i64::try_from(units).ok().filter(|&units| units > 0);
    let units =
        units.ok_or_else(|| wrong(format!("{amount:?} must be above zero and not too large")))?;
    Ok(Moved { kind, asset, id, units })
}
