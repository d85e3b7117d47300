//! Chooses the proxy for a URL.

use crate::error::{OutboundError, invalid, under_key};
use ipnet::IpNet;
use std::net::IpAddr;
use url::{Host, Url};

/// The proxy of the environment is not used for this machine.
const LOCAL_HOSTS: &str = "localhost,127.0.0.0/8,::1";

pub fn find_in_environment(
    target: &Url,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Url>, OutboundError> {
    let read =
        |name: &str| [name, &name.to_lowercase()].into_iter().filter_map(&variable).find(|text| !text.is_empty());
    let name = if target.scheme() == "https" { "HTTPS_PROXY" } else { "HTTP_PROXY" };
    let Some(url) = read(name).or_else(|| read("ALL_PROXY")) else { return Ok(None) };
    if is_excluded(target, LOCAL_HOSTS) || is_excluded(target, &read("NO_PROXY").unwrap_or_default()) {
        return Ok(None);
    }
    parse_proxy_url(name, &url).map(Some)
}

pub fn parse_proxy_url(key: &'static str, text: &str) -> Result<Url, OutboundError> {
    let url = if text.contains("://") { Url::parse(text) } else { Url::parse(&format!("http://{text}")) };
    let url = match url {
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(url),
        Ok(url) if url.scheme().starts_with("socks") => invalid("SOCKS is not supported"),
        _ => invalid("the URL is not valid; write http://host:port"),
    };
    url.map_err(under_key(key))
}

/// `no_proxy` lists networks, and addresses and domains with an optional port. `.example.org` and `*.example.org` are
/// only the hosts below `example.org`.
pub fn is_excluded(target: &Url, no_proxy: &str) -> bool {
    let address: Option<IpAddr> = match target.host() {
        Some(Host::Ipv4(address)) => Some(address.into()),
        Some(Host::Ipv6(address)) => Some(address.into()),
        _ => None,
    };
    no_proxy.split(',').map(str::trim).any(|entry| {
        let (host, port) = split_port(entry);
        let has_host = match address {
            Some(address) => {
                host.parse() == Ok(address) || host.parse::<IpNet>().is_ok_and(|network| network.contains(&address))
            }
            None => is_in_domain(target.host_str().unwrap_or_default(), &host.to_lowercase()),
        };
        entry == "*" || (has_host && (port.is_none() || port == target.port_or_known_default()))
    })
}

fn split_port(entry: &str) -> (&str, Option<u16>) {
    let split = entry.rsplit_once(':').filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
    let (host, port) = split.map_or((entry, None), |(host, port)| (host, port.parse().ok()));
    (host.trim_matches(['[', ']']), port)
}

fn is_in_domain(host: &str, domain: &str) -> bool {
    let domain = domain.trim_start_matches('*');
    let Some(prefix) = host.strip_suffix(domain).filter(|_| !domain.is_empty()) else { return false };
    prefix.is_empty() || prefix.ends_with('.') || domain.starts_with('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(target: &str, no_proxy: &str, want: Option<&str>) {
        let variables = [("http_proxy", "plain:3128"), ("HTTPS_PROXY", "http://secure"), ("no_proxy", no_proxy)];
        let variable = |name: &str| Some(variables.iter().find(|(known, _)| *known == name)?.1.to_owned());
        let proxy = find_in_environment(&target.parse().expect("a URL"), variable).expect("valid");
        assert_eq!(proxy.as_ref().and_then(Url::host_str), want, "{target} {no_proxy}");
    }

    #[test]
    fn the_scheme_and_no_proxy_choose_the_proxy() {
        check("http://a.test", "", Some("plain"));
        check("https://a.test", "b.test, ,.a.test,a.test:80,est", Some("secure"));
        check("https://a.test", "b.test, A.test:443", None);
        check("http://b.a.test", "a.test", None);
        check("http://b.a.test", "*.a.test", None);
        check("http://a.test", "*", None);
        check("http://192.0.2.1", "192.0.2.0/24", None);
        check("http://192.0.2.1", "2.1,192.0.2.1:81", Some("plain"));
        check("http://[2001:db8::1]", "2001:db8::1", None);
        check("http://[2001:db8::1]:81", "[2001:db8::1]:81", None);
        check("http://localhost:5001", "", None);
        check("http://127.0.0.1:5001", "", None);
    }
}
