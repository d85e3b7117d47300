//! Generates the text of a log line.

use super::field;
use super::packages::PackageNames;
use super::stream::StreamContent;
use super::words::{AGENTS, AppFramework, ERRORS, FILES, FUNCTIONS, LOGGERS, ServiceProfile};
use crate::draft::BodyDraft;
use crate::seed::{LineIds, SeededRng};
use std::fmt::{Arguments, Write};

/// What is decided about a line before it is written.
#[derive(Debug, Clone, Copy)]
pub struct LinePlan {
    pub service: &'static ServiceProfile,
    pub content: StreamContent,
    pub packages: PackageNames,
    /// The size of the placeholder for the nanoseconds that a request took.
    pub duration_digits: usize,
}

/// Writes the line of a row. `rng` determines everything except the placeholders.
pub fn write_line(out: &mut BodyDraft, rng: &mut SeededRng, plan: LinePlan, row: u32) {
    let LinePlan { service, content, packages, duration_digits } = plan;
    let mut line = LineWriter { out, rng, service, row, packages };
    match content {
        StreamContent::Access { class } => line.write_access_line(class, duration_digits),
        StreamContent::App(AppFramework::Django) => line.write_django_line(),
        StreamContent::App(AppFramework::Structlog) => line.write_structlog_line(),
        StreamContent::App(AppFramework::Celery) => line.write_celery_line(),
    }
}

struct LineWriter<'a> {
    out: &'a mut BodyDraft,
    rng: &'a mut SeededRng,
    service: &'static ServiceProfile,
    row: u32,
    packages: PackageNames,
}

