//! Loads settings from defaults, a file, the environment and flags, in this order, and validates them before anything
//! starts.
//!
//! Each crate defines the settings of its own code. This crate merges the sources, and its errors name the wrong key
//! and its source. `file` reads TOML and YAML, `env_variables` the environment; `nearest_key` suggests the key for a
//! misspelled one; `secrets` hides secrets in all that is printed. An `excerpt` replaces some keys of the file.
//!
//! All other crates read their YAML with [`yaml`].

pub mod duration;
mod env_variables;
mod error;
mod excerpt;
mod file;
mod file_pattern;
mod load;
mod memory_limit;
mod nearest_key;
mod secrets;
mod text_encoding;
mod value_deserializer;
mod value_error;
pub mod yaml;

pub use error::SettingsError;
pub use excerpt::SettingsExcerpt;
pub use file_pattern::{matching_files, matching_paths};
pub use load::SettingsSources;
pub use memory_limit::{MemoryLimit, MemorySettings};
pub use nearest_key::suggest_key;
pub use secrets::{is_secret, redact_credentials, redact_key, redact_text, redact_url, render_toml};
pub use text_encoding::{TextEncodingError, decode_text, decode_with_comments};
