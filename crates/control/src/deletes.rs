//! Delete requests: which rows tenants want deleted. A pure state machine that is part of the catalog.
//!
//! A request names rows by a selector and a time range. At first it is *received*: readers hide its rows, and the
//! compactor leaves them out of merged blocks. It is *processed* once no head and no object has them. It can be
//! cancelled until rows have been removed. This module stores selectors as text and does not interpret them.

mod command;
mod request;
mod state;

pub use command::{DeleteCommand, DeleteReply};
pub use request::{DeleteProgress, DeleteRequest};
pub use state::{DeleteRequests, MAX_OPEN_REQUESTS, MAX_SELECTOR_BYTES};
