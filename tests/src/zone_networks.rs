//! Zones with their own network namespaces, joined by a bridge, between which a test can drop packets.
//!
//! A test that needs zones runs itself again with `unshare`, as root of a new user namespace. This needs no privileges
//! if the kernel permits unprivileged user namespaces, but it needs the programs `unshare`, `nsenter` and `ip`. Packets
//! are dropped by sending them to a hardware address that no interface has. So the sender sees no error, and each
//! direction can be cut separately.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Set for the second run of a test, which is inside the namespaces.
const INSIDE_VARIABLE: &str = "OURO_TESTS_INSIDE";
/// Set to `skip` to leave these tests out where namespaces are not permitted.
const NETNS_VARIABLE: &str = "OURO_TESTS_NETNS";
const NETWORK_PREFIX: &str = "10.77.0";
/// The address of the test itself.
const HUB_ADDRESS: &str = "10.77.0.254";
/// A hardware address that no interface has.
const UNUSED_MAC: &str = "02:00:00:00:00:66";

/// Runs `test` in new namespaces. `name` is the full name of the calling test, by which the test program is started
/// again. Panics where namespaces are not permitted, unless `OURO_TESTS_NETNS` is `skip`.
pub async fn run_in_namespaces(name: &str, test: impl Future<Output = ()>) {
    if std::env::var_os(INSIDE_VARIABLE).is_some() {
        return test.await;
    }
    if let Err(why) = check_namespaces() {
        assert!(
            std::env::var(NETNS_VARIABLE).is_ok_and(|value| value == "skip"),
            "{name} needs network namespaces, which cannot be created: {why}\n\
             Permit them (sysctl kernel.unprivileged_userns_clone=1, user.max_user_namespaces), or set {NETNS_VARIABLE}=skip to leave \
             this test out."
        );
        eprintln!("\nSKIPPED: {name}: network namespaces cannot be created ({why}), and {NETNS_VARIABLE}=skip");
        return;
    }
    let program = std::env::current_exe().expect("a test has a program");
    let words = [name, "--exact", "--nocapture", "--include-ignored"];
    let mut command = Command::new("unshare");
    command.args(UNSHARE_OPTIONS).arg(program).args(words).env(INSIDE_VARIABLE, "1");
    let output = tokio::task::spawn_blocking(move || command.output()).await.expect("it runs").expect("unshare starts");
    let out = String::from_utf8_lossy(&output.stdout);
    let err = String::from_utf8_lossy(&output.stderr);
    println!("{out}");
    assert!(output.status.success() && out.contains("1 passed"), "{name} failed inside its namespaces: {out}\n{err}");
}

const UNSHARE_OPTIONS: [&str; 3] = ["--user", "--map-root-user", "--net"];

fn check_namespaces() -> Result<(), String> {
    let script = "ip link add hub type bridge";
    let output = Command::new("unshare").args(UNSHARE_OPTIONS).args(["sh", "-c", script]).output();
    let output = output.map_err(|error| format!("unshare: {error}"))?;
    match output.status.success() && Command::new("nsenter").arg("--version").output().is_ok() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

/// Zones `a`, `b`, … on one network. The test itself is on the same network, outside all zones.
pub struct ZoneNetworks {
    zones: Vec<ZoneNetwork>,
}

struct ZoneNetwork {
    name: String,
    address: String,
    /// A process that keeps the namespace alive.
    holder: Child,
}

impl ZoneNetworks {
    pub fn new(count: usize) -> ZoneNetworks {
        run_ip(None, "link set lo up");
        run_ip(None, "link add hub type bridge");
        run_ip(None, &format!("addr add {HUB_ADDRESS}/24 dev hub"));
        run_ip(None, "link set hub up");
        let zones = (0..count).map(|n| ZoneNetwork::new(n, char::from(b'a' + n as u8).to_string()));
        ZoneNetworks { zones: zones.collect() }
    }

    fn index_of(&self, zone: &str) -> usize {
        self.zones.iter().position(|other| other.name == zone).expect("a zone")
    }

    pub fn address(&self, zone: &str) -> String {
        self.zones[self.index_of(zone)].address.clone()
    }

    /// Returns the command prefix that runs a program in a zone.
    pub fn enter_command(&self, zone: &str) -> Vec<String> {
        let namespace = self.zones[self.index_of(zone)].namespace();
        vec!["nsenter".to_owned(), format!("--net={}", namespace.display())]
    }

    /// Drops all packets from a zone to the others. The test itself still reaches all zones.
    pub fn drop_packets_from(&self, zone: &str) {
        let (from, others) = self.zone_and_others(zone);
        others.for_each(|to| drop_packets(from, to));
    }

    /// Drops all packets from the other zones to this one.
    pub fn drop_packets_to(&self, zone: &str) {
        let (to, others) = self.zone_and_others(zone);
        others.for_each(|from| drop_packets(from, to));
    }

    fn zone_and_others(&self, zone: &str) -> (&ZoneNetwork, impl Iterator<Item = &ZoneNetwork>) {
        (&self.zones[self.index_of(zone)], self.zones.iter().filter(move |other| other.name != zone))
    }

    /// Delivers all packets again.
    pub fn restore_packets(&self) {
        for zone in &self.zones {
            run_ip(Some(zone), "neigh flush dev eth0 nud permanent");
        }
    }
}

impl ZoneNetwork {
    fn new(n: usize, name: String) -> ZoneNetwork {
        // `cat` exits when its standard input is closed, which the kernel does however the test ends.
        let holder = Command::new("unshare").args(["--net", "cat"]).stdin(Stdio::piped()).stdout(Stdio::null()).spawn();
        let zone = ZoneNetwork {
            name,
            address: format!("{NETWORK_PREFIX}.{}", n + 1),
            holder: holder.expect("unshare starts"),
        };
        let own = std::fs::read_link("/proc/self/ns/net").expect("a namespace");
        let deadline = Instant::now() + Duration::from_secs(10);
        while std::fs::read_link(zone.namespace()).is_ok_and(|namespace| namespace == own) {
            assert!(Instant::now() < deadline, "no namespace for zone {}", zone.name);
            std::thread::sleep(Duration::from_millis(5));
        }
        let name = &zone.name;
        let pid = zone.holder.id();
        run_ip(None, &format!("link add zone-{name} type veth peer name eth0 netns {pid}"));
        run_ip(None, &format!("link set zone-{name} master hub up"));
        run_ip(Some(&zone), "link set lo up");
        run_ip(Some(&zone), &format!("addr add {}/24 dev eth0", zone.address));
        run_ip(Some(&zone), "link set eth0 up");
        zone
    }

    fn namespace(&self) -> PathBuf {
        PathBuf::from(format!("/proc/{}/ns/net", self.holder.id()))
    }
}

impl Drop for ZoneNetwork {
    fn drop(&mut self) {
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}

fn drop_packets(from: &ZoneNetwork, to: &ZoneNetwork) {
    run_ip(Some(from), &format!("neigh replace {} lladdr {UNUSED_MAC} nud permanent dev eth0", to.address));
}

/// Runs `ip` with these arguments, in a zone or outside all zones.
fn run_ip(zone: Option<&ZoneNetwork>, words: &str) {
    let mut command = match zone {
        None => Command::new("ip"),
        Some(zone) => {
            let mut command = Command::new("nsenter");
            command.arg(format!("--net={}", zone.namespace().display())).arg("ip");
            command
        }
    };
    let output = command.args(words.split(' ')).output().expect("ip starts");
    assert!(output.status.success(), "ip {words}: {}", String::from_utf8_lossy(&output.stderr));
}
