//! The error of deserializing merged settings.

use serde::de::{self, Expected, Unexpected};
use std::fmt::Display;

/// Figment's error has about 200 bytes. It is boxed, because derived deserializers have code to move it for each field.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct ValueError(pub Box<figment::Error>);

impl ValueError {
    pub fn below_key(mut self, key: &str) -> ValueError {
        self.0.path.insert(0, key.to_owned());
        self
    }
}

impl From<figment::Error> for ValueError {
    fn from(error: figment::Error) -> ValueError {
        ValueError(Box::new(error))
    }
}

/// Keeps figment's kinds of errors, which serde's default methods would turn into texts.
impl de::Error for ValueError {
    fn custom<T: Display>(why: T) -> ValueError {
        figment::Error::custom(why).into()
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> ValueError {
        figment::Error::invalid_type(found, expected).into()
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> ValueError {
        figment::Error::invalid_value(found, expected).into()
    }

    fn invalid_length(length: usize, expected: &dyn Expected) -> ValueError {
        figment::Error::invalid_length(length, expected).into()
    }

    fn unknown_variant(name: &str, known: &'static [&'static str]) -> ValueError {
        figment::Error::unknown_variant(name, known).into()
    }

    fn unknown_field(name: &str, known: &'static [&'static str]) -> ValueError {
        figment::Error::unknown_field(name, known).into()
    }

    fn missing_field(name: &'static str) -> ValueError {
        figment::Error::missing_field(name).into()
    }

    fn duplicate_field(name: &'static str) -> ValueError {
        figment::Error::duplicate_field(name).into()
    }
}
