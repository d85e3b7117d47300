//! Datagrams of senders that are not known yet. A pod can send before the kubelet has reported its address.

use crate::receivers::senders::SenderAddress;
use std::collections::{HashMap, VecDeque};
use std::time::Duration;
use tokio::time::Instant;

const MAX_WAIT: Duration = Duration::from_secs(10);
const MAX_SENDER_BYTES: usize = 256 << 10;
const MAX_TOTAL_BYTES: usize = 4 << 20;
/// What a datagram takes in memory besides its bytes.
const OVERHEAD_BYTES: usize = 128;

pub struct HeldDatagram {
    pub bytes: Box<[u8]>,
    /// Its arrival in Unix milliseconds.
    pub time: i64,
    deadline: Instant,
}

#[derive(Default)]
pub struct HeldDatagrams {
    senders: HashMap<SenderAddress, SenderQueue>,
    total_bytes: usize,
}

#[derive(Default)]
struct SenderQueue {
    datagrams: VecDeque<HeldDatagram>,
    bytes: usize,
}

impl HeldDatagram {
    pub fn is_overdue(&self) -> bool {
        self.deadline <= Instant::now()
    }
}

impl HeldDatagrams {
    pub fn is_empty(&self) -> bool {
        self.senders.is_empty()
    }

    pub fn contains(&self, sender: SenderAddress) -> bool {
        self.senders.contains_key(&sender)
    }

    pub fn senders(&self) -> Vec<SenderAddress> {
        self.senders.keys().copied().collect()
    }

    /// Returns whether there was room.
    pub fn push(&mut self, sender: SenderAddress, datagram: &[u8], time: i64) -> bool {
        let bytes = datagram.len() + OVERHEAD_BYTES;
        let sender_bytes = self.senders.get(&sender).map_or(0, |queue| queue.bytes);
        if sender_bytes + bytes > MAX_SENDER_BYTES || self.total_bytes + bytes > MAX_TOTAL_BYTES {
            return false;
        }
        let queue = self.senders.entry(sender).or_default();
        queue.datagrams.push_back(HeldDatagram { bytes: datagram.into(), time, deadline: Instant::now() + MAX_WAIT });
        queue.bytes += bytes;
        self.total_bytes += bytes;
        true
    }

    pub fn oldest(&self, sender: SenderAddress) -> Option<&HeldDatagram> {
        self.senders.get(&sender)?.datagrams.front()
    }

    pub fn pop_oldest(&mut self, sender: SenderAddress) -> Option<HeldDatagram> {
        let queue = self.senders.get_mut(&sender)?;
        let datagram = queue.datagrams.pop_front()?;
        queue.bytes -= datagram.bytes.len() + OVERHEAD_BYTES;
        self.total_bytes -= datagram.bytes.len() + OVERHEAD_BYTES;
        if queue.datagrams.is_empty() {
            self.senders.remove(&sender);
        }
        Some(datagram)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn bytes_and_time_are_bounded() {
        let sender = |number| SenderAddress::Ip([192, 0, 2, number].into());
        let datagram = vec![0; MAX_SENDER_BYTES / 4 - OVERHEAD_BYTES];
        let mut held = HeldDatagrams::default();
        let mut fill = |number| (0..9).filter(|_| held.push(sender(number), &datagram, 0)).count();
        assert_eq!((0..18).map(&mut fill).collect::<Vec<_>>(), [&[4; 16][..], &[0; 2]].concat());
        assert!(!held.pop_oldest(sender(0)).unwrap().is_overdue());
        assert!(held.push(sender(17), &datagram, 0));
        tokio::time::advance(MAX_WAIT).await;
        assert!(held.oldest(sender(17)).unwrap().is_overdue());
    }
}
