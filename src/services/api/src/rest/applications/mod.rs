//! KYC onboarding endpoints: accept an applicant's personal data, store it encrypted, and report
//! the application's status.
//!
//! This process has only the public key. The exchange's staff hold the private key and decide with
//! `rialto desk`.

mod fields;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Json;
use axum::extract::{ConnectInfo, State};
use axum::http::header::{HeaderName, LOCATION};
use axum::http::{HeaderMap, StatusCode};
use rialto_reports::{People, Standing};
use rialto_runtime::agent::real_time;
use rialto_text::hex;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use utoipa::ToSchema;

use self::fields::{is_birth_date, is_country, is_email, is_phone, is_postal_code};
use crate::app::App;
use crate::auth::keys::random_hex;
use crate::databases::onboarding::{ApplicationStore, unavailable};
use crate::wire::error::{ApiError, Problem};
use crate::wire::params::{Body, PathParams};

const DOCUMENTS_MAX: usize = 10;
/// Random bytes in an applicant's secret.
const SECRET_BYTES: usize = 16;
const SECRET_HEADER: &str = "x-application-secret";

/// An application for an account. Strings must not contain control characters.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct NewApplication {
    /// Full legal name, as in the passport.
    #[schema(example = "Ada Lovelace", min_length = 1, max_length = 200)]
    name: String,
    #[schema(
        example = "1985-12-10",
        pattern = "^(19|20)[0-9]{2}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])$"
    )]
    birth_date: String,
    /// An ISO 3166-1 alpha-2 country code.
    #[schema(example = "GB", pattern = "^[A-Z]{2}$")]
    nationality: String,
    address: Address,
    #[schema(example = "ada@example.com", min_length = 3, max_length = 254)]
    email: String,
    #[schema(example = "+44 20 7946 0000", min_length = 1, max_length = 40)]
    phone: Option<String>,
    /// Tax identification number in the country of residence.
    #[schema(min_length = 1, max_length = 40)]
    tax_id: Option<String>,
    /// Source of funds, as free text.
    #[schema(min_length = 1, max_length = 1000)]
    source_of_funds: Option<String>,
    /// Whether the applicant is a politically exposed person (PEP): one who holds or held a
    /// prominent public function, or is close to such a person. Left out, it is unanswered.
    politically_exposed: Option<bool>,
    /// Documents that the applicant will present. The exchange verifies them against these hashes.
    #[serde(default)]
    #[schema(max_items = 10)]
    documents: Vec<Document>,
}

/// A residential address.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Address {
    #[schema(example = "12 St James's Square", min_length = 1, max_length = 200)]
    street: String,
    #[schema(example = "London", min_length = 1, max_length = 100)]
    city: String,
    #[schema(example = "SW1Y 4JH", min_length = 1, max_length = 20)]
    postal_code: Option<String>,
    /// An ISO 3166-1 alpha-2 country code.
    #[schema(example = "GB", pattern = "^[A-Z]{2}$")]
    country: String,
}

/// A document's kind and hash. The file itself is not uploaded.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Document {
    kind: DocumentKind,
    /// The SHA-256 of the file.
    #[schema(pattern = "^[0-9a-f]{64}$")]
    sha256: String,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum DocumentKind {
    Passport,
    IdentityCard,
    ProofOfAddress,
    Other,
}

impl DocumentKind {
    const fn word(self) -> &'static str {
        match self {
            Self::Passport => "passport",
            Self::IdentityCard => "identity_card",
            Self::ProofOfAddress => "proof_of_address",
            Self::Other => "other",
        }
    }
}

