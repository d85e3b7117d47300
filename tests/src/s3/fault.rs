//! Rules that decide which requests fail, and how.

use model::lock;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::watch;

/// How a request fails.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum S3Fault {
    /// Answers 503 `SlowDown` without executing the request.
    SlowDown,
    /// Answers 503 `ServiceUnavailable` without executing the request.
    Unavailable,
    /// Answers 500 `InternalError` without executing the request.
    Internal,
    /// Executes and answers the request after this delay.
    Latency(Duration),
    /// Neither executes nor answers the request.
    Hang,
    /// Executes the request, and never answers.
    DoneThenHang,
    /// Executes the request, and answers 500 `InternalError`.
    DoneThenInternal,
    /// Executes the request, and closes the connection without an answer.
    DoneThenCut,
    /// Closes the connection after this many bytes of the response body. `Content-Length` has the full length.
    Truncate(usize),
}

/// A fault, and the requests to which it applies.
#[derive(Debug, Clone, PartialEq)]
pub struct FaultRule {
    fault: S3Fault,
    /// `None` matches all methods.
    method: Option<String>,
    /// Text that the path or query must contain.
    contains: String,
    /// The number of matching requests that succeed first.
    skip: u32,
    /// The number of matching requests that fail after these. `None` means all.
    times: Option<u32>,
}

/// A request that the server received.
#[derive(Debug, Clone, PartialEq)]
pub struct RecordedRequest {
    pub method: String,
    /// Bucket and key, percent-encoded as received: `/ouro/a/b`.
    pub path: String,
    pub query: String,
    /// The `Range` header, or an empty string.
    pub range: String,
}

impl FaultRule {
    /// Applies a fault to all requests with this method.
    pub fn for_method(method: &str, fault: S3Fault) -> FaultRule {
        FaultRule { method: Some(method.to_owned()), ..FaultRule::always(fault) }
    }

    /// Applies a fault to all requests.
    pub fn always(fault: S3Fault) -> FaultRule {
        FaultRule { fault, method: None, contains: String::new(), skip: 0, times: None }
    }

    /// Restricts the rule to requests whose path or query contains `text`, for instance `uploadId=`.
    pub fn containing(mut self, text: &str) -> FaultRule {
        self.contains = text.to_owned();
        self
    }

    /// Lets this many matching requests succeed first.
    pub fn after(mut self, requests: u32) -> FaultRule {
        self.skip = requests;
        self
    }

    /// Applies the fault only this many times.
    pub fn times(mut self, times: u32) -> FaultRule {
        self.times = Some(times);
        self
    }

    fn matches(&self, request: &RecordedRequest) -> bool {
        let target = format!("{}?{}", request.path, request.query);
        self.method.as_ref().is_none_or(|method| *method == request.method) && target.contains(&self.contains)
    }
}

/// The fault rules of a server, and the requests that it received.
pub struct FaultInjector {
    rules: Mutex<Vec<FaultRule>>,
    away: watch::Sender<bool>,
    requests: Mutex<Vec<RecordedRequest>>,
}

impl Default for FaultInjector {
    fn default() -> FaultInjector {
        FaultInjector { rules: Mutex::default(), away: watch::Sender::new(false), requests: Mutex::default() }
    }
}

impl FaultInjector {
    pub fn inject(&self, rule: FaultRule) {
        lock(&self.rules).push(rule);
    }

    pub fn heal(&self) {
        lock(&self.rules).clear();
        self.set_away(false);
    }

    pub fn set_away(&self, away: bool) {
        self.away.send_replace(away);
    }

    pub fn away(&self) -> watch::Receiver<bool> {
        self.away.subscribe()
    }

    pub fn take_requests(&self) -> Vec<RecordedRequest> {
        std::mem::take(&mut lock(&self.requests))
    }

    /// Records a request, and returns the fault that applies to it.
    pub fn record_request(&self, request: RecordedRequest) -> Option<S3Fault> {
        let fault = self.next_fault(&request);
        lock(&self.requests).push(request);
        fault
    }

    fn next_fault(&self, request: &RecordedRequest) -> Option<S3Fault> {
        let mut rules = lock(&self.rules);
        for rule in rules.iter_mut().filter(|rule| rule.matches(request)) {
            if rule.skip > 0 {
                rule.skip -= 1;
                continue;
            }
            match &mut rule.times {
                Some(0) => continue,
                Some(times) => *times -= 1,
                None => {}
            }
            return Some(rule.fault);
        }
        None
    }
}
