//! The settings of cluster membership: the section `cluster`.

use crate::error::MembershipError;
use crate::member;
use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

const DEFAULT_ZONE: &str = "default";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterSettings {
    /// `cluster.name`: the name of the cluster. Members of clusters with different names reject each other.
    pub name: String,
    /// `cluster.member`: the unique name of this process in the cluster. If empty, the host name is used.
    pub member: String,
    /// `cluster.zone`: the failure domain of this process. Replicas of a shard are placed in different zones. A word
    /// of up to 31 characters, or an IP address. If empty, `default` is used, with a warning.
    pub zone: String,
    /// `cluster.listen`: the address and port on which this process listens for other members. `[::]:4100` accepts
    /// IPv6 and IPv4.
    pub listen: SocketAddr,
    /// `cluster.advertise`: the `host:port` at which other members reach this process, or an IP address alone, which
    /// gets the port of `listen`. If empty, `listen` is used, which must then be a specific address.
    pub advertise: String,
    /// `cluster.seeds`: `host:port` of some members through which this process joins the cluster. Host names are
    /// resolved again at each attempt, and may have many addresses.
    pub seeds: Vec<String>,
    /// `cluster.gossip`: timing of the gossip protocol.
    pub gossip: GossipSettings,
}

/// Use the same values for all members of a cluster. Otherwise their views of the cluster differ for longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GossipSettings {
    /// `cluster.gossip.probe_interval`: how often a member probes another one.
    #[serde(with = "settings::duration")]
    pub probe_interval: Duration,
    /// `cluster.gossip.probe_timeout`: how long to wait for the answer before other members are asked to probe too.
    /// Must be less than half of `probe_interval`.
    #[serde(with = "settings::duration")]
    pub probe_timeout: Duration,
    /// `cluster.gossip.suspicion`: how long a member that does not answer may take to respond before it is considered
    /// lost. Raise it if busy members are declared lost.
    #[serde(with = "settings::duration")]
    pub suspicion: Duration,
    /// `cluster.gossip.spread`: how often new updates are sent to three other members.
    #[serde(with = "settings::duration")]
    pub spread: Duration,
    /// `cluster.gossip.compare`: how often a member compares its complete list with another member. After a difference
    /// it compares every `probe_interval`.
    #[serde(with = "settings::duration")]
    pub compare: Duration,
    /// `cluster.gossip.remember_down`: how long a lost member is remembered, so that outdated updates cannot restore
    /// it.
    #[serde(with = "settings::duration")]
    pub remember_down: Duration,
    /// `cluster.gossip.announce`: how often a member without any peers contacts the seeds. Other members contact
    /// unknown seeds ten times less often.
    #[serde(with = "settings::duration")]
    pub announce: Duration,
}

impl Default for ClusterSettings {
    fn default() -> ClusterSettings {
        ClusterSettings {
            name: "ouro".to_owned(),
            member: String::new(),
            zone: DEFAULT_ZONE.to_owned(),
            listen: SocketAddr::from(([0, 0, 0, 0], 4100)),
            advertise: String::new(),
            seeds: Vec::new(),
            gossip: GossipSettings::default(),
        }
    }
}

impl Default for GossipSettings {
    fn default() -> GossipSettings {
        GossipSettings {
            probe_interval: Duration::from_secs(1),
            probe_timeout: Duration::from_millis(400),
            suspicion: Duration::from_secs(3),
            spread: Duration::from_millis(200),
            compare: Duration::from_secs(10),
            remember_down: Duration::from_secs(300),
            announce: Duration::from_secs(3),
        }
    }
}

