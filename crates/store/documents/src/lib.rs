//! What people save through queriers: dashboards, links, marks, status pages and so on. ARCHITECTURE.md has the design.
//!
//! - `kind` declares each kind of `document`, with its quota and what ends it.
//! - `store` keeps a querier's copy of all documents. A `view` reads them, and an `edit` changes those of one owner.
//! - `bodies` keeps large documents in the bucket.
//! - `erasure` applies delete requests, and `tenant_end` the deletion of a tenant.
//! - `released` reads the folders of releases up to 0.3.0, and `migration` moves their documents.
//! - `upkeep` has the periodic jobs.

mod bodies;
mod document;
mod edit;
mod erasure;
mod error;
#[doc(hidden)]
pub mod fixture;
mod kind;
mod migration;
mod released;
mod store;
mod tenant_end;
#[cfg(test)]
mod tests;
mod upkeep;
mod view;

pub use control::document_records::{DocumentOwner, DocumentParts};
pub use document::{DocumentEntry, DocumentsById, SavedDocument, check_id, error_mark_id};
pub use edit::DocumentEdit;
pub use erasure::QuoteCheck;
pub use error::DocumentError;
pub use kind::{DocumentKind, KindRules};
pub use migration::{DocumentMigration, ImportedFiles, RecordReplica, are_documents_imported, are_folders_emptied};
pub use store::SavedDocuments;
pub use tenant_end::{delete_tenant_objects, was_deleted_since, withdraw_tenant};
pub use view::DocumentView;