impl LineWriter<'_> {
    fn write_text(&mut self, text: Arguments<'_>) {
        self.out.write_fmt(text).expect("a draft takes any text");
    }

    fn add_placeholder(&mut self, what: u8, len: usize) {
        self.out.add_placeholder(self.row, what, len);
    }

    fn add_id(&mut self) {
        self.add_placeholder(field::ID, LineIds::LEN);
    }

    fn write_access_line(&mut self, class: u64, duration_digits: usize) {
        let (path, method) = self.random_path();
        let status = self.random_status(class);
        let client = self.random_client();
        let port = 1024 + self.rng.below(64_000);
        let size =
            if class == 3 { 0 } else { 200 + (self.rng.skewed_index(1000) * self.rng.skewed_index(1000)) as u64 };
        let overhead = 20_000 + self.rng.below(400_000);
        let received = if method == "POST" { self.rng.below(90_000) } else { 0 };
        let count = self.rng.below(90_000_000);
        let protocol = self.rng.pick_item(&["HTTP/1.1", "HTTP/2.0", "HTTP/2.0"]);
        let agent = AGENTS[self.rng.skewed_index(AGENTS.len())];
        let ServiceProfile { namespace, name, host, .. } = *self.service;
        let backend = format!("10.244.{}.{}:8000", self.rng.skewed_index(24), 2 + self.rng.skewed_index(250));
        self.write_text(format_args!(
            "{{\"ClientAddr\":\"{client}:{port}\",\"ClientHost\":\"{client}\",\"ClientPort\":\"{port}\",\
             \"ClientUsername\":\"-\",\"DownstreamContentSize\":{size},\"DownstreamStatus\":{status},\"Duration\":"
        ));
        self.add_placeholder(field::DURATION, duration_digits);
        self.write_text(format_args!(
            ",\"OriginContentSize\":{size},\"OriginStatus\":{status},\"Overhead\":{overhead},\"RequestAddr\":\"{host}\",\
             \"RequestContentSize\":{received},\"RequestCount\":{count},\"RequestHost\":\"{host}\",\
             \"RequestMethod\":\"{method}\",\"RequestPath\":\"{path}\",\"RequestPort\":\"-\",\
             \"RequestProtocol\":\"{protocol}\",\"RequestScheme\":\"https\",\"RetryAttempts\":0,\
             \"RouterName\":\"websecure-{namespace}-{name}@kubernetes\",\"ServiceAddr\":\"{backend}\",\
             \"ServiceName\":\"{namespace}-{name}-8000@kubernetes\",\"ServiceURL\":\"http://{backend}\",\"StartUTC\":\""
        ));
        self.add_placeholder(field::START, TIME_LEN);
        self.write_text(format_args!(
            "\",\"TLSCipher\":\"TLS_AES_128_GCM_SHA256\",\"TLSVersion\":\"1.3\",\"entryPointName\":\"websecure\",\
             \"level\":\"info\",\"msg\":\"\",\"request_User-Agent\":\"{agent}\",\"request_X-Request-Id\":\""
        ));
        self.add_id();
        self.write_text(format_args!("\",\"time\":\""));
        self.add_placeholder(field::TIME, TIME_LEN);
        self.write_text(format_args!("\"}}"));
    }

    fn write_django_line(&mut self) {
        let (path, method) = self.random_path();
        let kind = self.rng.below(100);
        let spent = self.rng.below(900);
        self.write_text(format_args!("["));
        self.add_placeholder(field::PYTHON_TIME, PYTHON_TIME_LEN);
        match kind {
            0..2 => {
                self.write_text(format_args!("] ERROR django.request: Internal Server Error: {path} request_id="));
                self.add_id();
                self.write_traceback();
            }
            2..12 => {
                self.write_text(format_args!("] WARNING django.request: Not Found: {path} request_id="));
                self.add_id();
            }
            12..30 => {
                let user = self.rng.skewed_index(900_000);
                self.write_text(format_args!(
                    "] DEBUG django.db.backends: (0.{spent:03}) SELECT \"auth_user\".\"id\", \"auth_user\".\"username\", \
                     \"auth_user\".\"email\" FROM \"auth_user\" WHERE \"auth_user\".\"id\" = {user} LIMIT 21; \
                     args=({user},); alias=default request_id="
                ));
                self.add_id();
            }
            _ => {
                let client = self.random_client();
                let size = self.rng.below(60_000);
                self.write_text(format_args!(
                    "] INFO gunicorn.access: {client} - - \"{method} {path} HTTP/1.1\" 200 {size} \"-\" {spent}ms request_id="
                ));
                self.add_id();
            }
        }
    }

    fn write_structlog_line(&mut self) {
        let (path, method) = self.random_path();
        let logger = self.rng.pick_item(LOGGERS);
        let kind = self.rng.below(100);
        let spent = self.rng.below(900);
        self.write_text(format_args!("{{\"request_id\": \""));
        self.add_id();
        self.write_text(format_args!("\", \"logger\": \"{logger}\", \"timestamp\": \""));
        self.add_placeholder(field::TIME, TIME_LEN);
        match kind {
            0..2 => {
                let (error, text) = ERRORS[self.rng.below(ERRORS.len() as u64) as usize];
                let file = self.rng.pick_item(FILES);
                self.write_text(format_args!(
                    "\", \"level\": \"error\", \"event\": \"request failed\", \"exception\": \"Traceback (most recent call \
                     last):\\n  File \\\"/opt/app/{file}\\\", line {spent}\\n{error}: {text}\"}}"
                ));
            }
            _ => self.write_text(format_args!(
                "\", \"level\": \"info\", \"event\": \"request.finished\", \"http.method\": \"{method}\", \
                 \"http.path\": \"{path}\", \"http.status\": 200, \"duration_ms\": {spent}.{}}}",
                kind % 10
            )),
        }
    }

    fn write_celery_line(&mut self) {
        let package = self.packages.draw(self.rng);
        let spent = self.rng.below(9000);
        let task = self.rng.pick_item(&["index_project", "send_email", "compute_2fa", "sync_bigquery", "purge_cache"]);
        let kind = self.rng.below(100);
        self.write_text(format_args!("["));
        self.add_placeholder(field::PYTHON_TIME, PYTHON_TIME_LEN);
        let (level, event) = match kind {
            0..3 => ("ERROR", "raised unexpected"),
            3..50 => ("INFO", "received"),
            _ => ("INFO", "succeeded"),
        };
        self.write_text(format_args!(
            ": {level}/ForkPoolWorker-{}] Task warehouse.tasks.{task} {event} in {spent}ms project={package} request_id=",
            1 + kind % 8
        ));
        self.add_id();
        if kind < 3 {
            self.write_traceback();
        }
    }

    fn write_traceback(&mut self) {
        self.write_text(format_args!("\nTraceback (most recent call last):"));
        for _ in 0..5 + self.rng.below(8) {
            let file = self.rng.pick_item(FILES);
            let function = self.rng.pick_item(FUNCTIONS);
            let line = 20 + self.rng.skewed_index(900);
            self.write_text(format_args!(
                "\n  File \"/opt/app/lib/python3.13/site-packages/{file}\", line {line}, in {function}\n    \
                 response = {function}(request, *args, **kwargs)"
            ));
        }
        let (error, text) = ERRORS[self.rng.below(ERRORS.len() as u64) as usize];
        self.write_text(format_args!("\n{error}: {text}"));
    }

    fn random_client(&mut self) -> String {
        let network = self.rng.skewed_index(40_000);
        format!("{}.{}.{}.{}", 23 + network % 180, network / 180, network % 251, 1 + self.rng.below(254))
    }

    fn random_status(&mut self, class: u64) -> u64 {
        let codes: &[u64] = match class {
            2 => &[200, 200, 200, 200, 201, 204, 206],
            3 => &[301, 302, 304, 304, 304],
            4 => &[400, 401, 403, 404, 404, 404, 429],
            _ => &[500, 500, 502, 503, 504],
        };
        codes[self.rng.below(codes.len() as u64) as usize]
    }

    fn random_path(&mut self) -> (String, &'static str) {
        let package = self.packages.draw(self.rng);
        let version =
            format!("{}.{}.{}", self.rng.skewed_index(30), self.rng.skewed_index(40), self.rng.skewed_index(20));
        match (self.service.name, self.rng.below(10)) {
            ("simple-api", _) => (format!("/simple/{package}/"), "GET"),
            ("conveyor", _) => {
                let digest = self.rng.hex_digits(60);
                let path = format!(
                    "/packages/{}/{}/{digest}/{package}-{version}-py3-none-any.whl",
                    &digest[..2],
                    &digest[2..4]
                );
                (path, "GET")
            }
            ("warehouse-uploads", _) => ("/legacy/".to_owned(), "POST"),
            ("warehouse-web", 0..5) => (format!("/pypi/{package}/json"), "GET"),
            ("warehouse-web", 5..7) => (format!("/project/{package}/{version}/"), "GET"),
            ("warehouse-web", 7) => (format!("/search/?q={package}&page={}", 1 + self.rng.skewed_index(20)), "GET"),
            (_, 0..3) => (format!("/blogs/{}/", self.rng.skewed_index(5000)), "GET"),
            (_, 3..7) => (format!("/static/js/main.{}.js", self.rng.hex_digits(8)), "GET"),
            (_, 7) => ("/wp-login.php".to_owned(), "POST"),
            (_, 8) => (format!("/api/v1/releases/{}", self.rng.skewed_index(90_000)), "GET"),
            _ => ("/".to_owned(), "GET"),
        }
    }
}

