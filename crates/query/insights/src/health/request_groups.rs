//! The parts of an application's logged requests that are judged by themselves.

use super::SummarizedStream;
use crate::endpoints::site_of;
use crate::summary::CountSeries;
use hashbrown::HashMap;
use std::fmt;

/// A request belongs to one group of each kind. The most specific comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RequestGroup<'s> {
    Endpoint { method: &'s str, route: &'s str, endpoint: &'s str },
    Route { method: &'s str, route: &'s str },
    Site(&'s str),
}

#[derive(Default)]
pub struct GroupSeries<'s> {
    pub successful: Vec<&'s CountSeries>,
    pub failed: Vec<&'s CountSeries>,
}

impl<'s> RequestGroup<'s> {
    pub fn route_name(self) -> Option<&'s str> {
        match self {
            RequestGroup::Endpoint { route, .. } | RequestGroup::Route { route, .. } => Some(route),
            RequestGroup::Site(_) => None,
        }
    }
}

impl fmt::Display for RequestGroup<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RequestGroup::Endpoint { method, endpoint, .. } => write!(out, "{method} {endpoint}"),
            RequestGroup::Route { method, route } => write!(out, "{method} {route}"),
            RequestGroup::Site(site) => write!(out, "the site {site}"),
        }
    }
}

/// Returns the series with lines since a Unix second. Requests that were the client's fault are left out.
pub fn group_requests<'s>(
    streams: &[SummarizedStream<'s>],
    since: i64,
    is_wanted: impl Fn(&RequestGroup<'s>) -> bool,
) -> HashMap<RequestGroup<'s>, GroupSeries<'s>> {
    let mut groups: HashMap<_, GroupSeries<'s>> = HashMap::new();
    for (pattern, series) in streams.iter().flat_map(|stream| stream.series_since(since)) {
        let Some([method, route, status]) = pattern.request() else { continue };
        let is_failed = status.starts_with('5') && pattern.is_error();
        if !is_failed && !status.starts_with(['2', '3']) {
            continue;
        }

        let endpoint = pattern.endpoint.as_str();
        let site = site_of(endpoint);
        let says_more = endpoint != site && !route.starts_with(endpoint);
        let memberships = [
            says_more.then_some(RequestGroup::Endpoint { method, route, endpoint }),
            Some(RequestGroup::Route { method, route }),
            (!site.is_empty()).then_some(RequestGroup::Site(site)),
        ];
        for group in memberships.into_iter().flatten().filter(&is_wanted) {
            let group = groups.entry(group).or_default();
            let list = if is_failed { &mut group.failed } else { &mut group.successful };
            list.push(series);
        }
    }
    groups
}