impl ClusterSettings {
    /// Validates the settings. An error names the key and the valid values.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        check_setting("cluster.name", &self.name, member::NAME_LIMIT)?;
        check_setting("cluster.zone", &self.zone_name(), member::ZONE_LIMIT)?;
        self.member_name()?;
        self.address()?;
        for seed in &self.seeds {
            with_key("cluster.seeds", member::check_address(seed))?;
        }
        self.gossip.check()
    }

    /// `member`, or the host name if that is empty.
    pub fn member_name(&self) -> Result<String, InvalidSetting> {
        let name = match self.member.is_empty() {
            false => self.member.clone(),
            true => host_name()?,
        };
        check_setting("cluster.member", &name, member::NAME_LIMIT)?;
        Ok(name)
    }

    /// `zone` as the word that members exchange.
    pub fn zone_name(&self) -> String {
        match self.zone.parse::<IpAddr>() {
            Ok(address) => zone_of_address(address),
            Err(_) if self.zone.is_empty() => DEFAULT_ZONE.to_owned(),
            Err(_) => self.zone.clone(),
        }
    }

    /// Describes settings that are valid, but probably not meant.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.zone.is_empty() {
            warnings.push(format!(
                "cluster.zone is empty, so this member is in the zone {DEFAULT_ZONE:?}, and replicas may share a failure \
                 domain; set it to the zone of this machine. In the Helm chart, `ingester.zoneFrom: label` needs \
                 Kubernetes 1.35 and nodes with that label; otherwise set ingester.zones, or `ingester.zoneFrom: node`"
            ));
        }
        let advertised = self.address().ok().and_then(|address| address.parse::<SocketAddr>().ok());
        if self.listen.is_ipv4() && advertised.is_some_and(|address| address.ip().to_canonical().is_ipv6()) {
            warnings.push(format!(
                "cluster.advertise is an IPv6 address, but {} accepts only IPv4; set cluster.listen to \"[::]:{}\"",
                self.listen,
                self.listen.port()
            ));
        }
        warnings
    }

    /// The `host:port` of this member: `advertise`, or `listen` if that is empty.
    pub fn address(&self) -> Result<String, InvalidSetting> {
        if self.advertise.is_empty() && (self.listen.ip().is_unspecified() || self.listen.port() == 0) {
            let text = format!("is empty, and other members cannot connect to {} (cluster.listen)", self.listen);
            return Err(InvalidSetting::because("cluster.advertise", text));
        }
        let address = match self.advertise.trim_matches(['[', ']']).parse::<IpAddr>() {
            Ok(ip) if ip.is_unspecified() => {
                let text = format!("is {ip}, to which other members cannot connect");
                return Err(InvalidSetting::because("cluster.advertise", text));
            }
            Ok(ip) => SocketAddr::new(ip.to_canonical(), self.listen.port()).to_string(),
            Err(_) if self.advertise.is_empty() => self.listen.to_string(),
            Err(_) => self.advertise.clone(),
        };
        with_key("cluster.advertise", member::check_address(&address))?;
        Ok(address)
    }
}

/// Members refuse a zone with colons or above the limit, so an IPv6 address is written with `-`, and loses leading groups
/// until it fits. At least the last 96 bits remain, which include the subnet.
fn zone_of_address(address: IpAddr) -> String {
    let text = address.to_canonical().to_string().replace(':', "-");
    let mut zone = text.trim_start_matches('-');
    while zone.len() > member::ZONE_LIMIT
        && let Some((_, rest)) = zone.split_once('-')
    {
        zone = rest.trim_start_matches('-');
    }
    zone.to_owned()
}

impl GossipSettings {
    pub fn check(&self) -> Result<(), InvalidSetting> {
        let bounds = [
            ("cluster.gossip.probe_interval", self.probe_interval, 100, 60_000),
            ("cluster.gossip.probe_timeout", self.probe_timeout, 20, 30_000),
            ("cluster.gossip.suspicion", self.suspicion, 100, 600_000),
            ("cluster.gossip.spread", self.spread, 20, 10_000),
            ("cluster.gossip.compare", self.compare, 1_000, 600_000),
            ("cluster.gossip.remember_down", self.remember_down, 10_000, 86_400_000),
            ("cluster.gossip.announce", self.announce, 100, 600_000),
        ];
        for (key, value, least, most) in bounds {
            let least = Duration::from_millis(least);
            let most = Duration::from_millis(most);
            if !(least..=most).contains(&value) {
                return Err(InvalidSetting::because(key, format!("is {value:?}, it must be {least:?} to {most:?}")));
            }
        }
        if self.probe_timeout * 2 >= self.probe_interval {
            let text = format!(
                "is {:?}, it must be less than half of {:?} (cluster.gossip.probe_interval)",
                self.probe_timeout, self.probe_interval
            );
            return Err(InvalidSetting::because("cluster.gossip.probe_timeout", text));
        }
        if self.remember_down < self.suspicion * 10 {
            let text = format!(
                "is {:?}, it must be at least ten times {:?} (cluster.gossip.suspicion)",
                self.remember_down, self.suspicion
            );
            return Err(InvalidSetting::because("cluster.gossip.remember_down", text));
        }
        Ok(())
    }
}

fn host_name() -> Result<String, InvalidSetting> {
    let host = rustix::system::uname();
    match host.nodename().to_str() {
        Ok(name) if !name.is_empty() && name != "localhost" => Ok(name.to_owned()),
        _ => {
            let text = "is empty, and this host has no name to use instead".to_owned();
            Err(InvalidSetting::because("cluster.member", text))
        }
    }
}

fn check_setting(key: &'static str, value: &str, limit: usize) -> Result<(), InvalidSetting> {
    with_key(key, member::check_word("", value, limit))
}

