//! The labels and metadata of the built-in job.

use super::fields::JournaldEntry;
use std::borrow::Cow;
use std::collections::HashSet;

/// Any local user can choose the name of a program, so further names share one stream.
const MAX_NAMES: usize = 1000;
const MAX_NAME_BYTES: usize = 128;
const OTHER_NAME: &str = "other";
/// The instance of a template with this many digits is taken for a serial number or an address.
const MIN_DIGITS_OF_SERIAL: usize = 4;
/// The priorities 0 to 7, under the names that Ouro's level detection knows.
const LEVELS: [&str; 8] = ["critical", "critical", "critical", "error", "warn", "info", "info", "debug"];

#[derive(Default)]
pub struct HostLabels {
    names: HashSet<Box<str>>,
}

impl HostLabels {
    /// Returns `host`, `unit` and `service_name`. Some may be empty.
    pub fn labels_of<'e>(&mut self, entry: &'e JournaldEntry) -> [(&'static str, Cow<'e, str>); 3] {
        let unit = without_serial(unit_of(entry));
        let service_name = service_of(entry, &unit).to_owned();
        let host = entry.get("_HOSTNAME").unwrap_or_default();
        [("host", host.into()), ("unit", self.admit(unit)), ("service_name", self.admit(service_name.into()))]
    }

    fn admit<'e>(&mut self, name: Cow<'e, str>) -> Cow<'e, str> {
        if !name.is_empty() && !self.names.contains(&*name) {
            if self.names.len() == MAX_NAMES || name.len() > MAX_NAME_BYTES {
                return OTHER_NAME.into();
            }
            self.names.insert(name.as_ref().into());
        }
        name
    }
}

/// Returns what would make too many streams as labels.
pub fn metadata_of(entry: &JournaldEntry) -> Vec<(&'static str, &str)> {
    let unit = Some(unit_of(entry)).filter(|unit| without_serial(unit) != *unit);
    let metadata = [
        ("level", level_of(entry)),
        ("pid", entry.get("_PID")),
        ("syslog_identifier", entry.get("SYSLOG_IDENTIFIER")),
        ("systemd_unit", unit),
    ];
    let is_usable = |value: &&str| (1..=2 * MAX_NAME_BYTES).contains(&value.len());
    metadata.into_iter().filter_map(|(name, value)| Some((name, value.filter(is_usable)?))).collect()
}

/// All output of a service has priority 6 by default. Without a level here, Ouro finds the level in the text.
fn level_of(entry: &JournaldEntry) -> Option<&'static str> {
    let priority: usize = entry.get("PRIORITY")?.parse().ok()?;
    let is_default = priority == 6 && (entry.get("_TRANSPORT") == Some("stdout"));
    LEVELS.get(priority).copied().filter(|_| !is_default)
}

/// What systemd says about a service belongs to that service, as in `journalctl -u`.
fn unit_of(entry: &JournaldEntry) -> &str {
    let subject = entry.get("UNIT").filter(|unit| entry.get("_PID") == Some("1") && unit.ends_with(".service"));
    subject.or_else(|| entry.get("_SYSTEMD_UNIT")).unwrap_or_default()
}

/// Shortens the names of units that exist once for each connection, session or container.
fn without_serial(unit: &str) -> Cow<'_, str> {
    let Some((stem, kind)) = unit.rsplit_once('.') else { return unit.into() };
    if let Some((template, instance)) = stem.split_once('@') {
        let is_serial = instance.bytes().filter(u8::is_ascii_digit).count() >= MIN_DIGITS_OF_SERIAL;
        return if is_serial { format!("{template}@.{kind}").into() } else { unit.into() };
    }
    if kind != "scope" && !stem.starts_with("run-") {
        return unit.into();
    }
    let words: Vec<&str> = stem.split('-').take_while(|word| !word.contains(|c: char| c.is_ascii_digit())).collect();
    format!("{}.{kind}", words.join("-")).into()
}

fn service_of<'e>(entry: &'e JournaldEntry, unit: &'e str) -> &'e str {
    let service = unit.strip_suffix(".service").and_then(|stem| stem.split('@').next());
    // These two run any program.
    let service = service.filter(|name| !matches!(*name, "user" | "run"));
    let names = [entry.get("CONTAINER_NAME"), service, entry.get("SYSLOG_IDENTIFIER"), entry.get("_COMM")];
    names.into_iter().flatten().find(|name| !name.is_empty()).unwrap_or("journal")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(fields: &str) -> JournaldEntry {
        JournaldEntry { time: 0, fields: fields.split(' ').map(Into::into).collect() }
    }

    #[test]
    fn units_and_services_have_few_values() {
        for (fields, expected) in [
            ("_SYSTEMD_UNIT=nginx.service SYSLOG_IDENTIFIER=x", ["nginx.service", "nginx"]),
            ("_SYSTEMD_UNIT=postgresql@15-main.service", ["postgresql@15-main.service", "postgresql"]),
            ("_SYSTEMD_UNIT=sshd@3-10.0.0.1:22.service", ["sshd@.service", "sshd"]),
            ("_SYSTEMD_UNIT=session-12.scope SYSLOG_IDENTIFIER=sudo", ["session.scope", "sudo"]),
            ("_SYSTEMD_UNIT=run-r5f3.service _COMM=backup", ["run.service", "backup"]),
            ("_SYSTEMD_UNIT=init.scope _PID=1 UNIT=nginx.service", ["nginx.service", "nginx"]),
            ("_SYSTEMD_UNIT=cron.service _PID=7 UNIT=nginx.service", ["cron.service", "cron"]),
            ("_SYSTEMD_UNIT=docker.service CONTAINER_NAME=web", ["docker.service", "web"]),
            ("SYSLOG_IDENTIFIER=kernel", ["", "kernel"]),
            ("MESSAGE=x", ["", "journal"]),
        ] {
            let entry = entry(fields);
            let [_, (_, unit), (_, service)] = HostLabels::default().labels_of(&entry);
            assert_eq!([unit, service], expected, "{fields}");
        }
    }

    #[test]
    fn names_are_limited() {
        let mut labels = HostLabels::default();
        let mut service = |number| labels.labels_of(&entry(&format!("_COMM=p{number}")))[2].1.to_string();
        assert_eq!((0..2 * MAX_NAMES).map(&mut service).collect::<HashSet<_>>().len(), MAX_NAMES + 1);
        assert_eq!([service(0), service(MAX_NAMES)], ["p0", "other"]);
    }

    #[test]
    fn the_default_priority_of_a_service_is_no_level() {
        let level = |fields| level_of(&entry(fields));
        assert_eq!(level("PRIORITY=6 _TRANSPORT=stdout"), None);
        assert_eq!(level("PRIORITY=3 _TRANSPORT=stdout"), Some("error"));
        assert_eq!(level("PRIORITY=6 _TRANSPORT=syslog"), Some("info"));
        assert_eq!(level("PRIORITY=8"), None);
    }
}
