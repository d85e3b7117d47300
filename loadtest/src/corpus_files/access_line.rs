//! Generates lines of Traefik's JSON access log.

use super::services::CorpusService;
use super::times::rfc3339;
use super::words::{PACKAGES, USER_AGENTS};
use sample_data::random::CorpusRng;

/// The parts of a request that its stream determines.
#[derive(Debug)]
pub struct AccessedRequest<'a> {
    /// When the request ended, in Unix nanoseconds.
    pub time: i64,
    /// The first digit of the status code.
    pub status_class: u64,
    pub id: &'a str,
    /// The number of requests in the stream so far.
    pub count: u64,
}

/// Returns the access log line of a request to `service`.
pub fn access_line(rng: &mut CorpusRng, service: &CorpusService, request: &AccessedRequest<'_>) -> String {
    let AccessedRequest { time, status_class, id, count } = *request;
    let CorpusService { namespace, name, host, .. } = *service;
    let (path, method) = random_path(rng, service);
    let status = random_status(rng, status_class);
    let client = random_client(rng);
    let port = 1024 + rng.below(64_000);
    let origin_nanos = rng.log_normal(if status_class == 5 { 20.5 } else { 16.6 }, 0.9) as u64;
    let overhead = 20_000 + rng.below(400_000);
    let size = if status_class == 3 || status == 204 { 0 } else { rng.log_normal(8.5, 1.5) as u64 };
    let backend = format!("10.244.{}.{}:8000", rng.skewed_index(24), 2 + rng.skewed_index(250));
    let received = if method == "POST" { rng.below(90_000) } else { 0 };
    let protocol = if rng.below(3) == 0 { "HTTP/1.1" } else { "HTTP/2.0" };
    let agent = rng.pick_skewed(USER_AGENTS);
    let duration = origin_nanos + overhead;
    let begin = rfc3339(time - origin_nanos as i64);
    let end = rfc3339(time);
    format!(
        "{{\"ClientAddr\":\"{client}:{port}\",\"ClientHost\":\"{client}\",\"ClientPort\":\"{port}\",\
         \"ClientUsername\":\"-\",\"DownstreamContentSize\":{size},\"DownstreamStatus\":{status},\
         \"Duration\":{duration},\"OriginContentSize\":{size},\"OriginDuration\":{origin_nanos},\
         \"OriginStatus\":{status},\"Overhead\":{overhead},\"RequestAddr\":\"{host}\",\
         \"RequestContentSize\":{received},\"RequestCount\":{count},\"RequestHost\":\"{host}\",\
         \"RequestMethod\":\"{method}\",\"RequestPath\":\"{path}\",\"RequestPort\":\"-\",\
         \"RequestProtocol\":\"{protocol}\",\"RequestScheme\":\"https\",\"RetryAttempts\":0,\
         \"RouterName\":\"websecure-{namespace}-{name}@kubernetes\",\"ServiceAddr\":\"{backend}\",\
         \"ServiceName\":\"{namespace}-{name}-8000@kubernetes\",\"ServiceURL\":\"http://{backend}\",\
         \"StartUTC\":\"{begin}\",\"TLSCipher\":\"TLS_AES_128_GCM_SHA256\",\"TLSVersion\":\"1.3\",\
         \"entryPointName\":\"websecure\",\"level\":\"info\",\"msg\":\"\",\"request_User-Agent\":\"{agent}\",\
         \"request_X-Request-Id\":\"{id}\",\"time\":\"{end}\"}}"
    )
}

/// Returns an IPv4 address.
pub fn random_client(rng: &mut CorpusRng) -> String {
    let hash = (rng.skewed_index(40_000) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let [first, second, third, fourth, ..] = hash.to_be_bytes();
    format!("{}.{second}.{third}.{}", 23 + first % 180, 1 + (fourth & 253))
}

/// Returns the path and method of a request to `service`.
pub fn random_path(rng: &mut CorpusRng, service: &CorpusService) -> (String, &'static str) {
    let package = rng.pick_skewed(PACKAGES);
    let version = format!("{}.{}.{}", rng.skewed_index(30), rng.skewed_index(40), rng.skewed_index(20));
    match service.name {
        "simple-api" => (format!("/simple/{package}/"), "GET"),
        "warehouse-web" => match rng.below(10) {
            0..=3 => (format!("/pypi/{package}/json"), "GET"),
            4..=5 => (format!("/project/{package}/"), "GET"),
            6 => (format!("/project/{package}/{version}/"), "GET"),
            7 => {
                let other = rng.pick_item(PACKAGES);
                let page = 1 + rng.skewed_index(20);
                (format!("/search/?q={package}+{other}&page={page}"), "GET")
            }
            8 => ("/account/login/".into(), if rng.below(2) == 0 { "POST" } else { "GET" }),
            _ => (format!("/_includes/unauthed/user-dropdown/?x={}", rng.hex_digits(8)), "GET"),
        },
        "warehouse-uploads" => ("/legacy/".into(), "POST"),
        "conveyor" => {
            let first = rng.hex_digits(2);
            let second = rng.hex_digits(2);
            let digest = rng.hex_digits(60);
            (format!("/packages/{first}/{second}/{digest}/{package}-{version}-py3-none-any.whl"), "GET")
        }
        "docs-web" => (format!("/3.{}/library/{package}.html", 8 + rng.skewed_index(7)), "GET"),
        _ => random_site_path(rng),
    }
}

fn random_site_path(rng: &mut CorpusRng) -> (String, &'static str) {
    const PAGES: &[&str] = &["about", "events", "jobs", "blogs", "community", "schedule", "sponsors", "list"];
    const RESOURCES: &[&str] = &["releases", "users", "threads", "proposals", "talks"];
    match rng.below(12) {
        0..=4 => (format!("/{}/{}/", rng.pick_item(PAGES), rng.skewed_index(5000)), "GET"),
        5..=7 => (format!("/static/js/main.{}.js", rng.hex_digits(8)), "GET"),
        8 => (format!("/api/v1/{}/{}", rng.pick_item(RESOURCES), rng.skewed_index(90_000)), "GET"),
        9 => ("/wp-login.php".into(), "POST"),
        10 => (format!("/accounts/login/?next=/dashboard/{}", rng.below(999)), "POST"),
        _ => ("/".into(), "GET"),
    }
}

fn random_status(rng: &mut CorpusRng, class: u64) -> u64 {
    let codes: &[u64] = match class {
        2 => &[200, 200, 200, 200, 200, 201, 204, 206],
        3 => &[301, 302, 304, 304, 304],
        4 => &[400, 401, 403, 404, 404, 404, 404, 404, 429],
        _ => &[500, 500, 502, 503, 503, 504],
    };
    *rng.pick_item(codes)
}
