//! The commands that suspend and reinstate an account, and that stop and start a firm.
//!
//! From version 3 of the rules on, each of the two has its own cause. Before, the desk had to
//! change the status in the accounts' definitions, and only the audit log tells which of those
//! changes are the desk's to undo.

use rialto_admin::market::Prepared;
use rialto_config::market::Defined;
use rialto_protocol::types::command::{AccountUpdate, CommandHeader};
use rialto_protocol::types::event::AccountDefined;
use rialto_protocol::types::{
    AccountId, AccountStatus, FirmCode, Nanos, Suspension, SuspensionCauses,
};
use zerocopy::FromZeros as _;

/// Suspends an account, or reinstates it. `is_in_definition`: the desk last suspended it by the
/// status in its definition. That status is then given back, so that only the new cause counts.
pub(crate) fn of_account(
    defined: &Defined,
    known: &AccountDefined,
    is_on: bool,
    is_in_definition: bool,
) -> Vec<Prepared> {
    if !defined.rules().suspensions_have_causes() {
        return vec![define(known, is_on)];
    }
    let gives_back = is_in_definition && is_suspended_by_definition(known);
    let others = known.causes().with(SuspensionCauses::COMPLIANCE, false);
    let others =
        if gives_back { others.with(SuspensionCauses::MARKET_FILE, false) } else { others };
    let text = match describe(known, is_on) {
        text if is_on || others == SuspensionCauses::NONE => text,
        text => format!("{text}; it stays suspended: {others}"),
    };
    let command = AccountUpdate::of_suspension(Suspension::Compliance(known.account), is_on);
    let rest = gives_back.then(|| give_back(known));
    [Prepared::new(text, &command)].into_iter().chain(rest).collect()
}

/// Stops a firm, or starts it. `in_definitions` are the accounts that an earlier stop suspended by
/// the status in their definitions.
pub(crate) fn of_firm(
    defined: &Defined,
    firm: FirmCode,
    is_on: bool,
    in_definitions: &[u32],
) -> Vec<Prepared> {
    let own = || defined.accounts().filter(|known| known.firm == firm);
    let earlier = in_definitions.iter().filter_map(|&account| defined.account(AccountId(account)));
    let earlier = earlier.filter(|known| is_suspended_by_definition(known));
    if !defined.rules().suspensions_have_causes() {
        let approved = own().filter(|known| known.status == AccountStatus::Approved.byte());
        return if is_on {
            approved.map(|known| define(known, true)).collect()
        } else {
            earlier.map(|known| define(known, false)).collect()
        };
    }
    let stay = own().filter(|known| {
        known.causes().contains(SuspensionCauses::COMPLIANCE)
            || is_suspended_by_definition(known) && !in_definitions.contains(&known.account.0)
    });
    let text = match stay.count() {
        _ if is_on => format!("stop firm {firm}: suspend its accounts, and cancel their orders"),
        0 => format!("start firm {firm}"),
        count => format!("start firm {firm}; other causes keep {count} of its accounts suspended"),
    };
    let command = AccountUpdate::of_suspension(Suspension::FirmStop(firm), is_on);
    [Prepared::new(text, &command)].into_iter().chain(earlier.map(give_back)).collect()
}

const fn is_suspended_by_definition(known: &AccountDefined) -> bool {
    known.causes().contains(SuspensionCauses::MARKET_FILE)
}

fn give_back(known: &AccountDefined) -> Prepared {
    let text = format!("lift the suspension of account {} from before version 3", known.account);
    Prepared { text, ..define(known, false) }
}

/// Changes the status in an account's definition, and nothing else.
fn define(known: &AccountDefined, is_on: bool) -> Prepared {
    let status = if is_on { AccountStatus::Suspended } else { AccountStatus::Approved };
    let command = AccountUpdate {
        header: CommandHeader::internal::<AccountUpdate>(Nanos::ZERO),
        account: known.account,
        status: status.byte(),
        short_allowed: known.short_allowed,
        ..AccountUpdate::new_zeroed()
    };
    Prepared::new(describe(known, is_on), &command)
}

fn describe(known: &AccountDefined, is_on: bool) -> String {
    let account = known.account;
    let firm = known.firm;
    if is_on {
        format!("suspend account {account} of {firm}, and cancel its orders")
    } else {
        format!("reinstate account {account} of {firm}")
    }
}

#[cfg(test)]
mod tests {
    use rialto_protocol::types::Record as _;
    use rialto_protocol::types::event::{Event, VersionActivated};

    use super::*;

    const BETA: FirmCode = FirmCode(*b"BETA");

    /// Account 1 is approved, 2 and 3 are suspended in their definitions.
    fn market(version: u32) -> Defined {
        let mut defined = Defined::default();
        let active = VersionActivated { version, ..VersionActivated::new_zeroed() };
        defined.learn(&Event::VersionActivated(&active));
        for (account, status) in [(1, b'A'), (2, b'S'), (3, b'S')] {
            let (account, firm) = (AccountId(account), BETA);
            let known = AccountDefined { account, firm, status, ..AccountDefined::new_zeroed() };
            defined.learn(&Event::AccountDefined(&known));
        }
        defined
    }

    fn subjects(commands: &[Prepared]) -> Vec<String> {
        let subject = |prepared: &Prepared| {
            let update = AccountUpdate::view(&prepared.command).unwrap();
            let what = match update.suspension() {
                Some((Suspension::FirmStop(firm), _)) => format!("stop {firm}"),
                Some(_) => format!("compliance {}", update.account),
                None => format!("status {}", update.account),
            };
            format!("{what} {}", char::from(update.status))
        };
        commands.iter().map(subject).collect()
    }

    #[test]
    fn version_2_has_only_the_status_in_the_definition() {
        let defined = market(2);
        let account = |number| defined.account(AccountId(number)).unwrap();
        assert_eq!(subjects(&of_account(&defined, account(1), true, false)), ["status 1 S"]);
        assert_eq!(subjects(&of_account(&defined, account(2), false, false)), ["status 2 A"]);
        assert_eq!(subjects(&of_firm(&defined, BETA, true, &[2])), ["status 1 S"]);
        assert_eq!(subjects(&of_firm(&defined, BETA, false, &[1, 2])), ["status 2 A"]);
    }

    #[test]
    fn version_3_gives_back_only_the_statuses_that_the_desk_changed() {
        let defined = market(3);
        let known = defined.account(AccountId(2)).unwrap();
        let of_the_file = of_account(&defined, known, false, false);
        assert_eq!(subjects(&of_the_file), ["compliance 2 A"]);
        assert!(of_the_file[0].text.ends_with("it stays suspended: market file"));
        let again = of_account(&defined, known, true, true);
        assert_eq!(subjects(&again), ["compliance 2 S", "status 2 A"]);
        let lifted = of_account(&defined, known, false, true);
        assert_eq!(subjects(&lifted), ["compliance 2 A", "status 2 A"]);
        assert_eq!(subjects(&of_firm(&defined, BETA, true, &[2])), ["stop BETA S", "status 2 A"]);
        let started = of_firm(&defined, BETA, false, &[2]);
        assert_eq!(subjects(&started), ["stop BETA A", "status 2 A"]);
        assert!(started[0].text.ends_with("keep 1 of its accounts suspended"));
    }
}
