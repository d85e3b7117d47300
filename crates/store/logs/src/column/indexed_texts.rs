//! What the search index and the header of a row group say about the values of a column.

use super::form::ValueForm;
use super::id_pool::IdPool;
use super::{ColumnEncoder, ColumnState};
use crate::search_index::SearchIndexBuilder;
use log_columns::ValueShape;

/// Equal numbers within a page are indexed once, as far as a table of this size finds them.
const RECENT_NUMBERS: usize = 256;
/// A shorter prefix or suffix cannot make one UUID of a part of another.
const MIN_UUID_PART_BYTES: usize = 20;

impl ColumnEncoder {
    /// The shape of the values that the descriptor of the column says nothing about, if there are any.
    pub fn text_shape(&self) -> Option<ValueShape> {
        match self.state {
            ColumnState::Dictionary => Some(ValueShape::of(self.dictionary.iter())),
            ColumnState::Texts => self.text_shape,
            _ if self.typed.exceptions.is_empty() => None,
            _ => Some(ValueShape::of(self.typed.exception_texts.iter())),
        }
    }

    /// The values that [`ColumnEncoder::pack_texts`] encodes next.
    pub fn pending_texts(&self) -> impl Iterator<Item = &[u8]> {
        self.text_values.iter()
    }

    pub fn has_form(&self, form: ValueForm) -> bool {
        self.state == ColumnState::Typed(form)
    }

    /// Adds all values, except for the ids of the pool and the texts that were indexed with their pages.
    pub fn add_to_index(&self, pool: &IdPool, index: &mut SearchIndexBuilder) {
        match self.state {
            ColumnState::Empty | ColumnState::Texts => {}
            ColumnState::Constant => index.add_text(&self.constant, None),
            ColumnState::Typed(form) => self.index_typed(form, pool, index),
            ColumnState::Dictionary => {
                // For each entry, its page if it is in only one.
                let mut pages = vec![None; self.dictionary.len()];
                for (page, (start, end)) in self.page_ranges().enumerate() {
                    for code in &self.codes[start as usize..end as usize] {
                        pages[*code as usize].get_or_insert(Some(page)).take_if(|first| *first != page);
                    }
                }
                self.dictionary.iter().zip(pages).for_each(|(text, page)| index.add_text(text, page.flatten()));
            }
        }
    }

    fn index_typed(&self, form: ValueForm, pool: &IdPool, index: &mut SearchIndexBuilder) {
        let typed = &self.typed;
        for (position, text) in typed.exceptions.iter().zip(typed.exception_texts.iter()) {
            index.add_text(text, Some(self.page_ends.partition_point(|end| end <= position)));
        }
        let affixes = [&typed.prefix[..], &typed.suffix].concat();
        if !may_have_keys(form, &affixes) && !typed.prefix.last().is_some_and(u8::is_ascii_alphabetic) {
            index.add_text(&typed.prefix, None);
            return index.add_text(&typed.suffix, None);
        }

        let is_address = affixes.is_empty() && matches!(form, ValueForm::Address | ValueForm::AddressPort);
        let mut text = Vec::new();
        for (page, (start, end)) in self.page_ranges().enumerate().filter(|(_, (start, end))| start < end) {
            let mut recent = [None; RECENT_NUMBERS];
            for at in (start..end).filter(|at| typed.exceptions.binary_search(at).is_err()) {
                let first = typed.numbers[0][at as usize];
                let second = typed.numbers[1].get(at as usize);
                let entry = (first ^ (first >> 8).wrapping_mul(37)) as usize % RECENT_NUMBERS;
                if recent[entry].replace((first, second)) == Some((first, second)) {
                    continue;
                }
                if is_address {
                    index.add_address(first, page);
                } else {
                    text.clear();
                    typed.write(form, at as usize, pool, &mut text);
                    index.add_text(&text, Some(page));
                }
            }
        }
    }
}

/// Whether values may have other keys than those of their prefix, their suffix and the pool.
fn may_have_keys(form: ValueForm, affixes: &[u8]) -> bool {
    match form {
        _ if affixes.contains(&b'\\') => true,
        ValueForm::Address | ValueForm::AddressPort | ValueForm::Hex(6..) => true,
        ValueForm::Uuid | ValueForm::Hex32 => affixes.len() >= MIN_UUID_PART_BYTES && affixes.contains(&b'-'),
        ValueForm::Time(_) | ValueForm::Hex(_) => !affixes.is_empty(),
        // A unit such as `ms` has too few letters for a gram.
        _ => affixes.len() > 2 || affixes.iter().any(u8::is_ascii_hexdigit),
    }
}
