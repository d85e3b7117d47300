//! Sends the requests of a store's client, and turns failures into errors of distinct types. The client's own errors
//! only have the status in their text, and do not tell a missing bucket from a missing object.

use crate::refusal::StoreRefusal;
use futures::future::BoxFuture;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use std::error::Error;

/// The most bytes of a store's error message that are kept.
const MAX_ERROR_TEXT_BYTES: usize = 300;
/// How the root element of a listing begins in S3, in some of its imitations, and in Azure.
const LISTING_ROOTS: [&str; 3] = ["ListBucket", "ListObjects", "EnumerationResults"];
const MAX_LISTING_PROLOG_BYTES: usize = 512;
/// Where a client without credentials asks the machine for them: on AWS, Azure and Google Cloud.
const METADATA_PATHS: [&str; 3] = ["/latest/api/token", "/metadata/identity/oauth2/token", "/computeMetadata/v1/"];
const PLAIN_HTTP_ADVICE: &str = "begin the endpoint with http://, and set objects.options.allow_http to \"true\"";

#[derive(Debug, Clone)]
pub struct StoreConnector {
    /// Takes the HTTPS requests, if there is one.
    pub trusted_client: Option<HttpClient>,
    /// See `StoreEndpoint::omits_bucket`.
    pub omits_bucket: bool,
}

impl HttpConnector for StoreConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        outbound::install();
        Ok(HttpClient::new(StoreHttpService {
            client: ReqwestConnector::default().connect(options)?,
            trusted_client: self.trusted_client.clone(),
            omits_bucket: self.omits_bucket,
        }))
    }
}

#[derive(Debug)]
struct StoreHttpService {
    client: HttpClient,
    trusted_client: Option<HttpClient>,
    omits_bucket: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("the store answers {status}: {body}")]
struct RetryableStatus {
    status: u16,
    body: String,
}

