//! One tenant's samples in a segment or block: the encoder and the reader. FORMAT.md describes the bytes.

mod damage;
pub mod directory;
pub mod encoder;
pub mod extras;
pub mod frame;
pub mod label_columns;
mod label_values;
pub mod numbers;
pub mod page_cache;
mod page_layout;
pub mod page_reader;
pub mod page_writer;
mod pending_page;
mod read_back;
pub mod reader;
pub mod series_iter;
pub mod time_vectors;
pub mod values;

/// Section kinds of a part.
pub mod section {
    pub const DIRECTORY: u8 = 1;
    pub const LABELS: u8 = 2;
    pub const TIMES: u8 = 3;
    pub const PAGES: u8 = 4;
    pub const EXTRAS: u8 = 5;
    pub const SUBTOTALS: u8 = 6;
}

/// The format version that is written, and the newest one that can be read.
pub const FORMAT_VERSION: u8 = 1;

#[cfg(test)]
pub mod tests;
