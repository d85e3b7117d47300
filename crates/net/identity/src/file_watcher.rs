//! Loads changed certificates while the process runs.

use crate::certificate_files::CertificateFiles;
use crate::own_identity::OwnIdentity;
use crate::tls_configs::TlsConfigs;
use model::lock;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;

/// The result of a check of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReloadResult {
    /// Unchanged.
    Unchanged,
    /// Changed and valid; new connections use them.
    Loaded,
    /// Changed but invalid. They may be incomplete, so the next check decides.
    Incomplete,
    /// Invalid for the second time. New connections use the previous certificates.
    Invalid,
}

/// The results of previous checks.
pub(crate) struct WatchedFiles {
    loaded: CertificateFiles,
    /// The last invalid files; the inner `None` means that they could not be read.
    bad: Option<(Option<CertificateFiles>, ReloadResult)>,
}

impl WatchedFiles {
    pub(crate) fn new(loaded: CertificateFiles) -> WatchedFiles {
        WatchedFiles { loaded, bad: None }
    }

    /// Classifies invalid files. Returns whether they are new (`Torn`) or known (`Refused`), and whether to report
    /// them.
    fn bad(&mut self, files: Option<CertificateFiles>) -> (ReloadResult, bool) {
        let (look, news) = match &self.bad {
            Some((known, look)) if *known == files => (ReloadResult::Invalid, *look == ReloadResult::Incomplete),
            _ => (ReloadResult::Incomplete, false),
        };
        self.bad = Some((files, look));
        (look, news)
    }
}

impl OwnIdentity {
    /// Checks the files every `tls.reload` until `stopping` resolves, and loads changes. Each invalid change is logged
    /// once.
    pub async fn watch(&self, stopping: impl Future<Output = ()>) {
        let mut stopping = pin!(stopping);
        loop {
            tokio::select! {
                () = &mut stopping => return,
                () = tokio::time::sleep(self.inner().settings.reload) => {}
            }
            // Reading and validating would block other connections on this thread.
            let identity = self.clone();
            if let Err(error) = tokio::task::spawn_blocking(move || identity.reload_files()).await {
                match error.try_into_panic() {
                    Ok(panic) => std::panic::resume_unwind(panic),
                    // The runtime is shutting down.
                    Err(_) => return,
                }
            }
        }
    }

    /// Checks the files once. Blocks for about a millisecond.
    pub fn reload_files(&self) -> ReloadResult {
        let inner = self.inner();
        let mut watched = lock(&inner.watched);
        let (files, error) = match CertificateFiles::read(&inner.settings) {
            Ok(files) if files == watched.loaded => {
                watched.bad = None;
                return ReloadResult::Unchanged;
            }
            // Invalid files are validated again each time: a certificate may become valid later, or its authority
            // trusted.
            Ok(files) => match TlsConfigs::new(&files, &inner.names, &inner.own) {
                Ok(loaded) => {
                    tracing::info!(member = %loaded.own, "loaded new certificates");
                    inner.current.store(loaded.into());
                    inner.reloads.fetch_add(1, Relaxed);
                    *watched = WatchedFiles::new(files);
                    return ReloadResult::Loaded;
                }
                Err(error) => (Some(files), error),
            },
            Err(error) => (None, error),
        };
        let (look, news) = watched.bad(files);
        if news {
            inner.failed_reloads.fetch_add(1, Relaxed);
            tracing::error!(%error, "new certificates are invalid; still using the previous ones");
        }
        look
    }
}
