//! What the reading of files may use.

use follow::FollowOptions;
use model::ByteSize;
use rustix::process::{Resource, getrlimit};
use std::time::Duration;

/// For all jobs together.
#[derive(Debug, Clone, Copy)]
pub struct FileLimits {
    /// Further logs are opened for each read. By default, half of what the process may open.
    pub max_open_files: usize,
    /// The space on disk that deleted files may take because they are not read yet.
    pub max_deleted_size: ByteSize,
    /// How long the deleted log of an unknown pod waits for its tenant.
    pub max_pod_wait: Duration,
    /// How long the position of a file is kept that is not found, and may come back.
    pub max_absence: Duration,
}

impl Default for FileLimits {
    fn default() -> FileLimits {
        let allowed = getrlimit(Resource::Nofile).current.map_or(usize::MAX, |count| count as usize);
        FileLimits {
            max_open_files: allowed / 2,
            max_deleted_size: ByteSize::mib(1024),
            max_pod_wait: Duration::from_secs(3600),
            max_absence: FollowOptions::DEFAULT_MAX_ABSENCE,
        }
    }
}
