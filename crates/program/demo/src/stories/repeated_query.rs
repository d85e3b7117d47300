//! Since its last release, the conference's schedule loads each speaker with a query of its own.

use crate::community::{CONFERENCE_SITE, MEETUPS};
use crate::timeline::{DemoTimeline, SECOND_NANOS};
use crate::traffic::request::ServedRequest;
use model::percent;
use serde_json::{Value, json};

const DEPLOY_AGE_MINUTES: i64 = 27;
const SLOW_ROUTE: &str = "/schedule";
const SPEAKER_COUNT: usize = 84;

pub fn change_request(timeline: DemoTimeline, request: &mut ServedRequest) {
    let deploy = timeline.minutes_before_start(DEPLOY_AGE_MINUTES);
    if request.end_nanos < deploy * SECOND_NANOS || request.application.name != CONFERENCE_SITE.name {
        return;
    }

    request.release += 1;
    if request.route.pattern == SLOW_ROUTE {
        request.repeated_query = Some(("speakers", SPEAKER_COUNT));
    }
}

pub fn suggestion(timeline: DemoTimeline) -> Value {
    let query = percent::encode(format!(r#"{{ resource.service.name = "{}" }}"#, CONFERENCE_SITE.name));
    let route = percent::encode(SLOW_ROUTE);
    let from_ms = timeline.minutes_before_start(60) * 1000;
    json!({
        "title": "See why a page became slow",
        "text": "The conference's schedule is slow since its last release. Which query does it repeat?",
        "url": format!("/ui/traces?tenant={MEETUPS}&query={query}&route={route}&from={from_ms}"),
    })
}
