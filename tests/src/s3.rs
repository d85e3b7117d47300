//! An in-memory S3 server with fault injection: errors, latency, hanging or broken connections, and requests that
//! succeed but are answered by an error.
//!
//! It has its own runtime, so tests may pause tokio's clock, block, or be synchronous.
//!
//! ```
//! use ouro_tests::s3::{FaultRule, S3Fault, S3Server};
//! let s3 = S3Server::start();
//! // Clients use the endpoint `s3.url`, `BUCKET`, `ACCESS_KEY` and `SECRET_KEY`, any region and path style.
//! s3.inject(FaultRule::for_method("PUT", S3Fault::SlowDown).times(3));
//! ```

mod body;
mod fault;
mod operations;
mod server;
mod store;

use crate::s3::fault::FaultInjector;
use crate::s3::store::S3Store;
use bytes::Bytes;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use tokio::runtime::Runtime;

pub use fault::{FaultRule, RecordedRequest, S3Fault};
pub use store::FileReads;

/// The bucket that exists from the start.
pub const BUCKET: &str = "ouro";
pub const ACCESS_KEY: &str = "ouro-test";
pub const SECRET_KEY: &str = "ouro-test-secret";

/// A running server. Dropping it stops it.
pub struct S3Server {
    /// Without a slash at the end.
    pub url: String,
    address: SocketAddr,
    store: Arc<S3Store>,
    faults: Arc<FaultInjector>,
    runtime: Option<Runtime>,
}

impl S3Server {
    /// Starts a server on a free port of 127.0.0.1.
    pub fn start() -> S3Server {
        // Tests that build their own clients need a provider of cryptography.
        outbound::install();
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("a bound listener has an address");
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("s3")
            .enable_all()
            .build()
            .expect("a runtime can be built");
        let store = Arc::new(S3Store::new(BUCKET));
        let faults = Arc::new(FaultInjector::default());
        runtime.spawn(server::serve(listener, Arc::clone(&store), Arc::clone(&faults)));
        S3Server { url: format!("http://{address}"), address, store, faults, runtime: Some(runtime) }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Adds a fault. If several rules match a request, the first one applies.
    pub fn inject(&self, rule: FaultRule) {
        self.faults.inject(rule);
    }

    /// Removes all faults, and makes the server reachable.
    pub fn heal(&self) {
        self.faults.heal();
    }

    /// While it is away, the server closes all connections, and every new one at once.
    pub fn set_away(&self, away: bool) {
        self.faults.set_away(away);
    }

    /// Without `honoured`, writes ignore `If-Match` and `If-None-Match`, as in stores that lack conditional writes.
    pub fn set_conditional_writes(&self, honoured: bool) {
        self.store.set_conditional_writes(honoured);
    }

    /// Sets the maximum number of keys in a page of a listing. The default is that of S3, 1000.
    pub fn set_page_size(&self, keys: usize) {
        self.store.set_page_size(keys);
    }

    /// Sets the minimum size of all parts of an upload but the last. The default is that of S3, 5 MiB.
    pub fn set_min_part_bytes(&self, bytes: usize) {
        self.store.set_min_part_bytes(bytes);
    }

    /// Returns the keys in a bucket, sorted.
    pub fn keys(&self, bucket: &str) -> Vec<String> {
        self.store.keys(bucket)
    }

    pub fn object(&self, bucket: &str, key: &str) -> Option<Bytes> {
        self.store.object(bucket, key)
    }

    /// Replaces an object without a request, for instance by a damaged one.
    pub fn replace(&self, bucket: &str, key: &str, body: impl Into<Bytes>) {
        self.store.replace(bucket, key, body.into());
    }

    /// Adds an object that is read from a file at each request.
    pub fn add_file(&self, bucket: &str, key: &str, path: &Path) -> std::io::Result<()> {
        self.store.add_file(bucket, key, path)
    }

    /// Returns the reads of such objects since the start or the last call.
    pub fn take_file_reads(&self) -> FileReads {
        self.store.take_file_reads()
    }

    /// Returns the number of multipart uploads that were neither completed nor aborted.
    pub fn open_uploads(&self) -> usize {
        self.store.open_uploads()
    }

    /// Returns all requests since the start or the last call, in order of arrival.
    pub fn take_requests(&self) -> Vec<RecordedRequest> {
        self.faults.take_requests()
    }
}

impl Drop for S3Server {
    fn drop(&mut self) {
        // A runtime must not block on its shutdown in async code, which the test may be.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
