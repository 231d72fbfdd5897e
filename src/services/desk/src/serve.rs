//! `rialto desk serve`: the server that holds the administrative credentials, and its HTTP API.

use std::io::{self, Write as _};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use rialto_admin::market::split_warnings;
use rialto_config::venue::Endpoint;
use rialto_control_plane::signals;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::action::{Action, Scope};
use crate::background;
use crate::case::Case;
use crate::desk::{ActionRequest, ActionResponse, Desk};
use crate::entry::Entry;
use crate::error::DeskError;
use crate::onboarding::Applicant;
use crate::refusals::ANONYMOUS;
use crate::staff::{self, Person};

/// Arguments of `rialto desk serve`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The node runs this command on every host of a venue. Its settings are in \
    the table [desk] of the node's configuration.\n\n\
    A desk can be stopped at any moment: approved actions are executed after the next start. On \
    SIGHUP it reads the configuration and desk.applications_key again.")]
pub(crate) struct Args {
    /// The node's configuration.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
}

const BODY_MAX: usize = 64 * 1024;

pub(crate) fn run(args: &Args) -> Result<(), DeskError> {
    let is_hung_up = signals::reload()?;
    let desk = Arc::new(Desk::open(&args.config)?);
    let settings = desk.settings();
    let venue = settings.venue();
    let listener = std::net::TcpListener::bind(venue.listen(Endpoint::Desk))?;
    listener.set_nonblocking(true)?;
    let address = listener.local_addr()?;
    background::start(&desk, venue, is_hung_up)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = tokio::net::TcpListener::from_std(listener)?;
        // This fails if nobody reads standard output. The desk serves anyway.
        let _ = writeln!(io::stdout(), "ready http://{address}");
        axum::serve(listener, router(desk)).await
    })?;
    Ok(())
}

fn router(desk: Arc<Desk>) -> Router {
    Router::new()
        .route("/v1/applications", get(applications))
        .route("/v1/applications/all", get(all_applications))
        .route("/v1/applications/{id}", get(application))
        .route("/v1/actions", get(actions).post(propose))
        .route("/v1/actions/waiting", get(waiting))
        .route("/v1/actions/{number}", get(action))
        .route("/v1/actions/{number}/approve", post(approve))
        .route("/v1/actions/{number}/decline", post(decline))
        .route("/v1/warnings", get(warnings))
        .route("/v1/audit/{after}", get(audit))
        .layer(DefaultBodyLimit::max(BODY_MAX))
        .with_state(desk)
}

impl IntoResponse for DeskError {
    fn into_response(self) -> Response {
        let message = Value::String(self.to_string());
        let body = Map::from_iter([("message".to_owned(), message)]);
        (self.status(), Json(body)).into_response()
    }
}

/// Authenticates a request, and runs its handler on a thread that may block.
async fn serve<T: Serialize + Send + 'static>(
    desk: Arc<Desk>,
    head: Parts,
    work: impl FnOnce(&Desk, &Person) -> Result<T, DeskError> + Send + 'static,
) -> Result<Json<T>, DeskError> {
    let work = move || {
        let secret = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        let secret = secret.and_then(|value| value.strip_prefix("Bearer "));
        let person = secret.ok_or(DeskError::Unauthenticated);
        let person = person.and_then(|secret| staff::authenticate(desk.staff()?, secret));
        let (name, done) = match person {
            Ok(person) => (person.name.clone(), work(&desk, &person)),
            Err(error) => (ANONYMOUS.to_owned(), Err(error)),
        };
        done.inspect_err(|error| record_refusal(&desk, &name, &head, error))
    };
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| DeskError::Desk(format!("internal error of the desk: {error}")))?.map(Json)
}

/// Adds a refused request to the audit log. Failures of the desk itself are no refusals.
fn record_refusal(desk: &Desk, name: &str, head: &Parts, error: &DeskError) {
    if !error.status().is_client_error() {
        return;
    }
    let action = head.extensions.get::<Action>().filter(|_| name != ANONYMOUS);
    let action = action.and_then(|action| serde_json::to_string(action).ok()).unwrap_or_default();
    let text = format!("{} {}: {error} {action}", head.method, head.uri.path());
    let mut audit_log = desk.audit_log();
    if let Err(error) =
        audit_log.lead().and_then(|()| audit_log.record_denied(name, text.trim_end()))
        && !matches!(error, DeskError::Follows)
    {
        tracing::error!("{error}");
    }
}

async fn applications(
    State(desk): State<Arc<Desk>>,
    head: Parts,
) -> Result<Json<Vec<Applicant>>, DeskError> {
    serve(desk, head, |desk, person| desk.list_applicants(person, false)).await
}

async fn all_applications(
    State(desk): State<Arc<Desk>>,
    head: Parts,
) -> Result<Json<Vec<Applicant>>, DeskError> {
    serve(desk, head, |desk, person| desk.list_applicants(person, true)).await
}

