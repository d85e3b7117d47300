//! Public status pages. All calls begin at [`PublishedPages`], and ../ARCHITECTURE.md has the design.
//!
//! A module uses only those listed below it.
//!
//! - `jobs` refreshes the pages, and sends their mails.
//! - `editing` has the calls of managers, `visiting` those of visitors who subscribe, and `lookup` of those who type a name.
//! - `publisher` keeps a querier's `registry` in step with the stored pages. `peers` has its calls to other queriers.
//! - `live_page` is one page in memory, and `lookup_cache` has the answers to visitors.
//! - `mailing` has the records and mails of subscribers.
//! - `files` holds the finished bytes. `render` writes them, and sees only what is public.
//! - `lookup_totals` has the queries for a name.
//! - `sources` reads what a page shows, also the `included` pages of other installations.
//! - `news` lists what subscribers hear of.
//! - `view` copies what is public out of the `readings`.
//! - `traffic` adds up the requests of a page, and counts each once.
//! - `storage` keeps a page as a document.
//! - `public_values` has the states and figures that a page may show.
//! - `notices` has what managers tell visitors, and its history.
//! - `definition` is what they have chosen for a page.
//! - `error` says why a call has failed.

mod definition;
mod editing;
mod error;
mod files;
mod included;
mod jobs;
mod live_page;
mod lookup;
mod lookup_cache;
mod lookup_totals;
mod mailing;
mod news;
mod notices;
mod peers;
mod public_values;
mod publisher;
mod readings;
mod registry;
mod render;
mod sources;
mod storage;
#[cfg(test)]
mod tests;
mod traffic;
mod view;
mod visiting;

pub use definition::{PageDefinition, PageNotice};
pub use editing::notices::SavedMaintenance;
pub use editing::{OwnedPage, PagePreview, PageSummary};
pub use error::PageError;
pub use files::{PageFile, PageFiles, render_status_page};
pub use live_page::SharedReadings;
pub use lookup_cache::{LookupFormat, LookupResult};
pub use mailing::PageMailer;
pub use notices::MaintenancePlan;
pub use notices::updates::UpdateRequest;
pub use peers::{PageChange, ReadingsRequest};
pub use publisher::PublishedPages;
pub use registry::PageOptions;
pub use render::render_message;
pub use render::subscription::SubscriptionStep;
pub use sources::PageSources;
pub use sources::choices::TenantChoices;
pub use storage::edits::{FailedSave, PageConditions, PageEditor, PageSave};
