//! Listings with many pages, some of which are slow or fail.

use super::ObjectStorage;
use crate::error::ObjectStorageError;
use async_trait::async_trait;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use object_store::client::{HttpError, HttpErrorKind};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions,
    PutOptions, PutPayload, PutResult, Result,
};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns one name per page, each after `pause`. Page number `fails` returns an error the first time.
#[derive(Debug)]
struct SlowPages {
    inner: InMemory,
    pause: Duration,
    fails: usize,
    pages: Arc<AtomicUsize>,
}

impl fmt::Display for SlowPages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("slow pages")
    }
}

#[async_trait]
impl ObjectStore for SlowPages {
    async fn put_opts(&self, at: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.inner.put_opts(at, payload, options).await
    }

    async fn put_multipart_opts(&self, at: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.inner.put_multipart_opts(at, options).await
    }

    async fn get_opts(&self, at: &Path, options: GetOptions) -> Result<GetResult> {
        self.inner.get_opts(at, options).await
    }

    fn delete_stream(&self, at: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(at)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.paged(self.inner.list(prefix))
    }

    fn list_with_offset(&self, prefix: Option<&Path>, offset: &Path) -> BoxStream<'static, Result<ObjectMeta>> {
        self.paged(self.inner.list_with_offset(prefix, offset))
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.inner.copy_opts(from, to, options).await
    }
}

impl SlowPages {
    fn paged(&self, names: BoxStream<'static, Result<ObjectMeta>>) -> BoxStream<'static, Result<ObjectMeta>> {
        let pause = self.pause;
        let fails = self.fails;
        let pages = self.pages.clone();
        let page = move |meta| {
            let fails = pages.fetch_add(1, Relaxed) == fails;
            async move {
                sleep(pause).await;
                let source = HttpError::new(HttpErrorKind::Connect, std::io::Error::other("on purpose"));
                if fails { Err(object_store::Error::Generic { store: "S3", source: source.into() }) } else { Ok(meta) }
            }
        };
        names.and_then(page).boxed()
    }
}

/// Lists ten names, page by page.
async fn list_test_objects(pause: Duration, fails: usize) -> std::result::Result<Vec<String>, ObjectStorageError> {
    let slow = SlowPages { inner: InMemory::new(), pause, fails, pages: Arc::default() };
    let store = ObjectStorage::from_client(Arc::new(slow), None, TIMEOUT);
    for name in 0..10 {
        store.put(&format!("blocks/{name}"), "-".into()).await?;
    }
    Ok(store.list("blocks").await?.into_iter().map(|listed| listed.name).collect())
}

#[tokio::test(start_paused = true)]
async fn the_time_limit_applies_to_each_page_of_a_listing() {
    let want: Vec<String> = (0..10).map(|name| format!("blocks/{name}")).collect();
    let begun = Instant::now();
    assert_eq!(list_test_objects(Duration::from_secs(20), usize::MAX).await.expect("listed"), want);
    assert!(begun.elapsed() > 6 * TIMEOUT);
    for fails in 0..10 {
        assert_eq!(
            list_test_objects(Duration::from_secs(1), fails).await.expect("goes on"),
            want,
            "page {fails} failed"
        );
    }
    let error = list_test_objects(Duration::from_secs(40), usize::MAX).await.expect_err("a page takes too long");
    assert!(matches!(error, ObjectStorageError::Timeout { .. }), "{error}");
}