impl NewApplication {
    fn check(&self) -> Result<(), ApiError> {
        let text = |code, name: &str, text: &str, (min, max): (usize, usize)| {
            let length = text.chars().count();
            let is_text = !text.trim().is_empty() && !text.chars().any(char::is_control);
            let message = format!("{name} must have {min} to {max} characters of text");
            let is_valid = is_text && (min..=max).contains(&length);
            is_valid.then_some(()).ok_or_else(|| ApiError::invalid(code, message))
        };
        let Address { street, city, postal_code, country } = &self.address;
        text("INVALID_NAME", "name", &self.name, (1, 200))?;
        text("INVALID_ADDRESS", "address.street", street, (1, 200))?;
        text("INVALID_ADDRESS", "address.city", city, (1, 100))?;
        text("INVALID_EMAIL", "email", &self.email, (3, 254))?;
        for (code, name, value, max) in [
            ("INVALID_ADDRESS", "address.postalCode", postal_code, 20),
            ("INVALID_PHONE", "phone", &self.phone, 40),
            ("INVALID_TAX_ID", "taxId", &self.tax_id, 40),
            ("INVALID_SOURCE_OF_FUNDS", "sourceOfFunds", &self.source_of_funds, 1_000),
        ] {
            value.as_ref().map_or(Ok(()), |value| text(code, name, value, (1, max)))?;
        }
        let require = |is_valid: bool, code, name: &str, rule: &str| {
            let invalid = || ApiError::invalid(code, format!("{name} must {rule}"));
            is_valid.then_some(()).ok_or_else(invalid)
        };
        let address = |is_valid, name, rule| require(is_valid, "INVALID_ADDRESS", name, rule);
        let has_letter = |text: &str| text.chars().any(char::is_alphabetic);
        require(has_letter(&self.name), "INVALID_NAME", "name", "have a letter")?;
        let rule = "be a day of the calendar from 1900 to today, such as 1985-12-10";
        let is_date = is_birth_date(&self.birth_date, real_time());
        require(is_date, "INVALID_BIRTH_DATE", "birthDate", rule)?;
        let rule = "be an ISO 3166-1 alpha-2 code, such as GB";
        require(is_country(&self.nationality), "INVALID_NATIONALITY", "nationality", rule)?;
        address(is_country(country), "address.country", rule)?;
        // In some villages a house has only a number.
        let rule = "have a letter or a digit";
        address(street.chars().any(char::is_alphanumeric), "address.street", rule)?;
        address(has_letter(city), "address.city", "have a letter")?;
        let rule = "consist of letters and digits, with spaces or hyphens between them";
        address(postal_code.as_deref().is_none_or(is_postal_code), "address.postalCode", rule)?;
        let rule = "be an e-mail address such as ada@example.com";
        require(is_email(&self.email), "INVALID_EMAIL", "email", rule)?;
        let rule = "be a number such as +44 20 7946 0000";
        require(self.phone.as_deref().is_none_or(is_phone), "INVALID_PHONE", "phone", rule)?;
        let is_hash = |document: &Document| is_lowercase_hex::<32>(&document.sha256);
        if self.documents.len() > DOCUMENTS_MAX || !self.documents.iter().all(is_hash) {
            let message = format!(
                "at most {DOCUMENTS_MAX} documents are allowed, each with its file's SHA-256 as 64 \
                 lowercase hexadecimal digits"
            );
            return Err(ApiError::invalid("INVALID_DOCUMENTS", message));
        }
        Ok(())
    }
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Applied {
    #[schema(example = "17")]
    application_id: String,
    /// Needed to query the application's status.
    #[schema(example = "5f0c2b1d9a7e4c3f8b6a5d4e3c2b1a09")]
    secret: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Application {
    #[schema(example = "17")]
    application_id: String,
    status: ApplicationStatus,
    /// The applicant's account, once there is one.
    #[schema(example = "1017")]
    account: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum ApplicationStatus {
    Pending,
    Approved,
    Refused,
    Suspended,
}

/// Submits a KYC application for an account. The data is stored encrypted; only the exchange's
/// staff can read it.
#[utoipa::path(post, path = "/v1/application", tag = "applications",
    params(("X-APPLICATION-SECRET" = Option<String>, Header, nullable = false,
        pattern = "^[0-9a-f]{32}$",
        description = "A random secret of the caller's choice. A request that repeats it gets the \
            first one's application, and makes no second one.")),
    request_body = NewApplication, responses(
    (status = 201, body = Applied,
        headers(("Location" = String, description = "The URL of the application's status."))),
    (status = 404, description = "This server offers no onboarding.", body = Problem),
    (status = 503, description = "Nothing was stored; safe to retry.", body = Problem),
))]
pub(crate) async fn apply(
    State(app): State<Arc<App>>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
    Body(application): Body<NewApplication>,
) -> Result<(StatusCode, [(HeaderName, String); 1], Json<Applied>), ApiError> {
    let applications = applications(&app)?;
    application.check()?;
    let key = applications.key()?;
    let secret = chosen_secret(&headers)?.map_or_else(random_secret, Ok)?;
    applications.admit(peer.ip().to_canonical())?;
    let hash = hash(&secret);
    let store = move |people: &mut People| {
        // Requests take turns at the database, so a repetition finds the first one's application.
        if let Some(id) = people.with_secret(&hash)? {
            return Ok(id);
        }
        let now = real_time();
        let id = people.apply(&personal(&application), &key, now)?;
        for document in &application.documents {
            people.add_document(id, (document.kind.word(), &document.sha256), now)?;
        }
        // Stored last, so that a valid secret implies a complete application.
        people.set_secret(id, &hash).map(|()| id)
    };
    let application_id = applications.with(store).await?.to_string();
    let location = format!("/v1/application/{application_id}");
    Ok((StatusCode::CREATED, [(LOCATION, location)], Json(Applied { application_id, secret })))
}

fn chosen_secret(headers: &HeaderMap) -> Result<Option<String>, ApiError> {
    let Some(secret) = headers.get(SECRET_HEADER) else { return Ok(None) };
    let secret = secret.to_str().ok().filter(|text| is_lowercase_hex::<SECRET_BYTES>(text));
    let message = "X-APPLICATION-SECRET must be 32 random lowercase hexadecimal digits";
    let secret = secret.ok_or_else(|| ApiError::invalid("INVALID_SECRET", message))?;
    Ok(Some(secret.to_owned()))
}

fn random_secret() -> Result<String, ApiError> {
    random_hex(SECRET_BYTES).map_err(|error| {
        tracing::error!("cannot generate an applicant's secret: {error}");
        unavailable("the server has no random numbers")
    })
}

fn is_lowercase_hex<const BYTES: usize>(text: &str) -> bool {
    hex::decode_array::<BYTES>(text).is_some() && !text.bytes().any(|it| it.is_ascii_uppercase())
}

/// Finds an application by its secret alone, as after a lost answer to the request that made it.
#[utoipa::path(get, path = "/v1/application", operation_id = "find_application",
    tag = "applications", security(("application" = [])), responses(
    (status = 200, body = Application),
    (status = 404, description = "No application has this secret.", body = Problem),
    (status = 503, description = "Unavailable; safe to retry.", body = Problem),
))]
pub(crate) async fn find(
    State(app): State<Arc<App>>,
    headers: HeaderMap,
) -> Result<Json<Application>, ApiError> {
    let applications = applications(&app)?;
    let hash = hash_of_secret(&headers)?;
    let id = applications.with(move |people| people.with_secret(&hash)).await?;
    show(State(app), PathParams(id.ok_or_else(unknown)?), headers).await
}

