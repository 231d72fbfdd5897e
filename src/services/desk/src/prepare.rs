//! Translates an action into node commands. The approver sees exactly these commands.

use rialto_admin::AdminError;
use rialto_admin::market::Prepared;
use rialto_config::market::Defined;
use rialto_config::secrets::PortSecrets;
use rialto_protocol::types::command::{
    AccountOpen, CommandHeader, Halt, Resume, SecretReplace, SetPhase,
};
use rialto_protocol::types::event::AccountDefined;
use rialto_protocol::types::{
    AccountId, AccountStatus, FirmCode, Nanos, Phase, PortName, Record, Symbol, is_own_port,
};
use zerocopy::FromZeros as _;

use crate::action::{Action, PhaseName, Transfer};
use crate::case::{Case, Step};
use crate::desk::{Credential, Desk};
use crate::error::DeskError;
use crate::{blocklist, suspensions};

impl Desk {
    /// The commands of an action, and the credential that it creates.
    pub(crate) fn prepare(
        &self,
        action: &Action,
    ) -> Result<(Vec<Step>, Option<Credential>), DeskError> {
        self.check_transfers(action)?;
        let prepared = match action {
            Action::Admit { application, account, firm } => {
                vec![self.admission(*application, *account, firm)?]
            }
            Action::Reject { application } => {
                self.check_undecided(*application)?;
                Vec::new()
            }
            Action::Key { account, read_only } => {
                self.describe_key(*account, !read_only)?;
                let status = known_account(&self.settings().node.definitions()?, *account)?.status;
                if status != AccountStatus::Approved.byte() {
                    let message = format!(
                        "account {account} may not trade: reinstate it first, or start its firm"
                    );
                    return Err(DeskError::Conflict(message));
                }
                Vec::new()
            }
            Action::Suspend { account } => self.suspend(*account, true)?,
            Action::Reinstate { account } => self.suspend(*account, false)?,
            Action::Deposit(transfer) => vec![self.transfer(transfer, false)?],
            Action::Withdraw(transfer) => vec![self.transfer(transfer, true)?],
            Action::Bust { match_number, code } => {
                vec![self.settings().node.bust(*match_number, (*code).into())?]
            }
            Action::Correct { match_number, price, code } => {
                vec![self.settings().node.correct(*match_number, price, (*code).into())?]
            }
            Action::Limit { table } => self.settings().node.limits(&table.join("\n"))?,
            Action::StopFirm { firm } => self.stop_firm(firm, true)?,
            Action::StartFirm { firm } => self.stop_firm(firm, false)?,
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
        self.check_undecided(application)?;
        if self.with_people(move |people| people.is_erased(application))? {
            return Err(DeskError::Conflict(format!(
                "the personal data of application {application} was erased: reject it, and let the \
                 person apply again"
            )));
        }
        let defined = self.settings().node.definitions()?;
        let code = known_firm(&defined, firm)?;
        // Before version 3 of the rules a stop does not reach accounts that are opened later.
        if !defined.rules().suspensions_have_causes() && self.audit_log().stop(firm)?.is_some() {
            let message = format!("firm {code} is stopped: admit the applicant after `start-firm`");
            return Err(DeskError::Conflict(message));
        }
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
        if is_withdrawal && let Some(why) = self.suspension_by_status(*account)? {
            return Err(DeskError::Conflict(why));
        }
        Ok(self.settings().node.transfer(is_withdrawal, *account, (amount, asset), *reference)?)
    }

    /// Why nothing may leave an account that compliance suspended before version 3 of the rules.
    /// The node does not know the cause of such a suspension, and would pay.
    pub(crate) fn suspension_by_status(&self, account: u32) -> Result<Option<String>, DeskError> {
        let last = self.audit_log().suspension(account)?;
        Ok(last.filter(Case::changes_only_definitions).map(|_| {
            format!(
                "compliance has suspended account {account}: nothing can be withdrawn until \
                 `rialto desk reinstate` lifts that"
            )
        }))
    }

    /// Suspends an account, or reinstates it.
    fn suspend(&self, account: u32, is_on: bool) -> Result<Vec<Prepared>, DeskError> {
        let defined = self.settings().node.definitions()?;
        let known = known_account(&defined, account)?;
        let last = self.audit_log().suspension(account)?;
        let is_in_definition = last.is_some_and(|case| case.changes_only_definitions());
        Ok(suspensions::of_account(&defined, known, is_on, is_in_definition))
    }

    /// Stops a firm, or starts it.
    fn stop_firm(&self, firm: &str, is_on: bool) -> Result<Vec<Prepared>, DeskError> {
        let defined = self.settings().node.definitions()?;
        let code = known_firm(&defined, firm)?;
        let in_definitions = self.audit_log().stopped(&code.text())?;
        Ok(suspensions::of_firm(&defined, code, is_on, &in_definitions))
    }

    fn rotate_secret(
        &self,
        port: &str,
        ends_session: bool,
    ) -> Result<(Prepared, Credential), DeskError> {
        let name = PortName::new(port).map(PortName::upper);
        let defined = self.settings().node.definitions()?;
        let name = name.filter(|name| defined.has_port(*name));
        let name = name.ok_or_else(|| DeskError::Unknown(format!("there is no port {port:?}")))?;
        let of_api = self.settings().venue().api.port.map(PortName::upper);
        if is_own_port(name) || of_api == Some(name) {
            return Err(DeskError::Conflict(format!(
                "the secret of port {name} is derived from the cluster key: rotate that, with \
                 `rialto key`"
            )));
        }
        if defined.is_admin_port(name) {
            return Err(DeskError::Forbidden(format!(
                "port {name} is administrative, and can do more than any scope: an operator \
                 rotates its secret, with `rialto market secret`"
            )));
        }
        let secrets = PortSecrets::generate([name]).map_err(AdminError::from)?;
        let secret = secrets.get(name).expect("generated for this port");
        let verifier = self.grant.verifier(name, secret);
        let verifier = verifier.ok_or(DeskError::Without("the grant of a desk"))?;
        let command = SecretReplace {
            header: header::<SecretReplace>(),
            verifier,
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

fn known_account(defined: &Defined, account: u32) -> Result<&AccountDefined, DeskError> {
    let unknown = || DeskError::Unknown(format!("there is no account {account}"));
    defined.account(AccountId(account)).ok_or_else(unknown)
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
