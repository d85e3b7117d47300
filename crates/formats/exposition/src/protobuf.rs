//! Delimited `io.prometheus.client.MetricFamily` messages. Field numbers are those of the public `metrics.proto`.
//!
//! A family can have many megabytes, so it is read field by field. Its name and type must precede its metrics, which
//! holds for every encoder that writes fields in the order of their numbers.

mod metric;
mod native;
mod series;

pub(crate) use series::ProtobufSeries;

use crate::error::ExpositionFault::{self, Invalid};
use crate::error::ParseStop;
use crate::item::{ExemplarList, ExpositionItem, MetricFamily, MetricKind};
use crate::parser::ParserOptions;
use encoding::protobuf::ProtobufFields;
use encoding::varint::{VarintError, take_varint};
use metric::MetricReader;
use model::Histogram;

pub(crate) const POSITION_UNIT: &str = "metric family";
/// Each sample repeats the name, so a long one would make a small body expensive.
const MAX_NAME_BYTES: usize = 1024;

const FAMILY_NAME: u32 = 1;
const FAMILY_HELP: u32 = 2;
const FAMILY_TYPE: u32 = 3;
const FAMILY_METRIC: u32 = 4;
const FAMILY_UNIT: u32 = 5;

/// Reads units: the length of a family, or one of its fields.
pub(crate) struct ProtobufParser {
    options: ParserOptions,
    /// The family that is being read.
    pub family_number: u64,
    /// Its unread bytes; 0 between families.
    family_rest_bytes: u64,
    family: MetricFamily,
    /// The start of a unit from earlier pieces.
    partial_unit: Vec<u8>,
    exemplars: ExemplarList,
    histogram: Histogram,
}

impl ProtobufParser {
    pub fn new(options: ParserOptions) -> ProtobufParser {
        ProtobufParser {
            options,
            family_number: 1,
            family_rest_bytes: 0,
            family: MetricFamily::default(),
            partial_unit: Vec::new(),
            exemplars: ExemplarList::default(),
            histogram: Histogram::default(),
        }
    }

    pub fn push<E>(
        &mut self,
        mut bytes: &[u8],
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        let mut partial = std::mem::take(&mut self.partial_unit);
        while !partial.is_empty() && !bytes.is_empty() {
            // The length is not known before the header is complete.
            let missing = self.unit_length(&partial)?.map_or(1, |length| length - partial.len());
            let (taken, rest) = bytes.split_at(missing.min(bytes.len()));
            partial.extend_from_slice(taken);
            bytes = rest;
            if self.unit_length(&partial)? == Some(partial.len()) {
                self.read_unit(&partial, each)?;
                partial.clear();
            }
        }
        while let Some((unit, rest)) = self.unit_length(bytes)?.and_then(|length| bytes.split_at_checked(length)) {
            self.read_unit(unit, each)?;
            bytes = rest;
        }
        partial.extend_from_slice(bytes);
        self.partial_unit = partial;
        Ok(())
    }

    pub fn finish(&self) -> Result<(), ExpositionFault> {
        let is_complete = self.family_rest_bytes == 0 && self.partial_unit.is_empty();
        if is_complete { Ok(()) } else { Err(Invalid("the body is cut off")) }
    }

    /// Returns the length of the unit at the start of `bytes`, or `None` if its header is not complete.
    fn unit_length(&self, bytes: &[u8]) -> Result<Option<usize>, ExpositionFault> {
        let mut rest = bytes;
        let Some(first) = take_complete_varint(&mut rest)? else { return Ok(None) };
        if self.family_rest_bytes == 0 {
            return Ok(Some(bytes.len() - rest.len()));
        }
        let content_bytes = match first & 7 {
            0 => take_complete_varint(&mut rest)?.map(|_| 0),
            1 => Some(8),
            2 => take_complete_varint(&mut rest)?,
            5 => Some(4),
            _ => return Err(Invalid("unknown wire type")),
        };
        let Some(content_bytes) = content_bytes else { return Ok(None) };
        let length = content_bytes.saturating_add((bytes.len() - rest.len()) as u64);
        if length > self.family_rest_bytes {
            return Err(Invalid("a field is longer than its family"));
        }
        let length = usize::try_from(length).ok().filter(|length| *length <= self.options.max_item_bytes);
        length.map(Some).ok_or(ExpositionFault::TooLarge)
    }

    fn read_unit<E>(
        &mut self,
        mut unit: &[u8],
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        if self.family_rest_bytes == 0 {
            self.family_rest_bytes = take_complete_varint(&mut unit)?.unwrap_or(0);
            self.family.clear();
            // The default of the field.
            self.family.kind = MetricKind::Counter;
            return Ok(());
        }
        self.read_family_field(unit, each)?;
        self.family_rest_bytes -= unit.len() as u64;
        if self.family_rest_bytes == 0 {
            each(ExpositionItem::FamilyEnd(&self.family)).map_err(ParseStop::Caller)?;
            self.family_number += 1;
        }
        Ok(())
    }

    fn read_family_field<E>(
        &mut self,
        field: &[u8],
        each: &mut impl FnMut(ExpositionItem<'_>) -> Result<(), E>,
    ) -> Result<(), ParseStop<E>> {
        let Some(field) = ProtobufFields::new(field).read()? else { return Ok(()) };
        match field.number {
            FAMILY_NAME if field.bytes()?.len() > MAX_NAME_BYTES => {
                return Err(Invalid("its name is longer than 1024 bytes").into());
            }
            FAMILY_NAME => field.text()?.clone_into(&mut self.family.name),
            FAMILY_HELP => String::from_utf8_lossy(field.bytes()?).as_ref().clone_into(&mut self.family.help),
            FAMILY_TYPE => self.family.kind = kind_of(field.varint()?)?,
            FAMILY_UNIT => field.text()?.clone_into(&mut self.family.unit),
            FAMILY_METRIC if self.family.name.is_empty() => return Err(Invalid("it has no name").into()),
            FAMILY_METRIC => {
                let reader = MetricReader::new(&self.family, field.bytes()?, &self.options, self.family_number)?;
                reader.report_samples(&mut self.exemplars, &mut self.histogram, each)?;
            }
            _ => {}
        }
        Ok(())
    }
}

fn take_complete_varint(rest: &mut &[u8]) -> Result<Option<u64>, ExpositionFault> {
    match take_varint(rest) {
        Ok(value) => Ok(Some(value)),
        Err(VarintError::Truncated) => Ok(None),
        Err(VarintError::Overflow) => Err(Invalid("a varint has more than 64 bits")),
    }
}

fn kind_of(code: u64) -> Result<MetricKind, ExpositionFault> {
    match code {
        0 => Ok(MetricKind::Counter),
        1 => Ok(MetricKind::Gauge),
        2 => Ok(MetricKind::Summary),
        3 => Ok(MetricKind::Unknown),
        4 => Ok(MetricKind::Histogram),
        5 => Ok(MetricKind::GaugeHistogram),
        _ => Err(Invalid("its type is not known")),
    }
}