/// The length of `2026-11-22T03:28:01.123456789Z`.
const TIME_LEN: usize = 30;
/// The length of `2026-11-22 03:28:01,123`.
const PYTHON_TIME_LEN: usize = 23;

/// Writes Unix nanoseconds in RFC 3339 with nine decimals, which takes 30 bytes.
pub fn write_time(time: i64, slot: &mut [u8]) {
    write_date(time, slot, b'T', b'.');
    write_digits(time.rem_euclid(1_000_000_000) as u64, &mut slot[20..29]);
    slot[29] = b'Z';
}

/// Writes Unix nanoseconds in the format of Python's `logging`, which takes 23 bytes.
pub fn write_python_time(time: i64, slot: &mut [u8]) {
    write_date(time, slot, b' ', b',');
    write_digits(time.rem_euclid(1_000_000_000) as u64 / 1_000_000, &mut slot[20..23]);
}

/// Writes the last digits of `value` that fit into `slot`.
pub fn write_digits(mut value: u64, slot: &mut [u8]) {
    for digit in slot.iter_mut().rev() {
        *digit = b'0' + (value % 10) as u8;
        value /= 10;
    }
}

/// Writes the first twenty bytes of a time.
fn write_date(time: i64, slot: &mut [u8], between: u8, after: u8) {
    let seconds = time.div_euclid(1_000_000_000);
    let (year, month, day) = model::calendar::civil_from_days(seconds.div_euclid(86_400));
    let of_day = seconds.rem_euclid(86_400) as u64;

    write_digits(year as u64, &mut slot[..4]);
    write_digits(month as u64, &mut slot[5..7]);
    write_digits(day as u64, &mut slot[8..10]);
    write_digits(of_day / 3600, &mut slot[11..13]);
    write_digits(of_day / 60 % 60, &mut slot[14..16]);
    write_digits(of_day % 60, &mut slot[17..19]);
    for (at, byte) in [(4, b'-'), (7, b'-'), (10, between), (13, b':'), (16, b':'), (19, after)] {
        slot[at] = byte;
    }
}