/// Returns the status of an application.
#[utoipa::path(get, path = "/v1/application/{id}", tag = "applications", params(
    ("id" = u64, Path, description = "The application's id.",
        maximum = 9_223_372_036_854_775_807_u64),
), security(("application" = [])), responses(
    (status = 200, body = Application),
    (status = 404, description = "No such application with this secret.", body = Problem),
    (status = 503, description = "Unavailable; safe to retry.", body = Problem),
))]
pub(crate) async fn show(
    State(app): State<Arc<App>>,
    PathParams(id): PathParams<u64>,
    headers: HeaderMap,
) -> Result<Json<Application>, ApiError> {
    let applications = applications(&app)?;
    let hash = hash_of_secret(&headers)?;
    let standing = applications.with(move |people| people.standing(id, &hash)).await?;
    let Standing { decision, account } = standing.ok_or_else(unknown)?;
    Ok(Json(Application {
        application_id: id.to_string(),
        status: match &*decision {
            "approved" => ApplicationStatus::Approved,
            "refused" => ApplicationStatus::Refused,
            "suspended" => ApplicationStatus::Suspended,
            _ => ApplicationStatus::Pending,
        },
        account: (account != 0).then(|| account.to_string()),
    }))
}

fn applications(app: &App) -> Result<&ApplicationStore, ApiError> {
    app.applications.as_ref().ok_or_else(|| {
        let message = "this server offers no onboarding";
        ApiError::new(StatusCode::NOT_FOUND, "NO_APPLICATIONS_HERE", message)
    })
}

fn unknown() -> ApiError {
    let message = "there is no such application with this X-APPLICATION-SECRET";
    ApiError::new(StatusCode::NOT_FOUND, "UNKNOWN_APPLICATION", message)
}

fn hash_of_secret(headers: &HeaderMap) -> Result<String, ApiError> {
    let secret = headers.get(SECRET_HEADER).and_then(|secret| secret.to_str().ok());
    secret.map(hash).ok_or_else(|| {
        let message = "the X-APPLICATION-SECRET header must contain the application's secret";
        ApiError::new(StatusCode::UNAUTHORIZED, "SECRET_NEEDED", message)
    })
}

fn hash(secret: &str) -> String {
    hex::encode(&Sha256::digest(secret.as_bytes()))
}

/// The personal data to encrypt: all fields of the application.
fn personal(application: &NewApplication) -> Map<String, Value> {
    match serde_json::to_value(application) {
        Ok(Value::Object(personal)) => personal,
        _ => unreachable!("a struct serializes to an object"),
    }
}
