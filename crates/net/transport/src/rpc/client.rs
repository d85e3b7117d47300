//! The client of any service.

use super::DEFAULT_MAX_DECODED_BYTES;
use super::codec::{MessageCodec, OutgoingMessage, Streaming, decode_message};
use crate::link::ServiceLink;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, Stream, StreamExt, TryFutureExt};
use http::uri::PathAndQuery;
use prost::Message;
use std::marker::PhantomData;
use tonic::client::Grpc;
use tonic::{Request, Response, Result, Status};

type OutgoingRequest = Request<BoxStream<'static, OutgoingMessage>>;
type PendingResponse<'a, T> = BoxFuture<'a, Result<Response<T>>>;

/// A client of the service `S`. The generated code adds a function for each method.
#[derive(Clone)]
pub struct RpcClient<S> {
    grpc: Grpc<ServiceLink>,
    service: PhantomData<S>,
}

impl<S> RpcClient<S> {
    pub fn new(link: ServiceLink) -> Self {
        RpcClient { grpc: Grpc::new(link).max_decoding_message_size(DEFAULT_MAX_DECODED_BYTES), service: PhantomData }
    }

    /// A larger reply fails with `OutOfRange`. The default is 4 MiB.
    pub fn max_decoding_message_size(self, limit_bytes: usize) -> Self {
        RpcClient { grpc: self.grpc.max_decoding_message_size(limit_bytes), ..self }
    }

    /// A larger request is not sent. By default there is no limit.
    pub fn max_encoding_message_size(self, limit_bytes: usize) -> Self {
        RpcClient { grpc: self.grpc.max_encoding_message_size(limit_bytes), ..self }
    }

    pub(crate) async fn unary<R: Message + Default>(
        &mut self,
        path: &'static str,
        request: Request<impl Message + 'static>,
    ) -> Result<Response<R>> {
        let request = with_one_message(request.map(OutgoingMessage::new));
        decode_response(request_reply(&mut self.grpc, path, request).await?)
    }

    pub(crate) async fn client_streaming<R: Message + Default>(
        &mut self,
        path: &'static str,
        request: Request<impl Stream<Item: Message + 'static> + Send + 'static>,
    ) -> Result<Response<R>> {
        let request = request.map(|messages| messages.map(OutgoingMessage::new).boxed());
        decode_response(request_reply(&mut self.grpc, path, request).await?)
    }

    pub(crate) async fn server_streaming<R: Message + Default>(
        &mut self,
        path: &'static str,
        request: Request<impl Message + 'static>,
    ) -> Result<Response<Streaming<R>>> {
        let request = with_one_message(request.map(OutgoingMessage::new));
        Ok(request_stream(&mut self.grpc, path, request).await?.map(Streaming::new))
    }
}

fn with_one_message(request: Request<OutgoingMessage>) -> OutgoingRequest {
    request.map(|message| stream::iter(Some(message)).boxed())
}

fn decode_response<R: Message + Default>(response: Response<Bytes>) -> Result<Response<R>> {
    let (metadata, encoded, extensions) = response.into_parts();
    Ok(Response::from_parts(metadata, decode_message(encoded)?, extensions))
}

// The futures are boxed, because an `async fn` is compiled in each crate that awaits it.
fn request_reply<'a>(
    grpc: &'a mut Grpc<ServiceLink>,
    path: &'static str,
    request: OutgoingRequest,
) -> PendingResponse<'a, Bytes> {
    let call =
        move |grpc: &'a mut Grpc<_>| grpc.client_streaming(request, PathAndQuery::from_static(path), MessageCodec);
    wait_until_ready(grpc).and_then(call).boxed()
}

fn request_stream<'a>(
    grpc: &'a mut Grpc<ServiceLink>,
    path: &'static str,
    request: OutgoingRequest,
) -> PendingResponse<'a, tonic::Streaming<Bytes>> {
    let call = move |grpc: &'a mut Grpc<_>| grpc.streaming(request, PathAndQuery::from_static(path), MessageCodec);
    wait_until_ready(grpc).and_then(call).boxed()
}

async fn wait_until_ready(grpc: &mut Grpc<ServiceLink>) -> Result<&mut Grpc<ServiceLink>> {
    grpc.ready().await.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
    Ok(grpc)
}
