//! Maps the exchange's reject reasons to API errors.

use axum::http::StatusCode;
use rialto_broker::refusal::reason;

use crate::wire::error::ApiError;

/// The error for an order that was rejected with this reason code.
pub(crate) fn rejected(number: u16) -> ApiError {
    let reason = reason(number);
    ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, reason.code, reason.description)
}

#[cfg(test)]
mod tests {
    use rialto_broker::refusal::{REASONS, Reason};

    use super::*;

    #[test]
    fn every_reason_is_documented() {
        /// OUCH defines this reason, but the exchange never sends it.
        const PROCESSING_ERROR: u16 = 0x0A;

        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/connecting/api.md");
        let page = std::fs::read_to_string(page).unwrap();
        for Reason { number, code, .. } in REASONS {
            let row = format!("| `{code}` | 0x{number:02X} |\n");
            let is_sent = number != PROCESSING_ERROR;
            assert_eq!(page.contains(&row), is_sent, "the row {row} in docs/connecting/api.md");
        }
        assert_eq!(rejected(0x1D).code, "INVALID_PRICE");
        assert_eq!(rejected(0xFFFF).code, "REFUSED");
    }
}
