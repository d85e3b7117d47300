//! URLs for messages and status pages.

use url::Url;

/// Removes the user, the password and the query from a URL, which may be invalid or lack its scheme.
pub fn without_credentials(url: &str) -> String {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |at| at + "://".len()));
    let is_valid = !scheme.is_empty() && Url::parse(url).is_ok();
    // A URL is often invalid because its password has one of these characters.
    let host_end = rest.find(['/', '?', '#']).filter(|_| is_valid).unwrap_or(rest.len());
    let rest = &rest[rest[..host_end].rfind('@').map_or(0, |at| at + 1)..];
    format!("{scheme}{}", rest.split(['?', '#']).next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_scheme_host_and_path_stay() {
        for (url, want) in [
            ("http://u:p@ss@host:80/a@b", "http://host:80/a@b"),
            ("https://host/x?user=a@b&token=hush", "https://host/x"),
            ("http://u:hu/s?h@host/x#y", "http://host/x"),
            ("u:hush@host:9100", "host:9100"),
            ("", ""),
        ] {
            assert_eq!(without_credentials(url), want);
        }
    }
}
