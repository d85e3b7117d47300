//! The interface between the services and a kind of data, such as logs or metrics.
//!
//! A signal implements one trait, [`SignalStore`]. The program adds its signals to a [`SignalRegistry`] and hands that
//! to the ingester, the compactor and the checks of objects, which name no signal themselves.
//!
//! - `store` has the trait; `head`, `query` and `stored_parts` have the types in its methods.
//! - `derived` has the trait of the indexes and rollups that a signal can add over many objects.
//! - `erased` wraps an implementation in trait objects. They are called once for a batch, a query or a tenant's part of
//!   an object, never for a row.
//! - `registry` finds them by `model::Signal`, and checks settings against them.
//! - `row_counts` counts the copies and the series in several parts, for usage.
//! - `series_memory` divides the memory for series among tenants, over all heads.

mod derived;
mod erased;
mod error;
mod head;
mod query;
mod registry;
mod row_counts;
mod series_memory;
mod store;
mod stored_parts;

pub use derived::{DerivedAncestors, DerivedInput, DerivedKind, DerivedProfile, DerivedSources};
pub use erased::{DecodedBatch, FrozenHead, HeadView, MergedParts, RegisteredSignal, ShardHead};
pub use error::SignalError;
pub use head::{AdmittedBatch, HeadContext, PartTask, PayloadLocation, ShardHeadStats};
pub use query::{
    CompleteAnswer, EmitReply, HeadReply, LocalReader, QueryResources, ShardQuery, ValueEmitter, emit_labels,
    emit_tenants,
};
pub use registry::SignalRegistry;
pub use row_counts::{RowKeySource, count_active_series, count_copies};
pub use series_memory::{SeriesAccount, SeriesMemory};
pub use store::{SignalProfile, SignalStore};
pub use stored_parts::{MergeRequest, PartContents, RowKeyVisitor, SamplingRule};
