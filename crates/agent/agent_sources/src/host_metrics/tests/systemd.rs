//! Reads units from a socket that plays back replies.

use super::{collect_with_error, open_host};
use crate::host_metrics::dbus::BusConnection;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixListener;
use std::time::Duration;

const GREETING: &[u8] = b"DATA\r\nOK 0\r\n";

fn with_texts(start: &[u8], texts: &[&str]) -> Vec<u8> {
    let mut bytes = start.to_vec();
    for text in texts {
        bytes.resize(bytes.len().next_multiple_of(4), 0);
        bytes.extend((text.len() as u32).to_le_bytes().into_iter().chain(text.bytes()).chain([0]));
    }
    bytes
}

/// The replies of a host with one failed service.
fn replies() -> Vec<u8> {
    let unit = with_texts(&[], &["a.service", "A", "loaded", "failed", "failed", "", "/a1"]);
    let unit = with_texts(&[unit, vec![0; 4]].concat(), &["", "/"]);
    let list = [(unit.len() as u64).to_le_bytes().into(), unit].concat();
    let text = |text| with_texts(b"\x01s\0", &[text]);
    let bodies = [Vec::new(), list, text("degraded"), text("v252.3-1"), text("oneshot"), b"\x01u\0\0\x07\0\0\0".into()];

    let mut bytes = GREETING.to_vec();
    for (serial, body) in (1..).zip(bodies) {
        bytes.extend([b'l', 2, 0, 1, body.len() as u8, 0, 0, 0, serial, 0, 0, 0, 8, 0, 0, 0]);
        bytes.extend([5, 1, b'u', 0, serial, 0, 0, 0]);
        bytes.extend(body);
    }
    bytes
}

fn collect_from(socket: &str, replies: Vec<u8>, error: &str) -> BTreeMap<String, f64> {
    let root = tempfile::tempdir().unwrap();
    for folder in ["run/dbus", "run/systemd/system"] {
        std::fs::create_dir_all(root.path().join(folder)).unwrap();
    }
    let listener = UnixListener::bind(root.path().join(socket)).unwrap();
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept()?;
        stream.write_all(&replies)?;
        stream.shutdown(Shutdown::Write)?;
        io::copy(&mut stream, &mut io::sink())
    });
    collect_with_error(&mut open_host(root.path()), error)
}

#[test]
fn units_come_from_the_bus_or_from_systemd_itself() {
    for socket in ["run/dbus/system_bus_socket", "run/systemd/private"] {
        let samples = collect_from(socket, replies(), "");
        for (series, value) in [
            (r#"node_systemd_unit_state{name="a.service", state="failed", type="oneshot"}"#, 1.0),
            (r#"node_systemd_unit_state{name="a.service", state="active", type="oneshot"}"#, 0.0),
            (r#"node_systemd_service_restart_total{name="a.service"}"#, 7.0),
            (r#"node_systemd_units{state="failed"}"#, 1.0),
            (r#"node_systemd_version{version="v252.3-1"}"#, 252.3),
            ("node_systemd_system_running", 0.0),
        ] {
            assert_eq!(samples.get(series), Some(&value), "{series}");
        }
    }
}

#[test]
fn invalid_replies_fail_only_this_collector() {
    let mut endless_list = replies();
    // After two headers.
    endless_list[GREETING.len() + 48..][..4].fill(0xff);
    for (replies, error) in [
        (b"REJECTED\r\n".to_vec(), "refuses"),
        ([GREETING, &[0xff; 16]].concat(), "larger than 16 MiB"),
        (endless_list, "invalid list"),
        (replies()[..200].to_vec(), "cannot read systemd's units"),
    ] {
        let samples = collect_from("run/dbus/system_bus_socket", replies, error);
        assert_eq!(
            (samples[r#"node_scrape_collector_success{collector="systemd"}"#], samples["node_load5"]),
            (0.0, 1.25)
        );
    }
}

#[test]
fn a_silent_bus_times_out() {
    let folder = tempfile::tempdir().unwrap();
    let _listener = UnixListener::bind(folder.path().join("bus")).unwrap();
    let error = BusConnection::open(&folder.path().join("bus"), Duration::from_millis(10)).err().unwrap();
    assert_eq!(error.kind(), io::ErrorKind::TimedOut);
}
