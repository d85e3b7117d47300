//! Stores the labels of a series as remote write sends them, except that one byte stands for each label that the
//! target adds to all its series.

use agent_core::context::put_label;
use encoding::varint::take_varint;
use model::Labels;

/// The byte for the first common label. The tag that begins any other label is smaller.
const FIRST_COMMON: u8 = 0x80;

pub struct LabelPacker {
    /// The fields of the common labels.
    common: Vec<Vec<u8>>,
}

impl LabelPacker {
    pub fn new<'a>(common: impl Iterator<Item = (&'a str, &'a str)>) -> LabelPacker {
        let encode = |(name, value)| {
            let mut field = Vec::new();
            put_label(&mut field, name, value);
            field
        };
        LabelPacker { common: common.take(usize::from(u8::MAX - FIRST_COMMON)).map(encode).collect() }
    }

    /// Appends the packed labels, and returns their size when they are unpacked.
    pub fn pack(&self, labels: &Labels, out: &mut Vec<u8>) -> usize {
        let mut unpacked_bytes = 0;
        for (name, value) in labels {
            let start = out.len();
            put_label(out, name, value);
            unpacked_bytes += out.len() - start;
            if let Some(index) = self.common.iter().position(|field| *field == out[start..]) {
                out.truncate(start);
                out.push(FIRST_COMMON + index as u8);
            }
        }
        unpacked_bytes
    }

    /// Appends the fields of `TimeSeries` for the result of `pack`.
    #[inline]
    pub fn unpack(&self, mut packed: &[u8], out: &mut Vec<u8>) {
        while let [first, after @ ..] = packed {
            if let Some(index) = first.checked_sub(FIRST_COMMON) {
                out.extend_from_slice(&self.common[usize::from(index)]);
                packed = after;
            } else {
                let mut content = after;
                let length = take_varint(&mut content).unwrap_or(0) as usize;
                let (field, rest) = packed.split_at(packed.len() - content.len() + length);
                out.extend_from_slice(field);
                packed = rest;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_labels_take_one_byte_and_come_back() {
        let common = Labels::from_pairs((0..200).map(|number| (format!("c{number:03}"), "é")));
        let packer = LabelPacker::new(common.iter());
        let labels = common.with("a", &"x".repeat(300)).with("c001", "own");
        let mut expected = Vec::new();
        wire::prometheus::write::put_labels(&mut expected, &labels);
        let mut packed = Vec::new();
        assert_eq!(packer.pack(&labels, &mut packed), expected.len());
        assert_eq!(expected.len() - packed.len(), 126 * 11);
        let mut unpacked = Vec::new();
        packer.unpack(&packed, &mut unpacked);
        assert_eq!(unpacked, expected);
    }
}
