//! Metric samples inside the store: the recent samples of a shard, their encoding as one tenant's part of a segment,
//! and the reader of such a part.
//!
//! In the order in which a sample passes through them: [`MetricHead`] keeps samples in small compressed chunks. A cut
//! freezes them as [`FrozenMetrics`], which a [`MetricEncoder`] encodes as one [`block::TenantPart`] per tenant.
//! [`MetricPartReader`] reads such a part. [`SeriesMerge`] merges sorted series of several sources, and [`MetricMerge`]
//! merges several parts into one. FORMAT.md beside this crate describes the format of a part byte by byte.

mod chunk;
mod error;
mod frozen;
mod generation;
mod head;
mod health_series;
mod histogram;
mod part;
mod part_merge;
mod registry;
mod sample_times;
mod series_joiner;
mod series_merge;
mod series_order;
mod series_page;
mod settings;
mod slot_table;
mod symbols;
mod view;
mod whole_numbers;

pub use error::MetricStoreError;
pub use frozen::{FrozenMetrics, MetricPartIter};
pub use head::{
    AdmissionLimits, AdmittedSamples, ApplyOutcome, BatchAdmission, MetricHead, MetricHeadStats, RefusalReason,
    SampleRefusal, SweepOutcome,
};
pub use health_series::{PUSHED_LABEL, is_verdict, label_foreign_series};
pub use part::encoder::{MetricEncoder, RAW_SAMPLE_BYTES};
pub use part::label_columns::series_identity;
pub use part::page_cache::MetricPageCache;
pub use part::reader::{FoundSeries, MetricPartReader};
pub use part::section::SUBTOTALS as SUBTOTALS_SECTION;
pub use part::series_iter::{LabelFilter, PartSeriesIter, SeriesProjection};
pub use part_merge::{MetricMerge, SeriesFilter};
pub use registry::SeriesKeyLists;
pub use sample_times::HeadSampleTimes;
pub use series_joiner::SeriesJoiner;
pub use series_merge::SeriesMerge;
pub use series_order::{BUCKET_LABEL, compare_labels};
pub use series_page::{IdentifiedSeries, SeriesPageWriter, read_series_page};
pub use settings::MetricStoreSettings;
pub use view::{HeadSeriesIter, MetricHeadView, UnflushedSamples};
