//! The rules by which one account of a service's requests gives way to another. Tiles, pages and figures share them.

/// Two sources see a failure at different times, so one has a few more at the end of any range.
const MAX_LAGGING_SHARE: f64 = 0.05;

/// What the account of a proxy adds to that of the program behind it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ProxyVerdict {
    AddsNothing,
    /// It has failures that the program has missed, and most of its other requests.
    CountsInstead,
    /// It has so many failures that the program has missed, but few of its other requests.
    AddsFailures(f64),
}

/// Whether a preferred source, with its health checks, has seen so few requests that a later one counts instead.
pub fn is_outnumbered(requests_and_checks: f64, later_requests: f64) -> bool {
    2.0 * requests_and_checks <= later_requests
}

/// Takes the requests and the failures of each. A program that `was_silent` while the proxy failed has none of these
/// requests. Otherwise it may have answered them too late.
pub fn compare_with_proxy(
    (requests, failed): (f64, f64),
    (proxy_requests, proxy_failed): (f64, f64),
    was_silent: bool,
) -> ProxyVerdict {
    let missed = proxy_failed - failed;
    if missed < 1.0 || missed <= MAX_LAGGING_SHARE * failed {
        return ProxyVerdict::AddsNothing;
    }
    let answers = requests - failed;
    let proxy_answers = proxy_requests - proxy_failed;
    let has_other_requests = was_silent || answers - proxy_answers > (1.0 + MAX_LAGGING_SHARE) * missed + 1.0;
    if is_outnumbered(proxy_requests, requests) || (has_other_requests && is_outnumbered(proxy_answers, answers)) {
        ProxyVerdict::AddsFailures(missed)
    } else {
        ProxyVerdict::CountsInstead
    }
}
