//! Reads the symbol table of remote write 2.0.

use encoding::error::DecodeError;
use encoding::protobuf::ProtobufFields;
use xxhash_rust::xxh3::xxh3_128;

pub(super) const SYMBOLS: u32 = 4;

/// Larger tables are refused, because an empty symbol of two bytes takes 40 bytes of memory. Senders use about ten
/// thousand symbols.
const MAX_SYMBOLS: usize = 1 << 20;

/// The strings of a request with their hashes, so that the key of a series can be computed from the hashes.
#[derive(Debug)]
pub(super) struct RequestSymbols<'a>(Vec<HashedSymbol<'a>>);

#[derive(Debug)]
struct HashedSymbol<'a> {
    bytes: &'a [u8],
    hash: u128,
}

impl<'a> RequestSymbols<'a> {
    pub fn read(body: &'a [u8]) -> Result<RequestSymbols<'a>, DecodeError> {
        let mut symbols = Vec::new();
        let mut fields = ProtobufFields::new(body);
        while let Some(field) = fields.read()? {
            if field.number == SYMBOLS {
                if symbols.len() == MAX_SYMBOLS {
                    return Err(DecodeError::Protobuf { why: "the symbol table has over 1048576 symbols" });
                }
                let bytes = field.bytes()?;
                symbols.push(HashedSymbol { bytes, hash: xxh3_128(bytes) });
            }
        }
        if symbols.first().is_some_and(|first| !first.bytes.is_empty()) {
            return Err(DecodeError::Protobuf { why: "the first symbol is not the empty string" });
        }
        Ok(RequestSymbols(symbols))
    }

    /// Iterates over the bytes of all symbols in the order of their indexes.
    pub fn iter_bytes(&self) -> impl Iterator<Item = &'a [u8]> {
        self.0.iter().map(|symbol| symbol.bytes)
    }

    pub fn text(&self, at: u64) -> Result<&'a str, DecodeError> {
        std::str::from_utf8(self.symbol(at)?.bytes).map_err(|_| DecodeError::Utf8)
    }

    pub fn hash_and_length(&self, at: u64) -> Result<(u128, usize), DecodeError> {
        self.symbol(at).map(|symbol| (symbol.hash, symbol.bytes.len()))
    }

    fn symbol(&self, at: u64) -> Result<&HashedSymbol<'a>, DecodeError> {
        let symbol = usize::try_from(at).ok().and_then(|at| self.0.get(at));
        symbol.ok_or(DecodeError::Protobuf { why: "a reference points past the end of the symbol table" })
    }
}
