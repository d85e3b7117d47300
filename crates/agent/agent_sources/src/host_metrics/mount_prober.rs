//! Measures file systems that may never answer, such as those of a lost NFS server.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError, sync_channel};
use std::time::{Duration, Instant};

const PROBE_STACK_BYTES: usize = 256 << 10;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct FilesystemUsage {
    pub size_bytes: f64,
    pub free_bytes: f64,
    /// Free for users other than root.
    pub available_bytes: f64,
    pub files: f64,
    pub free_files: f64,
}

type UsageProbe = fn(&Path) -> Option<FilesystemUsage>;

/// Each call runs on a thread of its own, because it cannot be cancelled. These are not the runtime's threads, for
/// which the process would wait at its end.
pub struct MountProber {
    probe: UsageProbe,
    timeout: Duration,
    /// Calls of earlier rounds that have not returned. A mount never has two.
    hung: HashMap<PathBuf, Receiver<Option<FilesystemUsage>>>,
}

impl MountProber {
    pub fn new(probe: UsageProbe, timeout: Duration) -> MountProber {
        MountProber { probe, timeout, hung: HashMap::new() }
    }

    /// Returns the usage for each path, or `None` if it failed or hangs. All paths share one timeout, and a path that
    /// still hangs costs no time.
    pub fn measure(&mut self, paths: Vec<PathBuf>) -> Vec<Option<FilesystemUsage>> {
        self.hung.retain(|_, answer| answer.try_recv() == Err(TryRecvError::Empty));
        let answers: Vec<_> = paths.iter().map(|path| self.start_probe(path)).collect();
        let deadline = Instant::now() + self.timeout;
        let wait = |(path, answer): (PathBuf, Option<Receiver<_>>)| {
            let answer = answer?;
            let usage = answer.recv_timeout(deadline.saturating_duration_since(Instant::now()));
            if usage == Err(RecvTimeoutError::Timeout) {
                self.hung.insert(path, answer);
            }
            usage.ok()?
        };
        paths.into_iter().zip(answers).map(wait).collect()
    }

    fn start_probe(&self, path: &Path) -> Option<Receiver<Option<FilesystemUsage>>> {
        if self.hung.contains_key(path) {
            return None;
        }
        let (sender, answer) = sync_channel(1);
        let probe = self.probe;
        let path = path.to_owned();
        let thread = std::thread::Builder::new().name("statvfs".into()).stack_size(PROBE_STACK_BYTES);
        thread.spawn(move || sender.send(probe(&path))).ok()?;
        Some(answer)
    }
}

pub fn read_usage(path: &Path) -> Option<FilesystemUsage> {
    let stats = rustix::fs::statvfs(path).ok()?;
    let bytes = |blocks: u64| blocks as f64 * stats.f_frsize as f64;
    Some(FilesystemUsage {
        size_bytes: bytes(stats.f_blocks),
        free_bytes: bytes(stats.f_bfree),
        available_bytes: bytes(stats.f_bavail),
        files: stats.f_files as f64,
        free_files: stats.f_ffree as f64,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use source_fixture::wait_for;
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};

    static NFS_SERVER: Mutex<()> = Mutex::new(());
    static NFS_CALLS: AtomicUsize = AtomicUsize::new(0);

    fn probe(path: &Path) -> Option<FilesystemUsage> {
        if path == Path::new("/nfs") {
            NFS_CALLS.fetch_add(1, Ordering::SeqCst);
            drop(NFS_SERVER.lock());
        }
        Some(FilesystemUsage::default())
    }

    #[test]
    fn a_hung_mount_blocks_no_other_and_takes_one_thread() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let mut prober = MountProber::new(probe, Duration::from_millis(50));
        let mut wait_until = |wanted: [bool; 2]| {
            runtime.block_on(wait_for("answers", || {
                let usages = prober.measure(vec!["/nfs".into(), "/".into()]);
                usages.iter().map(Option::is_some).eq(wanted).then_some(())
            }));
        };
        let outage = NFS_SERVER.lock().unwrap();
        for _ in 0..5 {
            wait_until([false, true]);
        }
        assert!(NFS_CALLS.load(Ordering::SeqCst) <= 1);
        drop(outage);
        wait_until([true, true]);
    }
}
