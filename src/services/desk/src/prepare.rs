//! Turns an action into the commands that it consists of. Whoever approves it sees exactly these.

use rialto_admin::CliError;
use rialto_admin::market::Prepared;
use rialto_config::market::Defined;
use rialto_config::secrets::{PortSecrets, load_cluster_key};
use rialto_protocol::types::command::{
    AccountOpen, AccountUpdate, CommandHeader, Halt, Resume, SecretReplace, SetPhase,
};
use rialto_protocol::types::{
    AccountId, AccountStatus, FirmCode, Nanos, Phase, PortName, Record, Symbol,
};
use zerocopy::FromZeros as _;

use crate::action::{Action, PhaseName, Transfer};
use crate::blocklist;
use crate::case::Step;
use crate::desk::{Desk, Shown};
use crate::error::DeskError;

impl Desk {
    /// The commands of an action, and the secret that it makes.
    pub(crate) fn prepare(&self, action: &Action) -> Result<(Vec<Step>, Option<Shown>), DeskError> {
        let prepared = match action {
            Action::Admit { application, account, firm } => {
                vec![self.admission(*application, *account, firm)?]
            }
            Action::Reject { application } => {
                self.people()?.0.decided(*application)?;
                Vec::new()
            }
            Action::Key { account, .. } => {
                self.api_keys()?;
                let status = status_of(&self.node.defined()?, *account)?;
                if status != AccountStatus::Approved.byte() {
                    let message = format!("account {account} may not trade: reinstate it first");
                    return Err(DeskError::Conflict(message));
                }
                Vec::new()
            }
            Action::Suspend { account } => {
                vec![update(&self.node.defined()?, *account, AccountStatus::Suspended)?]
            }
            Action::Reinstate { account } => {
                vec![update(&self.node.defined()?, *account, AccountStatus::Approved)?]
            }
            Action::Deposit(transfer) => vec![self.transfer(transfer, false)?],
            Action::Withdraw(transfer) => vec![self.transfer(transfer, true)?],
            Action::Bust { match_number, code } => {
                vec![self.node.bust(*match_number, (*code).into())?]
            }
            Action::Correct { match_number, price, code } => {
                vec![self.node.correct(*match_number, price, (*code).into())?]
            }
            Action::Limit { table } => self.node.limits(&table.join("\n"))?,
            Action::StopFirm { firm } => self.stop(firm)?,
            Action::StartFirm { firm } => self.start(firm)?,
            Action::Halt { symbol, code } => {
                let (symbol, on) = instruments(symbol.as_deref())?;
                let halt = Halt {
                    header: header::<Halt>(),
                    symbol,
                    reason: feed_code(code.as_deref().unwrap_or_default())?,
                    ..Halt::new_zeroed()
                };
                vec![Prepared::new(format!("halt {on}"), &halt)]
            }
            Action::Resume { symbol, auction_ms } => {
                let (symbol, on) = instruments(symbol.as_deref())?;
                let resume = Resume {
                    header: header::<Resume>(),
                    symbol,
                    reason: feed_code("")?,
                    auction_ms: *auction_ms,
                    ..Resume::new_zeroed()
                };
                vec![Prepared::new(format!("resume {on}"), &resume)]
            }
            Action::Phase { phase, symbol, auction_ms } => {
                vec![set_phase(*phase, symbol.as_deref(), *auction_ms)?]
            }
            Action::Secret { port, end_session } => {
                let (prepared, shown) = self.new_secret(port, *end_session)?;
                return Ok((vec![prepared.into()], Some(shown)));
            }
            Action::Block { network } | Action::Unblock { network } => {
                blocklist::check(&self.node, network)?;
                Vec::new()
            }
        };
        Ok((prepared.into_iter().map(Step::from).collect(), None))
    }

    fn admission(&self, application: u64, account: u32, firm: &str) -> Result<Prepared, DeskError> {
        self.people()?.0.decided(application)?;
        let defined = self.node.defined()?;
        let code = known_firm(&defined, firm)?;
        if account == 0 || defined.accounts().any(|there| there.account.0 == account) {
            let message =
                format!("account {account} cannot be opened: choose a number that is free");
            return Err(DeskError::Conflict(message));
        }
        let open = AccountOpen {
            header: header::<AccountOpen>(),
            account: AccountId(account),
            firm: code,
            status: AccountStatus::Approved.byte(),
            ..AccountOpen::new_zeroed()
        };
        Ok(Prepared::new(format!("open account {account} of {code}, approved"), &open))
    }

    fn transfer(&self, transfer: &Transfer, is_out: bool) -> Result<Prepared, DeskError> {
        let Transfer { account, amount, asset, reference } = transfer;
        Ok(self.node.transfer(is_out, *account, (amount, asset), *reference)?)
    }

