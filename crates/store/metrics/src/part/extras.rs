//! The data of a part beside samples: metadata of metric families, and exemplars.

use super::frame::{self, FrameWriter};
use crate::error::{MetricStoreError, corrupt};
use block::EncodingForm;
use encoding::cursor::ByteCursor;
use encoding::varint::{put_bytes, put_signed, put_varint};
use model::{Exemplar, Labels, MetricMetadata};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartExtras {
    pub metadata: Vec<MetricMetadata>,
    /// By series number, in order. Each list is sorted by time.
    pub exemplars: Vec<(u32, Vec<Exemplar>)>,
}

impl PartExtras {
    pub fn is_empty(&self) -> bool {
        self.metadata.is_empty() && self.exemplars.is_empty()
    }

    pub fn encode(&self, form: EncodingForm, frames: &mut FrameWriter) -> Result<Vec<u8>, MetricStoreError> {
        let mut body = Vec::new();
        put_varint(&mut body, self.metadata.len() as u64);
        for metadata in &self.metadata {
            for text in [&metadata.family, &metadata.kind, &metadata.help, &metadata.unit] {
                put_bytes(&mut body, text.as_bytes());
            }
        }
        put_varint(&mut body, self.exemplars.len() as u64);
        let mut last = 0;
        let mut last_time = 0i64;
        for (series, exemplars) in &self.exemplars {
            put_varint(&mut body, u64::from(series - last));
            last = *series;
            put_varint(&mut body, exemplars.len() as u64);
            for exemplar in exemplars {
                put_signed(&mut body, exemplar.time.wrapping_sub(last_time));
                last_time = exemplar.time;
                body.extend_from_slice(&exemplar.value.to_bits().to_le_bytes());
                put_bytes(&mut body, exemplar.labels.packed());
            }
        }
        let mut packed = Vec::new();
        frames.put(&body, form, &mut packed)?;
        let mut out = crc32c::crc32c(&packed).to_le_bytes().to_vec();
        out.extend_from_slice(&packed);
        Ok(out)
    }

    pub fn decode(data: &[u8]) -> Result<PartExtras, MetricStoreError> {
        let mut exemplars = Vec::new();
        let metadata = PartExtras::read(data, |series, own| exemplars.push((series, own)))?;
        Ok(PartExtras { metadata, exemplars })
    }

    /// Returns whether `data` decodes to these extras, bit for bit. Holds the exemplars of one series at a time.
    pub fn equals_encoded(&self, data: &[u8]) -> Result<bool, MetricStoreError> {
        let mut rest = self.exemplars.iter();
        let mut is_equal = true;
        let metadata = PartExtras::read(data, |series, read| {
            is_equal &= rest.next().is_some_and(|(number, own)| *number == series && are_same_exemplars(own, &read));
        })?;
        Ok(is_equal && rest.next().is_none() && metadata == self.metadata)
    }

    /// Passes the exemplars of each series to `take`, and returns the metadata.
    fn read(data: &[u8], mut take: impl FnMut(u32, Vec<Exemplar>)) -> Result<Vec<MetricMetadata>, MetricStoreError> {
        let mut cursor = ByteCursor::new(data);
        let crc = cursor.read_u32_le()?;
        let packed = cursor.rest();
        frame::verify_checksum(packed, crc)?;
        let body = frame::open(packed)?;
        let mut body = ByteCursor::new(&body);
        let mut metadata = Vec::new();
        for _ in 0..body.read_count(4)? {
            let mut text = || body.read_text().map(str::to_owned);
            let family = text()?;
            let kind = text()?;
            let help = text()?;
            let unit = text()?;
            metadata.push(MetricMetadata { family, kind, help, unit });
        }
        let mut series = 0u32;
        let mut time = 0i64;
        for _ in 0..body.read_count(2)? {
            series = series.saturating_add(body.read_u32()?);
            let mut exemplars = Vec::new();
            for _ in 0..body.read_count(10)? {
                time = time.wrapping_add(body.read_signed()?);
                let value = f64::from_bits(body.read_u64_le()?);
                let Some(labels) = Labels::from_packed(body.read_bytes()?) else {
                    return corrupt("an exemplar's labels are not valid");
                };
                exemplars.push(Exemplar { labels, value, time });
            }
            take(series, exemplars);
        }
        Ok(metadata)
    }
}

fn are_same_exemplars(a: &[Exemplar], b: &[Exemplar]) -> bool {
    a.len() == b.len()
        && a.iter()
            .zip(b)
            .all(|(a, b)| a.time == b.time && a.value.to_bits() == b.value.to_bits() && a.labels == b.labels)
}
