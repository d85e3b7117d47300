//! The keys of the notification log. They are saved, so they must not change between releases.

use crate::notifications::alert::LabelMap;
use crate::notifications::config::NotificationConfig;
use crate::notifications::planned::IntegrationId;
use crate::notifications::route::AlertRoute;
use std::collections::HashMap;
use xxhash_rust::xxh3::Xxh3Default;

/// A key is the hash of group key, receiver, kind of integration, and its number among those of that kind. Adding an
/// integration of another kind to a receiver therefore does not change the keys.
pub(super) struct LogKeyFinder<'c> {
    pub config: &'c NotificationConfig,
    /// The state after the key of a route, which can be long and is the same for all its alerts.
    route_hashers: HashMap<u64, Xxh3Default>,
}

impl<'c> LogKeyFinder<'c> {
    pub fn new(config: &'c NotificationConfig) -> LogKeyFinder<'c> {
        LogKeyFinder { config, route_hashers: HashMap::new() }
    }

    /// Returns the first log entries of an alert, each with its route and the position of its integration.
    pub fn find(&mut self, labels: &LabelMap, max_count: usize) -> Vec<(u64, &'c AlertRoute, usize)> {
        let mut keys = Vec::new();
        for route in self.config.find_routes(labels) {
            let mut kinds = self.config.integration_kinds(&route.receiver);
            kinds.truncate(max_count - keys.len());
            if kinds.is_empty() {
                continue;
            }
            let of_group = self.hash_group(route, labels);
            keys.extend((0..kinds.len()).map(|position| (entry_key(&of_group, &kinds, position), route, position)));
        }
        keys
    }

    /// Returns the routes that lead an alert to an entry. There are several only if they have equal matchers.
    pub fn find_routes(&mut self, labels: &LabelMap, key: u64, integration: &IntegrationId) -> Vec<&'c AlertRoute> {
        let kinds = self.config.integration_kinds(&integration.receiver);
        let mut routes = self.config.find_routes(labels);
        routes.retain(|route| {
            route.receiver == integration.receiver
                && entry_key(&self.hash_group(route, labels), &kinds, integration.position) == key
        });
        routes
    }

    fn hash_group(&mut self, route: &AlertRoute, labels: &LabelMap) -> Xxh3Default {
        let start = || extended(&Xxh3Default::new(), &route.key.to_string());
        let of_route = self.route_hashers.entry(route.key_hash()).or_insert_with(start);
        extended(of_route, &format!("{} {:?}", route.group_key_suffix(labels), route.receiver))
    }
}

fn entry_key(of_group: &Xxh3Default, kinds: &[&str], position: usize) -> u64 {
    let kind = kinds[position];
    let number = kinds[..position].iter().filter(|earlier| **earlier == kind).count();
    extended(of_group, &format!(" {kind} {number}")).digest()
}

fn extended(hasher: &Xxh3Default, text: &str) -> Xxh3Default {
    let mut hasher = hasher.clone();
    hasher.update(text.as_bytes());
    hasher
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::notifications::alert::PostedAlert;
    use xxhash_rust::xxh3::xxh3_64;

    #[test]
    fn keys_are_those_that_earlier_releases_saved() {
        for value in ["b".to_owned(), "b".repeat(2000)] {
            let text = format!(
                "route: {{receiver: r, group_by: [c], routes: [{{matchers: [a!={value}]}}]}}\n\
                 receivers: [{{name: r, webhook_configs: [&hook {{url: 'http://unused'}}, *hook]}}]"
            );
            let config = NotificationConfig::of_tenant(&text).expect("valid");
            let found = LogKeyFinder::new(&config).find(&PostedAlert::with_labels("c=d").labels, 9);
            let want =
                [0, 1].map(|n| xxh3_64(format!(r#"{{}}/{{a!="{value}"}}:{{c="d"}} "r" webhook {n}"#).as_bytes()));
            assert_eq!(Vec::from_iter(found.iter().map(|(key, ..)| *key)), want);
        }
    }
}
