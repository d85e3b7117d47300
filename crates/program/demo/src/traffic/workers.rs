//! The lines of applications that serve no requests.

use super::arrivals::{TrafficArrival, list_arrivals};
use super::downloads::FIRST_INVENTED_RANK;
use super::lines::{ContainerStream, GeneratedLines, draw_address};
use crate::timeline::DemoTimeline;
use sample_data::pypi::packages::{PURE_WHEEL_TAG, PackageFile};
use std::ops::Range;

pub const SCANNER: ContainerStream = ContainerStream { service: "upload-scanner", release: 31, container: "worker" };
const MAILER: ContainerStream = ContainerStream { service: "mailer", release: 23, container: "worker" };

const TASKS_PER_MINUTE: f64 = 0.8;
const MAIL_TASKS: [&str; 3] = ["send_reminder", "send_invitation", "send_digest"];

pub fn add_mailer_lines(timeline: DemoTimeline, period: &Range<i64>, lines: &mut GeneratedLines) {
    for arrival in list_arrivals(timeline, MAILER.service, TASKS_PER_MINUTE, period) {
        let TrafficArrival { time_nanos, mut rng, .. } = arrival;
        let task = rng.pick_skewed(&MAIL_TASKS);
        let seconds = rng.log_normal(-1.5, 0.4);
        let line = format!("INFO Task mail.{task}[{}] succeeded in {seconds:.3}s", rng.uuid());
        lines.add_line(MAILER, time_nanos, &line);
    }
}

pub fn add_scanner_lines(timeline: DemoTimeline, period: &Range<i64>, lines: &mut GeneratedLines) {
    for arrival in list_arrivals(timeline, SCANNER.service, TASKS_PER_MINUTE, period) {
        let TrafficArrival { time_nanos, mut rng, .. } = arrival;
        let rank = FIRST_INVENTED_RANK + rng.below(5000);
        let PackageFile { name, version, .. } = PackageFile::draw(rank, PURE_WHEEL_TAG, &mut rng);
        let client = draw_address(&mut rng);
        let line = format!(r#"level=info msg="upload is clean" package={name} version={version} client={client}"#);
        lines.add_line(SCANNER, time_nanos, &line);
    }
}
