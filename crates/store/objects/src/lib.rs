//! Object storage: a local folder, S3, Google Cloud Storage or Azure behind one interface.
//!
//! Object names are never reused, so nothing here needs conditional writes. A value that changes is a
//! [`VersionedObject`].
//! [`cache`] keeps ranges of objects on a local disk.

pub mod cache;
mod client;
mod connector;
mod counters;
mod endpoint;
mod environment;
mod error;
mod file;
mod foreign_bucket;
mod key_connector;
mod key_escape;
mod object;
mod read_latency;
mod refusal;
mod request_budget;
mod request_policy;
mod settings;
mod store;
mod trusted_client;
mod upload;
mod upload_body;
mod versioned;

pub use counters::ReadCosts;
pub use error::ObjectStorageError;
pub use file::read_at;
pub use foreign_bucket::ForeignBucket;
pub use object::ObjectHandle;
pub use settings::ObjectStorageSettings;
pub use store::{ListedObject, ObjectStorage};
pub use upload_body::UploadBody;
pub use versioned::VersionedObject;
