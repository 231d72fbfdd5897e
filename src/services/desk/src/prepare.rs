//! Translates an action into node commands. The approver sees exactly these commands.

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
use crate::case::Step;
use crate::desk::{Credential, Desk};
use crate::error::DeskError;
use crate::{api_keys, blocklist};

impl Desk {
    /// The commands of an action, and the credential that it creates.
    pub(crate) fn prepare(
        &self,
        action: &Action,
    ) -> Result<(Vec<Step>, Option<Credential>), DeskError> {
        let prepared = match action {
            Action::Admit { application, account, firm } => {
                vec![self.admission(*application, *account, firm)?]
            }
            Action::Reject { application } => {
                self.people()?.decided(*application)?;
                Vec::new()
            }
            Action::Key { account, .. } => {
                api_keys::check_file(self.api_keys()?)?;
                let status = status_of(&self.settings().node.defined()?, *account)?;
                if status != AccountStatus::Approved.byte() {
                    let message = format!("account {account} may not trade: reinstate it first");
                    return Err(DeskError::Conflict(message));
                }
                Vec::new()
            }
            Action::Suspend { account } => {
                vec![update(&self.settings().node.defined()?, *account, AccountStatus::Suspended)?]
            }
            Action::Reinstate { account } => {
                vec![update(&self.settings().node.defined()?, *account, AccountStatus::Approved)?]
            }
            Action::Deposit(transfer) => vec![self.transfer(transfer, false)?],
            Action::Withdraw(transfer) => vec![self.transfer(transfer, true)?],
            Action::Bust { match_number, code } => {
                vec![self.settings().node.bust(*match_number, (*code).into())?]
            }
            Action::Correct { match_number, price, code } => {
                vec![self.settings().node.correct(*match_number, price, (*code).into())?]
            }
            Action::Limit { table } => self.settings().node.limits(&table.join("\n"))?,
            Action::StopFirm { firm } => self.stop_firm(firm)?,
            Action::StartFirm { firm } => self.start_firm(firm)?,
            Action::Halt { symbol, code } => {
                let (symbol, target) = instruments(symbol.as_deref())?;
                let halt = Halt {
                    header: header::<Halt>(),
                    symbol,
                    reason: feed_code(code.as_deref().unwrap_or_default())?,
                    ..Halt::new_zeroed()
                };
                vec![Prepared::new(format!("halt {target}"), &halt)]
            }
            Action::Resume { symbol, auction_ms } => {
                let (symbol, target) = instruments(symbol.as_deref())?;
                let resume = Resume {
                    header: header::<Resume>(),
                    symbol,
                    reason: feed_code("")?,
                    auction_ms: *auction_ms,
                    ..Resume::new_zeroed()
                };
                vec![Prepared::new(format!("resume {target}"), &resume)]
            }
            Action::Phase { phase, symbol, auction_ms } => {
                vec![set_phase(*phase, symbol.as_deref(), *auction_ms)?]
            }
            Action::Secret { port, end_session } => {
                let (prepared, credential) = self.rotate_secret(port, *end_session)?;
                return Ok((vec![prepared.into()], Some(credential)));
            }
            Action::Block { network } | Action::Unblock { network } => {
                blocklist::check(&self.settings().node, network)?;
                Vec::new()
            }
        };
        Ok((prepared.into_iter().map(Step::from).collect(), None))
    }

