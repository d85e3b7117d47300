//! Finds out what damaged bytes have cost, and keeps the rest usable.
//!
//! - `entries` lists the entries that reads found damaged while the journal is open.
//! - `survey` reads a closed journal past any damage; `file_scan` does so for a file without an index.
//! - `flipped_bit` and `synced_end` limit what is in doubt.

pub(crate) mod entries;
mod file_scan;
pub(crate) mod flipped_bit;
pub(crate) mod survey;
pub(crate) mod synced_end;
