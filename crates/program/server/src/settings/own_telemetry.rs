//! Settings for Ouro's own logs, metrics and traces.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ObserveSettings {
    /// Whether to store Ouro's own logs, metrics and spans in Ouro, as tenant `ouro`.
    pub enabled: bool,
    /// Whether that includes spans. The section `traces` says what is traced.
    pub traces: bool,
    /// How often to store them.
    #[serde(with = "settings::duration")]
    pub interval: Duration,
    /// The Ouro that stores them: this cluster or another one, such as `http://ouro-push:3100`. If it is empty, a
    /// single process stores them in itself, and a member of a cluster follows `observe.in_cluster`.
    pub push_url: String,
    /// The label `namespace` of these rows, which tells [two installations](../guides/two-installations.md) apart. If it
    /// is empty, the rows for a `push_url` get `cluster.name`, and others get none.
    pub name: String,
    /// Whether a member without a `push_url` stores them in its own cluster. It needs no token for that. The Helm chart
    /// turns this on.
    pub in_cluster: bool,
    /// Headers of these pushes, such as `Authorization`.
    pub headers: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TraceSettings {
    /// The receiver of spans by OTLP over HTTP, such as `http://collector:4318`. Empty exports none.
    pub url: String,
    /// Headers of exports, such as `Authorization`.
    pub headers: BTreeMap<String, String>,
    /// Whether to write spans to the log, which needs no receiver.
    pub log: bool,
    /// The share of pushes, queries and evaluations of rule groups that are traced, from 0 to 1. Unless it is 0, each
    /// flush and merge is traced.
    pub sample_ratio: f64,
    /// Whether to also trace each push and query with a sampled `traceparent`. Any client can send that header.
    pub follow_clients: bool,
}

impl Default for ObserveSettings {
    fn default() -> ObserveSettings {
        let (push_url, headers) = Default::default();
        let interval = Duration::from_secs(15);
        ObserveSettings {
            enabled: true,
            traces: true,
            interval,
            push_url,
            name: String::new(),
            in_cluster: false,
            headers,
        }
    }
}

impl Default for TraceSettings {
    fn default() -> TraceSettings {
        let (url, headers) = Default::default();
        TraceSettings { url, headers, log: false, sample_ratio: 0.01, follow_clients: true }
    }
}

impl ObserveSettings {
    pub fn check(&self) -> Result<(), InvalidSetting> {
        self.header_map().and(check_url("observe.push_url", &self.push_url))
    }

    pub fn header_map(&self) -> Result<HeaderMap, InvalidSetting> {
        parse_headers("observe.headers", &self.headers)
    }
}

impl TraceSettings {
    pub fn check(&self) -> Result<(), InvalidSetting> {
        if !(0.0..=1.0).contains(&self.sample_ratio) {
            let why = format!("is {}, it must be 0 to 1", self.sample_ratio);
            return Err(InvalidSetting::new("traces.sample_ratio", why));
        }
        self.header_map().and(check_url("traces.url", &self.url))
    }

    pub fn header_map(&self) -> Result<HeaderMap, InvalidSetting> {
        parse_headers("traces.headers", &self.headers)
    }
}

fn check_url(key: &str, url: &str) -> Result<(), InvalidSetting> {
    let is_valid = |url: reqwest::Url| ["http", "https"].contains(&url.scheme()) && url.query().is_none();
    match url.is_empty() || url.parse().is_ok_and(is_valid) {
        true => Ok(()),
        false => Err(InvalidSetting::new(key, "must have the form http[s]://host[:port][/path]")),
    }
}

fn parse_headers(key: &str, headers: &BTreeMap<String, String>) -> Result<HeaderMap, InvalidSetting> {
    let parse = |(name, value): (&String, &String)| {
        let header = HeaderName::try_from(name).ok().zip(HeaderValue::from_bytes(value.trim().as_bytes()).ok());
        header.ok_or_else(|| {
            InvalidSetting::because(
                key,
                format!("the name or the value of {:?} is not valid in HTTP", settings::redact_key(name)),
            )
        })
    };
    headers.iter().map(parse).collect()
}
