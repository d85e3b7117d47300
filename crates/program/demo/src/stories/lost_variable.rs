//! A deploy of the meetup site has lost `DATABASE_URL`. The one page that needs the database fails since.

use crate::community::{MEETUP_SITE, MEETUPS, WebApplication};
use crate::timeline::{DemoTimeline, MILLI_NANOS, SECOND_NANOS};
use crate::traffic::lines::{ContainerStream, GeneratedLines};
use crate::traffic::request::{RequestException, ServedRequest};
use model::percent;
use serde_json::{Value, json};
use std::ops::Range;

const DEPLOY_AGE_MINUTES: i64 = 18;
const BROKEN_RELEASE: u32 = 42;
const START_LINES: [&str; 3] = [
    "[INFO] Starting gunicorn 23.0.0",
    "[INFO] Listening at: http://0.0.0.0:8000",
    "[INFO] Booting worker with pid: 7",
];

static MISSING_VARIABLE: RequestException = RequestException {
    kind: "KeyError",
    message: "'DATABASE_URL'",
    frames: r#"  File "/usr/lib/python3.13/site-packages/django/core/handlers/base.py", line 197, in _get_response
    response = wrapped_callback(request, *callback_args, **callback_kwargs)
  File "/app/meetups/views.py", line 34, in list_events
    events = connect().upcoming_events()
  File "/app/meetups/database.py", line 12, in connect
    return Database(os.environ["DATABASE_URL"])
  File "<frozen os>", line 716, in __getitem__"#,
};

pub fn change_request(timeline: DemoTimeline, request: &mut ServedRequest) {
    let deploy = timeline.minutes_before_start(DEPLOY_AGE_MINUTES);
    if request.end_nanos < deploy * SECOND_NANOS || request.application.name != MEETUP_SITE.name {
        return;
    }

    request.release = BROKEN_RELEASE;
    if !request.route.tables.is_empty() {
        request.fail(&MISSING_VARIABLE);
    }
}

/// The site's probe asks for the broken page. `time` is in Unix seconds.
pub fn fails_probe(timeline: DemoTimeline, application: &WebApplication, time: i64) -> bool {
    application.name == MEETUP_SITE.name && time > timeline.minutes_before_start(DEPLOY_AGE_MINUTES)
}

pub fn add_deploy_lines(timeline: DemoTimeline, period: &Range<i64>, lines: &mut GeneratedLines) {
    let deploy = timeline.minutes_before_start(DEPLOY_AGE_MINUTES);
    if !period.contains(&deploy) {
        return;
    }

    let source = ContainerStream { service: MEETUP_SITE.name, release: BROKEN_RELEASE, container: "web" };
    for (millis, line) in (1..).zip(START_LINES) {
        lines.add_line(source, deploy * SECOND_NANOS + millis * MILLI_NANOS, line);
    }
}

pub fn suggestion(timeline: DemoTimeline) -> Value {
    let query = percent::encode(format!(r#"{{service_name="{}"}}"#, MEETUP_SITE.name));
    let from_ms = timeline.minutes_before_start(60) * 1000;
    json!({
        "title": "Find what the last deploy broke",
        "text": "A page of the meetup site answers 500. Which setting is missing?",
        "url": format!("/ui/changes?tenant={MEETUPS}&query={query}&find=true&from={from_ms}"),
    })
}
