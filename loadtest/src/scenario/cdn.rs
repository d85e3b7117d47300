//! The logs of a package index, as its CDN delivers them and its people query them.
//!
//! `delivery` sends the lines and adds them to a `tally`. `queries` asks beside it, and `pressure` watches whether the
//! target keeps up. At the end, `counts` compares what is stored with the tally. They share a [`CdnRun`].

mod counts;
mod delivery;
mod pressure;
mod queries;
mod tally;

pub use counts::{CdnFindings, save_exact_rules};
pub use delivery::{BodyCompression, deliver_lines};
pub use pressure::{PressureHistory, watch_pressure};
pub use queries::{count_packages, count_recent_lines, search_planted, view_home};

use crate::counters::LoadCounters;
use crate::pypi::batches::MAX_GATHERED_SECONDS;
use model::clock::unix_nanos;
use sample_data::pypi::formats::LineFormat;
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::sync::{Arc, Mutex};
use tally::LineTally;
use tokio::sync::watch;

pub const TENANT: &str = "load-0";
const SECOND_NANOS: i64 = 1_000_000_000;

#[derive(Default)]
pub struct CdnRun {
    /// It is also the label `run`, which keeps the lines of earlier runs out of the counts.
    start_unix_seconds: i64,
    tally: Mutex<LineTally>,
    pub pushes: Arc<LoadCounters>,
    /// Batches that are due and not yet acknowledged.
    waiting_batches: AtomicU32,
    repeated_batches: AtomicU64,
    /// The numbers of the planted installations whose lines were acknowledged.
    planted: watch::Sender<Vec<u32>>,
    right_searches: AtomicU64,
    wrong_searches: AtomicU64,
    wrong_live_counts: AtomicU64,
}

impl CdnRun {
    pub fn start() -> CdnRun {
        CdnRun { start_unix_seconds: unix_seconds(), ..CdnRun::default() }
    }

    /// The time of the oldest line.
    pub fn first_unix_seconds(&self) -> i64 {
        self.start_unix_seconds - MAX_GATHERED_SECONDS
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
