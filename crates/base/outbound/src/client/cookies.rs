//! The cookies that the redirects of one request have set.

use crate::config::header_value;
use crate::error::OutboundError;
use cookie_store::CookieStore;
use reqwest::header::{COOKIE, HeaderMap, SET_COOKIE};
use url::Url;

/// RFC 6265 asks a browser to keep cookies of this size, and this many for a domain.
const MAX_COOKIE_BYTES: usize = 4096;
const MAX_COOKIES_PER_RESPONSE: usize = 50;

#[derive(Clone, Default)]
pub struct RedirectCookies(CookieStore);

impl RedirectCookies {
    pub fn read_response(&mut self, url: &Url, headers: &HeaderMap) {
        for header in headers.get_all(SET_COOKIE).iter().take(MAX_COOKIES_PER_RESPONSE) {
            if let Ok(text) = header.to_str()
                && text.len() <= MAX_COOKIE_BYTES
            {
                // Browsers also ignore a cookie that is malformed, or is for another domain.
                let _ = self.0.parse(text, url);
            }
        }
    }

    /// Configured cookies stay. HTTP/1 allows only one `Cookie` header.
    pub fn add_to_request(&self, url: &Url, headers: &mut HeaderMap) -> Result<(), OutboundError> {
        let received = Vec::from_iter(self.0.get_request_values(url).map(|(name, value)| format!("{name}={value}")));
        if received.is_empty() {
            return Ok(());
        }

        let configured = headers.get_all(COOKIE).iter().flat_map(|header| header.to_str());
        let all = Vec::from_iter(configured.map(str::to_owned).chain(received));
        headers.insert(COOKIE, header_value(&COOKIE, &all.join("; "))?);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_goes_only_where_a_browser_would_send_it() {
        let long = format!("a={}", "1".repeat(MAX_COOKIE_BYTES));
        for (cookie, target, expected) in [
            ("a=1", "https://www.example.org/next", "own=0; a=1"),
            ("a=1", "https://login.example.org/", "own=0"),
            ("a=1; Domain=example.org", "https://login.example.org/", "own=0; a=1"),
            ("a=1; Domain=example.com", "https://example.com/", "own=0"),
            ("a=1; Secure", "http://www.example.org/", "own=0"),
            ("a=1; Max-Age=0", "https://www.example.org/", "own=0"),
            ("malformed", "https://www.example.org/", "own=0"),
            (&long, "https://www.example.org/", "own=0"),
        ] {
            let mut cookies = RedirectCookies::default();
            let response = HeaderMap::from_iter([(SET_COOKIE, cookie.parse().unwrap())]);
            cookies.read_response(&"https://www.example.org/".parse().unwrap(), &response);

            let mut request = HeaderMap::from_iter([(COOKIE, "own=0".parse().unwrap())]);
            cookies.add_to_request(&target.parse().unwrap(), &mut request).unwrap();
            assert_eq!(request[COOKIE], expected, "{cookie:.30} to {target}");
        }
    }
}
