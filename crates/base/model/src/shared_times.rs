//! The sample times of a series. Series that were scraped together share them.

use std::fmt;
use std::ops::{Deref, Range};
use std::sync::Arc;

/// Unix milliseconds, ascending. Shared times are cheap to clone and slice, and are copied only when changed.
#[derive(Clone)]
pub struct SharedTimes(TimesStorage);

#[derive(Clone)]
enum TimesStorage {
    Owned(Vec<i64>),
    Shared(Arc<[i64]>, u32, u32),
}

impl SharedTimes {
    /// Shares the part `range` of `all`. `range` must lie within `all`.
    pub fn shared(all: &Arc<[i64]>, range: Range<usize>) -> SharedTimes {
        debug_assert!(range.start <= range.end && range.end <= all.len());
        match (u32::try_from(range.start), u32::try_from(range.end)) {
            (Ok(start), Ok(end)) => SharedTimes(TimesStorage::Shared(Arc::clone(all), start, end)),
            _ => SharedTimes(TimesStorage::Owned(all[range].to_vec())),
        }
    }

    /// The times as a vector that can be changed; copies them first if they are shared.
    pub fn to_mut(&mut self) -> &mut Vec<i64> {
        if self.is_shared() {
            self.0 = TimesStorage::Owned(self.to_vec());
        }
        match &mut self.0 {
            TimesStorage::Owned(own) => own,
            TimesStorage::Shared(..) => unreachable!("the times were copied above"),
        }
    }

    pub fn push(&mut self, time: i64) {
        self.to_mut().push(time);
    }

    pub fn is_shared(&self) -> bool {
        matches!(self.0, TimesStorage::Shared(..))
    }

    /// Whether both refer to the same memory. Cheaper than comparing the times.
    pub fn ptr_eq(&self, other: &SharedTimes) -> bool {
        std::ptr::eq(&**self, &**other)
    }
}

impl Deref for SharedTimes {
    type Target = [i64];

    fn deref(&self) -> &[i64] {
        match &self.0 {
            TimesStorage::Owned(own) => own,
            TimesStorage::Shared(all, start, end) => &all[*start as usize..*end as usize],
        }
    }
}

impl Default for SharedTimes {
    fn default() -> SharedTimes {
        Vec::new().into()
    }
}

impl AsRef<[i64]> for SharedTimes {
    fn as_ref(&self) -> &[i64] {
        self
    }
}

impl From<Vec<i64>> for SharedTimes {
    fn from(own: Vec<i64>) -> SharedTimes {
        SharedTimes(TimesStorage::Owned(own))
    }
}

impl FromIterator<i64> for SharedTimes {
    fn from_iter<I: IntoIterator<Item = i64>>(times: I) -> SharedTimes {
        SharedTimes::from(times.into_iter().collect::<Vec<_>>())
    }
}

impl Extend<i64> for SharedTimes {
    fn extend<I: IntoIterator<Item = i64>>(&mut self, times: I) {
        self.to_mut().extend(times);
    }
}

impl<T: AsRef<[i64]> + ?Sized> PartialEq<T> for SharedTimes {
    fn eq(&self, other: &T) -> bool {
        let own: &[i64] = self;
        let other: &[i64] = other.as_ref();
        std::ptr::eq(own, other) || own == other
    }
}

impl fmt::Debug for SharedTimes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_times_are_copied_only_to_be_changed() {
        let all: Arc<[i64]> = [1, 2, 3, 4].into();
        let mut a = SharedTimes::shared(&all, 1..3);
        let b = SharedTimes::shared(&all, 1..3);
        assert!(a.ptr_eq(&b) && a == b && a == [2, 3]);
        a.push(9);
        assert_eq!((&a[..], &b[..], &all[..]), (&[2, 3, 9][..], &[2, 3][..], &[1, 2, 3, 4][..]));
        assert!(!a.is_shared() && !a.ptr_eq(&b) && a == [2, 3, 9] && a != b);
    }
}
