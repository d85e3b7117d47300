//! Byte counts that are charged to a limit while a value is alive.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The sum of all charges that are alive.
#[derive(Debug, Default)]
pub struct ByteGauge(AtomicU64);

impl ByteGauge {
    pub fn used(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// Returns its bytes to the gauge on drop.
#[derive(Debug)]
pub struct ByteCharge {
    gauge: Arc<ByteGauge>,
    bytes: u64,
}

impl ByteCharge {
    pub fn new(gauge: &Arc<ByteGauge>, bytes: u64) -> ByteCharge {
        gauge.0.fetch_add(bytes, Relaxed);
        ByteCharge { gauge: Arc::clone(gauge), bytes }
    }

    /// Charges `bytes` if the sum stays within `limit`; otherwise returns the bytes already in use. A single charge
    /// over the limit is accepted when nothing else is in use.
    pub fn try_new(gauge: &Arc<ByteGauge>, bytes: u64, limit: u64) -> Result<ByteCharge, u64> {
        let before = gauge.0.fetch_add(bytes, Relaxed);
        let charge = ByteCharge { gauge: Arc::clone(gauge), bytes };
        match before > 0 && before + bytes > limit {
            true => Err(before),
            false => Ok(charge),
        }
    }
}

impl Drop for ByteCharge {
    fn drop(&mut self) {
        self.gauge.0.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_holds_until_bytes_are_given_back() {
        let gauge = Arc::default();
        let first = ByteCharge::try_new(&gauge, 500, 100).expect("let in alone");
        assert_eq!(ByteCharge::try_new(&gauge, 1, 100).map(drop), Err(500));
        drop(first);
        let second = ByteCharge::try_new(&gauge, 60, 100).expect("room");
        assert!(ByteCharge::try_new(&gauge, 40, 100).is_ok() && ByteCharge::try_new(&gauge, 41, 100).is_err());
        drop(second);
        assert_eq!(gauge.used(), 0);
    }
}
