//! The states of systemd's units. org.freedesktop.systemd1(5) describes the calls, which any user may make.

use crate::host_metrics::dbus::{BusConnection, BusValue, MessageReader, MethodCall};
use crate::host_metrics::host_files::HostFiles;
use crate::host_metrics::sample_set::SampleSet;
use agent_core::config::ConfigValue;
use model::GoRegex;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// For all calls of a round.
const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_UNITS: usize = 5000;
/// Exists if systemd runs the host; see sd_booted(3).
const BOOTED_FOLDER: &str = "/run/systemd/system";
/// The second is only for root. It serves hosts without a bus, and containers that AppArmor keeps from it.
const DEFAULT_SOCKETS: [&str; 2] = ["/run/dbus/system_bus_socket", "/run/systemd/private"];
/// The default of node exporter's flag.
const EXCLUDED_UNITS: &str = r".+\.(automount|device|mount|scope|slice)";
const STATES: [&str; 5] = ["activating", "active", "deactivating", "failed", "inactive"];
const SERVICE: &str = "org.freedesktop.systemd1";
const MANAGER_PATH: &str = "/org/freedesktop/systemd1";
const LIST_UNITS: MethodCall<'static> = MethodCall {
    destination: SERVICE,
    path: MANAGER_PATH,
    interface: "org.freedesktop.systemd1.Manager",
    member: "ListUnits",
    arguments: &[],
};
/// A unit's interface and property, the metric, and the divisor of the value.
const UNIT_NUMBERS: [(&str, &str, &str, f64); 5] = [
    ("Service", "NRestarts", "node_systemd_service_restart_total", 1.0),
    ("Socket", "NAccepted", "node_systemd_socket_accepted_connections_total", 1.0),
    ("Socket", "NConnections", "node_systemd_socket_current_connections", 1.0),
    ("Socket", "NRefused", "node_systemd_socket_refused_connections_total", 1.0),
    ("Timer", "LastTriggerUSec", "node_systemd_timer_last_trigger_seconds", 1e6),
];

#[derive(Debug, Clone)]
pub struct SystemdCollector {
    /// As the agent sees it, not below the host's root.
    socket: Option<PathBuf>,
    include: GoRegex,
    exclude: GoRegex,
}

struct ListedUnit {
    name: String,
    is_loaded: bool,
    state: String,
    path: String,
}

impl SystemdCollector {
    /// Reads the section `systemd`.
    pub fn read(section: &ConfigValue<'_>) -> SystemdCollector {
        let pattern = |key, default| {
            let written = section.get(key).convert(GoRegex::anchored);
            written.unwrap_or_else(|| GoRegex::anchored(default).expect("the default is valid"))
        };
        SystemdCollector {
            socket: section.get("socket").path(),
            include: pattern("unit_include", ".+"),
            exclude: pattern("unit_exclude", EXCLUDED_UNITS),
        }
    }

    pub fn has_systemd(&self, files: &HostFiles) -> bool {
        self.socket.is_some() || files.path(BOOTED_FOLDER).exists()
    }

    pub fn collect(&self, files: &HostFiles, out: &mut SampleSet) -> io::Result<()> {
        let [system_bus, private] = DEFAULT_SOCKETS.map(|socket| files.path(socket));
        let (mut bus, mut units) = match &self.socket {
            Some(socket) => list_units(socket),
            None => list_units(&system_bus).or_else(|error| list_units(&private).map_err(|_| error)),
        }?;
        add_summary(&mut bus, &units, out)?;

        units.retain(|unit| unit.is_loaded && self.include.is_match(&unit.name) && !self.exclude.is_match(&unit.name));
        // Alerts need the failed units, also if a limit ends the round.
        units.sort_by(|a, b| (a.state != "failed", &a.name).cmp(&(b.state != "failed", &b.name)));
        units.iter().take(MAX_UNITS).try_for_each(|unit| add_unit(&mut bus, unit, out))?;
        if units.len() > MAX_UNITS {
            return Err(io::Error::other(format!("{} units match; the limit is {MAX_UNITS}", units.len())));
        }
        Ok(())
    }
}

