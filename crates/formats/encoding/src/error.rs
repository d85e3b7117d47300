//! The errors of all decoders of external data.

use model::Reason;

/// The reason for which bytes could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("the data ends too early")]
    Truncated,
    #[error("unknown log entry: version {version}, kind {kind}")]
    UnknownEntry { version: u8, kind: u8 },
    #[error("unknown body format {code}")]
    UnknownFormat { code: u8 },
    #[error("text is not valid UTF-8")]
    Utf8,
    #[error("the tenant name is not valid")]
    InvalidTenant,
    #[error("the body has {found} bytes, its header declares {stated}")]
    BodyLength { stated: usize, found: usize },
    #[error("snappy: {why}")]
    Snappy { why: String },
    #[error("gzip: {why}")]
    Gzip { why: String },
    #[error("zstd: {why}")]
    Zstd { why: String },
    #[error("data compressed by {format} is not supported: send gzip, zstd or plain text")]
    UnsupportedCompression { format: &'static str },
    #[error("the data is binary, or UTF-16 without a byte order mark: send text, or set encoding, such as utf-16le")]
    NotText,
    #[error("lz4: {why}")]
    Lz4 { why: String },
    #[error("brotli: {why}")]
    Brotli { why: String },
    #[error("the body has {len} bytes uncompressed, the limit is {limit}")]
    TooLarge { len: usize, limit: usize },
    #[error("protobuf: {why}")]
    Protobuf { why: &'static str },
    #[error("the gRPC message {why}")]
    Grpc { why: &'static str },
    #[error("the gRPC message declares {stated} bytes, but has {found}")]
    GrpcLength { stated: usize, found: usize },
    #[error("a histogram is not valid: {why}")]
    Histogram { why: &'static str },
    #[error("a chunk of samples is not valid: {why}")]
    Chunk { why: &'static str },
    #[error("the checksum of a snappy frame does not match")]
    Checksum,
}

impl DecodeError {
    pub fn reason(&self) -> Reason {
        match self {
            DecodeError::TooLarge { .. } => Reason::TooLarge,
            _ => Reason::BadInput,
        }
    }
}

impl From<bytes::TryGetError> for DecodeError {
    fn from(_: bytes::TryGetError) -> DecodeError {
        DecodeError::Truncated
    }
}

/// Iterates over the results of `read_next`, and ends after the first error.
#[inline]
pub fn until_error<T>(
    mut read_next: impl FnMut() -> Option<Result<T, DecodeError>>,
) -> impl Iterator<Item = Result<T, DecodeError>> {
    let mut has_failed = false;
    std::iter::from_fn(move || {
        if has_failed {
            return None;
        }
        let item = read_next();
        has_failed = matches!(item, Some(Err(_)));
        item
    })
}