    fn admission(&self, application: u64, account: u32, firm: &str) -> Result<Prepared, DeskError> {
        if self.is_erased(application)? {
            return Err(DeskError::Conflict(format!(
                "the personal data of application {application} was erased: reject it, and let the \
                 person apply again"
            )));
        }
        let defined = self.settings().node.defined()?;
        let code = known_firm(&defined, firm)?;
        if account == 0 || defined.accounts().any(|known| known.account.0 == account) {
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

    fn transfer(&self, transfer: &Transfer, is_withdrawal: bool) -> Result<Prepared, DeskError> {
        let Transfer { account, amount, asset, reference } = transfer;
        Ok(self.settings().node.transfer(is_withdrawal, *account, (amount, asset), *reference)?)
    }

    /// The kill switch: suspends every approved account of a firm.
    fn stop_firm(&self, firm: &str) -> Result<Vec<Prepared>, DeskError> {
        let defined = self.settings().node.defined()?;
        let code = known_firm(&defined, firm)?;
        let approved = AccountStatus::Approved.byte();
        let accounts = defined.accounts();
        let own = accounts.filter(|known| known.firm == code && known.status == approved);
        own.map(|known| update(&defined, known.account.0, AccountStatus::Suspended)).collect()
    }

    /// Reinstates the accounts that a firm's kill switch suspended, except those that were
    /// suspended individually since.
    fn start_firm(&self, firm: &str) -> Result<Vec<Prepared>, DeskError> {
        let defined = self.settings().node.defined()?;
        let code = known_firm(&defined, firm)?;
        let accounts = self.audit_log().stopped(&code.text())?;
        let suspended = AccountStatus::Suspended.byte();
        let is_suspended =
            |account: &u32| status_of(&defined, *account).is_ok_and(|is| is == suspended);
        let accounts = accounts.into_iter().filter(is_suspended);
        accounts.map(|account| update(&defined, account, AccountStatus::Approved)).collect()
    }

    fn rotate_secret(
        &self,
        port: &str,
        ends_session: bool,
    ) -> Result<(Prepared, Credential), DeskError> {
        let name = PortName::new(port).map(PortName::upper);
        let defined = self.settings().node.defined()?;
        let name = name.filter(|name| defined.has_port(*name));
        let name = name.ok_or_else(|| DeskError::Unknown(format!("there is no port {port:?}")))?;
        let key = load_cluster_key(&self.settings().node.config().control().cluster_key_file);
        let key = key.map_err(CliError::from)?;
        let secrets = PortSecrets::generate([name]).map_err(CliError::from)?;
        let secret = secrets.get(name).expect("generated for this port");
        let command = SecretReplace {
            header: header::<SecretReplace>(),
            verifier: key.verifier(name, secret),
            port: name,
            ends_session: u8::from(ends_session),
            ..SecretReplace::new_zeroed()
        };
        let end = if ends_session { ", and end its session" } else { "" };
        let text = format!("rotate the secret of port {name}{end}");
        let credential =
            Credential { id: name.text(), secret: secret.reveal(), networks: Vec::new() };
        Ok((Prepared::new(text, &command), credential))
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
    let known = defined.accounts().find(|known| known.account.0 == account);
    let unknown = || DeskError::Unknown(format!("there is no account {account}"));
    known.map(|known| known.status).ok_or_else(unknown)
}

/// Changes the status of an account, and nothing else.
fn update(defined: &Defined, account: u32, to: AccountStatus) -> Result<Prepared, DeskError> {
    let known = defined.accounts().find(|known| known.account.0 == account);
    let unknown = || DeskError::Unknown(format!("there is no account {account}"));
    let known = known.ok_or_else(unknown)?;
    let command = AccountUpdate {
        header: header::<AccountUpdate>(),
        account: AccountId(account),
        status: to.byte(),
        short_allowed: known.short_allowed,
        ..AccountUpdate::new_zeroed()
    };
    let firm = known.firm;
    let text = match to {
        AccountStatus::Approved => format!("reinstate account {account} of {firm}"),
        _ => format!("suspend account {account} of {firm}, and cancel its orders"),
    };
    Ok(Prepared::new(text, &command))
}

fn set_phase(
    phase: PhaseName,
    symbol: Option<&str>,
    auction_ms: u32,
) -> Result<Prepared, DeskError> {
    let (symbol, target) = instruments(symbol)?;
    let phase = Phase::from(phase);
    let set = SetPhase {
        header: header::<SetPhase>(),
        symbol,
        reason: feed_code("")?,
        auction_ms,
        phase: phase.byte(),
        ..SetPhase::new_zeroed()
    };
    Ok(Prepared::new(format!("put {target} into the phase {phase:?}"), &set))
}

/// The symbol for a command, and its description; blank means all instruments.
fn instruments(symbol: Option<&str>) -> Result<(Symbol, String), DeskError> {
    let Some(text) = symbol else { return Ok((Symbol::BLANK, "all instruments".to_owned())) };
    let symbol = Symbol::new(text).filter(|symbol| *symbol != Symbol::BLANK);
    let invalid = || DeskError::Invalid("a symbol has up to eight characters".to_owned());
    symbol.map(|symbol| (symbol, symbol.text())).ok_or_else(invalid)
}

fn feed_code(text: &str) -> Result<[u8; 4], DeskError> {
    let mut code = [b' '; 4];
    if text.len() > code.len() || !text.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
        let message = "a reason code for the feed has up to four ASCII characters";
        return Err(DeskError::Invalid(message.to_owned()));
    }
    code[..text.len()].copy_from_slice(text.as_bytes());
    Ok(code)
}
