//! Suspensions of accounts. Each has its own cause, and only that cause lifts it; an account trades
//! when none is left.
//!
//! They are stored in reserved bytes of [`AccountUpdate`], [`AccountDefined`] and `FirmDefined`.
//! A program that does not know them still reads the right status of every account.

use std::fmt;

use zerocopy::{FromZeros as _, IntoBytes as _};

use crate::types::command::{AccountUpdate, CommandHeader};
use crate::types::event::AccountDefined;
use crate::types::{AccountId, AccountStatus, FirmCode, Nanos};

/// A suspension beside the status in an account's definition. Needs version 3 of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Suspension {
    /// Compliance suspends an account. Nothing can be withdrawn from it.
    Compliance(AccountId),
    /// The kill switch suspends all accounts of a firm, also those that are opened later.
    FirmStop(FirmCode),
}

/// The causes for which an account is suspended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SuspensionCauses(u8);

impl SuspensionCauses {
    /// The account is not suspended.
    pub const NONE: Self = Self(0);
    /// The status in its definition, which the market file sets.
    pub const MARKET_FILE: Self = Self(1);
    /// [`Suspension::Compliance`].
    pub const COMPLIANCE: Self = Self(2);
    /// [`Suspension::FirmStop`].
    pub const FIRM_STOP: Self = Self(4);

    /// Whether all of `causes` are among these.
    #[must_use]
    pub const fn contains(self, causes: Self) -> bool {
        self.0 & causes.0 == causes.0
    }

    /// These causes, with or without `causes`.
    #[must_use]
    pub const fn with(self, causes: Self, is_on: bool) -> Self {
        Self(if is_on { self.0 | causes.0 } else { self.0 & !causes.0 })
    }

    /// The names of the causes: `market file`, `compliance`, `firm stop`.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        let all = [
            (Self::MARKET_FILE, "market file"),
            (Self::COMPLIANCE, "compliance"),
            (Self::FIRM_STOP, "firm stop"),
        ];
        all.into_iter().filter_map(move |(cause, name)| self.contains(cause).then_some(name))
    }
}

impl fmt::Display for SuspensionCauses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names().collect::<Vec<_>>().join(", "))
    }
}

/// The causes in an [`AccountUpdate`].
const COMPLIANCE: u8 = b'C';
const FIRM_STOP: u8 = b'F';

impl AccountUpdate {
    /// The command that imposes a suspension, or lifts it. It changes nothing else.
    #[must_use]
    pub fn of_suspension(suspension: Suspension, is_on: bool) -> Self {
        let status = if is_on { AccountStatus::Suspended } else { AccountStatus::Approved };
        let header = CommandHeader::internal::<Self>(Nanos::ZERO);
        let update = Self { header, status: status.byte(), ..Self::new_zeroed() };
        match suspension {
            Suspension::Compliance(account) => Self { account, ..update }.with_cause(COMPLIANCE),
            Suspension::FirmStop(firm) => update.with_cause(FIRM_STOP).with_stopped_firm(firm),
        }
    }

    /// Whether the command is about a [`Suspension`], and not about the account's definition.
    #[must_use]
    pub const fn names_cause(&self) -> bool {
        self.cause() != 0
    }

    /// The suspension, and whether the command imposes it. `None` if the command is none that
    /// [`AccountUpdate::of_suspension`] makes.
    #[must_use]
    pub fn suspension(&self) -> Option<(Suspension, bool)> {
        let suspension = match self.cause() {
            COMPLIANCE => Suspension::Compliance(self.account),
            FIRM_STOP => Suspension::FirmStop(self.stopped_firm()),
            _ => return None,
        };
        let is_on = self.status == AccountStatus::Suspended.byte();
        let header = self.header;
        let request = self.request;
        let sound = Self { header, request, ..Self::of_suspension(suspension, is_on) };
        (sound.as_bytes() == self.as_bytes()).then_some((suspension, is_on))
    }
}

impl AccountDefined {
    /// The causes for which the account is suspended.
    #[must_use]
    pub const fn causes(&self) -> SuspensionCauses {
        let by_file = self.defined_status() == AccountStatus::Suspended.byte();
        SuspensionCauses(self.suspensions()).with(SuspensionCauses::MARKET_FILE, by_file)
    }

    /// The [`AccountStatus`] in the account's definition: its status without any [`Suspension`].
    #[must_use]
    pub const fn defined_status(&self) -> u8 {
        if self.suspensions() == 0 { self.status } else { self.own_status() }
    }

    /// Encodes both values in the bytes of `reserved`, which stay zero without a [`Suspension`].
    #[doc(hidden)]
    #[must_use]
    pub const fn reserve(causes: SuspensionCauses, defined_status: AccountStatus) -> [u8; 2] {
        match causes.with(SuspensionCauses::MARKET_FILE, false).0 {
            0 => [0; 2],
            bits => [bits, defined_status.byte()],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_with_any_other_byte_changed_is_no_suspension() {
        let firm = Suspension::FirmStop(FirmCode(*b"BETA"));
        for suspension in [Suspension::Compliance(AccountId(7)), firm] {
            for is_on in [false, true] {
                let update = AccountUpdate::of_suspension(suspension, is_on);
                assert_eq!(update.suspension(), Some((suspension, is_on)));
                let mut longer = update;
                longer.reserved[25] = 1;
                let pending = AccountUpdate { status: AccountStatus::Pending.byte(), ..update };
                for odd in [longer, pending, AccountUpdate { short_allowed: 1, ..update }] {
                    assert!(odd.names_cause() && odd.suspension().is_none());
                }
            }
        }
        let stop = AccountUpdate::of_suspension(firm, true);
        assert_eq!(AccountUpdate { account: AccountId(7), ..stop }.suspension(), None);
    }
}
