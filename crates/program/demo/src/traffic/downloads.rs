//! The download log of the package index, in the format of the load generator.

use super::arrivals::{TrafficArrival, list_arrivals};
use super::lines::{ContainerStream, GeneratedLines};
use crate::community::PACKAGE_INDEX;
use crate::timeline::{DemoTimeline, SECOND_NANOS};
use sample_data::pypi::clients::IndexClient;
use sample_data::pypi::formats::{HttpDate, IndexEvent};
use sample_data::pypi::packages::{PURE_WHEEL_TAG, PackageFile};
use sample_data::pypi::popular_names;
use std::ops::Range;

pub const TOP_PACKAGE: &str = "quillfeather";
pub const DOWNLOAD_CONTAINER: &str = "downloads";
/// Packages of lower ranks have real names.
pub const FIRST_INVENTED_RANK: u64 = popular_names::PACKAGES.len() as u64;

const DOWNLOADS_PER_MINUTE: f64 = 1.5;
const DOWNLOADED_PACKAGES: usize = 60;

pub fn add_usual_downloads(timeline: DemoTimeline, period: &Range<i64>, lines: &mut GeneratedLines) {
    for mut arrival in list_arrivals(timeline, DOWNLOAD_CONTAINER, DOWNLOADS_PER_MINUTE, period) {
        let file = match arrival.rng.skewed_index(DOWNLOADED_PACKAGES) {
            0 => wheel_file(TOP_PACKAGE, "2.4.1"),
            rank => PackageFile::draw(FIRST_INVENTED_RANK + rank as u64, PURE_WHEEL_TAG, &mut arrival.rng),
        };
        add_download(arrival, &file, lines);
    }
}

pub fn add_download(arrival: TrafficArrival, file: &PackageFile, lines: &mut GeneratedLines) {
    let TrafficArrival { time_nanos, mut rng, .. } = arrival;
    let client = IndexClient::draw(0, false, &mut rng);
    let mut date = HttpDate::default();
    let mut line = String::new();
    IndexEvent::Download.write_line(&mut line, date.format(time_nanos / SECOND_NANOS), &client, file, &mut rng);

    let source =
        ContainerStream { service: PACKAGE_INDEX.name, release: PACKAGE_INDEX.release, container: DOWNLOAD_CONTAINER };
    lines.add_line(source, time_nanos, &line);
}

pub fn wheel_file(name: &str, version: &str) -> PackageFile {
    PackageFile::new(name.to_owned(), version.to_owned(), Some(PURE_WHEEL_TAG), 0)
}
