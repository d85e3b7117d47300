//! The logs of a package index, as its CDN delivers them and its people query them.
//!
//! `delivery` sends the lines, `queries` asks beside it, and `counts` compares what is stored with what was
//! acknowledged. They share a [`CdnRun`].

mod counts;
mod delivery;
mod queries;

pub use counts::CdnFindings;
pub use delivery::{BodyCompression, deliver_lines};
pub use queries::{count_packages, search_planted};

use counts::LineTally;
use model::clock::unix_nanos;
use sample_data::pypi::formats::LineFormat;
use std::sync::Mutex;
use std::sync::atomic::AtomicU64;
use tokio::sync::watch;

pub const TENANT: &str = "load-0";
const SECOND_NANOS: i64 = 1_000_000_000;

pub struct CdnRun {
    /// It is also the label `run`, which keeps the lines of earlier runs out of the counts.
    start_unix_seconds: i64,
    tally: Mutex<LineTally>,
    /// The numbers of the planted installations whose lines were acknowledged.
    planted: watch::Sender<Vec<u32>>,
    right_searches: AtomicU64,
    wrong_searches: AtomicU64,
}

impl CdnRun {
    pub fn start() -> CdnRun {
        CdnRun {
            start_unix_seconds: unix_seconds(),
            tally: Mutex::default(),
            planted: watch::Sender::new(Vec::new()),
            right_searches: AtomicU64::new(0),
            wrong_searches: AtomicU64::new(0),
        }
    }

    fn push_path(&self, format: LineFormat) -> String {
        let run = self.start_unix_seconds;
        format!("/ingest/lines?label=job=fastly&label=run={run}&label=service_name={}", format.service_name())
    }

    fn all_streams(&self) -> String {
        format!(r#"{{job="fastly", run="{}"}}"#, self.start_unix_seconds)
    }

    fn stream(&self, format: LineFormat) -> String {
        format!(r#"{{job="fastly", run="{}", service_name="{}"}}"#, self.start_unix_seconds, format.service_name())
    }
}

pub fn unix_seconds() -> i64 {
    unix_nanos() / SECOND_NANOS
}