#[derive(Debug, thiserror::Error)]
#[error("no credentials are set, and the machine's metadata service does not answer; set keys in objects.options")]
struct NoCredentials(#[source] HttpError);

impl HttpService for StoreHttpService {
    fn call<'s, 'f>(&'s self, request: HttpRequest) -> BoxFuture<'f, Result<HttpResponse, HttpError>>
    where
        's: 'f,
        Self: 'f,
    {
        Box::pin(async {
            let uri = request.uri().clone();
            let trusted_client = self.trusted_client.as_ref().filter(|_| uri.scheme_str() == Some("https"));
            match trusted_client.unwrap_or(&self.client).execute(request).await {
                Ok(answer) if answer.status().is_success() && is_listing(uri.query()) => check_listing(answer).await,
                Ok(answer) => check_status(answer, self.omits_bucket).await,
                Err(error) => Err(explain_failure(error, uri.host().unwrap_or_default(), uri.path())),
            }
        })
    }
}

fn explain_failure(error: HttpError, host: &str, path: &str) -> HttpError {
    if let Some(text) = outbound::explain_handshake_failure(&error, "SSL_CERT_FILE", PLAIN_HTTP_ADVICE) {
        return to_http_error(StoreRefusal(format!("cannot connect to {host}: {text}")));
    }
    if METADATA_PATHS.iter().any(|metadata| path.starts_with(metadata)) {
        return HttpError::new(error.kind(), NoCredentials(error));
    }
    error
}

fn is_listing(query: Option<&str>) -> bool {
    query.unwrap_or_default().split('&').any(|pair| matches!(pair, "list-type=2" | "comp=list"))
}

/// The client would read any other page, such as that of a proxy, as a listing without objects.
async fn check_listing(answer: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (head, body) = answer.into_parts();
    let body = body.bytes().await?;
    let start = String::from_utf8_lossy(&body[..body.len().min(MAX_LISTING_PROLOG_BYTES)]);
    if LISTING_ROOTS.iter().any(|root| start.contains(root)) {
        return Ok(HttpResponse::from_parts(head, body.into()));
    }
    Err(to_http_error(RetryableStatus { status: head.status.as_u16(), body: "a page that is no listing".to_owned() }))
}

/// Passes on all answers but refusals and those with a retryable status.
async fn check_status(answer: HttpResponse, omits_bucket: bool) -> Result<HttpResponse, HttpError> {
    match answer.status().as_u16() {
        301 => match answer.headers().get("x-amz-bucket-region").and_then(|region| region.to_str().ok()) {
            Some(region) => Err(to_http_error(StoreRefusal::wrong_region(region))),
            None => Ok(answer),
        },
        status @ (400 | 403 | 404) => {
            let (head, body) = answer.into_parts();
            let body = body.bytes().await?;
            match StoreRefusal::from_answer(status, &String::from_utf8_lossy(&body), omits_bucket) {
                Some(refusal) => Err(to_http_error(refusal)),
                None => Ok(HttpResponse::from_parts(head, body.into())),
            }
        }
        status @ (408 | 429 | 500 | 502..=504) => {
            let body = answer.into_body().bytes().await.unwrap_or_default();
            let body = String::from_utf8_lossy(&body[..body.len().min(MAX_ERROR_TEXT_BYTES)]).into_owned();
            Err(to_http_error(RetryableStatus { status, body }))
        }
        _ => Ok(answer),
    }
}

pub fn to_http_error(error: impl Error + Send + Sync + 'static) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, error)
}

/// Whether a retry may succeed: the store was busy, or the connection failed.
pub fn is_transient(error: &object_store::Error) -> bool {
    find_cause::<HttpError>(error).is_some() && find_cause::<StoreRefusal>(error).is_none()
}

pub fn find_cause<Cause: Error + 'static>(error: &object_store::Error) -> Option<&Cause> {
    let error = error as &(dyn Error + 'static);
    std::iter::successors(Some(error), |&error| error.source()).find_map(|error| error.downcast_ref())
}

/// Adds the root cause, such as a refused connection, which the client's text omits.
pub fn describe_with_root_cause(error: &dyn Error) -> String {
    let root = outbound::root_cause(error).to_string();
    let text = error.to_string();
    if text.contains(&root) { text } else { format!("{text}: {root}") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io;

    fn answer(status: u16, code: &str) -> HttpResponse {
        let mut answer = HttpResponse::new(format!("<Error><Code>{code}</Code></Error>").into());
        *answer.status_mut() = status.try_into().expect("a status");
        answer.headers_mut().insert("x-amz-bucket-region", "there".try_into().expect("a value"));
        answer
    }

    #[track_caller]
    fn check_error(error: HttpError, want_transient: bool, want: &str) {
        let error = object_store::Error::Generic { store: "S3", source: error.into() };
        assert!(is_transient(&error) == want_transient && describe_with_root_cause(&error).contains(want), "{error}");
    }

    #[tokio::test]
    async fn refusals_are_not_retried() {
        for (status, code, is_transient, want) in [
            (404, "NoSuchBucket", false, "create it"),
            (403, "AccessDenied", false, "403"),
            (301, "PermanentRedirect", false, "objects.options.region to \"there\""),
            (503, "SlowDown", true, "503"),
        ] {
            check_error(check_status(answer(status, code), false).await.expect_err(code), is_transient, want);
        }
        let missing = check_status(answer(404, "NoSuchKey"), false).await.expect("is passed on");
        assert_eq!(missing.into_body().bytes().await.expect("read"), "<Error><Code>NoSuchKey</Code></Error>");
    }

    #[tokio::test]
    async fn another_page_is_no_empty_listing() {
        assert!(is_listing(Some("list-type=2&prefix=a")) && is_listing(Some("restype=container&comp=list")));
        let page = |text: &str| HttpResponse::new(text.to_owned().into());
        for text in ["", "<html><body>Sign in</body></html>", "<Error><Code>InternalError</Code></Error>"] {
            check_error(check_listing(page(text)).await.expect_err(text), true, "no listing");
        }
        check_listing(page("<?xml version=\"1.0\"?><ListBucketResult/>")).await.expect("an empty listing");
    }

    #[test]
    fn failed_connections_are_explained() {
        let explain = |error, path| explain_failure(HttpError::new(HttpErrorKind::Connect, error), "store.test", path);
        let unknown = io::Error::other(rustls::Error::from(rustls::CertificateError::UnknownIssuer));
        check_error(explain(unknown, "/bucket/a"), false, "SSL_CERT_FILE");
        check_error(explain(io::Error::other("refused"), "/latest/api/token"), true, "no credentials are set");
        check_error(explain(io::Error::other("refused"), "/bucket/a"), true, "HTTP error: refused");
    }
}
