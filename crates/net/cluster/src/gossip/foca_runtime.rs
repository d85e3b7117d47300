//! The runtime that `foca` uses: it collects packets, timers and member changes.

use super::output::{GossipOutput, MembershipChange};
use crate::member_identity::{MemberIdentity, NameHash};
use crate::packet::PacketFrame;
use foca::{Notification, Timer};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

/// A probe is early by at most one part in this many of its interval, so indirect probes keep most of their time.
const PROBE_ALIGNMENT_STEPS: u32 = 10;

/// Timers ordered by due time, then by insertion.
#[derive(Default)]
pub(crate) struct GossipTimers {
    queue: BTreeMap<(Duration, u64), Timer<MemberIdentity>>,
    set: u64,
}

impl GossipTimers {
    pub(crate) fn set(&mut self, due: Duration, timer: Timer<MemberIdentity>) {
        self.set += 1;
        self.queue.insert((due, self.set), timer);
    }

    /// Without updates to spread, the timer for that has no effect. It is then overdue when the next update arrives.
    pub(crate) fn next(&self, has_updates: bool) -> Option<Duration> {
        let first = self.queue.iter().find(|(_, timer)| has_updates || !matches!(timer, Timer::PeriodicGossip(_)));
        first.map(|((due, _), _)| *due)
    }

    /// Removes and returns the next due timer with its due time.
    pub(crate) fn take(&mut self, now: Duration) -> Option<(Duration, Timer<MemberIdentity>)> {
        let first = self.queue.first_entry().filter(|first| first.key().0 <= now)?;
        let ((due, _), timer) = first.remove_entry();
        Some((due, timer))
    }
}

/// The members that are remembered as lost, and since when.
pub(crate) type DownMembers = HashMap<NameHash, (MemberIdentity, Duration)>;

pub(crate) struct FocaRuntime<'a> {
    pub(crate) now: Duration,
    pub(crate) frame: PacketFrame,
    /// Our own name. Notifications with this name concern earlier runs of this process.
    pub(crate) me: NameHash,
    pub(crate) timers: &'a mut GossipTimers,
    pub(crate) down: &'a mut DownMembers,
    pub(crate) out: &'a mut GossipOutput,
}

impl foca::Runtime<MemberIdentity> for FocaRuntime<'_> {
    fn notify(&mut self, notification: Notification<'_, MemberIdentity>) {
        match notification {
            Notification::MemberUp(member) | Notification::MemberDown(member) | Notification::Rename(_, member)
                if member.name() == self.me => {}
            Notification::MemberUp(member) => {
                self.down.remove(&member.name());
                self.out.changes.push(MembershipChange::Up(member.member().clone()));
            }
            Notification::MemberDown(member) => {
                self.down.insert(member.name(), (member.clone(), self.now));
                self.out.changes.push(MembershipChange::Down(member.member().clone()));
            }
            Notification::Rename(old, new) => {
                if let Some((member, _)) = self.down.get_mut(&new.name()) {
                    *member = new.clone();
                }
                let old = old.member().clone();
                let new = new.member().clone();
                self.out.changes.push(MembershipChange::Replaced { old, new });
            }
            // These concern ourselves. `Gossip` already knows, because only it creates identities.
            Notification::Active | Notification::Idle | Notification::Defunct | Notification::Rejoin(_) => {}
        }
    }

    fn send_to(&mut self, to: MemberIdentity, data: &[u8]) {
        self.out.packets.push((to.address().to_owned(), self.frame.encode_swim(data)));
    }

    fn submit_after(&mut self, event: Timer<MemberIdentity>, after: Duration) {
        let due = self.now + after;
        let advance =
            if matches!(event, Timer::ProbeRandomMember(_)) { probe_advance(due, after) } else { Duration::ZERO };
        self.timers.set(due - advance, event);
    }
}

/// Moves probes step by step to whole multiples of their interval, when the periodic checks of all members run.
fn probe_advance(due: Duration, interval: Duration) -> Duration {
    let excess_nanos = due.as_nanos().checked_rem(interval.as_nanos()).unwrap_or(0);
    Duration::from_nanos(excess_nanos as u64).min(interval / PROBE_ALIGNMENT_STEPS)
}
