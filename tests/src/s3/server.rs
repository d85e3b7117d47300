//! The HTTP server: applies the faults, and passes requests on to the S3 protocol implementation of `s3s`.

use super::fault::{FaultInjector, RecordedRequest, S3Fault};
use super::store::S3Store;
use super::{ACCESS_KEY, SECRET_KEY};
use bytes::Bytes;
use futures::StreamExt;
use http_body_util::{BodyExt, Full, StreamBody, combinators::UnsyncBoxBody};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::TokioIo;
use s3s::auth::SimpleAuth;
use s3s::service::{S3Service, S3ServiceBuilder};
use std::io;
use std::sync::Arc;

type S3HttpResponse = Response<UnsyncBoxBody<Bytes, io::Error>>;

/// Accepts connections until the future is dropped.
pub async fn serve(listener: std::net::TcpListener, store: Arc<S3Store>, faults: Arc<FaultInjector>) {
    listener.set_nonblocking(true).expect("a listener can be set to non-blocking");
    let listener = tokio::net::TcpListener::from_std(listener).expect("the runtime takes the listener");
    let mut builder = S3ServiceBuilder::new(super::operations::S3Operations(store));
    builder.set_auth(SimpleAuth::from_single(ACCESS_KEY, SECRET_KEY));
    let service = builder.build();
    loop {
        let Ok((stream, _)) = listener.accept().await else { continue };
        let service = service.clone();
        let faults = Arc::clone(&faults);
        tokio::spawn(async move {
            let mut away = faults.away();
            let handle = service_fn(|request| handle_request(request, &service, &faults));
            let connection = hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), handle);
            tokio::select! {
                biased;
                _ = away.wait_for(|away| *away) => {}
                _ = connection => {}
            }
        });
    }
}

/// Handles one request. An error closes the connection.
async fn handle_request(
    request: hyper::Request<Incoming>,
    service: &S3Service,
    faults: &FaultInjector,
) -> io::Result<S3HttpResponse> {
    let range = request.headers().get("range").and_then(|range| range.to_str().ok()).unwrap_or_default();
    let recorded = RecordedRequest {
        method: request.method().to_string(),
        path: request.uri().path().to_owned(),
        query: request.uri().query().unwrap_or_default().to_owned(),
        range: range.to_owned(),
    };
    match faults.record_request(recorded) {
        None => forward_request(request, service).await,
        Some(S3Fault::SlowDown) => reject_request(request, StatusCode::SERVICE_UNAVAILABLE, "SlowDown").await,
        Some(S3Fault::Unavailable) => {
            reject_request(request, StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable").await
        }
        Some(S3Fault::Internal) => reject_request(request, StatusCode::INTERNAL_SERVER_ERROR, "InternalError").await,
        Some(S3Fault::Latency(time)) => {
            tokio::time::sleep(time).await;
            forward_request(request, service).await
        }
        Some(S3Fault::Hang) => std::future::pending().await,
        Some(S3Fault::DoneThenHang) => {
            forward_request(request, service).await?;
            std::future::pending().await
        }
        Some(S3Fault::DoneThenInternal) => {
            forward_request(request, service).await?;
            Ok(error_response(StatusCode::INTERNAL_SERVER_ERROR, "InternalError"))
        }
        Some(S3Fault::DoneThenCut) => {
            forward_request(request, service).await?;
            Err(io::Error::other("closed by an injected fault"))
        }
        Some(S3Fault::Truncate(bytes)) => Ok(truncate_body(forward_request(request, service).await?, bytes)),
    }
}

async fn forward_request(request: hyper::Request<Incoming>, service: &S3Service) -> io::Result<S3HttpResponse> {
    let response =
        service.call(request.map(s3s::Body::from)).await.map_err(|error| io::Error::other(format!("{error:?}")))?;
    Ok(response.map(|body| body.map_err(io::Error::other).boxed_unsync()))
}

/// Answers with an error. Reads the whole request body first, since many clients read no response before they have sent
/// it.
async fn reject_request(
    request: hyper::Request<Incoming>,
    status: StatusCode,
    code: &str,
) -> io::Result<S3HttpResponse> {
    request.into_body().collect().await.map_err(io::Error::other)?;
    Ok(error_response(status, code))
}

fn error_response(status: StatusCode, code: &str) -> S3HttpResponse {
    let text = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>{code}</Code><Message>Injected.</Message></Error>"
    );
    let mut response = Response::new(Full::new(Bytes::from(text)).map_err(|never| match never {}).boxed_unsync());
    *response.status_mut() = status;
    response.headers_mut().insert("content-type", hyper::header::HeaderValue::from_static("application/xml"));
    response
}

/// Limits a response body to its first bytes, followed by an error that closes the connection.
fn truncate_body(response: S3HttpResponse, bytes: usize) -> S3HttpResponse {
    response.map(|body| {
        let mut left = bytes;
        let parts = body.into_data_stream().map(move |part| {
            let part = part?;
            let kept = part.slice(..part.len().min(left));
            left -= kept.len();
            // hyper does not send empty frames, so the body ends with the error instead.
            if kept.is_empty() { Err(io::Error::other("closed by an injected fault")) } else { Ok(Frame::data(kept)) }
        });
        let end = futures::stream::iter([Err(io::Error::other("closed by an injected fault"))]);
        StreamBody::new(parts.chain(end)).boxed_unsync()
    })
}
