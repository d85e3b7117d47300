//! Reads the samples that Prometheus, Mimir and Thanos have stored, for `ouro import`.
//!
//! A [`TsdbBlock`] is read from its files in small pieces, whatever its size. [`BlockScan`] returns the series of
//! several blocks with their compressed chunks, and [`remote_read`] those of a response. [`SeriesDecoder`] joins the
//! copies of a series, without repeated and deleted samples. [`RawCoverage`] finds what exists only downsampled.
//!
//! Source of the formats: Prometheus's `tsdb/docs/format`.

mod block;
mod error;
mod file;
mod index;
mod meta;
mod raw_coverage;
pub mod remote_read;
mod scan;
mod series;
mod symbols;
mod tombstones;

pub use block::{BlockFiles, TsdbBlock};
pub use error::{SourceDamage, TsdbError};
pub use file::BlockFile;
pub use meta::TsdbMeta;
pub use raw_coverage::RawCoverage;
pub use scan::BlockScan;
pub use series::{SeriesDecoder, SourceSeries};
