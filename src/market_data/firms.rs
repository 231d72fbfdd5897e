//! The codes of firms, for orders that are published with their firm.

use rialto_protocol::types::event::FirmDefined;
use rialto_protocol::types::{FirmCode, FirmId};
use serde::{Deserialize, Serialize};

/// Codes by the firm's number, which begins with 1.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Firms(Vec<FirmCode>);

impl Firms {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    /// Creates the table from the codes of the firms with the numbers 1, 2 and so on.
    pub(super) fn of(codes: &[FirmCode]) -> Self {
        Self(codes.to_vec())
    }

    pub(super) fn learn(&mut self, firm: &FirmDefined) {
        let Some(index) = usize::from(firm.firm.0).checked_sub(1) else { return };
        if self.0.len() <= index {
            self.0.resize(index + 1, FirmCode::BLANK);
        }
        self.0[index] = firm.code;
    }

    /// The code of a firm; blank if the firm is unknown.
    pub(super) fn code(&self, firm: FirmId) -> FirmCode {
        let index = usize::from(firm.0).checked_sub(1);
        index.and_then(|index| self.0.get(index)).copied().unwrap_or(FirmCode::BLANK)
    }
}