/// Replaces the member's field in an error by the settings key.
fn with_key(key: &'static str, result: Result<(), MembershipError>) -> Result<(), InvalidSetting> {
    result.map_err(|error| match error {
        MembershipError::Member { value, text, .. } => InvalidSetting::because(key, format!("{value:?} {text}")),
        other => InvalidSetting::because(key, other),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: &str) {
        let settings: ClusterSettings = toml::from_str(text).expect(text);
        match settings.check() {
            Ok(()) => assert_eq!(expected, "", "{text}"),
            Err(error) => assert_eq!(error.to_string(), expected, "{text}"),
        }
    }

    #[test]
    fn errors_name_the_key() {
        check("advertise = \"a:1\"", "");
        check("listen = \"10.0.0.1:4100\"\nseeds = [\"ouro-members:4100\"]", "");
        check("", "cluster.advertise: is empty, and other members cannot connect to 0.0.0.0:4100 (cluster.listen)");
        let base = "advertise = \"a:1\"\n";
        for (text, expected) in [
            ("name = \"\"", "cluster.name: \"\" is empty"),
            ("name = \"a b\"", "cluster.name: \"a b\" may hold letters, digits, '-', '_' and '.' only"),
            ("member = \"-\"", "cluster.member: \"-\" must begin with a letter or a digit"),
            ("zone = \"a:b\"", "cluster.zone: \"a:b\" may hold letters, digits, '-', '_' and '.' only"),
            ("seeds = [\"a\"]", "cluster.seeds: \"a\" is not host:port, for instance 10.0.0.1:4100"),
            ("gossip.spread = \"0s\"", "cluster.gossip.spread: is 0ns, it must be 20ms to 10s"),
            (
                "gossip.probe_timeout = \"600ms\"",
                "cluster.gossip.probe_timeout: is 600ms, it must be less than half of 1s (cluster.gossip.probe_interval)",
            ),
            (
                "gossip.suspicion = \"40s\"",
                "cluster.gossip.remember_down: is 300s, it must be at least ten times 40s (cluster.gossip.suspicion)",
            ),
        ] {
            check(&format!("{base}{text}"), expected);
        }
    }

    fn advertising(address: &str) -> ClusterSettings {
        ClusterSettings { advertise: address.to_owned(), ..ClusterSettings::default() }
    }

    #[test]
    fn an_ip_address_gets_the_port_of_listen() {
        for (advertise, expected) in [
            ("10.0.0.1", "10.0.0.1:4100"),
            ("::ffff:10.0.0.1", "10.0.0.1:4100"),
            ("FD00:0::7", "[fd00::7]:4100"),
            ("fd00::7:4100", "[fd00::7:4100]:4100"),
            ("[fd00::7]", "[fd00::7]:4100"),
            ("[fd00::7]:9", "[fd00::7]:9"),
            ("host:9", "host:9"),
            ("host", "cluster.advertise: \"host\" is not host:port, for instance 10.0.0.1:4100"),
            ("::", "cluster.advertise: is ::, to which other members cannot connect"),
        ] {
            assert_eq!(advertising(advertise).address().unwrap_or_else(|error| error.to_string()), expected);
        }
    }

    #[test]
    fn addresses_and_nothing_are_valid_zones() {
        for (zone, expected) in [
            ("", "default"),
            ("eu-1a", "eu-1a"),
            ("10.0.0.1", "10.0.0.1"),
            ("::1", "1"),
            ("fd00:10::2", "fd00-10--2"),
            ("2001:db8:aaaa:bbbb:cccc:dddd:eeee:ffff", "aaaa-bbbb-cccc-dddd-eeee-ffff"),
            ("2001::bbbb:cccc:dddd:eeee:ffff", "2001--bbbb-cccc-dddd-eeee-ffff"),
        ] {
            let settings = ClusterSettings { zone: zone.to_owned(), member: "m".to_owned(), ..advertising("a:1") };
            assert_eq!(settings.check(), Ok(()), "{zone}");
            assert_eq!(settings.zone_name(), expected);
            assert_eq!(settings.warnings().concat().contains("cluster.zone is empty"), zone.is_empty());
        }
    }

    #[test]
    fn an_ipv6_address_needs_a_port_that_accepts_it() {
        let mut settings = advertising("fd00::7");
        assert!(settings.warnings().concat().ends_with("set cluster.listen to \"[::]:4100\""));
        settings.listen = "[::]:4100".parse().expect("an address");
        assert_eq!(settings.warnings(), [""; 0]);
    }

    #[test]
    fn the_host_gives_a_name_and_listen_an_address() {
        let listen = SocketAddr::from(([10, 0, 0, 1], 4100));
        let settings = ClusterSettings { listen, ..ClusterSettings::default() };
        assert_eq!(settings.address().as_deref(), Ok("10.0.0.1:4100"));
        // `localhost` is not accepted as a name.
        match settings.member_name() {
            Ok(name) => assert!(!name.is_empty()),
            Err(error) => assert!(error.to_string().starts_with("cluster.member: "), "{error}"),
        }
    }
}
