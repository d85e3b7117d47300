//! Settings of the HTTP server. They are the same for every role.

use http::uri::Authority;
use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HttpSettings {
    /// `http.max_connections`: maximum number of connections. The default is 10,000, but at most three quarters of the
    /// files that the process may open (`ulimit -n`). At the limit, the connection that has waited longest for a
    /// request is closed in favour of a new one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_connections: Option<usize>,
    /// `http.header_timeout`: time in which the head of a request must be complete, counted from the start of the
    /// connection or of the request.
    #[serde(with = "settings::duration")]
    pub header_timeout: Duration,
    /// `http.idle_timeout`: how long a connection stays open after its last response. Keep this above the idle timeout
    /// of load balancers in front, which would otherwise send requests on closed connections.
    #[serde(with = "settings::duration")]
    pub idle_timeout: Duration,
    /// `http.stall_timeout`: a connection is closed if the client sends no part of a body, or accepts no part of a
    /// response, for this long.
    #[serde(with = "settings::duration")]
    pub stall_timeout: Duration,
    /// `http.allowed_hosts`: host names, without port, by which clients reach Ouro through a proxy on the same machine.
    /// Other requests on the loopback interface must be for `localhost`, an IP address or the machine's own name. `*`
    /// allows all.
    pub allowed_hosts: Vec<String>,
    /// `http.allowed_origins`: other origins, such as `https://grafana.example.org`, whose pages may send requests from
    /// a browser. `*` allows all.
    pub allowed_origins: Vec<String>,
    /// `http.compression`: compress responses for clients that accept gzip or zstd.
    pub compression: bool,
    /// HTTPS instead of HTTP.
    pub tls: HttpTlsSettings,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HttpTlsSettings {
    /// A PEM file with the server's certificate and intermediate ones. Turns HTTPS on. All three files are reloaded
    /// when they change.
    pub certificate: Option<PathBuf>,
    /// A PEM file with the certificate's private key.
    pub key: Option<PathBuf>,
    /// A PEM file with certificate authorities. Every request except `/ready` then needs a client certificate from one
    /// of them, in addition to what `access.mode` requires.
    pub client_ca: Option<PathBuf>,
}

impl HttpTlsSettings {
    pub fn is_enabled(&self) -> bool {
        *self != HttpTlsSettings::default()
    }
}

impl Default for HttpSettings {
    fn default() -> HttpSettings {
        HttpSettings {
            max_connections: None,
            header_timeout: Duration::from_secs(10),
            idle_timeout: Duration::from_secs(15 * 60),
            stall_timeout: Duration::from_secs(60),
            allowed_hosts: Vec::new(),
            allowed_origins: Vec::new(),
            compression: true,
            tls: HttpTlsSettings::default(),
        }
    }
}

impl HttpSettings {
    /// Validates values beyond their types.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        if self.max_connections == Some(0) {
            return Err(InvalidSetting::new("http.max_connections", "is 0; the minimum is 1"));
        }
        if self.tls.is_enabled() && (self.tls.certificate.is_none() || self.tls.key.is_none()) {
            return Err(InvalidSetting::new("http.tls", "needs both certificate and key"));
        }
        let timeouts = [
            ("header_timeout", self.header_timeout),
            ("idle_timeout", self.idle_timeout),
            ("stall_timeout", self.stall_timeout),
        ];
        if let Some((name, _)) = timeouts.iter().find(|(_, timeout)| timeout.is_zero()) {
            return Err(InvalidSetting::new(format!("http.{name}"), "is 0; it must be longer"));
        }
        if let Some(host) = self.allowed_hosts.iter().find(|host| !is_host(host)) {
            let why = format!("{host:?} is not a host name; write it as ouro.example.org");
            return Err(InvalidSetting::because("http.allowed_hosts", why));
        }
        match self.allowed_origins.iter().find(|origin| !is_origin(origin)) {
            Some(origin) => Err(InvalidSetting::because(
                "http.allowed_origins",
                format!("{origin:?} is not an origin; write it as https://grafana.example.org"),
            )),
            None => Ok(()),
        }
    }
}

fn is_host(text: &str) -> bool {
    text == "*" || text.parse::<Authority>().is_ok_and(|authority| authority.host() == text)
}

/// Whether a text is valid in [`HttpSettings::allowed_origins`].
pub fn is_origin(text: &str) -> bool {
    let authority = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    text == "*" || authority.is_some_and(|rest| !rest.contains('@') && rest.parse::<Authority>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_key() {
        assert_eq!(HttpSettings::default().check(), Ok(()));
        let hosts = |host: &str| HttpSettings { allowed_hosts: vec![host.into()], ..HttpSettings::default() };
        let origins = |origin: &str| HttpSettings { allowed_origins: vec![origin.into()], ..HttpSettings::default() };
        for good in
            [hosts("ouro"), hosts("a.example.org"), hosts("[::2]"), hosts("*"), origins("http://a:3000"), origins("*")]
        {
            assert_eq!(good.check(), Ok(()));
        }
        for (bad, words) in [
            (hosts("https://a.example.org"), "http.allowed_hosts: \"https://a.example.org\""),
            (hosts("a.example.org:443"), "http.allowed_hosts"),
            (hosts(""), "http.allowed_hosts"),
            (origins("grafana.example.org"), "http.allowed_origins: \"grafana.example.org\""),
            (origins("https://a.example.org/grafana"), "http.allowed_origins"),
            (HttpSettings { max_connections: Some(0), ..HttpSettings::default() }, "http.max_connections"),
            (HttpSettings { idle_timeout: Duration::ZERO, ..HttpSettings::default() }, "http.idle_timeout"),
        ] {
            let error = bad.check().expect_err(words).text;
            assert!(error.contains(words), "{error}");
        }
    }
}
