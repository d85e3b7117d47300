//! Linearizable reads of a group: one round of heartbeats confirms all reads that wait.

use crate::inbox::AnswerSender;

/// Raft drops read requests silently, so an unconfirmed request is repeated after this many ticks.
const RETRY_TICKS: u64 = 4;

#[derive(Default)]
pub(crate) struct PendingReads {
    waiting: Vec<AnswerSender<u64>>,
    in_flight: Option<ReadConfirmation>,
    serial: u64,
}

struct ReadConfirmation {
    first_serial: u64,
    started_tick: u64,
    answers: Vec<AnswerSender<u64>>,
}

impl PendingReads {
    pub(crate) fn push(&mut self, answer: AnswerSender<u64>) {
        self.waiting.push(answer);
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.in_flight.is_none()
    }

    /// Starts a request for all waiting reads, or repeats an unanswered one. Reads that came after the first attempt of
    /// a request wait for the next, because its result would be too old for them.
    pub(crate) fn start_request(&mut self, node: u64, now: u64) -> Option<Vec<u8>> {
        match &mut self.in_flight {
            Some(asked) if now >= asked.started_tick + RETRY_TICKS => asked.started_tick = now,
            None if !self.waiting.is_empty() => {
                let answers = std::mem::take(&mut self.waiting);
                self.in_flight = Some(ReadConfirmation { first_serial: self.serial + 1, started_tick: now, answers });
            }
            _ => return None,
        }
        self.serial += 1;
        Some(request_context(node, self.serial))
    }

    /// The reads of a confirmed request. Any attempt counts, because a slow member may answer each one only after the
    /// next has started.
    pub(crate) fn take_confirmed(&mut self, node: u64, answered: &[u8]) -> Vec<AnswerSender<u64>> {
        let is_answered = |serial| request_context(node, serial) == answered;
        let confirmed = self.in_flight.take_if(|asked| (asked.first_serial..=self.serial).any(is_answered));
        confirmed.map(|asked| asked.answers).unwrap_or_default()
    }

    /// Takes all reads, when no confirmation is needed.
    pub(crate) fn take_all(&mut self) -> Vec<AnswerSender<u64>> {
        let mut all = self.in_flight.take().map(|asked| asked.answers).unwrap_or_default();
        all.append(&mut self.waiting);
        all
    }

    /// Drops reads whose callers gave up.
    pub(crate) fn drop_abandoned(&mut self) {
        self.in_flight.take_if(|asked| asked.answers.iter().all(|answer| answer.is_closed()));
        self.waiting.retain(|answer| !answer.is_closed());
    }
}

/// A request id that is unique among the nodes of a group.
fn request_context(node: u64, serial: u64) -> Vec<u8> {
    [node.to_le_bytes(), serial.to_le_bytes()].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    #[test]
    fn one_question_serves_all_that_waited_and_is_asked_again() {
        let mut reads = PendingReads::default();
        let mut kept = Vec::new();
        let mut add = |reads: &mut PendingReads| {
            let (answer, receiver) = oneshot::channel();
            reads.push(answer);
            kept.push(receiver);
        };
        add(&mut reads);
        add(&mut reads);
        let first = reads.start_request(3, 10).expect("asks");
        add(&mut reads);
        assert_eq!(reads.start_request(3, 10), None, "the third came after the question");
        assert_eq!(reads.start_request(3, 13), None);
        let second = reads.start_request(3, 14).expect("asks again");
        assert!(reads.take_confirmed(4, &second).is_empty());
        assert_eq!(reads.take_confirmed(3, &first).len(), 2, "a late answer counts");
        let third = reads.start_request(3, 15).expect("asks for the last read");
        assert!(reads.take_confirmed(3, &second).is_empty());
        assert_eq!(reads.take_confirmed(3, &third).len(), 1);
        assert!(reads.is_idle());
        add(&mut reads);
        drop(kept);
        reads.drop_abandoned();
        assert!(reads.is_idle(), "who gave up is forgotten");
    }
}
