//! Log lines, as a push of Loki's API.

use super::arrivals::hash_name;
use super::request::ServedRequest;
use crate::community::AccessLogFormat;
use crate::timeline::MILLI_NANOS;
use jiff::Timestamp;
use sample_data::random::CorpusRng;
use std::collections::BTreeMap;
use wire::loki::{put_entry, put_stream};

const BROWSERS: [&str; 3] = [
    "Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0",
    "Mozilla/5.0 (Windows NT 10.0) Chrome/138.0",
    "Mozilla/5.0 (iPhone) Safari/604.1",
];
/// RFC 5737 reserves them for documentation.
const VISITOR_NETWORKS: [&str; 2] = ["192.0.2", "198.51.100"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContainerStream {
    pub service: &'static str,
    pub release: u32,
    pub container: &'static str,
}

#[derive(Default)]
pub struct GeneratedLines {
    entries: BTreeMap<ContainerStream, Vec<u8>>,
}

impl GeneratedLines {
    pub fn add_line(&mut self, source: ContainerStream, time_nanos: i64, line: &str) {
        put_entry::<&str, &str>(self.entries.entry(source).or_default(), time_nanos, line, &[]);
    }

    pub fn add_request(&mut self, request: &ServedRequest) {
        let source = ContainerStream { service: request.application.name, release: request.release, container: "web" };
        let entries = self.entries.entry(source).or_default();
        let mut metadata = Vec::new();
        if let Some(trace_id) = request.trace_id {
            metadata.push(("trace_id", format!("{trace_id:032x}")));
            metadata.push(("span_id", format!("{:016x}", request.span_id)));
        }

        if let Some(exception) = request.exception {
            let path = request.path();
            let line = format!("ERROR django.request Internal Server Error: {path}\n{}", exception.traceback());
            put_entry(entries, request.end_nanos - MILLI_NANOS, &line, &metadata);
        }
        put_entry(entries, request.end_nanos, &format_access_line(request), &metadata);
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut body = Vec::new();
        for (ContainerStream { service, release, container }, entries) in &self.entries {
            let pod = CorpusRng::new(hash_name(service) ^ u64::from(*release)).pod_name(service);
            let labels =
                format!(r#"{{container="{container}", pod="{pod}", release="{release}", service_name="{service}"}}"#);
            put_stream(&mut body, &labels, entries);
        }
        body
    }
}

fn format_access_line(request: &ServedRequest) -> String {
    let mut rng = CorpusRng::new(request.span_id);
    let client = draw_address(&mut rng);
    let path = request.path();
    let status = request.status();
    let bytes = request.response_bytes;
    let millis = request.duration_nanos() / MILLI_NANOS;

    match request.application.log_format {
        AccessLogFormat::Combined => {
            let time = Timestamp::from_nanosecond(request.end_nanos.into()).unwrap_or_default();
            let time = time.strftime("%d/%b/%Y:%H:%M:%S +0000");
            let browser = rng.pick_skewed(&BROWSERS);
            format!(r#"{client} - - [{time}] "GET {path} HTTP/1.1" {status} {bytes} "-" "{browser}" {millis}ms"#)
        }
        AccessLogFormat::Json => {
            let response = format!(r#""status":{status},"bytes":{bytes},"duration_ms":{millis}"#);
            format!(r#"{{"level":"info","method":"GET","path":"{path}",{response},"client":"{client}"}}"#)
        }
        AccessLogFormat::Logfmt => {
            format!("level=info method=GET path={path} status={status} bytes={bytes} duration={millis}ms")
        }
    }
}

pub fn draw_address(rng: &mut CorpusRng) -> String {
    format!("{}.{}", rng.pick_item(&VISITOR_NETWORKS), 1 + rng.below(254))
}
