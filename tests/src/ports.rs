//! Ports for servers whose address must be known before they start, or must outlast a restart.
//!
//! Test programs run side by side, so each reserves ranges of ports. A range belongs to the process that listens on its
//! first port. `tests/real/harness.py` and the browser tests follow the same rule.

use std::net::TcpListener;
use std::ops::Range;
use std::sync::Mutex;

/// These are below the ports that the kernel gives to outgoing connections.
const TEST_PORTS: Range<u16> = 15_000..30_000;
const RANGE_LENGTH: u16 = 250;

/// Returns a port that nothing listens on, and that no other test gets while this process runs.
pub fn free_port() -> u16 {
    static UNUSED: Mutex<Range<u16>> = Mutex::new(0..0);
    let mut unused = UNUSED.lock().expect("no panic");
    loop {
        if let Some(port) = unused.find(|port| listen(*port).is_some()) {
            return port;
        }
        *unused = reserve_range();
    }
}

fn reserve_range() -> Range<u16> {
    let mut first_ports = TEST_PORTS.step_by(RANGE_LENGTH.into());
    let (first, listener) = first_ports.find_map(|port| Some((port, listen(port)?))).expect("a free range of ports");
    // The reservation ends with the process.
    std::mem::forget(listener);
    first + 1..first + RANGE_LENGTH
}

fn listen(port: u16) -> Option<TcpListener> {
    TcpListener::bind(("127.0.0.1", port)).ok()
}
