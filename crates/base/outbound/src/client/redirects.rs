//! Decides which redirects are safe to follow.

use super::prepared::PreparedRequest;
use reqwest::header::LOCATION;
use reqwest::{Response, StatusCode};
use url::Url;

pub fn redirect_target(url: &Url, response: &Response) -> Option<Url> {
    let location = response.headers().get(LOCATION).filter(|_| response.status().is_redirection())?;
    url.join(str::from_utf8(location.as_bytes()).ok()?).ok()
}

/// Returns why a request that delivers something must not follow a redirect.
pub fn find_obstacle(request: &PreparedRequest, status: StatusCode, target: &Url) -> Option<&'static str> {
    if !matches!(status, StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT) {
        // The others ask for a GET, which would succeed and deliver nothing.
        Some("it would drop the body; configure the final URL")
    } else if is_downgrade(&request.url, target) {
        Some("it does not lead to https")
    } else if request.has_secret_content && !is_same_server(&request.url, target) {
        Some("it would take credentials to another server")
    } else {
        None
    }
}

/// Includes the step from http to https on the default ports.
pub fn is_same_server(url: &Url, target: &Url) -> bool {
    url.host() == target.host() && url.port() == target.port() && !is_downgrade(url, target)
}

fn is_downgrade(url: &Url, target: &Url) -> bool {
    target.scheme() != "https" && target.scheme() != url.scheme()
}
