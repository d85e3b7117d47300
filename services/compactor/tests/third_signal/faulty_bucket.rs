//! Buckets in memory, of which the n-th request fails.

use async_trait::async_trait;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use model::lock;
use object_store::client::{HttpError, HttpErrorKind};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    ObjectStoreExt, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use objects::ObjectStorage;
use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

/// Other requests than those that hang are answered at once, however busy the machine is.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(20);
/// Loops repeat some requests without end. Only the first few of each get a number.
const MAX_NUMBERED_REPEATS: usize = 3;
/// A lasting fault ends after so many failures, or after this time if the work does not try that often.
const MAX_FAILURES: usize = 8;
const MAX_FAULT_TIME: Duration = Duration::from_millis(700);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// As with 403, which the client does not retry.
    Refused,
    /// As with 503 or a refused connection.
    Unavailable,
    Hangs,
    /// A write takes effect, and a response begins. Then the connection breaks.
    Interrupted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultExtent {
    Once,
    /// All further requests for the same object or folder fail too, while others work.
    SameName,
    AllRequests,
}

#[derive(Debug, Clone, Copy)]
pub struct RequestFault {
    /// Counted from 1.
    pub request: usize,
    pub kind: FailureKind,
    pub extent: FaultExtent,
}

/// Decides the outcome of the requests to any number of buckets. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct FaultInjector(Arc<Mutex<InjectorState>>);

#[derive(Debug, Default)]
struct InjectorState {
    is_armed: bool,
    /// Writes of names that begin with this are refused.
    refused_prefix: Option<&'static str>,
    fault: Option<RequestFault>,
    numbered: usize,
    repeats: HashMap<String, usize>,
    first_failure: Option<FirstFailure>,
    failures: usize,
}

#[derive(Debug)]
struct FirstFailure {
    method: &'static str,
    name: Path,
    at: Instant,
}

impl FaultInjector {
    pub fn new(fault: Option<RequestFault>) -> FaultInjector {
        FaultInjector(Arc::new(Mutex::new(InjectorState { fault, ..InjectorState::default() })))
    }

    /// Numbers the requests from now on.
    pub fn arm(&self) {
        lock(&self.0).is_armed = true;
    }

    pub fn heal(&self) {
        lock(&self.0).is_armed = false;
    }

    pub fn refuse_writes(&self, prefix: Option<&'static str>) {
        lock(&self.0).refused_prefix = prefix;
    }

    pub fn numbered_requests(&self) -> usize {
        lock(&self.0).numbered
    }

    pub fn failed_request(&self) -> Option<String> {
        lock(&self.0).first_failure.as_ref().map(|first| format!("{} {}", first.method, first.name))
    }

    pub fn open_store(&self, objects: &Arc<InMemory>) -> ObjectStorage {
        let bucket = FaultyBucket { objects: objects.clone(), faults: self.clone() };
        ObjectStorage::from_client(Arc::new(bucket), None, REQUEST_TIMEOUT)
    }

    /// Returns whether the request is to be carried out and then interrupted, or fails it.
    async fn admit(&self, method: &'static str, name: &Path) -> Result<bool> {
        let failure = lock(&self.0).next_failure(method, name);
        match failure {
            None => Ok(false),
            Some(FailureKind::Interrupted) => Ok(true),
            Some(FailureKind::Refused) => Err(Error::PermissionDenied { path: name.to_string(), source: "403".into() }),
            Some(FailureKind::Unavailable) => Err(connection_error()),
            Some(FailureKind::Hangs) => std::future::pending().await,
        }
    }
}

