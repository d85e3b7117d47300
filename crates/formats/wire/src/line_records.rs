//! The format `records` of the route `export`, which `ouro export --parquet` reads.
//!
//! The text of a row has its stream labels, structured metadata and parsed labels, each as [`write_pairs`] writes them,
//! and then its line. The first label sets are a prefix, which a page has only once.
//!
//! A record has a time (`i64`), the number of its prefix, and the lengths of two texts (each `u32`), all little-endian.
//! The texts follow. Another layout needs another name, because commands and servers can be of different releases.

pub const RECORD_HEADER_BYTES: usize = 20;

pub struct RowRecord<'t> {
    /// Unix nanoseconds.
    pub time_ns: i64,
    /// Prefixes are numbered from 0, as they appear in a page.
    pub prefix_number: u32,
    /// Is empty, unless this is the first record with its number.
    pub prefix: &'t [u8],
    pub text: &'t [u8],
}

#[inline]
pub fn put_record(out: &mut Vec<u8>, record: &RowRecord<'_>) {
    out.extend_from_slice(&record.time_ns.to_le_bytes());
    for number in [record.prefix_number, record.prefix.len() as u32, record.text.len() as u32] {
        out.extend_from_slice(&number.to_le_bytes());
    }
    out.extend_from_slice(record.prefix);
    out.extend_from_slice(record.text);
}

/// Removes a record from the front of `rest`, if it is whole.
#[inline]
pub fn take_record<'t>(rest: &mut &'t [u8]) -> Option<RowRecord<'t>> {
    let (time, later) = rest.split_first_chunk()?;
    let (number, later) = later.split_first_chunk()?;
    let (prefix_len, later) = later.split_first_chunk()?;
    let (text_len, later) = later.split_first_chunk()?;
    let (prefix, later) = later.split_at_checked(u32::from_le_bytes(*prefix_len) as usize)?;
    let (text, later) = later.split_at_checked(u32::from_le_bytes(*text_len) as usize)?;
    *rest = later;
    Some(RowRecord { time_ns: i64::from_le_bytes(*time), prefix_number: u32::from_le_bytes(*number), prefix, text })
}

/// Writes each name and value after its length, and then a semicolon: `3:app4:shop;`.
pub fn write_pairs<'t>(out: &mut String, pairs: impl Iterator<Item = (&'t str, &'t str)>) {
    for (name, value) in pairs {
        for text in [name, value] {
            out.push_str(itoa::Buffer::new().format(text.len()));
            out.push(':');
            out.push_str(text);
        }
    }
    out.push(';');
}

/// Removes what [`write_pairs`] has written from the front of `rest`. Returns `None` if it is invalid.
#[inline]
pub fn take_pairs<'t>(rest: &mut &'t str, pairs: &mut Vec<(&'t str, &'t str)>) -> Option<()> {
    while !rest.starts_with(';') {
        pairs.push((take_text(rest)?, take_text(rest)?));
    }
    *rest = &rest[1..];
    Some(())
}

#[inline]
fn take_text<'t>(rest: &mut &'t str) -> Option<&'t str> {
    let colon = rest.bytes().position(|byte| byte == b':')?;
    let (text, later) = rest[colon + 1..].split_at_checked(rest[..colon].parse().ok()?)?;
    *rest = later;
    Some(text)
}
