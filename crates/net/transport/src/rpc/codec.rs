//! One codec for all messages. It encodes into tonic's buffer, and received messages share tonic's buffer.

use bytes::{Buf, Bytes};
use prost::Message;
use std::marker::PhantomData;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::{Result, Status};

/// A message of any type, not yet encoded.
pub(crate) struct OutgoingMessage(Box<dyn DynMessage>);

impl OutgoingMessage {
    pub(super) fn new(message: impl Message + 'static) -> OutgoingMessage {
        OutgoingMessage(Box::new(message))
    }
}

/// [`Message::encode`] in the form that a trait object allows.
trait DynMessage: Send + Sync {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>);
}

impl<M: Message> DynMessage for M {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) {
        self.encode(buffer).expect("the buffer grows as needed");
    }
}

/// gRPC specifies the code `Internal` for a message that cannot be parsed.
pub(super) fn decode_message<M: Message + Default>(encoded: Bytes) -> Result<M> {
    M::decode(encoded).map_err(|error| Status::internal(error.to_string()))
}

/// The receiving end of a stream of messages.
#[derive(Debug)]
pub struct Streaming<M> {
    encoded: tonic::Streaming<Bytes>,
    message_type: PhantomData<M>,
}

impl<M: Message + Default> Streaming<M> {
    pub(super) fn new(encoded: tonic::Streaming<Bytes>) -> Streaming<M> {
        Streaming { encoded, message_type: PhantomData }
    }

    /// Returns the next message, or `None` at the end. Cancelling the call loses no message.
    pub async fn message(&mut self) -> Result<Option<M>> {
        self.encoded.message().await?.map(decode_message).transpose()
    }
}

pub(super) struct MessageCodec;

impl Codec for MessageCodec {
    type Encode = OutgoingMessage;
    type Decode = Bytes;
    type Encoder = MessageCodec;
    type Decoder = MessageCodec;

    fn encoder(&mut self) -> MessageCodec {
        MessageCodec
    }

    fn decoder(&mut self) -> MessageCodec {
        MessageCodec
    }
}

impl Encoder for MessageCodec {
    type Item = OutgoingMessage;
    type Error = Status;

    fn encode(&mut self, message: OutgoingMessage, buffer: &mut EncodeBuf<'_>) -> Result<()> {
        message.0.encode_into(buffer);
        Ok(())
    }
}

impl Decoder for MessageCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>> {
        // This splits the buffer, and copies nothing.
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
