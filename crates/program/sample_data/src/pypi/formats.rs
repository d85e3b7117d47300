//! The four formats of lines. Fastly writes `(null)` for a missing header.
//!
//! ```text
//! download|DATE|COUNTRY|PATH|TLS|CIPHER|PROJECT|VERSION|TYPE|AGENT
//! simple|DATE|COUNTRY|PATH|TLS|CIPHER||||AGENT
//! ADDRESS "DATE" - "GET PATH" HTTP/1.1 STATUS BYTES AGE "CACHES" "HITS" "(null)" "(null)" "AGENT"
//! ADDRESS "DATE" - "GET PATH" HTTP/1.1 STATUS BYTES AGE "CACHES" "HITS" "(null)" "(null)" "AGENT" MICROSECONDS "STATE"
//! ```

use super::clients::IndexClient;
use super::packages::{NAME_WORDS, PackageFile};
use crate::random::CorpusRng;
use std::fmt::Write;

/// Extracts `project` and `version` from a download line.
pub const DOWNLOAD_PARSER: &str = "| pattern `<_>|<_>|<_>|<_>|<_>|<_>|<project>|<version>|<_>`";

const NOT_MODIFIED_SHARE: f64 = 0.15;
const CACHE_HIT_SHARE: f64 = 0.93;

/// Each format is one stream. As a number, it is an index of [`LineFormat::ALL`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineFormat {
    Downloads,
    Simple,
    Requests,
    Errors,
}

/// What a line reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexEvent {
    Download,
    /// The list of a package's files, for the statistics.
    Listing,
    /// The same in the log of requests.
    Request,
    /// A request for a private package.
    NotFound,
    Failure,
}

/// Formats times as HTTP does, and remembers the last one.
#[derive(Default)]
pub struct HttpDate {
    unix_seconds: Option<i64>,
    text: String,
}

impl LineFormat {
    pub const ALL: [LineFormat; 4] = [Self::Downloads, Self::Simple, Self::Requests, Self::Errors];

    pub fn service_name(self) -> &'static str {
        match self {
            Self::Downloads => "downloads",
            Self::Simple => "simple",
            Self::Requests => "requests",
            Self::Errors => "errors",
        }
    }
}

impl IndexEvent {
    pub fn format(self) -> LineFormat {
        match self {
            Self::Download => LineFormat::Downloads,
            Self::Listing => LineFormat::Simple,
            Self::Request | Self::NotFound => LineFormat::Requests,
            Self::Failure => LineFormat::Errors,
        }
    }

    /// Appends the line, without a newline.
    pub fn write_line(
        self,
        out: &mut String,
        date: &str,
        client: &IndexClient,
        file: &PackageFile,
        rng: &mut CorpusRng,
    ) {
        let IndexClient { country, tls, user_agent, .. } = client;
        let PackageFile { name, version, path, package_type, .. } = file;
        // Writing to a string cannot fail.
        let _ = match self {
            Self::Download => {
                write!(out, "download|{date}|{country}|{path}|{tls}|{name}|{version}|{package_type}|{user_agent}")
            }
            Self::Listing => write!(out, "simple|{date}|{country}|/simple/{name}/|{tls}||||{user_agent}"),
            Self::Request if rng.next_fraction() < NOT_MODIFIED_SHARE => {
                write_request(out, date, client, name, (304, 0), rng)
            }
            Self::Request => write_request(out, date, client, name, (200, file.listing_bytes), rng),
            Self::NotFound => {
                let private_name = format!("{}-internal-{name}", rng.pick_skewed(&NAME_WORDS));
                write_request(out, date, client, &private_name, (404, 13), rng)
            }
            Self::Failure => write_failure(out, date, client, path, rng),
        };
    }
}

fn write_request(
    out: &mut String,
    date: &str,
    client: &IndexClient,
    name: &str,
    (status, bytes): (u16, u64),
    rng: &mut CorpusRng,
) -> std::fmt::Result {
    write!(out, r#"{} "{date}" - "GET "#, client.address)?;
    if client.reads_simple_api {
        write!(out, "/simple/{name}/")?;
    } else {
        write!(out, "/pypi/{name}/json")?;
    }
    write!(out, r#"" HTTP/1.1 {status} {bytes} {} "#, rng.below(86_400))?;
    if rng.next_fraction() < CACHE_HIT_SHARE {
        write!(out, r#""MISS, HIT, HIT" "0, {}, {}""#, rng.below(40), rng.log_normal(3.0, 2.0) as u64)?;
    } else {
        out.push_str(r#""MISS, MISS, MISS" "0, 0, 0""#);
    }
    write!(out, r#" "(null)" "(null)" "{}""#, client.escaped_user_agent)
}

fn write_failure(
    out: &mut String,
    date: &str,
    client: &IndexClient,
    path: &str,
    rng: &mut CorpusRng,
) -> std::fmt::Result {
    let bytes = rng.pick_item(&[54, 449]);
    let state = rng.pick_item(&["ERROR", "MISS-CLUSTER", "ERROR-CLUSTER"]);
    write!(out, r#"{} "{date}" - "GET {path}" HTTP/1.1 503 {bytes} 0 "MISS, MISS" "0, 0" "#, client.address)?;
    write!(out, r#""(null)" "(null)" "{}" {} "{state}""#, client.escaped_user_agent, rng.below(15_000_000))
}

impl HttpDate {
    pub fn format(&mut self, unix_seconds: i64) -> &str {
        if self.unix_seconds != Some(unix_seconds) {
            let time = jiff::Timestamp::from_second(unix_seconds).unwrap_or_default();
            self.text = time.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
            self.unix_seconds = Some(unix_seconds);
        }
        &self.text
    }
}
