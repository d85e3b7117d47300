//! One request to a web application. It queries its tables, calls another application, and then does its own work.

use super::arrivals::TrafficArrival;
use crate::community::{WebApplication, WebRoute};
use crate::timeline::MILLI_NANOS;
use sample_data::hashing::mix_bits;
use sample_data::random::CorpusRng;

/// While traces are sampled, one in this many is kept.
const SAMPLING_INTERVAL: i64 = 16;
/// The same share, as OpenTelemetry's threshold.
const SAMPLED_TRACE_STATE: &str = "ot=th:f";
/// One in this many of the older requests has timed out, so that the availability is not perfect.
const TIMEOUT_INTERVAL: u64 = 4000;
/// Between two applications, in each direction.
const NETWORK_NANOS: i64 = 400_000;

static TIMEOUT: RequestException = RequestException {
    kind: "TimeoutError",
    message: "the cache did not answer in time",
    frames: r#"  File "/app/common/cache.py", line 58, in read_page
    return connection.get(key)"#,
};

pub struct ServedRequest {
    pub application: &'static WebApplication,
    pub route: &'static WebRoute,
    pub release: u32,
    pub end_nanos: i64,
    pub response_bytes: u64,
    /// It is raised before any query or call.
    pub exception: Option<&'static RequestException>,
    /// A table, and how often it is queried after those of the route.
    pub repeated_query: Option<(&'static str, usize)>,
    /// The time for each query.
    pub query_nanos: i64,
    /// 0 without a call.
    pub call_nanos: i64,
    own_nanos: i64,
    /// `None` if sampling has dropped the trace.
    pub trace_id: Option<u128>,
    pub trace_state: &'static str,
    /// Also the seed of the details in lines and spans.
    pub span_id: u64,
    pub parent_span_id: u64,
}

pub struct RequestException {
    pub kind: &'static str,
    pub message: &'static str,
    pub frames: &'static str,
}

impl ServedRequest {
    pub fn from_visitor(
        application: &'static WebApplication,
        arrival: TrafficArrival,
        is_sampled: bool,
    ) -> ServedRequest {
        let TrafficArrival { time_nanos, number, mut rng } = arrival;
        let route_count = application.routes.len() as i64;
        let route = &application.routes[number.rem_euclid(route_count) as usize];
        let mut request = ServedRequest::draw(application, route, time_nanos, &mut rng);

        if !is_sampled || number.div_euclid(route_count) % SAMPLING_INTERVAL == 0 {
            request.trace_id = Some(u128::from(rng.next_u64()) << 64 | u128::from(rng.next_u64()));
        }
        if is_sampled {
            request.trace_state = SAMPLED_TRACE_STATE;
            if rng.below(TIMEOUT_INTERVAL) == 0 {
                request.fail(&TIMEOUT);
            }
        }
        request
    }

    fn draw(
        application: &'static WebApplication,
        route: &'static WebRoute,
        end_nanos: i64,
        rng: &mut CorpusRng,
    ) -> ServedRequest {
        ServedRequest {
            application,
            route,
            release: application.release,
            end_nanos,
            response_bytes: route.response_bytes + rng.below(route.response_bytes / 4),
            exception: None,
            repeated_query: None,
            query_nanos: 5 * MILLI_NANOS + rng.below(3 * MILLI_NANOS as u64) as i64,
            call_nanos: 0,
            own_nanos: (route.own_millis * rng.log_normal(0.0, 0.35) * MILLI_NANOS as f64) as i64,
            trace_id: None,
            trace_state: "",
            span_id: rng.next_u64(),
            parent_span_id: 0,
        }
    }

    pub fn fail(&mut self, exception: &'static RequestException) {
        self.exception = Some(exception);
        self.response_bytes = 145;
    }

    /// Returns the request that the route's callee serves, and adds its time to this one.
    pub fn make_call(&mut self) -> Option<ServedRequest> {
        let callee = self.route.callee?;
        if self.exception.is_some() {
            return None;
        }

        let parent_span_id = self.call_span_id();
        let end_nanos = self.end_nanos - self.own_nanos - NETWORK_NANOS;
        let call = ServedRequest::draw(callee, &callee.routes[0], end_nanos, &mut CorpusRng::new(parent_span_id));
        self.call_nanos = call.duration_nanos() + 2 * NETWORK_NANOS;
        Some(ServedRequest { trace_id: self.trace_id, trace_state: self.trace_state, parent_span_id, ..call })
    }

    pub fn call_span_id(&self) -> u64 {
        mix_bits(self.span_id)
    }

    pub fn query_count(&self) -> usize {
        if self.exception.is_some() {
            return 0;
        }
        self.route.tables.len() + self.repeated_query.map_or(0, |(_, count)| count)
    }

    pub fn duration_nanos(&self) -> i64 {
        self.query_count() as i64 * self.query_nanos + self.call_nanos + self.own_nanos
    }

    pub fn start_nanos(&self) -> i64 {
        self.end_nanos - self.duration_nanos()
    }

    pub fn status(&self) -> u16 {
        if self.exception.is_some() { 500 } else { 200 }
    }

    pub fn path(&self) -> String {
        self.route.pattern.replace("{id}", &(100 + self.span_id % 400).to_string())
    }
}

impl RequestException {
    pub fn traceback(&self) -> String {
        format!("Traceback (most recent call last):\n{}\n{}: {}", self.frames, self.kind, self.message)
    }
}
