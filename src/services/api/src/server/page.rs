//! Serves the web page, whose files are embedded in the program.

use std::fmt::Write as _;
use std::sync::LazyLock;

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH, LINK};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};

use crate::wire::error::ApiError;

/// A file of the page.
struct File {
    /// Relative to `page/`.
    path: &'static str,
    /// The `ETag`, a hash of the content.
    tag: &'static str,
    bytes: &'static [u8],
}

static FILES: &[File] = &include!(concat!(env!("OUT_DIR"), "/page.rs"));

const INDEX: &str = "index.html";
/// The Link header that preloads all modules in parallel, instead of in a waterfall of imports.
static MODULES: LazyLock<String> = LazyLock::new(|| {
    let mut links = String::new();
    for File { path, .. } in FILES {
        let is_needed = path.starts_with("app/") && !path.starts_with("app/demo/");
        if is_needed && content_type(path).starts_with("text/javascript") {
            let comma = if links.is_empty() { "" } else { ", " };
            let _infallible = write!(links, "{comma}</{path}>; rel=modulepreload");
        }
    }
    links
});

fn file(path: &str) -> Option<&'static File> {
    FILES.iter().find(|file| file.path == path)
}

/// A file of the page, or 404.
pub(crate) async fn show(uri: Uri, headers: HeaderMap) -> Response {
    let path = match uri.path().trim_start_matches('/') {
        "" => INDEX,
        path => path,
    };
    let Some(file) = file(path) else {
        let message = "no such path; /reference.html lists the endpoints";
        return ApiError::new(StatusCode::NOT_FOUND, "NOT_FOUND", message).into_response();
    };
    let response_headers =
        [(ETAG, file.tag), (CACHE_CONTROL, "no-cache"), (CONTENT_TYPE, content_type(path))];
    let cached = headers.get(IF_NONE_MATCH).and_then(|tags| tags.to_str().ok()).unwrap_or_default();
    if cached.split(',').any(|tag| tag.trim().trim_start_matches("W/") == file.tag) {
        return (StatusCode::NOT_MODIFIED, response_headers).into_response();
    }
    if path == INDEX {
        return (response_headers, [(LINK, MODULES.as_str())], file.bytes).into_response();
    }
    (response_headers, file.bytes).into_response()
}

fn content_type(path: &str) -> &'static str {
    match path.rsplit_once('.').map(|(_, extension)| extension) {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_is_embedded_and_names_its_stream() {
        let index = std::str::from_utf8(file(INDEX).unwrap().bytes).unwrap();
        assert!(index.contains("data-stream=\"/v1/stream\""));
        assert!(file("app/main.js").is_some() && file("style.css").is_some());
        assert!(file("messages.d.ts").is_none());
        assert!(MODULES.contains("</app/main.js>; rel=modulepreload"));
    }
}
