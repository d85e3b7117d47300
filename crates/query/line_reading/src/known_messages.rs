//! Messages of common servers whose meaning is not in their level. They are looked for in the titles of patterns.

/// Django refuses a request whose `Host` is not in `ALLOWED_HOSTS`.
const HOST_REFUSAL: &str = "Invalid HTTP_HOST header";

/// What nginx and Apache log as an error although a client has caused it. All parts of an entry must occur.
const CLIENT_FAULTS: [&[&str]; 14] = [
    &["open() \"", "No such file or directory)"],
    &["open() \"", "Not a directory)"],
    &["\" is not found (", "No such file or directory)"],
    &["directory index of \""],
    &["access forbidden by rule"],
    &["SSL_do_handshake() failed", "while SSL handshaking", "routines"],
    &["client intended to send too large"],
    &["limiting requests, excess"],
    &["[client ", "File does not exist"],
    &["[client ", "Directory index forbidden"],
    &["[client ", "client denied by server configuration"],
    &["[client ", "not found or unable to stat"],
    &["[client ", "Invalid URI in request"],
    &["[client ", "Invalid method in request"],
];

/// Each is logged once for each start of a server: gunicorn, Uvicorn, Hypercorn, Daphne, uWSGI, Django's own, Celery,
/// nginx, Apache, Puma, Spring Boot, Redis and PostgreSQL. The starts of their workers are everyday events.
const SERVER_STARTS: [&[&str]; 13] = [
    &["Starting gunicorn "],
    &["Started server process ["],
    &["Running on ", "(CTRL + C to quit)"],
    &["Starting server at tcp:"],
    &["*** Starting uWSGI "],
    &["Starting development server at "],
    &["-------------- <_>"],
    &["start worker processes"],
    &["configured -- resuming normal operations"],
    &["Redis is starting"],
    &["Puma starting in "],
    &["Starting ", " using Java ", "with PID"],
    &["LOG:  starting PostgreSQL "],
];

/// The last words of gunicorn, Uvicorn, uWSGI and Spring Boot when the application cannot be loaded.
const FAILED_STARTS: [&str; 4] =
    ["Worker failed to boot", "Application startup failed", "unable to load app", "Application run failed"];

fn has_any(title: &str, messages: &[&[&str]]) -> bool {
    messages.iter().any(|parts| parts.iter().all(|part| title.contains(part)))
}

pub fn is_host_refusal(title: &str) -> bool {
    title.contains(HOST_REFUSAL)
}

/// Whether anyone on the internet can cause this message, at any time.
pub fn is_client_fault(title: &str) -> bool {
    is_host_refusal(title) || (has_any(title, &CLIENT_FAULTS) && !title.contains("upstream"))
}

pub fn is_failed_start(title: &str) -> bool {
    FAILED_STARTS.iter().any(|words| title.contains(words))
}

pub fn is_server_start(title: &str) -> bool {
    has_any(title, &SERVER_STARTS)
}
