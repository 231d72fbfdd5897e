//! Bytes as hexadecimal digits.

/// The bytes as lower-case hexadecimal digits.
#[must_use]
pub fn encode(bytes: &[u8]) -> String {
    hex::encode(bytes)
}

/// The bytes of a text that has only pairs of hexadecimal digits, in either case.
#[must_use]
pub fn decode(text: &str) -> Option<Vec<u8>> {
    hex::decode(text).ok()
}

/// The `N` bytes of a text with that many pairs of hexadecimal digits, or `None`.
#[must_use]
pub fn decode_array<const N: usize>(text: &str) -> Option<[u8; N]> {
    decode(text)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pairs_of_digits_are_decoded() {
        assert_eq!(encode(&[0, 0x9F, 0xA0]), "009fa0");
        assert_eq!(decode_array("009Fa0"), Some([0, 0x9F, 0xA0]));
        for text in ["", "0", "+5", "0g", "\u{e9}", "0000"] {
            assert_eq!(decode_array::<1>(text), None, "{text}");
        }
    }
}
