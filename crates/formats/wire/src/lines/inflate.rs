//! Decompresses gzip, zstd and snappy data that arrives in pieces, and detects compression from the first bytes.

use encoding::error::DecodeError;
use flate2::{Decompress, FlushDecompress, Status};
use snap::read::FrameDecoder;
use std::collections::VecDeque;
use std::io::Read;
use zstd::stream::raw::{DParameter, Decoder, Operation};

/// The maximum output of one call to `inflate`.
const MAX_OUTPUT_PER_CALL: usize = 64 << 10;
/// The largest window of a zstd frame in HTTP, as a power of two: 8 MiB (RFC 9659).
pub const HTTP_WINDOW_LOG: u32 = 23;
/// The largest window of a zstd file, as a power of two: what `zstd` accepts without options.
pub const FILE_WINDOW_LOG: u32 = 27;
/// The type and the length of a chunk in snappy's framing format.
const SNAPPY_HEADER_BYTES: usize = 4;
/// More than the longest chunk with data, which has 64 KiB before compression.
const MAX_SNAPPY_CHUNK_BYTES: usize = 128 << 10;
/// The type of the chunk with which that format begins.
const SNAPPY_IDENTIFIER_TYPE: u8 = 0xff;
/// Snappy's raw format can only be decompressed as a whole, and an input may have any length.
const RAW_SNAPPY_ERROR: DecodeError = DecodeError::UnsupportedCompression { format: "snappy without framing" };

/// How data is compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InputCompression {
    /// Detected from the first bytes.
    Detect,
    None,
    Gzip,
    Zstd,
    /// The framing format.
    Snappy,
}

/// The first bytes of compressed files, with the compression or the name of an unsupported one.
const FILE_SIGNATURES: [(&[u8], Result<InputCompression, &str>); 7] = [
    (b"\x1f\x8b\x08", Ok(InputCompression::Gzip)),
    (b"\x28\xb5\x2f\xfd", Ok(InputCompression::Zstd)),
    (b"\xff\x06\0\0sNaPpY", Ok(InputCompression::Snappy)),
    (b"\x04\x22\x4d\x18", Err("lz4")),
    (b"\xfd7zXZ\0", Err("xz")),
    (b"BZh91AY", Err("bzip2")),
    (b"PK\x03\x04", Err("zip")),
];

/// Decompresses any number of consecutive gzip members, zstd frames or snappy streams.
pub struct StreamInflater {
    state: InflaterState,
    window_log: u32,
}

enum InflaterState {
    /// The bytes so far, while they may be the start of a compressed file.
    Undecided(Vec<u8>),
    Plain,
    Gzip {
        member: Box<Decompress>,
        open: bool,
    },
    Zstd {
        frames: Box<Decoder<'static>>,
        open: bool,
    },
    Snappy(Box<SnappyChunks>),
    /// Padding after the last gzip member, which is ignored as by `gzip`.
    Padding,
}

/// Collects each chunk of snappy's framing format, because the decoder cannot pause within one.
struct SnappyChunks {
    decoder: FrameDecoder<VecDeque<u8>>,
    has_begun: bool,
}

impl SnappyChunks {
    /// Consumes `input` up to the end of a chunk. Returns `true` if some is left.
    fn inflate(&mut self, input: &mut &[u8], out: &mut Vec<u8>) -> Result<bool, DecodeError> {
        if !self.has_begun && input.first().is_some_and(|first| *first != SNAPPY_IDENTIFIER_TYPE) {
            return Err(RAW_SNAPPY_ERROR);
        }
        self.has_begun |= !input.is_empty();
        if !self.collect(input, SNAPPY_HEADER_BYTES) {
            return Ok(false);
        }

        let chunk = self.decoder.get_ref();
        let len = u32::from_le_bytes([chunk[1], chunk[2], chunk[3], 0]) as usize;
        if len > MAX_SNAPPY_CHUNK_BYTES {
            return Err(DecodeError::Snappy { why: format!("a chunk of {len} bytes is too long") });
        }
        if self.collect(input, SNAPPY_HEADER_BYTES + len) {
            self.decoder.read_to_end(out).map_err(|error| DecodeError::Snappy { why: error.to_string() })?;
        }
        Ok(!input.is_empty())
    }

    /// Moves bytes from `input` until the chunk has `len` of them. Returns whether it has.
    fn collect(&mut self, input: &mut &[u8], len: usize) -> bool {
        let chunk = self.decoder.get_mut();
        let (now, later) = input.split_at(input.len().min(len.saturating_sub(chunk.len())));
        chunk.extend(now);
        *input = later;
        chunk.len() >= len
    }
}

fn take_plain_text<'i>(input: &mut &'i [u8]) -> &'i [u8] {
    let (now, later) = input.split_at(input.len().min(MAX_OUTPUT_PER_CALL));
    *input = later;
    now
}

