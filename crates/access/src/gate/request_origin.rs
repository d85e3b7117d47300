//! The client and the route of a request.

use crate::gate::failures::client_address;
use axum::extract::MatchedPath;
use http::request::Parts;
use http_server::ClientConnection;
use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr};

pub(crate) fn find_client_address(request: &Parts, trusted_proxies: &[IpNet]) -> IpAddr {
    let peer =
        request.extensions.get::<ClientConnection>().map_or(Ipv4Addr::UNSPECIFIED.into(), |client| client.address);
    client_address(peer, &request.headers, trusted_proxies)
}

pub(crate) fn matched_route(request: &Parts) -> &str {
    request.extensions.get::<MatchedPath>().map_or("", MatchedPath::as_str)
}
