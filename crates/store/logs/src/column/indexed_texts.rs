//! What the keys and the header of a row group say about the values of a column.

use super::form::ValueForm;
use super::id_pool::IdPool;
use super::{ColumnEncoder, ColumnState};
use crate::search_keys::{KeyCollector, Stripes, TypedKeys};
use log_columns::ValueShape;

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

    /// Adds all values, except for the texts that were added with their pages.
    pub fn add_keys(&self, pool: &IdPool, keys: &mut KeyCollector) {
        match self.state {
            ColumnState::Empty | ColumnState::Texts => {}
            ColumnState::Constant => {
                let pages = self.page_stripes().filter(|(values, _)| !values.is_empty());
                keys.add_text(&self.constant, pages.fold(Stripes::NONE, |all, (_, own)| all.union(own)));
            }
            ColumnState::Typed(form) => self.add_typed_keys(form, pool, keys),
            ColumnState::Dictionary => {
                let mut of_entries = vec![Stripes::NONE; self.dictionary.len()];
                for (values, stripes) in self.page_stripes() {
                    for code in &self.codes[values] {
                        of_entries[*code as usize] = of_entries[*code as usize].union(stripes);
                    }
                }
                for (text, stripes) in self.dictionary.iter().zip(of_entries) {
                    keys.add_text(text, stripes);
                }
            }
        }
    }

    /// Returns the positions of each page's values, and its stripe.
    fn page_stripes(&self) -> impl Iterator<Item = (std::ops::Range<usize>, Stripes)> {
        let pages = self.page_ends.len();
        let ranges = self.page_ranges().map(|(start, end)| start as usize..end as usize);
        ranges.enumerate().map(move |(page, values)| (values, Stripes::of_page(page, pages)))
    }

    fn add_typed_keys(&self, form: ValueForm, pool: &IdPool, keys: &mut KeyCollector) {
        let typed = &self.typed;
        for (position, text) in typed.exceptions.iter().zip(typed.exception_texts.iter()) {
            let page = self.page_ends.partition_point(|end| end <= position);
            keys.add_text(text, Stripes::of_page(page, self.page_ends.len()));
        }

        // An exception repeats the number before it, which only adds a stripe to its keys.
        let mut keys = TypedKeys::new(keys, form, &typed.prefix, &typed.suffix);
        for (values, stripes) in self.page_stripes() {
            for at in values {
                let first = typed.numbers[0][at];
                if !form.is_pooled() {
                    keys.add_numbers([first, typed.numbers[1].get(at).copied().unwrap_or(0)], stripes);
                } else if let Some(id) = pool.get(first) {
                    keys.add_id(id, stripes);
                }
            }
        }
        keys.finish();
    }
}
