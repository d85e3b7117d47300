//! Settings of the querier.

use model::ByteSize;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct QuerierSettings {
    /// Memory for indexes of segments and blocks (label sets, positions and encodings of rows) and for decoded pages
    /// of metrics, which are kept for the next queries. Increase it if queries over many objects are slow at the start.
    pub indexes: ByteSize,
    /// Memory for cached data of segments and blocks. It is not used if objects are files on this machine. The queriers
    /// of a cluster divide the objects among themselves, so the total cache size is the sum over all queriers. Each also
    /// keeps here what it reads of the encoded lines in heads.
    pub cache: ByteSize,
    /// A second cache for data of segments and blocks, on disk.
    pub disk_cache: DiskCacheSettings,
    /// Memory for cached answers of PromQL range queries, for days (UTC) that are over, and for what LogQL metric
    /// queries computed from stored lines. 0 disables it. The least used entries are evicted first.
    pub results: ByteSize,
    /// Moves the start and end of PromQL range queries over more than a day back to multiples of their step, so that
    /// clients which do not align them get cached answers too. The newest point can then be one step old.
    pub align_steps: bool,
    /// Memory for counts of log patterns, from which the home page, "What changed?" and `ouro errors` are answered.
    /// Increase it if these stay slow when they are repeated.
    pub summaries: ByteSize,
    /// Memory for decoded columns of spans, trace indexes and span counts, which the queries of a dashboard share.
    /// Increase it if searches, TraceQL metrics and span metrics stay slow when they are repeated.
    pub spans: ByteSize,
    /// The maximum age of the copy of the catalog before a query asks for a newer one. This plus the longest query must
    /// be shorter than `compactor.grace`, after which replaced objects are deleted.
    #[serde(with = "settings::duration")]
    pub catalog_age: Duration,
    /// Queries that take at least this long are logged as `slow query`, with their tenant, caller and cost. "unlimited"
    /// logs none.
    #[serde(with = "settings::duration::option")]
    pub slow_query: Option<Duration>,
}

/// A disk cache for data of segments and blocks that is requested repeatedly. It is not used if objects are files on
/// this machine. It survives restarts.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskCacheSettings {
    /// The folder of the cache, which no other process may use. Empty uses `cache` in the data folder.
    pub folder: PathBuf,
    /// The maximum size of the cache. 0 disables it.
    pub size: ByteSize,
    /// Data is cached on disk if it is requested again at least this long after the first request. One query may
    /// request it several times, so this should be longer than a typical query.
    #[serde(with = "settings::duration")]
    pub after: Duration,
}

impl Default for DiskCacheSettings {
    fn default() -> DiskCacheSettings {
        DiskCacheSettings { folder: PathBuf::new(), size: ByteSize(0), after: Duration::from_secs(10) }
    }
}

impl QuerierSettings {
    /// Sets folders without a name to folders within the data folder.
    pub fn with_data_folder(mut self, data: &Path) -> QuerierSettings {
        if self.disk_cache.folder.as_os_str().is_empty() {
            self.disk_cache.folder = data.join("cache");
        }
        self
    }
}

impl Default for QuerierSettings {
    fn default() -> QuerierSettings {
        QuerierSettings {
            indexes: ByteSize::mib(256),
            cache: ByteSize::mib(256),
            disk_cache: DiskCacheSettings::default(),
            results: ByteSize::mib(128),
            align_steps: false,
            summaries: ByteSize::mib(128),
            spans: ByteSize::mib(192),
            catalog_age: Duration::from_secs(60),
            slow_query: Some(Duration::from_secs(5)),
        }
    }
}
