//! Arranges the encoded pages of a row group's columns in DATA.

use super::EncodedChannel;
use crate::index::GroupBody;
use block::codecs::frame;
use encoding::varint;

impl EncodedChannel {
    /// The pages of the template numbers, then those of each column.
    fn page_lists(&self) -> impl Iterator<Item = &Vec<Vec<u8>>> {
        [&self.row_templates.pages].into_iter().chain(self.columns.iter().map(|column| &column.pages))
    }
}

/// Appends to the header the names of the columns, and the lengths of all pages.
pub(super) fn write_column_table(channels: &[EncodedChannel], out: &mut Vec<u8>) {
    let mut lengths = Vec::new();
    for channel in channels {
        out.extend(channel.column_names.iter().flat_map(|name| name.to_le_bytes()));
        for pages in channel.page_lists() {
            lengths.clear();
            for page in pages {
                varint::put_varint(&mut lengths, frame_len(page));
            }
            varint::put_varint(out, pages.iter().map(|page| frame_len(page)).sum());
            varint::put_bytes(out, &lengths);
        }
    }
}

fn frame_len(page: &[u8]) -> u64 {
    if page.is_empty() { 0 } else { (page.len() + frame::CHECKSUM_BYTES) as u64 }
}

/// An empty page has no frame.
fn write_frame(page: &[u8], out: &mut Vec<u8>) {
    if !page.is_empty() {
        let start = out.len();
        out.extend_from_slice(page);
        frame::seal(out, start);
    }
}

pub(super) fn write_columns(channels: &[EncodedChannel], out: &mut Vec<u8>) -> GroupBody {
    let start = out.len() as u64;
    for page in channels.iter().flat_map(|channel| &channel.row_templates.pages) {
        write_frame(page, out);
    }

    let templates = start..out.len() as u64;
    for column in channels.iter().flat_map(|channel| &channel.columns) {
        out.extend_from_slice(&column.dictionary);
        for page in &column.pages {
            write_frame(page, out);
        }
    }
    GroupBody::Columns { columns: templates.end..out.len() as u64, templates }
}
