//! The parts of a request that the server uses.

use std::collections::BTreeMap;

pub(crate) struct Request {
    pub method: String,
    /// The request path without the bucket name.
    pub key: String,
    pub query: BTreeMap<String, String>,
    pub metadata: Vec<(String, String)>,
    pub host: String,
    /// The `Content-Range` or `Range` header.
    pub range: String,
    pub has_checksum: bool,
    /// The `Authorization` header.
    pub authorization: String,
    /// The S3 encryption algorithm and key, or the Google key, that the request names.
    pub encryption: String,
    /// The key of the object that an S3 request copies.
    pub copy_source: Option<String>,
    pub body: Vec<u8>,
}

impl Request {
    /// Returns the offset at which this request resumes a download.
    pub fn download_offset(&self) -> Option<usize> {
        self.range.strip_prefix("bytes=")?.split_once('-')?.0.parse().ok()
    }

    /// Returns the ID of the S3 multipart upload that this request refers to.
    pub fn upload_id(&self) -> Option<usize> {
        self.query.get("uploadId")?.parse().ok()
    }
}

pub(crate) fn parse_request(request: http_wire::Request) -> Request {
    let http_wire::Request {
        method,
        target,
        headers,
        body,
    } = request;
    let (path, query) = target.split_once('?').unwrap_or((&target, ""));
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        (name.to_owned(), decode_percent_escapes(value))
    };
    let lowercase = headers
        .iter()
        .map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned()));
    let range = headers.get("content-range").or(headers.get("range"));
    let query: BTreeMap<String, String> = pairs.map(pair).collect();
    let encryption = [
        headers.get("x-amz-server-side-encryption"),
        headers.get("x-amz-server-side-encryption-aws-kms-key-id"),
        query
            .get("kmsKeyName")
            .or(query.get("destinationKmsKeyName"))
            .map(String::as_str),
    ];
    Request {
        encryption: Vec::from_iter(encryption.into_iter().flatten()).join(" "),
        authorization: headers.get("authorization").unwrap_or_default().to_owned(),
        method,
        key: decode_percent_escapes(path.trim_start_matches('/').split_once('/').map_or("", |split| split.1)),
        query,
        metadata: lowercase.filter(|(name, _)| name.contains("-meta-")).collect(),
        host: headers.get("host").unwrap_or_default().to_owned(),
        range: range.unwrap_or_default().to_owned(),
        copy_source: headers
            .get("x-amz-copy-source")
            .and_then(|source| Some(decode_percent_escapes(source).split_once('/')?.1.to_owned())),
        has_checksum: headers.get("x-amz-checksum-sha256").is_some(),
        body,
    }
}

/// Percent-decodes `text`. Object names in tests are ASCII.
fn decode_percent_escapes(text: &str) -> String {
    let mut parts = text.split('%');
    let mut output = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (code, rest) = part.split_at(2);
        output.push(char::from(
            u8::from_str_radix(code, 16).expect("a percent escape should have two hexadecimal digits"),
        ));
        output.push_str(rest);
    }
    output
}
