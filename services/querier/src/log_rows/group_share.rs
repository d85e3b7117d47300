//! Divides the row groups of an object without opening it.

/// The row groups between the fractions `start / total` and `end / total` of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupShare {
    pub start: u64,
    pub end: u64,
    pub total: u64,
}

impl GroupShare {
    pub const ALL: GroupShare = GroupShare { start: 0, end: 1, total: 1 };

    pub fn width(self) -> u64 {
        self.end.saturating_sub(self.start)
    }

    pub fn is_all(self) -> bool {
        self.start == 0 && self.end == self.total
    }

    /// Removes and returns up to `width` from one of its ends.
    pub fn split_off(&mut self, width: u64, from_end: bool) -> GroupShare {
        let before = *self;
        let width = width.min(self.width());
        if from_end {
            self.end -= width;
            GroupShare { start: self.end, ..before }
        } else {
            self.start += width;
            GroupShare { end: self.start, ..before }
        }
    }

    pub fn select(self, groups: &[u32]) -> &[u32] {
        let index = |bound: u64| (groups.len() as u128 * u128::from(bound) / u128::from(self.total.max(1))) as usize;
        groups.get(index(self.start)..index(self.end)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn each_group_is_in_one_share(count in 0..50u32, total in 1..500u64, width in 1..600u64, from_end: bool) {
            let groups: Vec<u32> = (0..count).collect();
            let mut rest = GroupShare { start: 0, end: total, total };
            let mut shares = Vec::new();
            while rest.width() > 0 {
                shares.push(rest.split_off(width, from_end).select(&groups));
            }
            if from_end {
                shares.reverse();
            }
            prop_assert_eq!(&shares.concat(), &groups);
        }

        #[test]
        fn invalid_bounds_do_not_panic(start: u64, end: u64, total in 0..3u64) {
            GroupShare { start, end, total }.select(&[1, 2, 3]);
        }
    }
}
