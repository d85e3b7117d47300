//! Numbered values whose memory follows their count.

use std::collections::BTreeSet;
use std::ops::{Index, IndexMut};

/// One for each bit of [`SlotPage::used`].
const SLOTS_PER_PAGE: usize = 64;

/// Unlike a `Vec`, it never doubles, and frees its memory even if a value with a high number stays.
#[derive(Default)]
pub struct SlotTable<T> {
    pages: Vec<SlotPage<T>>,
    pages_with_room: BTreeSet<usize>,
    allocated_slots: usize,
    len: usize,
}

#[derive(Default)]
struct SlotPage<T> {
    /// Empty while no slot is used.
    slots: Box<[T]>,
    used: u64,
}

fn locate_slot(number: u32) -> (usize, usize) {
    (number as usize / SLOTS_PER_PAGE, number as usize % SLOTS_PER_PAGE)
}

impl<T: Default> SlotTable<T> {
    /// Returns the value's number, which is the lowest free one.
    pub fn insert(&mut self, value: T) -> u32 {
        let at = self.pages_with_room.first().copied().unwrap_or(self.pages.len());
        if at == self.pages.len() {
            self.pages.push(SlotPage::default());
            self.pages_with_room.insert(at);
        }
        let page = &mut self.pages[at];
        if page.used == 0 {
            page.slots = std::iter::repeat_with(T::default).take(SLOTS_PER_PAGE).collect();
            self.allocated_slots += SLOTS_PER_PAGE;
        }

        let slot = page.used.trailing_ones() as usize;
        page.slots[slot] = value;
        page.used |= 1 << slot;
        if page.used == u64::MAX {
            self.pages_with_room.remove(&at);
        }
        self.len += 1;
        (at * SLOTS_PER_PAGE + slot) as u32
    }

    /// The number must be in use.
    pub fn remove(&mut self, number: u32) -> T {
        let (at, slot) = locate_slot(number);
        let page = &mut self.pages[at];
        let value = std::mem::take(&mut page.slots[slot]);
        if page.used == u64::MAX {
            self.pages_with_room.insert(at);
        }
        page.used &= !(1 << slot);
        if page.used == 0 {
            page.slots = Box::default();
            self.allocated_slots -= SLOTS_PER_PAGE;
        }
        self.len -= 1;
        value
    }

    pub fn get(&self, number: u32) -> Option<&T> {
        let (at, slot) = locate_slot(number);
        let page = self.pages.get(at)?;
        if page.used & (1 << slot) == 0 { None } else { page.slots.get(slot) }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    /// All numbers in use are below this one.
    pub fn end(&self) -> u32 {
        (self.pages.len() * SLOTS_PER_PAGE) as u32
    }

    /// The memory of the free slots in pages that are in use.
    pub fn spare_bytes(&self) -> usize {
        (self.allocated_slots - self.len) * size_of::<T>()
    }

    /// Forgets the empty pages at the end.
    pub fn shrink(&mut self) {
        while self.pages.last().is_some_and(|page| page.used == 0) {
            self.pages.pop();
            self.pages_with_room.remove(&self.pages.len());
        }
        self.pages.shrink_to_fit();
    }
}

impl<T> Index<u32> for SlotTable<T> {
    type Output = T;

    #[inline]
    fn index(&self, number: u32) -> &T {
        let (at, slot) = locate_slot(number);
        &self.pages[at].slots[slot]
    }
}

impl<T> IndexMut<u32> for SlotTable<T> {
    fn index_mut(&mut self, number: u32) -> &mut T {
        let (at, slot) = locate_slot(number);
        &mut self.pages[at].slots[slot]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_high_number_keeps_only_its_page_and_low_numbers_are_reused_first() {
        let mut table = SlotTable::<u32>::default();
        for value in 0..1000 {
            assert_eq!(table.insert(value), value);
        }
        for number in (0..1000).filter(|number| *number != 700) {
            assert_eq!(table.remove(number), number);
        }
        table.shrink();
        assert_eq!((table.len(), table.end(), table.spare_bytes()), (1, 704, 63 * 4));
        assert_eq!([0, 700, 701, 999].map(|number| table.get(number)), [None, Some(&700), None, None]);

        let numbers: Vec<u32> = (0..800).map(|value| table.insert(value)).collect();
        assert_eq!(numbers, Vec::from_iter((0..700).chain(701..801)));
    }
}
