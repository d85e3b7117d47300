//! Public status pages. All calls begin at [`PublishedPages`], and ../ARCHITECTURE.md has the design.
//!
//! - `editing` has the calls of managers. `storage` keeps their `definition` as a document.
//! - `notices` has what they tell visitors, and its history.
//! - `visiting` has the calls of visitors who subscribe, and `mailing` their records and mails.
//! - `publisher` keeps a querier's `registry` in step with these documents. `peers` has its calls to other queriers.
//! - `jobs` refreshes the `readings` of each `live_page` from the `sources`.
//! - `included` has the pages of other installations, and `lookup` answers visitors who type a name.
//! - `traffic` adds up the requests of a page, and counts each once.
//! - `view` copies out what is public. `render` sees nothing else, and `files` holds the finished bytes.

mod definition;
mod editing;
mod error;
mod files;
mod included;
mod jobs;
mod live_page;
mod lookup;
mod mailing;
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
pub use lookup::cache::{LookupFormat, LookupResult};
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
