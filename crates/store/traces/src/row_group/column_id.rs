//! The columns of a row group, and their order.

use crate::sections::SpanSection;
use spans::{AttributeKey, NumberField, RowLevel, TextField};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SpanColumnId {
    TraceIds,
    Tree,
    Number(NumberField),
    Text(TextField),
    Shapes(RowLevel),
    /// The position of its key in the header.
    Attribute(usize),
    /// Zeros; see [`super::meta::max_values`].
    Padding,
}

const FIRST_NUMBER: usize = 2;
const FIRST_TEXT: usize = FIRST_NUMBER + NumberField::ALL.len();
const FIRST_SHAPES: usize = FIRST_TEXT + TextField::ALL.len();
const FIRST_ATTRIBUTE: usize = FIRST_SHAPES + RowLevel::ALL.len();

const _: () = assert!(FIRST_ATTRIBUTE == 41, "another field needs a new version of the format");

impl SpanColumnId {
    /// Returns all columns in stored order.
    pub fn all(key_count: usize) -> impl Iterator<Item = SpanColumnId> {
        [Self::TraceIds, Self::Tree]
            .into_iter()
            .chain(NumberField::ALL.map(Self::Number))
            .chain(TextField::ALL.map(Self::Text))
            .chain(RowLevel::ALL.map(Self::Shapes))
            .chain((0..key_count).map(Self::Attribute))
            .chain([Self::Padding])
    }

    /// Returns its position in [`Self::all`].
    pub fn position(self, key_count: usize) -> usize {
        match self {
            Self::TraceIds => 0,
            Self::Tree => 1,
            Self::Number(field) => FIRST_NUMBER + field as usize,
            Self::Text(field) => FIRST_TEXT + field as usize,
            Self::Shapes(level) => FIRST_SHAPES + level as usize,
            Self::Attribute(key) => FIRST_ATTRIBUTE + key,
            Self::Padding => FIRST_ATTRIBUTE + key_count,
        }
    }

    /// Returns the section that the encoder chooses. Readers find it in the header.
    pub fn section(self, keys: &[AttributeKey]) -> SpanSection {
        use NumberField::{Duration, Kind, ParentId, Resource, Scope, SpanId, Start, Status};
        let level = match self {
            Self::TraceIds | Self::Tree | Self::Text(TextField::Name) => return SpanSection::Core,
            Self::Number(Start | Duration | Kind | Status | Resource | Scope) => return SpanSection::Core,
            Self::Number(SpanId | ParentId) => return SpanSection::SpanIds,
            Self::Padding => return SpanSection::Details,
            Self::Number(field) => field.level(),
            Self::Text(field) => field.level(),
            Self::Shapes(level) => level,
            Self::Attribute(key) => keys[key].level,
        };
        if matches!(level, RowLevel::Resource | RowLevel::Scope) { SpanSection::Core } else { SpanSection::Details }
    }

    /// Returns a name for reports and errors.
    pub fn name(self, keys: &[AttributeKey]) -> String {
        match self {
            Self::Number(field) => format!("{field:?}"),
            Self::Text(field) => format!("{field:?}"),
            Self::Attribute(key) => format!("{:?} {} ({:?})", keys[key].level, keys[key].name, keys[key].value_type),
            other => format!("{other:?}"),
        }
    }
}
