//! The bytes that each kind of content takes, to analyse an encoding.

use super::group_layout::ChannelLayout;
use super::page_region::PageRegion;
use super::{LogPartReader, LogPartState};
use crate::error::LogStoreError;
use crate::index::{GroupBody, INDEX_SECTION};
use std::ops::Range;

/// A column is named after this many bytes before its slot.
const NAME_BYTES: usize = 32;

impl LogPartReader {
    /// Columns are named after their encoding and the text before their slot.
    pub fn sizes(&self) -> Result<Vec<(String, u64)>, LogStoreError> {
        let mut sizes = vec![("index".to_owned(), self.0.sections.len(INDEX_SECTION).unwrap_or(0))];
        for group in 0..self.0.index.groups.len() {
            add_group_sizes(&self.0, group, &mut sizes)?;
        }
        Ok(sizes)
    }
}

fn len(range: &Range<u64>) -> u64 {
    range.end - range.start
}

fn add_group_sizes(inner: &LogPartState, group: usize, sizes: &mut Vec<(String, u64)>) -> Result<(), LogStoreError> {
    let reader = inner.open_group(group)?;
    let entry = reader.meta();
    let of_group = [
        ("header", len(&entry.header)),
        ("keys", len(&entry.key_table)),
        ("classes of rows", len(&entry.classes)),
        ("lengths of lines", len(&entry.line_lengths)),
        ("times", entry.times.iter().map(len).sum()),
        ("rows of seconds and minutes", entry.row_counts.iter().map(len).sum()),
        ("ids", len(&reader.ids.range)),
    ];
    sizes.extend(of_group.map(|(name, bytes)| (name.to_owned(), bytes)));

    let channels = &reader.layout.channels;
    for (number, channel) in channels.iter().enumerate() {
        let pages_of_columns = channel.places.iter().map(|place| place.bytes.end - place.pages_start);
        let mut page_bytes: Vec<u64> =
            [len(&channel.template_place.bytes)].into_iter().chain(pages_of_columns).collect();
        if let GroupBody::Pages { pages, .. } = &entry.body {
            for page in pages {
                let bounds = PageRegion::open(inner, page.clone(), true)?.frames_of_last(&channels[..=number])?;
                for (sum, frame) in page_bytes.iter_mut().zip(bounds.windows(2)) {
                    *sum += frame[1] - frame[0];
                }
            }
        }

        sizes.push(("templates of rows".to_owned(), page_bytes[0]));
        for ((name, place), bytes) in name_columns(channel).into_iter().zip(&channel.places).zip(&page_bytes[1..]) {
            sizes.push((format!("dictionary of {name}"), place.pages_start - place.bytes.start));
            sizes.push((name, *bytes));
        }
    }
    Ok(())
}

fn name_columns(channel: &ChannelLayout) -> Vec<String> {
    let mut names = vec![String::new(); channel.columns.len()];
    for template in &channel.templates {
        for (literal, column) in &template.slots {
            let text = template.literal(literal);
            let text = String::from_utf8_lossy(&text[text.len().saturating_sub(NAME_BYTES)..]);
            names[*column as usize] = format!("{} {text}", channel.columns[*column as usize].describe());
        }
    }
    names
}
