//! Why a scrape fails. The target's tenant reads these texts, so they have no URL and no line of the response.

use exposition::{ExpositionError, ExpositionFault};
use model::ByteSize;
use outbound::OutboundError;
use reqwest::StatusCode;
use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ScrapeError {
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Client(#[from] OutboundError),
    #[error("{}", outbound::describe_request_error(.0))]
    Request(#[from] reqwest::Error),
    #[error("the target answered with status {0}")]
    Status(StatusCode),
    #[error("the target answered with a redirect that is not followed (follow_redirects)")]
    Redirect,
    #[error("no complete response within {} (scrape_timeout)", settings::duration::format(*.0))]
    Timeout(Duration),
    #[error("the response is not valid gzip")]
    Gzip,
    #[error("invalid response: {0}")]
    Invalid(ExpositionError),
    #[error("{} {} of the response is too large (line_size_limit)", .0.unit, .0.number)]
    LineSize(ExpositionError),
    #[error("the response is larger than {0} (body_size_limit)")]
    BodySize(ByteSize),
    #[error("the response has more than {0} samples (sample_limit)")]
    SampleCount(usize),
    #[error("a series of {metric} has {found} {what}; the limit is {limit} ({key})")]
    Labels { metric: String, what: &'static str, found: usize, limit: usize, key: &'static str },
    #[error("a series of {0} has a name that needs quotes (metric_name_validation_scheme)")]
    LegacyName(String),
    #[error("metric_relabel_configs leaves a series without a name")]
    NoName,
    #[error("a native histogram has more than {0} buckets at the lowest resolution (native_histogram_bucket_limit)")]
    BucketCount(usize),
    #[error("the series of the target take more than {0} (target_memory_limit)")]
    TargetMemory(ByteSize),
    #[error("the series of all targets of the tenant take more than {0} (global.tenant_memory_limit)")]
    TenantMemory(ByteSize),
}

impl From<ExpositionError> for ScrapeError {
    fn from(error: ExpositionError) -> ScrapeError {
        match error.fault {
            ExpositionFault::TooLarge => ScrapeError::LineSize(error),
            ExpositionFault::Invalid(_) => ScrapeError::Invalid(error),
        }
    }
}