    /// Suspends the accounts of a firm that may trade.
    fn stop(&self, firm: &str) -> Result<Vec<Prepared>, DeskError> {
        let defined = self.node.defined()?;
        let code = known_firm(&defined, firm)?;
        let trades = AccountStatus::Approved.byte();
        let accounts = defined.accounts();
        let own = accounts.filter(|there| there.firm == code && there.status == trades);
        own.map(|there| update(&defined, there.account.0, AccountStatus::Suspended)).collect()
    }

    /// Reinstates the accounts that the last stop of a firm suspended, except those that somebody
    /// suspended by themselves since.
    fn start(&self, firm: &str) -> Result<Vec<Prepared>, DeskError> {
        let defined = self.node.defined()?;
        let code = known_firm(&defined, firm)?;
        let accounts = self.journal().stopped(&code.text())?;
        let suspended = AccountStatus::Suspended.byte();
        let still = |account: &u32| status_of(&defined, *account).is_ok_and(|is| is == suspended);
        let accounts = accounts.into_iter().filter(still);
        accounts.map(|account| update(&defined, account, AccountStatus::Approved)).collect()
    }

    fn new_secret(&self, port: &str, ends_session: bool) -> Result<(Prepared, Shown), DeskError> {
        let name = PortName::new(port).map(PortName::upper);
        let defined = self.node.defined()?;
        let name = name.filter(|name| defined.has_port(*name));
        let name = name.ok_or_else(|| DeskError::Unknown(format!("there is no port {port:?}")))?;
        let key = load_cluster_key(&self.node.config().control().cluster_key_file);
        let key = key.map_err(CliError::from)?;
        let secrets = PortSecrets::generate([name]).map_err(CliError::from)?;
        let secret = secrets.get(name).expect("made for it");
        let command = SecretReplace {
            header: header::<SecretReplace>(),
            verifier: key.verifier(name, secret),
            port: name,
            ends_session: u8::from(ends_session),
            ..SecretReplace::new_zeroed()
        };
        let end = if ends_session { ", and end its session" } else { "" };
        let text = format!("give port {name} a new secret{end}");
        let shown = Shown { id: name.text(), secret: secret.reveal() };
        Ok((Prepared::new(text, &command), shown))
    }
}

fn header<C: Record>() -> CommandHeader {
    CommandHeader::internal::<C>(Nanos::ZERO)
}

fn known_firm(defined: &Defined, firm: &str) -> Result<FirmCode, DeskError> {
    let code = FirmCode::new(&firm.to_ascii_uppercase()).filter(|code| defined.has_firm(*code));
    code.ok_or_else(|| DeskError::Unknown(format!("there is no firm {firm:?}")))
}

fn status_of(defined: &Defined, account: u32) -> Result<u8, DeskError> {
    let there = defined.accounts().find(|there| there.account.0 == account);
    let unknown = || DeskError::Unknown(format!("there is no account {account}"));
    there.map(|there| there.status).ok_or_else(unknown)
}

/// Changes the status of an account, and nothing else.
fn update(defined: &Defined, account: u32, to: AccountStatus) -> Result<Prepared, DeskError> {
    let there = defined.accounts().find(|there| there.account.0 == account);
    let unknown = || DeskError::Unknown(format!("there is no account {account}"));
    let there = there.ok_or_else(unknown)?;
    let command = AccountUpdate {
        header: header::<AccountUpdate>(),
        account: AccountId(account),
        status: to.byte(),
        short_allowed: there.short_allowed,
        ..AccountUpdate::new_zeroed()
    };
    let firm = there.firm;
    let text = match to {
        AccountStatus::Approved => format!("let account {account} of {firm} trade"),
        _ => format!("suspend account {account} of {firm}, and cancel its orders"),
    };
    Ok(Prepared::new(text, &command))
}

fn set_phase(
    phase: PhaseName,
    symbol: Option<&str>,
    auction_ms: u32,
) -> Result<Prepared, DeskError> {
    let (symbol, on) = instruments(symbol)?;
    let phase = Phase::from(phase);
    let set = SetPhase {
        header: header::<SetPhase>(),
        symbol,
        reason: feed_code("")?,
        auction_ms,
        phase: phase.byte(),
        ..SetPhase::new_zeroed()
    };
    Ok(Prepared::new(format!("put {on} into the phase {phase:?}"), &set))
}

/// The instrument as a command has it, and in words; blank means all.
fn instruments(symbol: Option<&str>) -> Result<(Symbol, String), DeskError> {
    let Some(text) = symbol else { return Ok((Symbol::BLANK, "all instruments".to_owned())) };
    let symbol = Symbol::new(text).filter(|symbol| *symbol != Symbol::BLANK);
    let wrong = || DeskError::Invalid("a symbol has up to eight characters".to_owned());
    symbol.map(|symbol| (symbol, symbol.text())).ok_or_else(wrong)
}

fn feed_code(text: &str) -> Result<[u8; 4], DeskError> {
    let mut code = [b' '; 4];
    if text.len() > code.len() || !text.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        let message = "a reason in the feed has up to four ASCII characters";
        return Err(DeskError::Invalid(message.to_owned()));
    }
    code[..text.len()].copy_from_slice(text.as_bytes());
    Ok(code)
}
