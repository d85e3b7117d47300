//! The lines that the CDN of a package index writes. The four formats are PyPI's, and the distributions are estimates.
//!
//! An *installation* is one run of an installer: a client that fetches one package after another. Several hundred run at
//! a time, and their lines are interleaved.
//!
//! [`sample_data::pypi`] has the packages, clients and formats. [`planted`] has lines with ids that occur nowhere else.
//! [`batches`] divides lines among the edges that deliver them.

pub mod batches;
pub mod planted;

use sample_data::hashing::hash_parts;
use sample_data::pypi::clients::IndexClient;
use sample_data::pypi::formats::{HttpDate, IndexEvent, LineFormat};
use sample_data::pypi::packages::{self, PackageFile};
use sample_data::random::CorpusRng;

/// 5 billion a day.
pub const LINES_PER_SECOND: u32 = 58_000;
pub const MEAN_LINE_BYTES: f64 = 535.0;
/// The popular package whose downloads are counted.
pub const COUNTED_PACKAGE: &str = "requests";

const RUNNING_INSTALLATIONS: usize = 300;
/// A small batch has fewer installations. Otherwise it would have only the first line of each.
const MIN_LINES_PER_INSTALLATION: usize = 40;
const MEAN_PACKAGES_PER_INSTALLATION: f64 = 25.0;
/// A mirror fetches all packages equally often.
const MIRROR_SHARE: f64 = 0.015;
/// With a lock file, an installer downloads without asking the index.
const LOCKED_SHARE: f64 = 0.45;
const MISSING_SHARE: f64 = 0.03;
const CACHED_FILE_SHARE: f64 = 0.25;
const ERROR_SHARE: f64 = 0.0005;

const WHOLE_FETCH: &[IndexEvent] = &[IndexEvent::Listing, IndexEvent::Request, IndexEvent::Download];

/// An endless sequence of lines, which depends only on the seed and the times.
pub struct PypiTraffic {
    seed: u64,
    rng: CorpusRng,
    installations: Vec<Installation>,
    date: HttpDate,
    line: String,
}

pub struct PypiLine<'a> {
    pub format: LineFormat,
    pub text: &'a str,
    /// Whether it is a download of [`COUNTED_PACKAGE`].
    pub is_counted: bool,
    /// Whether it is a request with the status 404.
    pub is_not_found: bool,
}

#[derive(Default)]
struct Installation {
    client: IndexClient,
    is_mirror: bool,
    is_locked: bool,
    packages_left: u32,
    file: PackageFile,
    /// What is still to be logged for `file`.
    events: &'static [IndexEvent],
}

/// How often the package with this rank is expected to be downloaded in a day.
pub fn daily_downloads(rank: u64) -> f64 {
    let found = (1.0 - LOCKED_SHARE) * (1.0 - MISSING_SHARE);
    let downloads_per_package = LOCKED_SHARE + found * (1.0 - CACHED_FILE_SHARE);
    let lines_per_package = 1.0 + found * (2.0 - CACHED_FILE_SHARE);
    let share = MIRROR_SHARE / packages::PACKAGE_COUNT as f64 + (1.0 - MIRROR_SHARE) * packages::popular_share(rank);
    f64::from(LINES_PER_SECOND) * 86_400.0 * downloads_per_package / lines_per_package * share
}

impl PypiTraffic {
    pub fn new(seed: u64) -> PypiTraffic {
        PypiTraffic {
            seed,
            rng: CorpusRng::new(seed),
            installations: (0..RUNNING_INSTALLATIONS).map(|_| Installation::default()).collect(),
            date: HttpDate::default(),
            line: String::new(),
        }
    }

    /// The traffic of one of many batches. They have the same clients, and different lines.
    fn of_batch(seed: u64, number: u64, lines: u64) -> PypiTraffic {
        let mut traffic = PypiTraffic { rng: CorpusRng::new(hash_parts(&[seed, number])), ..PypiTraffic::new(seed) };
        traffic.installations.truncate(1 + lines as usize / MIN_LINES_PER_INSTALLATION);
        traffic
    }

    pub fn next_line(&mut self, unix_seconds: i64) -> PypiLine<'_> {
        let rng = &mut self.rng;
        let index = rng.below(self.installations.len() as u64) as usize;
        let installation = &mut self.installations[index];
        let event = installation.next_event(self.seed, rng);

        self.line.clear();
        let date = self.date.format(unix_seconds);
        event.write_line(&mut self.line, date, &installation.client, &installation.file, rng);
        let is_counted = event == IndexEvent::Download && installation.file.name == COUNTED_PACKAGE;
        PypiLine { format: event.format(), text: &self.line, is_counted, is_not_found: event == IndexEvent::NotFound }
    }
}

impl Installation {
    fn next_event(&mut self, seed: u64, rng: &mut CorpusRng) -> IndexEvent {
        if self.events.is_empty() {
            if self.packages_left == 0 {
                self.restart(seed, rng);
            }
            self.start_package(rng);
        }
        let event = self.events[0];
        self.events = &self.events[1..];
        if rng.next_fraction() < ERROR_SHARE { IndexEvent::Failure } else { event }
    }

    fn restart(&mut self, seed: u64, rng: &mut CorpusRng) {
        self.is_mirror = rng.next_fraction() < MIRROR_SHARE;
        self.is_locked = rng.next_fraction() < LOCKED_SHARE;
        self.packages_left = 1 + rng.exponential(MEAN_PACKAGES_PER_INSTALLATION) as u32;
        self.client = IndexClient::draw(seed, self.is_mirror, rng);
    }

    fn start_package(&mut self, rng: &mut CorpusRng) {
        self.packages_left -= 1;
        let rank = if self.is_mirror { rng.below(packages::PACKAGE_COUNT) } else { packages::draw_popular_rank(rng) };
        self.file = PackageFile::draw(rank, &self.client.native_wheel_tag, rng);
        self.events = if self.is_locked {
            &[IndexEvent::Download]
        } else if rng.next_fraction() < MISSING_SHARE {
            &[IndexEvent::NotFound]
        } else if rng.next_fraction() < CACHED_FILE_SHARE {
            &WHOLE_FETCH[..2]
        } else {
            WHOLE_FETCH
        };
    }
}

#[cfg(test)]
mod tests;
