//! Why a request or a trace cannot be read.

use encoding::compression::BodyEncoding;
use encoding::error::DecodeError;
use model::Reason;

#[derive(Debug, thiserror::Error)]
pub enum TraceApiError {
    #[error("invalid trace id: expected 1 to 32 hexadecimal digits")]
    TraceId,
    #[error("invalid tags: {0}")]
    Tags(String),
    #[error("unsupported grpc-encoding; use one of {}", BodyEncoding::NAMES)]
    GrpcEncoding,
    #[error("the message has more than {0} bytes, which is the limit")]
    MessageSize(usize),
    #[error("invalid message: {0}")]
    Wire(#[from] DecodeError),
    #[error("invalid message: {0}")]
    Message(#[from] prost::DecodeError),
    #[error("cannot write JSON: {0}")]
    Json(#[from] serde_json::Error),
}

impl TraceApiError {
    pub fn reason(&self) -> Reason {
        match self {
            Self::TraceId | Self::Tags(_) | Self::Message(_) => Reason::BadInput,
            Self::GrpcEncoding => Reason::UnsupportedMedia,
            Self::MessageSize(_) => Reason::TooLarge,
            Self::Wire(error) => error.reason(),
            Self::Json(_) => Reason::Internal,
        }
    }
}
