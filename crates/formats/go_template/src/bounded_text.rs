//! Texts of limited length, so that a template cannot use up the memory.

use crate::error::ValueError;
use crate::value::{Strictness, TemplateValue};
use std::fmt::{self, Write};

/// The longest result of a template or a function.
pub const MAX_TEXT_BYTES: usize = 1 << 20;

/// A text of at most [`MAX_TEXT_BYTES`]. Adding more is an error.
#[derive(Default)]
pub struct BoundedText(String);

impl BoundedText {
    #[inline]
    pub fn add_str(&mut self, text: &str) -> Result<(), ValueError> {
        self.write_str(text).map_err(too_long)
    }

    pub fn add(&mut self, written: impl fmt::Display) -> Result<(), ValueError> {
        write!(self, "{written}").map_err(too_long)
    }

    /// Adds a value as Go's `%v` formats it.
    #[inline]
    pub fn add_value(&mut self, value: &TemplateValue<'_>, strictness: Strictness) -> Result<(), ValueError> {
        match value {
            TemplateValue::Text(text) => self.add_str(text),
            _ => self.add(value.display(strictness)),
        }
    }

    pub fn into_string(self) -> String {
        self.0
    }
}

impl Write for BoundedText {
    #[inline]
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > MAX_TEXT_BYTES {
            return Err(fmt::Error);
        }
        self.0.push_str(text);
        Ok(())
    }
}

#[cold]
fn too_long(_: fmt::Error) -> ValueError {
    ValueError::TooLong { max_mib: MAX_TEXT_BYTES >> 20 }
}

/// Formats something, unless its text is too long.
pub fn bounded_text(written: impl fmt::Display) -> Result<String, ValueError> {
    let mut out = BoundedText::default();
    out.add(written)?;
    Ok(out.0)
}
