//! Where a container's log goes on, if it is read from the daemon. The daemon can only start at a time.

use discovery::ContainerLogMessage;
use serde::{Deserialize, Serialize};

const NANOS_PER_SECOND: i64 = 1_000_000_000;
/// The two outputs are stamped before they are merged, so one can lag behind the other.
const OUTPUT_LAG_NANOS: i64 = 5 * NANOS_PER_SECOND;

/// The order of the fields is part of the format on disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DaemonPosition {
    /// Of stdout and of stderr.
    outputs: [LastMessages; 2],
    /// Of the stages.
    pub run: Vec<u8>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct LastMessages {
    time_nanos: i64,
    /// How many had this time.
    count: u64,
}

/// Recognizes the messages that a new request repeats.
pub struct ReplayFilter([Option<LastMessages>; 2]);

impl DaemonPosition {
    /// The job is empty for a position of Promtail.
    pub fn key(job: &str, container_id: &str) -> String {
        format!("container/{job:?}/{container_id}")
    }

    /// Promtail continues at the start of the second of its last line, so it repeats some lines as well.
    pub fn after_second(unix_seconds: u64) -> DaemonPosition {
        let time_nanos = i64::try_from(unix_seconds).unwrap_or(i64::MAX).saturating_mul(NANOS_PER_SECOND);
        DaemonPosition { outputs: [LastMessages { time_nanos, count: 0 }; 2], run: Vec::new() }
    }

    /// Returns the time at which to ask for the log, and the filter for its response.
    pub fn start_replay(&self) -> (i64, ReplayFilter) {
        let newest = self.outputs[0].time_nanos.max(self.outputs[1].time_nanos);
        (newest.saturating_sub(OUTPUT_LAG_NANOS), ReplayFilter(self.outputs.map(Some)))
    }

    pub fn advance(&mut self, message: &ContainerLogMessage) {
        let last = &mut self.outputs[usize::from(message.is_stderr)];
        let count = if last.time_nanos == message.time_nanos { last.count + 1 } else { 1 };
        *last = LastMessages { time_nanos: message.time_nanos, count };
    }
}

impl ReplayFilter {
    pub fn is_new(&mut self, message: &ContainerLogMessage) -> bool {
        let output = &mut self.0[usize::from(message.is_stderr)];
        match output {
            Some(last) if message.time_nanos < last.time_nanos => false,
            Some(last) if message.time_nanos == last.time_nanos && last.count > 0 => {
                last.count -= 1;
                false
            }
            _ => {
                *output = None;
                true
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replay_from_any_message_yields_exactly_the_rest() {
        let log = [(5, false), (5, false), (4, true), (6, false), (4, true), (6, false), (7, true)].map(
            |(time_nanos, is_stderr)| ContainerLogMessage {
                time_nanos,
                is_stderr,
                text: Vec::new(),
                is_partial: false,
            },
        );
        for taken in 0..=log.len() {
            let mut position = DaemonPosition::default();
            log[..taken].iter().for_each(|message| position.advance(message));
            let (since, mut filter) = position.start_replay();
            let rest: Vec<_> =
                log.iter().filter(|message| message.time_nanos >= since && filter.is_new(message)).cloned().collect();
            assert_eq!(rest, log[taken..], "{taken}");
        }
    }
}
