//! Serves the web console from files that are embedded in the binary. Each file is compressed once, on first request.
//!
//! The source is in this crate's `console/src` directory, and `console/build.js` builds it into `console/dist`.

use std::io::{self, Write};
use std::sync::OnceLock;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use service::Permission::Public;
use xxhash_rust::xxh3::xxh3_64;

use crate::endpoint::PathMatch::{Exactly, Prefix};
use crate::endpoint::RouteHandler::Always;
use crate::endpoint::{ANY_METHOD, ApiRoute, HandlerResult, plain_route};
use crate::request::ApiRequest;
use crate::response::ApiResponse;

#[cfg(test)]
mod tests;

/// The routes handled by this module. The files contain no data, and must be public so that the login form can load.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    plain_route("/", Exactly, ANY_METHOD, Public, Always(|request| Box::pin(redirect_root_to_console(request)))),
    plain_route("/console", Exactly, ANY_METHOD, Public, Always(|request| Box::pin(redirect_to_trailing_slash(request)))),
    plain_route("/console", Prefix, &[Method::GET, Method::HEAD], Public, Always(|request| Box::pin(serve_asset(request)))),
];

/// The path of the console's home page.
pub(crate) const HOME_PATH: &str = "/console/";

/// The console's content security policy. The page may load only its own resources, and may send requests only to the
/// node that served it.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
                      frame-ancestors 'none'; base-uri 'none'; form-action 'self'";

/// Headers sent with every file. Browsers revalidate on each use, and receive 304 if their copy is current.
const ASSET_HEADERS: [(HeaderName, &str); 5] = [
    (header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY),
    (header::CACHE_CONTROL, "no-cache"),
    (header::VARY, "Accept-Encoding"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
];

/// An embedded console file.
struct Asset {
    path: &'static str,
    content_type: &'static str,
    content: &'static [u8],
    compressed: OnceLock<CompressedAsset>,
}

/// A file's compressed content and ETag, computed on first request.
struct CompressedAsset {
    gzip: Bytes,
    etag: HeaderValue,
}

macro_rules! file {
    ($path:literal, $content_type:literal) => {
        Asset {
            path: concat!("/console/", $path),
            content_type: $content_type,
            content: include_bytes!(concat!("../../console/dist/", $path)),
            compressed: OnceLock::new(),
        }
    };
}

static ASSETS: [Asset; 8] = [
    file!("index.html", "text/html; charset=utf-8"),
    file!("static/css/console.css", "text/css; charset=utf-8"),
    file!("static/js/theme.js", "text/javascript; charset=utf-8"),
    file!("static/js/console.js", "text/javascript; charset=utf-8"),
    file!("static/js/editor.js", "text/javascript; charset=utf-8"),
    file!("static/js/plot.js", "text/javascript; charset=utf-8"),
    file!("static/js/workbook.js", "text/javascript; charset=utf-8"),
    file!("static/favicon.ico", "image/svg+xml"),
];

impl Asset {
    fn find(path: &str) -> Option<&'static Self> {
        let path = if path == HOME_PATH { "/console/index.html" } else { path };
        ASSETS.iter().find(|file| file.path == path)
    }

    fn compress_once(&self) -> io::Result<&CompressedAsset> {
        if let Some(compressed) = self.compressed.get() {
            return Ok(compressed);
        }
        let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(self.content)?;
        let etag = format!("W/\"{:016x}\"", xxh3_64(self.content));
        let compressed = CompressedAsset {
            gzip: encoder.finish()?.into(),
            etag: HeaderValue::try_from(etag).map_err(io::Error::other)?,
        };
        Ok(self.compressed.get_or_init(|| compressed))
    }
}

async fn redirect_root_to_console(_: &mut ApiRequest) -> HandlerResult {
    Ok(ApiResponse::redirect(StatusCode::FOUND, HOME_PATH))
}

async fn redirect_to_trailing_slash(_: &mut ApiRequest) -> HandlerResult {
    Ok(ApiResponse::redirect(StatusCode::MOVED_PERMANENTLY, HOME_PATH))
}

async fn serve_asset(request: &mut ApiRequest) -> HandlerResult {
    let Some(file) = Asset::find(request.uri.path()) else {
        return Err(
            ApiResponse::failure(StatusCode::NOT_FOUND, "console file not found; open /console/ instead").into(),
        );
    };
    // The first request compresses the file, which takes a few milliseconds.
    let compressed = match tokio::task::spawn_blocking(|| file.compress_once()).await {
        Ok(Ok(compressed)) => compressed,
        Ok(Err(error)) => return Err(ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error).into()),
        Err(error) => return Err(ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, error).into()),
    };
    let mut headers: HeaderMap = ASSET_HEADERS
        .into_iter()
        .map(|(name, value)| (name, HeaderValue::from_static(value)))
        .collect();
    headers.insert(header::ETAG, compressed.etag.clone());
    let response = if any_header_item_matches(request, header::IF_NONE_MATCH, |known| {
        known.as_bytes() == compressed.etag.as_bytes()
    }) {
        ApiResponse::empty(StatusCode::NOT_MODIFIED)
    } else {
        let mut response = ApiResponse::empty(StatusCode::OK);
        response.content_type = file.content_type;
        response.payload = if any_header_item_matches(request, header::ACCEPT_ENCODING, accepts_gzip) {
            headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
            compressed.gzip.clone().into()
        } else {
            Bytes::from_static(file.content).into()
        };
        response
    };
    Ok(response.with_headers(headers))
}

/// Checks whether any item of a comma-separated header satisfies `predicate`.
fn any_header_item_matches(request: &ApiRequest, name: HeaderName, predicate: impl Fn(&str) -> bool) -> bool {
    let list = request.header(name).unwrap_or_default();
    list.split(',').any(|listed| predicate(listed.trim()))
}

fn accepts_gzip(coding: &str) -> bool {
    let (name, quality) = coding.split_once(';').unwrap_or((coding, ""));
    let is_disabled = quality.trim().strip_prefix("q=").and_then(|q| q.parse().ok()) == Some(0.0);
    name.trim().eq_ignore_ascii_case("gzip") && !is_disabled
}
