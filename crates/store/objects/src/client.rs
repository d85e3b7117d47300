//! Creates the client for a store's URL. Its own retries are disabled; `request_policy` retries instead.

use crate::connector::StoreConnector;
use crate::endpoint::StoreEndpoint;
use crate::key_connector::{KeyConnector, RequestSigner};
use crate::trusted_client::build_trusted_client;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::memory::InMemory;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, ObjectStoreScheme, RetryConfig};
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use url::Url;

/// A store's client, and the same client for multipart uploads.
pub type StoreClient = (Arc<dyn ObjectStore>, Arc<dyn MultipartStore>);

/// Parts of the names of options that sign requests.
const SINGLE_LINE_WORDS: [&str; 4] = ["access_key", "session_token", "bearer_token", "region"];

/// Which keys a store may have.
#[derive(Debug, Clone, Copy)]
pub enum KeySyntax {
    /// Only those that Ouro writes.
    Strict,
    /// Objects have the names of `key_escape`.
    Any,
}

/// Checks the options and creates the client. Does not connect.
pub fn open_client(
    url: &Url,
    options: &BTreeMap<String, String>,
    keys: KeySyntax,
) -> Result<StoreClient, Box<dyn Error>> {
    let (scheme, path) = ObjectStoreScheme::parse(url)?;
    check_line_breaks(options)?;
    // The builders have the same methods but no common trait.
    macro_rules! built {
        ($builder:expr, $read_endpoint:expr, $signer_of:expr) => {{
            let once = RetryConfig { max_retries: 0, retry_timeout: Duration::ZERO, backoff: BackoffConfig::default() };
            // The caller limits the time of a request.
            let client = ClientOptions::new().with_timeout_disabled();
            let mut builder = $builder.with_url(url.as_str()).with_retry(once).with_client_options(client);
            for (name, value) in options {
                if let Ok(name) = name.to_ascii_lowercase().parse() {
                    builder = builder.with_config(name, value);
                }
            }
            let endpoint = $read_endpoint(&builder);
            endpoint.check()?;
            let connector =
                StoreConnector { trusted_client: build_trusted_client(options)?, omits_bucket: endpoint.omits_bucket };
            let mut store = builder.clone().with_http_connector(connector.clone()).build()?;
            // Only a client that is built has the credentials for the signer.
            if let KeySyntax::Any = keys {
                let connector = KeyConnector { inner: connector, signer: $signer_of(&store) };
                store = builder.with_http_connector(connector).build()?;
            }
            Ok(with_prefix(store, path))
        }};
    }
    match scheme {
        // Objects are deleted one at a time, and some stores lack the bulk call. The options can override this.
        ObjectStoreScheme::AmazonS3 => {
            built!(
                AmazonS3Builder::new().with_disable_bulk_delete(true),
                |builder| StoreEndpoint::of_s3(builder, url),
                |store: &AmazonS3| RequestSigner::Aws(Arc::clone(store.credentials()))
            )
        }
        ObjectStoreScheme::GoogleCloudStorage => {
            built!(GoogleCloudStorageBuilder::new(), StoreEndpoint::of_google, |_| RequestSigner::Token)
        }
        ObjectStoreScheme::MicrosoftAzure => built!(
            MicrosoftAzureBuilder::new(),
            StoreEndpoint::of_azure,
            |store: &MicrosoftAzure| RequestSigner::Azure(Arc::clone(store.credentials()))
        ),
        ObjectStoreScheme::Memory => Ok(with_prefix(InMemory::new(), path)),
        _ => Err("this kind of object store is not supported".into()),
    }
}

/// A Secret that was made with `echo` ends in a line break. The client panics if it has to put one into a header.
fn check_line_breaks(options: &BTreeMap<String, String>) -> Result<(), String> {
    let is_single_line = |name: &str| SINGLE_LINE_WORDS.iter().any(|word| name.to_ascii_lowercase().contains(word));
    match options.iter().find(|(name, value)| is_single_line(name) && value.contains(['\r', '\n'])) {
        Some((name, _)) => Err(format!("the value of {name} has a line break; remove it")),
        None => Ok(()),
    }
}

/// Whether any kind of store has an option of this name.
pub fn is_known_option(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.parse::<AmazonS3ConfigKey>().is_ok()
        || name.parse::<GoogleConfigKey>().is_ok()
        || name.parse::<AzureConfigKey>().is_ok()
}

/// Returns the path of an object. A name from a listing is the key as it is, which `Path::from` would percent-encode.
/// That is left for names that are no valid keys, such as `a/../b`.
pub fn object_path(name: &str) -> Path {
    Path::parse(name).unwrap_or_else(|_| Path::from(name))
}

fn with_prefix(store: impl ObjectStore + MultipartStore, path: Path) -> StoreClient {
    let store = Arc::new(PrefixStore::new(store, path));
    (store.clone(), store)
}
