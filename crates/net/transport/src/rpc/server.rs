//! The server of any service.

use super::DEFAULT_MAX_DECODED_BYTES;
use super::codec::{MessageCodec, OutgoingMessage, Streaming, decode_message};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt, TryStreamExt};
use prost::Message;
use std::convert::Infallible;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::server::{Grpc, NamedService};
use tonic::{Request, Response, Result, Status};
use tower::Service;

/// A method of a service's trait, which `T` implements.
type TraitMethod<T, Q, R> = for<'a> fn(&'a T, Request<Q>) -> BoxFuture<'a, Result<Response<R>>>;
/// On the wire, a single reply is a stream of one message.
type ReplyStream = BoxStream<'static, Result<OutgoingMessage>>;
type PendingReplies = BoxFuture<'static, Result<Response<ReplyStream>>>;
type PendingHttpResponse = BoxFuture<'static, Result<http::Response<Body>, Infallible>>;

/// A server of the service `S`. The generated code adds its constructors. Cheap to clone.
#[derive(Clone)]
pub struct RpcServer<S> {
    handlers_by_path: Arc<[(&'static str, MethodHandler)]>,
    max_request_bytes: usize,
    service: PhantomData<S>,
}

impl<S> RpcServer<S> {
    pub(crate) fn with_handlers(handlers_by_path: Arc<[(&'static str, MethodHandler)]>) -> Self {
        RpcServer { handlers_by_path, max_request_bytes: DEFAULT_MAX_DECODED_BYTES, service: PhantomData }
    }

    /// A larger request fails with `OutOfRange`. The default is 4 MiB.
    pub fn max_decoding_message_size(self, limit_bytes: usize) -> Self {
        RpcServer { max_request_bytes: limit_bytes, ..self }
    }
}

impl<S: NamedService> NamedService for RpcServer<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<http::Request<Body>> for RpcServer<S> {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = PendingHttpResponse;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> PendingHttpResponse {
        dispatch(&self.handlers_by_path, self.max_request_bytes, request)
    }
}

fn dispatch(
    handlers_by_path: &[(&str, MethodHandler)],
    max_request_bytes: usize,
    request: http::Request<Body>,
) -> PendingHttpResponse {
    let found = handlers_by_path.iter().find(|(path, _)| *path == request.uri().path());
    let handler = found.map(|(_, handler)| handler.clone());

    Box::pin(async move {
        let mut grpc = Grpc::new(MessageCodec).max_decoding_message_size(max_request_bytes);
        Ok(match handler {
            Some(MethodHandler::OneRequest(handle)) => {
                grpc.server_streaming(tower::service_fn(|request| handle(request)), request).await
            }
            Some(MethodHandler::RequestStream(handle)) => {
                grpc.streaming(tower::service_fn(|request| handle(request)), request).await
            }
            None => Status::unimplemented("").into_http(),
        })
    })
}

/// Decodes the request of one method, and calls the method.
#[derive(Clone)]
pub(crate) enum MethodHandler {
    OneRequest(Arc<dyn Fn(Request<Bytes>) -> PendingReplies + Send + Sync>),
    RequestStream(Arc<dyn Fn(Request<tonic::Streaming<Bytes>>) -> PendingReplies + Send + Sync>),
}

impl MethodHandler {
    pub(crate) fn unary<T: Send + Sync + 'static>(
        service: Arc<T>,
        method: TraitMethod<T, impl Message + Default + 'static, impl Message + 'static>,
    ) -> MethodHandler {
        MethodHandler::OneRequest(Arc::new(move |request| {
            let service = service.clone();
            Box::pin(async move { Ok(method(&service, decode_request(request)?).await?.map(single_reply)) })
        }))
    }

    pub(crate) fn client_streaming<T: Send + Sync + 'static>(
        service: Arc<T>,
        method: TraitMethod<T, Streaming<impl Message + Default + 'static>, impl Message + 'static>,
    ) -> MethodHandler {
        MethodHandler::RequestStream(Arc::new(move |request| {
            let service = service.clone();
            Box::pin(async move { Ok(method(&service, request.map(Streaming::new)).await?.map(single_reply)) })
        }))
    }

    pub(crate) fn server_streaming<T: Send + Sync + 'static, R: Message + 'static>(
        service: Arc<T>,
        method: TraitMethod<T, impl Message + Default + 'static, impl Stream<Item = Result<R>> + Send + 'static>,
    ) -> MethodHandler {
        MethodHandler::OneRequest(Arc::new(move |request| {
            let service = service.clone();
            Box::pin(async move {
                let response = method(&service, decode_request(request)?).await?;
                Ok(response.map(|replies| replies.map_ok(OutgoingMessage::new).boxed()))
            })
        }))
    }
}

fn decode_request<Q: Message + Default>(request: Request<Bytes>) -> Result<Request<Q>> {
    let (metadata, extensions, encoded) = request.into_parts();
    Ok(Request::from_parts(metadata, extensions, decode_message(encoded)?))
}

fn single_reply(reply: impl Message + 'static) -> ReplyStream {
    stream::iter(Some(Ok(OutgoingMessage::new(reply)))).boxed()
}
