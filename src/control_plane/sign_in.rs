//! Sign-in links for browsers. A link is signed with the secret of an API key, so whoever has the
//! key can make one, every host can check it, and it ends with the key.

use rialto_config::venue::{Endpoint, Venue};
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;
use rialto_text::hex;
use ring::hmac;

/// The longest life of a link: a day.
pub const MINUTES_MAX: u16 = 1_440;

/// The token of a link.
#[derive(Debug)]
pub struct Token {
    /// The id of its key.
    pub key: String,
    /// When the token was issued. This also tells the links of one key apart.
    pub issued: Nanos,
    minutes: u16,
    signature: [u8; 32],
}

/// The path of a new link that works for this many minutes.
#[must_use]
pub fn path(key: &str, secret: &str, minutes: u16) -> String {
    let token = Token { key: key.to_owned(), issued: real_time(), minutes, signature: [0; 32] };
    let signature =
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), &token.signed());
    let parts = [
        &token.issued.0.to_be_bytes(),
        &minutes.to_be_bytes()[..],
        signature.as_ref(),
        key.as_bytes(),
    ];
    format!("/sign-in?token={}", hex::encode(&parts.concat()))
}

/// The address of a venue's page, without a slash at its end.
#[must_use]
pub fn origin(venue: &Venue) -> String {
    let address = venue.public(Endpoint::Api);
    let api = &venue.api;
    let host = api.names.first().cloned().unwrap_or_else(|| address.ip().to_string());
    format!("{}://{host}:{}", if api.tls.is_some() { "https" } else { "http" }, address.port())
}

/// Advice for the operator if browsers cannot sign in at the venue's [`origin`].
#[must_use]
pub fn tls_advice(venue: &Venue) -> Option<&'static str> {
    let api = &venue.api;
    let is_local = venue.public(Endpoint::Api).ip().is_loopback();
    let can_sign_in =
        is_local || api.tls.is_some() || api.allow_plain_http || !api.trusted_proxies.is_empty();
    (!can_sign_in).then_some(
        "Customers cannot sign in or apply without HTTPS: set api.tls_certificate and api.tls_key, \
         or api.trusted_proxies, or for an isolated network api.allow_plain_http.",
    )
}

impl Token {
    /// `None` if the text is no token, or its time is over.
    #[must_use]
    pub fn parse(text: &str, now: Nanos) -> Option<Self> {
        let bytes = hex::decode(text)?;
        let (issued, rest) = bytes.split_first_chunk()?;
        let (minutes, rest) = rest.split_first_chunk()?;
        let (&signature, key) = rest.split_first_chunk()?;
        let issued = Nanos(u64::from_be_bytes(*issued));
        let minutes = u16::from_be_bytes(*minutes);
        // The clock of the host that made it may be a little ahead.
        let is_current = issued.since(now).second() < 60
            && now.since(issued).second() < 60 * u64::from(minutes.min(MINUTES_MAX));
        let key = str::from_utf8(key).ok()?.to_owned();
        is_current.then_some(Self { key, issued, minutes, signature })
    }

    /// Whether the token was signed with this secret.
    #[must_use]
    pub fn is_signed_by(&self, secret: &str) -> bool {
        hmac::verify(
            &hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()),
            &self.signed(),
            &self.signature,
        )
        .is_ok()
    }

    /// The signed text of a request begins with a digit, so neither can pass for the other.
    fn signed(&self) -> Vec<u8> {
        format!("link {} {} {}", self.issued.0, self.minutes, self.key).into()
    }
}
