//! The simulated object store, with the faults that stores have: it hangs, answers 503, or hangs after a successful
//! write.

use crate::random::SeededRandom;
use crate::run_trace::RunTrace;
use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use node::TaskGate;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::sleep;

/// How long a request hangs. It is longer than all timeouts.
const HANG_DURATION: Duration = Duration::from_secs(120);
/// The request timeout of the cluster's object store clients.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// A bucket that all members share.
pub struct SimulatedBucket {
    /// For streams, which outlive the call that returns them.
    shared: Weak<SimulatedBucket>,
    random: SeededRandom,
    trace: RunTrace,
    /// The objects, for asynchronous requests.
    objects: InMemory,
    /// The same objects as files, which readers of segments open directly.
    folder: PathBuf,
    /// Whether requests fail now and then.
    pub is_flaky: AtomicBool,
    /// Whether all requests hang.
    pub is_away: AtomicBool,
    /// Whether delays and faults also apply to listings.
    pub disturbs_listings: AtomicBool,
}

impl SimulatedBucket {
    pub fn new(folder: PathBuf, random: SeededRandom, trace: RunTrace) -> Arc<SimulatedBucket> {
        Arc::new_cyclic(|shared| SimulatedBucket {
            shared: shared.clone(),
            random,
            trace,
            objects: InMemory::new(),
            folder,
            is_flaky: AtomicBool::new(false),
            is_away: AtomicBool::new(false),
            disturbs_listings: AtomicBool::new(false),
        })
    }

    /// Reads an object without delay or fault.
    pub fn peek(&self, name: &str) -> Option<Vec<u8>> {
        std::fs::read(self.folder.join(name)).ok()
    }

    /// Changes the bytes of an object, also for readers that have it open.
    pub async fn overwrite(&self, name: &str, data: Bytes) -> anyhow::Result<()> {
        std::fs::write(self.folder.join(name), &data)?;
        self.objects.put(&Path::parse(name)?, data.into()).await?;
        Ok(())
    }

    /// Lists a folder without delay or fault.
    pub async fn list_names(&self, folder: &str) -> Result<Vec<String>> {
        self.objects.list(Some(&folder.into())).map_ok(|object| object.location.to_string()).try_collect().await
    }

    pub fn open_store(self: &Arc<SimulatedBucket>) -> objects::ObjectStorage {
        objects::ObjectStorage::from_client(self.clone(), Some(self.folder.clone()), REQUEST_TIMEOUT)
    }

    /// Delays a request, and fails it if a fault applies.
    async fn delay_request(&self) -> Result<()> {
        sleep(self.random.millis_in(1..20)).await;
        if self.is_away.load(Relaxed) {
            self.trace.count_event("store away", 0);
            sleep(HANG_DURATION).await;
        }
        if self.is_flaky.load(Relaxed) && self.random.happens(150) {
            self.trace.count_event("store 503", 0);
            return Err(unavailable_error());
        }
        Ok(())
    }

    /// Delays the response of a successful write if a fault applies.
    async fn delay_response(&self) -> Result<()> {
        if self.is_flaky.load(Relaxed) && self.random.happens(100) {
            self.trace.count_event("store silent after success", 0);
            sleep(HANG_DURATION).await;
        }
        Ok(())
    }
}

async fn delete_object(bucket: Weak<SimulatedBucket>, at: Path) -> Result<Path> {
    let bucket = bucket.upgrade().ok_or_else(unavailable_error)?;
    bucket.delay_request().await?;
    bucket.objects.delete(&at).await?;
    // The file is missing if this is a retry.
    let _ = std::fs::remove_file(bucket.folder.join(at.as_ref()));
    bucket.trace.count_event("objects deleted", 0);
    bucket.delay_response().await?;
    Ok(at)
}

fn unavailable_error() -> Error {
    Error::Generic { store: "bucket", source: "503 Service Unavailable".into() }
}

impl fmt::Display for SimulatedBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a simulated bucket")
    }
}

impl fmt::Debug for SimulatedBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Bucket")
    }
}

#[async_trait]
impl ObjectStore for SimulatedBucket {
    async fn put_opts(&self, at: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.delay_request().await?;
        let bytes: Vec<u8> = payload.iter().flat_map(|part| part.iter().copied()).collect();
        let path = self.folder.join(at.as_ref());
        let folder = path.parent().unwrap_or(&self.folder);
        std::fs::create_dir_all(folder)
            .and_then(|()| std::fs::write(&path, &bytes))
            .map_err(|error| Error::Generic { store: "bucket", source: error.into() })?;
        // The store has its own clock, which is right.
        let done = TaskGate::default().wrap_future(self.objects.put_opts(at, payload, options)).await?;
        self.trace.count_event("objects written", bytes.len() as u64);
        self.delay_response().await?;
        Ok(done)
    }

    async fn put_multipart_opts(&self, _: &Path, _: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        Err(unavailable_error())
    }

    async fn get_opts(&self, at: &Path, options: GetOptions) -> Result<GetResult> {
        self.delay_request().await?;
        self.objects.get_opts(at, options).await
    }

    fn delete_stream(&self, at: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let shared = self.shared.clone();
        at.and_then(move |at| delete_object(shared.clone(), at)).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let Some(bucket) = self.shared.upgrade().filter(|_| self.disturbs_listings.load(Relaxed)) else {
            return self.objects.list(prefix);
        };
        let prefix = prefix.cloned();
        let listing = async move { bucket.delay_request().await.map(|()| bucket.objects.list(prefix.as_ref())) };
        stream::once(listing).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.objects.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.objects.copy_opts(from, to, options).await
    }
}
