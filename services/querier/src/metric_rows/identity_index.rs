//! Finds series in a list by their identities ([`metrics::series_identity`]).

/// Finds the position of an identity in a list. Identities are hashes, so their bits select the slot directly. At most
/// half of the slots are used. A slot has the position plus one, or 0 if it is free.
#[derive(Default)]
pub struct IdentityIndex(Vec<u32>);

impl IdentityIndex {
    pub fn new(all: &[u128]) -> IdentityIndex {
        let mut index = IdentityIndex(vec![0; (2 * all.len()).next_power_of_two()]);
        for (place, identity) in (1u32..).zip(all) {
            let slot = index.probe_slots(*identity).find(|slot| index.0[*slot] == 0);
            slot.into_iter().for_each(|slot| index.0[slot] = place);
        }
        index
    }

    /// Returns the first position of an identity in the list from which this was built.
    pub fn find(&self, all: &[u128], identity: u128) -> Option<usize> {
        let taken = self.probe_slots(identity).map(|slot| self.0[slot] as usize).take_while(|place| *place > 0);
        taken.map(|place| place - 1).find(|place| all[*place] == identity)
    }

    /// Returns the slots where an identity can be, in probing order.
    fn probe_slots(&self, identity: u128) -> impl Iterator<Item = usize> + use<> {
        let count = self.0.len();
        (0..count).map(move |step| (identity as usize).wrapping_add(step) & (count - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identities_with_equal_lower_bits_have_separate_positions() {
        let all = [7, 7 + (1 << 64), 7, 8, 7 + (2 << 64)];
        let index = IdentityIndex::new(&all);
        let places: Vec<_> = all.iter().map(|identity| index.find(&all, *identity)).collect();
        assert_eq!(places, [Some(0), Some(1), Some(0), Some(3), Some(4)]);
        assert_eq!((index.find(&all, 9), index.find(&all, 7 + (3 << 64))), (None, None));
        assert_eq!((IdentityIndex::new(&[]).find(&[], 7), IdentityIndex::default().find(&[], 7)), (None, None));
    }
}