impl StreamInflater {
    pub fn new(compression: InputCompression, window_log: u32) -> Result<StreamInflater, DecodeError> {
        let state = match compression {
            InputCompression::Detect => InflaterState::Undecided(Vec::new()),
            InputCompression::None => InflaterState::Plain,
            InputCompression::Gzip => InflaterState::Gzip { member: Box::new(Decompress::new_gzip(15)), open: true },
            InputCompression::Zstd => {
                let mut frames = Decoder::new().map_err(zstd_error)?;
                frames.set_parameter(DParameter::WindowLogMax(window_log)).map_err(zstd_error)?;
                InflaterState::Zstd { frames: Box::new(frames), open: true }
            }
            InputCompression::Snappy => {
                let decoder = FrameDecoder::new(VecDeque::new());
                InflaterState::Snappy(Box::new(SnappyChunks { decoder, has_begun: false }))
            }
        };
        Ok(StreamInflater { state, window_log })
    }

    /// Consumes a part of `input` and appends at most 64 KiB of decompressed data to `out`. Returns `true` if it must
    /// be called again with the rest.
    pub fn inflate(&mut self, input: &mut &[u8], out: &mut Vec<u8>) -> Result<bool, DecodeError> {
        if let InflaterState::Undecided(head) = &mut self.state {
            let Some(compression) = detect_compression(head, input)? else { return Ok(false) };
            let head = std::mem::take(head);
            *self = StreamInflater::new(compression, self.window_log)?;
            let mut rest = head.as_slice();
            // A few bytes of a header do not produce any output yet.
            while self.inflate(&mut rest, out)? {}
        }
        match &mut self.state {
            InflaterState::Undecided(_) => Ok(false),
            InflaterState::Padding => {
                *input = &[];
                Ok(false)
            }
            InflaterState::Plain => {
                out.extend_from_slice(take_plain_text(input));
                Ok(!input.is_empty())
            }
            InflaterState::Snappy(chunks) => chunks.inflate(input, out),
            InflaterState::Gzip { open: false, .. } if input.is_empty() => Ok(false),
            InflaterState::Gzip { open: false, .. } if input[0] != FILE_SIGNATURES[0].0[0] => {
                self.state = InflaterState::Padding;
                Ok(true)
            }
            InflaterState::Gzip { member, open } => {
                if !std::mem::replace(open, true) {
                    **member = Decompress::new_gzip(15);
                }
                let read = member.total_in();
                let written = member.total_out();
                let start = out.len();
                out.resize(start + MAX_OUTPUT_PER_CALL, 0);
                let status = member.decompress(input, &mut out[start..], FlushDecompress::None);
                let status = status.map_err(|error| DecodeError::Gzip { why: error.to_string() })?;
                let written = (member.total_out() - written) as usize;
                out.truncate(start + written);
                *input = &input[(member.total_in() - read) as usize..];
                *open = status != Status::StreamEnd;
                Ok(!input.is_empty() || written == MAX_OUTPUT_PER_CALL)
            }
            InflaterState::Zstd { frames, open } => {
                let start = out.len();
                out.resize(start + MAX_OUTPUT_PER_CALL, 0);
                let status = frames.run_on_buffers(input, &mut out[start..]).map_err(zstd_error)?;
                out.truncate(start + status.bytes_written);
                *input = &input[status.bytes_read..];
                if status.bytes_read + status.bytes_written > 0 {
                    *open = status.remaining != 0;
                }
                Ok(!input.is_empty() || status.bytes_written == MAX_OUTPUT_PER_CALL)
            }
        }
    }

    /// Like [`inflate`](Self::inflate), but returns the text. It is in `buffer` only if the input is compressed.
    pub fn next_text<'t, 'i: 't>(
        &mut self,
        input: &mut &'i [u8],
        buffer: &'t mut Vec<u8>,
    ) -> Result<(&'t [u8], bool), DecodeError> {
        if let InflaterState::Plain = self.state {
            return Ok((take_plain_text(input), !input.is_empty()));
        }
        buffer.clear();
        let has_more = self.inflate(input, buffer)?;
        Ok((buffer, has_more))
    }

    /// Ends the input. Appends bytes that were held back, and returns an error if the data is truncated.
    pub fn finish(&mut self, out: &mut Vec<u8>) -> Result<(), DecodeError> {
        let cut = || "the data ends too early".to_owned();
        match &mut self.state {
            InflaterState::Undecided(head) => {
                out.append(head);
                Ok(())
            }
            InflaterState::Gzip { open: true, .. } => Err(DecodeError::Gzip { why: cut() }),
            InflaterState::Zstd { open: true, .. } => Err(DecodeError::Zstd { why: cut() }),
            InflaterState::Snappy(chunks) if !chunks.decoder.get_ref().is_empty() => {
                Err(DecodeError::Snappy { why: cut() })
            }
            _ => Ok(()),
        }
    }
}

fn zstd_error(error: std::io::Error) -> DecodeError {
    DecodeError::Zstd { why: error.to_string() }
}

