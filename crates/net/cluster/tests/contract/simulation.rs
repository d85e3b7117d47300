//! Simulates gossip under packet loss, crashes, restarts, pauses and partitions, in virtual time. `--nocapture` prints
//! the times to agreement. A failed scenario prints the seed that reproduces it.

mod chaos;
mod large_cluster;
mod scenarios;
mod simulator;

use std::time::Duration;

/// Prints percentiles.
pub fn summary(name: &str, mut times: Vec<Duration>) {
    times.sort_unstable();
    let at = |part: usize| times.get((times.len() * part / 100).min(times.len() - 1)).copied().unwrap_or_default();
    println!("{name}: {} runs, half within {:?}, 9 in 10 {:?}, all {:?}", times.len(), at(50), at(90), at(100));
}
