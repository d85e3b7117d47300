//! What a remote read selects.

use model::{Matcher, TimeRange};

/// One query of a request.
#[derive(Debug, Clone, PartialEq)]
pub struct RemoteReadQuery {
    pub range: TimeRange,
    pub matchers: Vec<Matcher>,
}