/// Whether a file that begins with `head` is compressed, by a supported or an unsupported method.
pub fn is_compressed(head: &[u8]) -> bool {
    FILE_SIGNATURES.iter().any(|(magic, _)| head.starts_with(magic))
}

/// Moves bytes from `input` to `head` until they determine the compression.
fn detect_compression(head: &mut Vec<u8>, input: &mut &[u8]) -> Result<Option<InputCompression>, DecodeError> {
    loop {
        let seen = head.as_slice();
        if let Some((_, found)) = FILE_SIGNATURES.iter().find(|(magic, _)| *magic == seen) {
            return found.map(Some).map_err(|format| DecodeError::UnsupportedCompression { format });
        }
        if !FILE_SIGNATURES.iter().any(|(magic, _)| magic.starts_with(seen)) {
            return Ok(Some(InputCompression::None));
        }
        let Some((first, rest)) = input.split_first() else { return Ok(None) };
        head.push(*first);
        *input = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn zstd(data: &[u8]) -> Vec<u8> {
        ::zstd::encode_all(data, 3).expect("compresses")
    }

    fn framed_snappy(data: &[u8]) -> Vec<u8> {
        let mut packed = Vec::new();
        snap::read::FrameEncoder::new(data).read_to_end(&mut packed).expect("compresses");
        packed
    }

    /// Decompresses `data` in pieces of `size` bytes.
    fn inflate(data: &[u8], size: usize, compression: InputCompression) -> Result<Vec<u8>, DecodeError> {
        let mut inflater = StreamInflater::new(compression, HTTP_WINDOW_LOG)?;
        let mut out = Vec::new();
        for mut piece in data.chunks(size) {
            loop {
                let before = out.len();
                let more = inflater.inflate(&mut piece, &mut out)?;
                assert!(out.len() - before <= MAX_OUTPUT_PER_CALL + 8, "{}", out.len() - before);
                if !more {
                    break;
                }
            }
        }
        inflater.finish(&mut out).map(|()| out)
    }

    #[test]
    fn compression_is_detected() {
        let text = "a line of text\n".repeat(2_000).into_bytes();
        let gzip = encoding::gzip::compress(&text);
        let zeros = vec![0u8; 300_000];
        let twice = text.repeat(2);
        for (name, data, want) in [
            ("plain", text.clone(), &text),
            ("gzip", gzip.clone(), &text),
            ("two members", gzip.repeat(2), &twice),
            ("padding", [gzip.clone(), vec![0; 100]].concat(), &text),
            ("zstd", zstd(&text), &text),
            ("two frames", zstd(&text).repeat(2), &twice),
            ("snappy", framed_snappy(&text), &text),
            ("two snappy streams", framed_snappy(&text).repeat(2), &twice),
            ("a snappy bomb", framed_snappy(&zeros), &zeros),
            ("a bomb", encoding::gzip::compress(&zeros), &zeros),
            ("a zstd bomb", zstd(&zeros), &zeros),
            ("nothing", Vec::new(), &Vec::new()),
            ("a short text", b"PK".to_vec(), &b"PK".to_vec()),
        ] {
            for size in [1, 99, 1 << 20] {
                assert!(inflate(&data, size, InputCompression::Detect).as_ref() == Ok(want), "{name} by {size}");
            }
        }
        assert_eq!(inflate(&gzip, 100, InputCompression::None).as_deref(), Ok(gzip.as_slice()));
    }

    #[test]
    fn invalid_data_is_refused_with_a_reason() {
        let packed = [encoding::gzip::compress(b"some text, some text"), zstd(b"some text, some text")];
        for data in &packed {
            for len in 5..data.len() {
                assert!(inflate(&data[..len], 3, InputCompression::Detect).is_err(), "cut at {len}");
            }
        }
        assert!(inflate(b"text", 9, InputCompression::Gzip).is_err());
        assert!(inflate(b"text", 9, InputCompression::Zstd).is_err());
        assert_eq!(inflate(&encoding::snappy::compress(b"text"), 9, InputCompression::Snappy), Err(RAW_SNAPPY_ERROR));
        let error = inflate(b"\xfd7zXZ\0 and so on", 2, InputCompression::Detect).expect_err("not read").to_string();
        assert!(error.contains("xz"), "{error}");
    }

    #[test]
    fn damaged_snappy_is_refused() {
        let packed = framed_snappy(b"some text, some text");
        for len in 11..packed.len() {
            assert!(inflate(&packed[..len], 3, InputCompression::Detect).is_err(), "cut at {len}");
        }
        let mut changed = packed.clone();
        changed[20] ^= 1;
        let long_chunk = [&packed[..10], b"\0\xff\xff\xff"].concat();
        for data in [changed, long_chunk] {
            assert!(matches!(inflate(&data, 3, InputCompression::Detect), Err(DecodeError::Snappy { .. })));
        }
    }
}
