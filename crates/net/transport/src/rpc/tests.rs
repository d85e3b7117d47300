//! Calls through the shared client and server, in memory.

use super::{DEFAULT_MAX_DECODED_BYTES, Streaming};
use crate::link::{MAX_MESSAGE_BYTES, in_memory};
use crate::status::{RetryAdvice, grpc_status, retry_advice};
use crate::v1::control_plane_client::ControlPlaneClient;
use crate::v1::control_plane_server::{ControlPlane, ControlPlaneServer};
use crate::v1::raft_client::RaftClient;
use crate::v1::raft_server::{Raft, RaftServer};
use crate::v1::{CommitPartRequest, CommitReply, SendReply, SendRequest, WatchReply, WatchRequest};
use bytes::Bytes;
use futures::FutureExt;
use futures::stream::{self, BoxStream, StreamExt};
use http_body_util::{BodyExt, Full};
use model::Reason;
use tonic::body::Body;
use tonic::service::Routes;
use tonic::{Code, Request, Response, Result, Status};
use tower::ServiceExt;

const COMMIT_PATH: &str = "/ouro.v1.ControlPlane/Commit";

struct EchoService;

#[tonic::async_trait]
impl ControlPlane for EchoService {
    type WatchStream = BoxStream<'static, Result<WatchReply>>;

    async fn commit(&self, request: Request<CommitPartRequest>) -> Result<Response<CommitReply>> {
        let (metadata, extensions, message) = request.into_parts();
        Ok(Response::from_parts(metadata, CommitReply { reply: message.command }, extensions))
    }

    /// Sends `tag` empty messages, then fails.
    async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<Self::WatchStream>> {
        let (metadata, extensions, message) = request.into_parts();
        let mut replies = vec![Ok(WatchReply::default()); message.tag as usize];
        replies.push(Err(grpc_status(Reason::OverLimit, "too many")));
        Ok(Response::from_parts(metadata, stream::iter(replies).boxed(), extensions))
    }
}

#[tonic::async_trait]
impl Raft for EchoService {
    async fn send(&self, mut request: Request<Streaming<SendRequest>>) -> Result<Response<SendReply>> {
        let mut received = Vec::new();
        while let Some(message) = request.get_mut().message().await? {
            received.push(message);
        }

        let mut response = Response::new(SendReply {});
        response.extensions_mut().insert(received);
        Ok(response)
    }
}

fn commit_request(size_bytes: usize) -> CommitPartRequest {
    CommitPartRequest { command: vec![7; size_bytes].into(), ..CommitPartRequest::default() }
}

async fn post(path: &str, body: &'static [u8]) -> http::Response<Body> {
    let request = http::Request::post(path).body(Full::new(Bytes::from_static(body))).expect("a request");
    Routes::new(ControlPlaneServer::new(EchoService)).oneshot(request).await.expect("a response")
}

#[tokio::test]
async fn the_wire_format_is_that_of_grpc() {
    let response = post(COMMIT_PATH, b"\0\0\0\0\x04\x12\x02hi").await;
    assert_eq!(response.headers()["content-type"], "application/grpc");

    let body = response.into_body().collect().await.expect("a body");
    assert_eq!(body.trailers().expect("trailers")["grpc-status"], "0");
    assert_eq!(body.to_bytes(), "\0\0\0\0\x04\x0a\x02hi");
}

#[tokio::test]
async fn invalid_requests_get_the_codes_of_grpc() {
    let cases: [(&str, &[u8], Code); 3] = [
        ("/ouro.v1.ControlPlane/Unknown", b"\0\0\0\0\0", Code::Unimplemented),
        (COMMIT_PATH, b"\0\0\0\0\x02\x12\x09", Code::Internal),
        (COMMIT_PATH, b"", Code::Internal),
    ];
    for (path, body, code) in cases {
        let status = Status::from_header_map(post(path, body).await.headers()).expect("a status");
        assert_eq!((status.code(), retry_advice(&status)), (code, RetryAdvice::Unreached), "{path} {body:?}");
    }
}

#[tokio::test]
async fn metadata_and_extensions_pass_in_both_directions() {
    let mut request = Request::new(commit_request(2));
    request.metadata_mut().insert("number", 1.into());
    request.extensions_mut().insert(5_u8);

    let mut client = ControlPlaneClient::new(in_memory(ControlPlaneServer::new(EchoService)));
    let response = client.commit(request).boxed().await.expect("a reply");
    assert_eq!(response.get_ref().reply, vec![7, 7]);
    assert_eq!(response.metadata().get("number"), Some(&1.into()));
    assert_eq!(response.extensions().get(), Some(&5_u8));
}

#[tokio::test]
async fn each_size_limit_applies() {
    let server = ControlPlaneServer::new(EchoService);
    let small_server = in_memory(server.clone());
    let large_server = in_memory(server.max_decoding_message_size(MAX_MESSAGE_BYTES));
    let large_client = |link| ControlPlaneClient::new(link).max_decoding_message_size(MAX_MESSAGE_BYTES);

    let cases = [
        (large_client(small_server), Some(Code::OutOfRange)),
        (ControlPlaneClient::new(large_server.clone()), Some(Code::OutOfRange)),
        (large_client(large_server.clone()).max_encoding_message_size(100), Some(Code::OutOfRange)),
        (large_client(large_server), None),
    ];
    for (mut client, code) in cases {
        let result = client.commit(commit_request(DEFAULT_MAX_DECODED_BYTES)).await;
        assert_eq!(result.err().map(|status| status.code()), code);
    }
}

#[tokio::test]
async fn a_stream_of_replies_ends_with_the_error_of_the_service() {
    let mut request = Request::new(WatchRequest { tag: 2, ..WatchRequest::default() });
    request.extensions_mut().insert(5_u8);
    let mut client = ControlPlaneClient::new(in_memory(ControlPlaneServer::new(EchoService)));
    let (_, mut replies, extensions) = client.watch(request).boxed().await.expect("a stream").into_parts();
    assert_eq!(extensions.get(), Some(&5_u8));

    for _ in 0..2 {
        assert_eq!(replies.message().await.expect("a reply"), Some(WatchReply::default()));
    }
    let status = replies.message().await.expect_err("an error");
    assert_eq!((status.code(), status.message()), (Code::ResourceExhausted, "too many"));
    assert_eq!(retry_advice(&status), RetryAdvice::Final);
}

#[tokio::test]
async fn a_stream_of_requests_arrives_in_order() {
    let sent = Vec::from_iter((0..3).map(|from| SendRequest { from, messages: Bytes::new() }));
    let mut client = RaftClient::new(in_memory(RaftServer::new(EchoService)));
    let response = client.send(stream::iter(sent.clone())).boxed().await.expect("a reply");
    assert_eq!(response.extensions().get(), Some(&sent));
}
