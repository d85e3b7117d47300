//! Generates lines of Python applications, some of them with tracebacks.

use super::access_line::{random_client, random_path};
use super::services::{AppLogFormat, CorpusService};
use super::times::{python_time, rfc3339};
use super::words::{EXCEPTIONS, FUNCTIONS, LOGGERS, PACKAGES, SOURCE_FILES};
use sample_data::random::CorpusRng;

const TASKS: &[&str] = &[
    "warehouse.tasks.update_bigquery_release_files",
    "warehouse.search.tasks.reindex_project",
    "warehouse.packaging.tasks.compute_2fa_metrics",
    "linehaul.tasks.process_log_file",
    "warehouse.email.send_email",
    "buildbot.steps.compile",
];

/// Returns a line that `service` writes at `time` (Unix nanoseconds) while it handles the request `id`.
pub fn app_line(rng: &mut CorpusRng, service: &CorpusService, time: i64, id: &str) -> String {
    let per_mille = rng.below(1000);
    let millis = rng.log_normal(3.0, 0.9);
    match service.format {
        AppLogFormat::Django => django_line(rng, service, time, id, per_mille, millis),
        AppLogFormat::Uvicorn => uvicorn_line(rng, service, id, per_mille, millis),
        AppLogFormat::Celery => celery_line(rng, time, per_mille, millis),
        AppLogFormat::Structlog => structlog_line(rng, time, id, per_mille, millis),
    }
}

fn django_line(
    rng: &mut CorpusRng,
    service: &CorpusService,
    time: i64,
    id: &str,
    per_mille: u64,
    millis: f64,
) -> String {
    let time = python_time(time);
    match per_mille {
        0..=12 => {
            let path = random_path(rng, service).0;
            let traceback = random_traceback(rng);
            format!("[{time}] ERROR django.request: Internal Server Error: {path} request_id={id}\n{traceback}")
        }
        13..=120 => {
            let path = random_path(rng, service).0;
            format!("[{time}] WARNING django.request: Not Found: {path} request_id={id}")
        }
        121..=300 => {
            let seconds = millis / 1e3;
            let user = rng.skewed_index(900_000);
            let argument = rng.skewed_index(900_000);
            format!(
                "[{time}] DEBUG django.db.backends: ({seconds:.3}) SELECT \"auth_user\".\"id\", \"auth_user\".\"username\", \
                 \"auth_user\".\"email\" FROM \"auth_user\" WHERE \"auth_user\".\"id\" = {user} LIMIT 21; \
                 args=({argument},); alias=default"
            )
        }
        _ => {
            let (path, method) = random_path(rng, service);
            let client = random_client(rng);
            let size = rng.below(60_000);
            format!(
                "[{time}] INFO gunicorn.access: {client} - - \"{method} {path} HTTP/1.1\" 200 {size} \"-\" \
                 request_id={id} {millis:.1}ms"
            )
        }
    }
}

fn uvicorn_line(rng: &mut CorpusRng, service: &CorpusService, id: &str, per_mille: u64, millis: f64) -> String {
    match per_mille {
        0..=5 => format!("ERROR:    Exception in ASGI application request_id={id}\n{}", random_traceback(rng)),
        6..=60 => {
            let path = random_path(rng, service).0;
            format!("WARNING:  slow request request_id={id} path={path} took {:.3}s", millis / 50.0)
        }
        _ => {
            let (path, method) = random_path(rng, service);
            let node = rng.skewed_index(24);
            let host = 2 + rng.skewed_index(250);
            let port = 1024 + rng.below(64_000);
            format!("INFO:     10.244.{node}.{host}:{port} - \"{method} {path} HTTP/1.1\" 200 OK")
        }
    }
}

fn celery_line(rng: &mut CorpusRng, time: i64, per_mille: u64, millis: f64) -> String {
    let time = python_time(time);
    let task = rng.pick_item(TASKS);
    let id = rng.uuid();
    match per_mille {
        0..=8 => {
            let worker = 1 + rng.below(16);
            let traceback = random_traceback(rng);
            format!("[{time}: ERROR/ForkPoolWorker-{worker}] Task {task}[{id}] raised unexpected: {traceback}")
        }
        9..=500 => format!("[{time}: INFO/MainProcess] Task {task}[{id}] received"),
        _ => {
            let worker = 1 + rng.below(16);
            let seconds = millis / 10.0;
            format!("[{time}: INFO/ForkPoolWorker-{worker}] Task {task}[{id}] succeeded in {seconds:.6}s: None")
        }
    }
}

fn structlog_line(rng: &mut CorpusRng, time: i64, id: &str, per_mille: u64, millis: f64) -> String {
    let time = rfc3339(time);
    let logger = rng.pick_item(LOGGERS);
    let package = rng.pick_skewed(PACKAGES);
    match per_mille {
        0..=6 => {
            let traceback = random_traceback(rng).replace('"', "\\\"").replace('\n', "\\n");
            format!(
                "{{\"timestamp\":\"{time}\",\"level\":\"error\",\"logger\":\"{logger}\",\
                 \"event\":\"unhandled exception\",\"request.id\":\"{id}\",\"exception\":\"{traceback}\"}}"
            )
        }
        7..=80 => format!(
            "{{\"timestamp\":\"{time}\",\"level\":\"warning\",\"logger\":\"{logger}\",\"event\":\"cache miss\",\
             \"request.id\":\"{id}\",\"project\":\"{package}\",\"key\":\"project/{package}\"}}"
        ),
        _ => {
            let user = if rng.below(3) == 0 { format!("\"{}\"", rng.uuid()) } else { "null".into() };
            let queries = rng.skewed_index(30);
            format!(
                "{{\"timestamp\":\"{time}\",\"level\":\"info\",\"logger\":\"{logger}\",\"event\":\"request finished\",\
                 \"request.id\":\"{id}\",\"project\":\"{package}\",\"user_id\":{user},\"db_queries\":{queries},\
                 \"duration_ms\":{millis:.3}}}"
            )
        }
    }
}

fn random_traceback(rng: &mut CorpusRng) -> String {
    let mut text = String::from("Traceback (most recent call last):\n");
    for _ in 0..5 + rng.below(8) {
        let file = rng.pick_item(SOURCE_FILES);
        let function = rng.pick_item(FUNCTIONS);
        let line = 20 + rng.skewed_index(900);
        text.push_str(&format!(
            "  File \"/opt/app/lib/python3.12/site-packages/{file}\", line {line}, in {function}\n    \
             response = {function}(request, *args, **kwargs)\n"
        ));
    }
    let (exception, message) = rng.pick_item(EXCEPTIONS);
    text.push_str(exception);
    if !message.is_empty() {
        text.push_str(": ");
        text.push_str(message);
    }
    text
}