async fn application(
    State(desk): State<Arc<Desk>>,
    Path(id): Path<u64>,
    head: Parts,
) -> Result<Json<Applicant>, DeskError> {
    serve(desk, head, move |desk, person| desk.read_applicant(person, id)).await
}

/// The number of actions in a list.
const LATEST: u16 = 100;

async fn actions(State(desk): State<Arc<Desk>>, head: Parts) -> Result<Json<Vec<Case>>, DeskError> {
    let list = |desk: &Desk, _: &Person| {
        let numbers = desk.audit_log().latest(LATEST)?;
        cases(desk, &numbers)
    };
    serve(desk, head, list).await
}

async fn warnings(
    State(desk): State<Arc<Desk>>,
    head: Parts,
) -> Result<Json<Vec<String>>, DeskError> {
    serve(desk, head, |desk: &Desk, _: &Person| Ok(split_warnings(desk.settings().node.config())?))
        .await
}

async fn waiting(State(desk): State<Arc<Desk>>, head: Parts) -> Result<Json<Vec<Case>>, DeskError> {
    let list = |desk: &Desk, _: &Person| {
        let numbers = desk.audit_log().waiting()?;
        cases(desk, &numbers)
    };
    serve(desk, head, list).await
}

fn cases(desk: &Desk, numbers: &[u64]) -> Result<Vec<Case>, DeskError> {
    let cases = numbers.iter().map(|&number| desk.audit_log().case(number));
    let mut cases = cases.collect::<Result<Vec<_>, _>>()?;
    desk.show_reasons(&mut cases);
    Ok(cases)
}

fn with_reasons(desk: &Desk, mut response: ActionResponse) -> ActionResponse {
    desk.show_reasons(std::slice::from_mut(&mut response.case));
    response
}

/// The number of rows of the audit in a response.
const ROWS: usize = 200;

/// A part of the audit.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Audit {
    pub(crate) rows: Vec<AuditRow>,
    /// The first and the last event of each range whose rows this host lacks.
    pub(crate) missing: Vec<(u64, u64)>,
}

/// A row of the audit with its number.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct AuditRow {
    pub(crate) entry: u64,
    #[serde(flatten)]
    pub(crate) columns: Entry,
}

async fn audit(
    State(desk): State<Arc<Desk>>,
    Path(after): Path<u64>,
    head: Parts,
) -> Result<Json<Audit>, DeskError> {
    let list = move |desk: &Desk, person: &Person| {
        person.check(Scope::Supervision)?;
        let audit_log = desk.audit_log();
        let rows = audit_log.entries(after, ROWS)?.into_iter();
        Ok(Audit {
            rows: rows.map(|(entry, columns)| AuditRow { entry, columns }).collect(),
            missing: audit_log.missing()?.into_iter().map(RangeInclusive::into_inner).collect(),
        })
    };
    serve(desk, head, list).await
}

async fn action(
    State(desk): State<Arc<Desk>>,
    Path(number): Path<u64>,
    head: Parts,
) -> Result<Json<Case>, DeskError> {
    serve(desk, head, move |desk, _| Ok(cases(desk, &[number])?.remove(0))).await
}

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, DeskError> {
    serde_json::from_slice(body).map_err(|error| DeskError::Invalid(error.to_string()))
}

async fn propose(
    State(desk): State<Arc<Desk>>,
    mut head: Parts,
    body: Bytes,
) -> Result<Json<ActionResponse>, DeskError> {
    let request = parse::<ActionRequest>(&body);
    if let Ok(request) = &request {
        // For the audit log, if the request is refused.
        head.extensions.insert(request.action.clone());
    }
    serve(desk, head, move |desk, person| Ok(with_reasons(desk, desk.propose(person, request?)?)))
        .await
}

/// The body of an approval or a refusal.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DecisionRequest {
    #[serde(default)]
    pub(crate) reason: String,
}

async fn approve(
    State(desk): State<Arc<Desk>>,
    Path(number): Path<u64>,
    head: Parts,
    body: Bytes,
) -> Result<Json<ActionResponse>, DeskError> {
    decide(desk, head, number, true, body).await
}

async fn decline(
    State(desk): State<Arc<Desk>>,
    Path(number): Path<u64>,
    head: Parts,
    body: Bytes,
) -> Result<Json<ActionResponse>, DeskError> {
    decide(desk, head, number, false, body).await
}

async fn decide(
    desk: Arc<Desk>,
    head: Parts,
    number: u64,
    is_approved: bool,
    body: Bytes,
) -> Result<Json<ActionResponse>, DeskError> {
    let work = move |desk: &Desk, person: &Person| {
        let decision: DecisionRequest =
            if body.is_empty() { DecisionRequest::default() } else { parse(&body)? };
        Ok(with_reasons(desk, desk.decide(person, number, (is_approved, &decision.reason))?))
    };
    serve(desk, head, work).await
}