impl InjectorState {
    fn next_failure(&mut self, method: &'static str, name: &Path) -> Option<FailureKind> {
        if method == "PUT" && self.refused_prefix.is_some_and(|prefix| name.as_ref().starts_with(prefix)) {
            return Some(FailureKind::Refused);
        }
        if !self.is_armed {
            return None;
        }
        if self.first_failure.is_none() {
            let repeats = self.repeats.entry(format!("{method} {}", repeated_name(name))).or_default();
            *repeats += 1;
            self.numbered += usize::from(*repeats <= MAX_NUMBERED_REPEATS);
        }

        let fault = self.fault.filter(|fault| fault.request == self.numbered)?;
        let first = self.first_failure.get_or_insert(FirstFailure { method, name: name.clone(), at: Instant::now() });
        let is_lasting = self.failures < MAX_FAILURES && first.at.elapsed() < MAX_FAULT_TIME;
        let fails = match fault.extent {
            FaultExtent::Once => self.failures == 0,
            FaultExtent::SameName => is_lasting && first.name == *name,
            FaultExtent::AllRequests => is_lasting,
        };
        self.failures += usize::from(fails);
        fails.then_some(fault.kind)
    }
}

/// Values that change, such as the ledger, have a new number in their name each time.
fn repeated_name(name: &Path) -> String {
    let name = name.as_ref();
    match name.rsplit_once('/') {
        Some((folder, file)) if file.chars().all(|char| char.is_ascii_hexdigit() || char == '-') => {
            format!("{folder}/")
        }
        _ => name.to_owned(),
    }
}

fn connection_error() -> Error {
    let error = HttpError::new(HttpErrorKind::Interrupted, std::io::Error::other("connection reset"));
    Error::Generic { store: "bucket", source: Box::new(error) }
}

#[derive(Debug, Clone)]
struct FaultyBucket {
    objects: Arc<InMemory>,
    faults: FaultInjector,
}

impl FaultyBucket {
    async fn delete_one(self, name: Path) -> Result<Path> {
        let is_interrupted = self.faults.admit("DELETE", &name).await?;
        self.objects.delete(&name).await?;
        if is_interrupted { Err(connection_error()) } else { Ok(name) }
    }

    async fn list_folder(self, folder: Path) -> Result<BoxStream<'static, Result<ObjectMeta>>> {
        let is_interrupted = self.faults.admit("LIST", &folder).await?;
        let listing = self.objects.list(Some(&folder));
        Ok(if is_interrupted {
            listing.take(1).chain(stream::iter([Err(connection_error())])).boxed()
        } else {
            listing
        })
    }
}

impl fmt::Display for FaultyBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a bucket with faults")
    }
}

#[async_trait]
impl ObjectStore for FaultyBucket {
    async fn put_opts(&self, name: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let is_interrupted = self.faults.admit("PUT", name).await?;
        let result = self.objects.put_opts(name, payload, options).await;
        if is_interrupted { Err(connection_error()) } else { result }
    }

    async fn get_opts(&self, name: &Path, options: GetOptions) -> Result<GetResult> {
        let is_head = options.head;
        let is_interrupted = self.faults.admit(if is_head { "HEAD" } else { "GET" }, name).await?;
        match self.objects.get_opts(name, options).await {
            result if !is_interrupted => result,
            Ok(mut result) if !is_head => {
                result.payload =
                    GetResultPayload::Stream(stream::iter([Ok("x".into()), Err(connection_error())]).boxed());
                Ok(result)
            }
            _ => Err(connection_error()),
        }
    }

    fn delete_stream(&self, names: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let bucket = self.clone();
        names.and_then(move |name| bucket.clone().delete_one(name)).boxed()
    }

    fn list(&self, folder: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        stream::once(self.clone().list_folder(folder.cloned().unwrap_or_default())).try_flatten().boxed()
    }

    async fn put_multipart_opts(&self, _: &Path, _: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        unreachable!("the objects are small")
    }

    async fn list_with_delimiter(&self, _: Option<&Path>) -> Result<ListResult> {
        unreachable!("Ouro lists whole folders")
    }

    async fn copy_opts(&self, _: &Path, _: &Path, _: CopyOptions) -> Result<()> {
        unreachable!("Ouro copies no object")
    }
}
