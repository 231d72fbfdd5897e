//! The HTML answers to a browser that opens a sign-in link. It never gets JSON.

use axum::http::header::{ACCEPT, CACHE_CONTROL};
use axum::http::{HeaderMap, Uri};
use axum::response::{Html, IntoResponse as _, Redirect, Response};

use crate::wire::error::ErrorCode;

/// Whether the request is that of a browser which opens a link.
pub(crate) fn is_for(uri: &Uri, headers: &HeaderMap) -> bool {
    let accepted = || headers.get(ACCEPT).and_then(|kinds| kinds.to_str().ok());
    uri.path() == "/sign-in" && accepted().is_some_and(|kinds| kinds.contains("text/html"))
}

/// The page whose script posts the link's token.
pub(crate) fn form() -> Response {
    ([(CACHE_CONTROL, "no-store")], Html(include_str!("../../page/sign-in.html"))).into_response()
}

/// Turns an error into a redirect to the web page, which has words for its code.
pub(crate) fn explain_failure(response: Response) -> Response {
    match response.extensions().get::<ErrorCode>() {
        Some(ErrorCode(code)) => Redirect::to(&format!("/?link={code}#me")).into_response(),
        None => response,
    }
}