fn list_units(socket: &Path) -> io::Result<(BusConnection, Vec<ListedUnit>)> {
    let describe = |why: String| io::Error::other(format!("{}: {why}", socket.display()));
    let mut bus = BusConnection::open(socket, TIMEOUT).map_err(|error| describe(error.to_string()))?;
    let mut reply = bus.call(&LIST_UNITS).map_err(|error| describe(error.to_string()))?;
    if !reply.is_success() {
        return Err(describe(reply.text().unwrap_or_default()));
    }
    Ok((bus, reply.structs(read_unit).ok_or_else(|| describe("invalid list of units".into()))?))
}

/// The signature is `(ssssssouso)`. The last three describe a pending job.
fn read_unit(reply: &mut MessageReader) -> Option<ListedUnit> {
    let [name, _description, load_state, state, _substate, _followed, path] = std::array::from_fn(|_| reply.text());
    reply.number(4)?;
    reply.text()?;
    reply.text()?;
    Some(ListedUnit { name: name?, is_loaded: load_state? == "loaded", state: state?, path: path? })
}

fn add_summary(bus: &mut BusConnection, units: &[ListedUnit], out: &mut SampleSet) -> io::Result<()> {
    let mut counts: BTreeMap<&str, f64> = STATES.into_iter().map(|state| (state, 0.0)).collect();
    units.iter().for_each(|unit| *counts.entry(unit.state.as_str()).or_default() += 1.0);
    counts.into_iter().for_each(|(state, count)| out.add("node_systemd_units", &[("state", state)], count));

    let state = read_text(bus, MANAGER_PATH, "Manager", "SystemState")?;
    out.add("node_systemd_system_running", &[], f64::from(state == "running"));

    // `v252.39-1~deb12u1` has the value 252.39.
    let version = read_text(bus, MANAGER_PATH, "Manager", "Version")?;
    let digits = version.split(|c: char| !c.is_ascii_digit() && c != '.').find(|part| !part.is_empty());
    let number: Vec<&str> = digits.unwrap_or("0").split('.').take(2).collect();
    out.add_text("node_systemd_version", &[("version", &version)], &number.join("."));
    Ok(())
}

fn add_unit(bus: &mut BusConnection, unit: &ListedUnit, out: &mut SampleSet) -> io::Result<()> {
    let ListedUnit { name, path, .. } = unit;
    let has_interface =
        |interface: &str| name.rsplit('.').next().is_some_and(|kind| kind.eq_ignore_ascii_case(interface));
    let unit_type = match ["Service", "Mount"].into_iter().find(|interface| has_interface(interface)) {
        Some(interface) => read_text(bus, path, interface, "Type")?,
        None => String::new(),
    };
    for state in STATES {
        let labels = [("name", name.as_str()), ("state", state), ("type", &unit_type)];
        out.add("node_systemd_unit_state", &labels, f64::from(unit.state == state));
    }

    for (interface, property, metric, divisor) in UNIT_NUMBERS {
        if has_interface(interface)
            && let Some(BusValue::Number(number)) = read_property(bus, path, interface, property)?
        {
            out.add(metric, &[("name", name)], number as f64 / divisor);
        }
    }
    Ok(())
}

/// Returns `None` if the unit is gone, or this version of systemd lacks the property.
fn read_property(bus: &mut BusConnection, path: &str, interface: &str, name: &str) -> io::Result<Option<BusValue>> {
    let mut reply = bus.call(&MethodCall {
        destination: SERVICE,
        path,
        interface: "org.freedesktop.DBus.Properties",
        member: "Get",
        arguments: &[&format!("{SERVICE}.{interface}"), name],
    })?;
    Ok(if reply.is_success() { reply.variant() } else { None })
}

fn read_text(bus: &mut BusConnection, path: &str, interface: &str, name: &str) -> io::Result<String> {
    match read_property(bus, path, interface, name)? {
        Some(BusValue::Text(text)) => Ok(text),
        _ => Ok(String::new()),
    }
}
