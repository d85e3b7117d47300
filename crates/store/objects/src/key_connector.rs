//! Translates between a store, which has any keys, and its client, which sees the names of `key_escape`.

use crate::connector::{StoreConnector, to_http_error};
use crate::key_escape::{escape_key, is_escaped, unescape_url};
use futures::future::BoxFuture;
use object_store::ClientOptions;
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::azure::{AzureAuthorizer, AzureCredentialProvider};
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService};
use reqwest::StatusCode;
use reqwest::header::{ACCEPT_ENCODING, AUTHORIZATION, HeaderValue, RANGE};

/// The parameter that makes a request a listing, and the tags around the keys of its answer: in S3 and Google Cloud
/// Storage, and in Azure.
const LISTING_FORMATS: [(&str, &str, &str); 2] =
    [("list-type=2", "<Key>", "</Key>"), ("comp=list", "<Name>", "</Name>")];

/// Signs a request again after its URL has changed.
#[derive(Debug, Clone)]
pub enum RequestSigner {
    Aws(AwsCredentialProvider),
    Azure(AzureCredentialProvider),
    /// A token is valid for any URL.
    Token,
}

#[derive(Debug)]
pub struct KeyConnector {
    pub inner: StoreConnector,
    pub signer: RequestSigner,
}

#[derive(Debug)]
struct KeyService {
    inner: HttpClient,
    signer: RequestSigner,
}

impl HttpConnector for KeyConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(KeyService { inner: self.inner.connect(options)?, signer: self.signer.clone() }))
    }
}

impl HttpService for KeyService {
    fn call<'s, 'f>(&'s self, request: HttpRequest) -> BoxFuture<'f, Result<HttpResponse, HttpError>>
    where
        's: 'f,
        Self: 'f,
    {
        Box::pin(self.translate(request))
    }
}

impl KeyService {
    async fn translate(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let uri = request.uri().clone();
        let url = uri.to_string();
        if is_escaped(&url) {
            *request.uri_mut() = unescape_url(&url).try_into().map_err(to_http_error)?;
            self.signer.sign(&mut request).await.map_err(to_http_error)?;
        }

        // Otherwise Google decompresses an object that has `Content-Encoding: gzip`, and ignores the range. The header
        // comes after the signature, because Google changes it on the way.
        if request.headers().contains_key(RANGE) {
            request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        }

        let mut answer = self.inner.execute(request).await?;
        // The store refuses the key, so no retry would find the object.
        if is_escaped(uri.path()) && answer.status() == StatusCode::BAD_REQUEST {
            *answer.status_mut() = StatusCode::NOT_FOUND;
        }

        let query = uri.query().unwrap_or_default();
        let format = LISTING_FORMATS.into_iter().find(|(wanted, ..)| query.split('&').any(|pair| pair == *wanted));
        let Some((_, start_tag, end_tag)) = format else { return Ok(answer) };
        let (head, body) = answer.into_parts();
        let listing = escape_listing(&String::from_utf8_lossy(&body.bytes().await?), start_tag, end_tag);
        Ok(HttpResponse::from_parts(head, listing.into()))
    }
}

impl RequestSigner {
    /// Takes the region or the account from the present signature. A request without one stays as it is.
    async fn sign(&self, request: &mut HttpRequest) -> object_store::Result<()> {
        let header = request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        let header = header.unwrap_or_default().to_owned();
        match self {
            RequestSigner::Aws(provider) => {
                let scope = header.split_once("/s3/aws4_request").and_then(|(scope, _)| scope.rsplit_once('/'));
                let Some((_, region)) = scope else { return Ok(()) };
                let credential = provider.get_credential().await?;
                request.headers_mut().remove(AUTHORIZATION);
                AwsAuthorizer::new(&credential, "s3", region).try_authorize(request, None)
            }
            RequestSigner::Azure(provider) => {
                let signature = header.strip_prefix("SharedKey ").and_then(|rest| rest.split_once(':'));
                let Some((account, _)) = signature else { return Ok(()) };
                let credential = provider.get_credential().await?;
                request.headers_mut().remove(AUTHORIZATION);
                AzureAuthorizer::new(&credential, account).try_authorize(request)
            }
            RequestSigner::Token => Ok(()),
        }
    }
}

/// Works on the text, because a listing with control characters is not valid XML.
fn escape_listing(mut xml: &str, start_tag: &str, end_tag: &str) -> String {
    let mut out = String::with_capacity(xml.len());
    while let Some((before, rest)) = xml.split_once(start_tag)
        && let Some((content, rest)) = rest.split_once(end_tag)
    {
        let key = match content.strip_prefix("<![CDATA[").and_then(|data| data.strip_suffix("]]>")) {
            Some(data) => data.into(),
            None => quick_xml::escape::unescape(content).unwrap_or(content.into()),
        };
        out.extend([before, start_tag, &*quick_xml::escape::escape(escape_key(key.as_bytes())), end_tag]);
        xml = rest;
    }
    out + xml
}
