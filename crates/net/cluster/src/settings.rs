//! The settings of cluster membership: the section `cluster`.

use crate::error::MembershipError;
use crate::member;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterSettings {
    /// `cluster.name`: the name of the cluster. Members of clusters with different names reject each other.
    pub name: String,
    /// `cluster.member`: the unique name of this process in the cluster. If empty, the host name is used.
    pub member: String,
    /// `cluster.zone`: the failure domain of this process. Replicas of a shard are placed in different zones.
    pub zone: String,
    /// `cluster.listen`: the address and port on which this process listens for other members.
    pub listen: SocketAddr,
    /// `cluster.advertise`: the `host:port` at which other members reach this process. If empty, `listen` is used,
    /// which must then be a specific address.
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
            zone: "default".to_owned(),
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
    pub fn check(&self) -> Result<(), MembershipError> {
        check_setting("cluster.name", &self.name, member::NAME_LIMIT)?;
        check_setting("cluster.zone", &self.zone, member::ZONE_LIMIT)?;
        self.member_name()?;
        self.address()?;
        for seed in &self.seeds {
            with_key("cluster.seeds", member::check_address(seed))?;
        }
        self.gossip.check()
    }

    /// `member`, or the host name if that is empty.
    pub fn member_name(&self) -> Result<String, MembershipError> {
        let name = match self.member.is_empty() {
            false => self.member.clone(),
            true => host_name()?,
        };
        check_setting("cluster.member", &name, member::NAME_LIMIT)?;
        Ok(name)
    }

    /// `advertise`, or `listen` if that is empty.
    pub fn address(&self) -> Result<String, MembershipError> {
        if self.advertise.is_empty() && (self.listen.ip().is_unspecified() || self.listen.port() == 0) {
            let text = format!("is empty, and other members cannot connect to {} (cluster.listen)", self.listen);
            return Err(MembershipError::Settings { key: "cluster.advertise", text });
        }
        let address = if self.advertise.is_empty() { self.listen.to_string() } else { self.advertise.clone() };
        with_key("cluster.advertise", member::check_address(&address))?;
        Ok(address)
    }
}

impl GossipSettings {
    pub fn check(&self) -> Result<(), MembershipError> {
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
                return Err(MembershipError::Settings {
                    key,
                    text: format!("is {value:?}, it must be {least:?} to {most:?}"),
                });
            }
        }
        if self.probe_timeout * 2 >= self.probe_interval {
            let text = format!(
                "is {:?}, it must be less than half of {:?} (cluster.gossip.probe_interval)",
                self.probe_timeout, self.probe_interval
            );
            return Err(MembershipError::Settings { key: "cluster.gossip.probe_timeout", text });
        }
        if self.remember_down < self.suspicion * 10 {
            let text = format!(
                "is {:?}, it must be at least ten times {:?} (cluster.gossip.suspicion)",
                self.remember_down, self.suspicion
            );
            return Err(MembershipError::Settings { key: "cluster.gossip.remember_down", text });
        }
        Ok(())
    }
}

fn host_name() -> Result<String, MembershipError> {
    let host = rustix::system::uname();
    match host.nodename().to_str() {
        Ok(name) if !name.is_empty() && name != "localhost" => Ok(name.to_owned()),
        _ => {
            let text = "is empty, and this host has no name to use instead".to_owned();
            Err(MembershipError::Settings { key: "cluster.member", text })
        }
    }
}

fn check_setting(key: &'static str, value: &str, limit: usize) -> Result<(), MembershipError> {
    with_key(key, member::check_word("", value, limit))
}

/// Replaces the member's field in an error by the settings key.
fn with_key(key: &'static str, result: Result<(), MembershipError>) -> Result<(), MembershipError> {
    result.map_err(|error| match error {
        MembershipError::Member { value, text, .. } => {
            MembershipError::Settings { key, text: format!("{value:?} {text}") }
        }
        other => other,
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
            ("zone = \"\"", "cluster.zone: \"\" is empty"),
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
