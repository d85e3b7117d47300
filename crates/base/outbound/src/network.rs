//! Keeps the receivers of tenants from reaching the network in which Ouro runs.

use crate::error::OutboundError;
use ipnet::IpNet;
use std::net::{IpAddr, SocketAddr};

/// Not reachable from the internet, according to IANA's registries of special-purpose addresses. Of IPv6, these are
/// all but `2000::/3`, and the tunnels in it that embed IPv4 addresses.
const PRIVATE_NETWORKS: &str = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 \
    192.0.0.0/24 192.168.0.0/16 198.18.0.0/15 224.0.0.0/3 ::/3 4000::/2 8000::/1 2001::/32 2002::/16 \
    192.88.99.0/24 2001:2::/48";
/// Public by the registries, but clouds serve their own machines there: Azure's platform address, and the service
/// networks of IBM Cloud.
const PLATFORM_NETWORKS: &str = "168.63.129.16/32 161.26.0.0/16 166.8.0.0/14";

#[derive(Clone, Copy)]
pub enum AddressPolicy<'a> {
    Any,
    /// Public addresses, and these networks.
    PublicAnd(&'a [IpNet]),
}

impl AddressPolicy<'_> {
    /// Returns the allowed addresses of a host, at least one. Connect only to these: another lookup may differ.
    pub async fn resolve(self, host: &str, port: u16) -> Result<Vec<SocketAddr>, OutboundError> {
        let found = tokio::net::lookup_host((host.trim_matches(['[', ']']), port)).await;
        let found = found.map_err(|error| OutboundError::UnknownHost { host: host.to_owned(), error })?;
        let allowed: Vec<_> = found.filter(|address| self.allows(address.ip())).collect();
        if allowed.is_empty() { Err(OutboundError::PrivateAddress(host.to_owned())) } else { Ok(allowed) }
    }

    /// Checks a host that a proxy will connect to, at any of its addresses. A name that is not known here passes: in
    /// many networks only the proxy can resolve public names.
    pub(crate) async fn check_proxied(self, host: &str) -> Result<(), OutboundError> {
        if matches!(self, AddressPolicy::Any) {
            return Ok(());
        }
        let found = tokio::net::lookup_host((host.trim_matches(['[', ']']), 0)).await;
        if found.into_iter().flatten().all(|address| self.allows(address.ip())) {
            return Ok(());
        }
        Err(OutboundError::PrivateAddress(host.to_owned()))
    }

    fn allows(self, address: IpAddr) -> bool {
        let AddressPolicy::PublicAnd(allowed) = self else { return true };
        let address = address.to_canonical();
        let mut private = closed_networks().flat_map(str::parse::<IpNet>);
        allowed.iter().any(|network| network.contains(&address)) || !private.any(|network| network.contains(&address))
    }
}

fn closed_networks() -> impl Iterator<Item = &'static str> {
    PRIVATE_NETWORKS.split(' ').chain(PLATFORM_NETWORKS.split(' '))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_reach_only_public_and_allowed_addresses() {
        assert!(closed_networks().all(|network| network.parse::<IpNet>().is_ok()));
        let allowed = ["10.1.0.0/16".parse().expect("a network")];
        for (addresses, want) in [
            ("203.0.113.7 2001:db8::1 10.1.2.3 168.63.129.17 ::ffff:203.0.113.7", true),
            ("168.63.129.16 ::ffff:168.63.129.16 64:ff9b::a83f:8110 2002:a83f:8110::", false),
            ("161.26.0.10 166.9.0.1 100.100.100.200 192.0.0.192 fd00:ec2::254 192.88.99.1 2001:2::1", false),
            (
                "0.0.0.0 127.0.0.2 10.2.0.1 169.254.1.1 172.31.0.1 100.64.0.1 :: ::1 fd00::1 fe80::1 64:ff9b::a00:1",
                false,
            ),
        ] {
            for address in addresses.split(' ') {
                assert_eq!(
                    AddressPolicy::PublicAnd(&allowed).allows(address.parse().expect(address)),
                    want,
                    "{address}"
                );
            }
        }
    }
}
