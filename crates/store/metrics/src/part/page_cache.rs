//! Keeps decoded pieces of pages for later queries. A piece is decoded as a whole, even for one of its series.

use crate::error::MetricStoreError;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

const TYPICAL_PIECE_BYTES: u64 = 64 << 10;
/// The key, and the cache's own data for a piece.
const ENTRY_BYTES: usize = 192;

/// Decoded pieces of the pages of all parts.
pub struct MetricPageCache {
    pieces: Cache<(u64, PagePiece), DecodedPiece, PieceWeighter>,
    next_part: AtomicU64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum PagePiece {
    Times { page: usize },
    Layout { page: usize },
    Totals { page: usize },
    Stream { page: usize, stream: u8 },
}

#[derive(Clone)]
struct DecodedPiece {
    content: Arc<dyn Any + Send + Sync>,
    bytes: usize,
}

#[derive(Clone)]
struct PieceWeighter;

impl Weighter<(u64, PagePiece), DecodedPiece> for PieceWeighter {
    fn weight(&self, _: &(u64, PagePiece), piece: &DecodedPiece) -> u64 {
        (piece.bytes + ENTRY_BYTES) as u64
    }
}

impl MetricPageCache {
    pub fn new(max_bytes: u64) -> MetricPageCache {
        let items = (max_bytes / TYPICAL_PIECE_BYTES) as usize + 1;
        MetricPageCache { pieces: Cache::with_weighter(items, max_bytes, PieceWeighter), next_part: AtomicU64::new(0) }
    }

    pub(super) fn add_part(self: &Arc<MetricPageCache>) -> PartPieces {
        PartPieces { cache: Some(self.clone()), part: self.next_part.fetch_add(1, Ordering::Relaxed) }
    }
}

/// The cached pieces of one part. The default keeps none.
#[derive(Clone, Default)]
pub struct PartPieces {
    cache: Option<Arc<MetricPageCache>>,
    part: u64,
}

impl PartPieces {
    pub(super) fn get<T: Any + Send + Sync>(&self, piece: PagePiece) -> Option<Arc<T>> {
        self.cache.as_ref()?.pieces.get(&(self.part, piece))?.content.downcast().ok()
    }

    pub(super) fn insert<T: Any + Send + Sync>(&self, piece: PagePiece, content: &Arc<T>, bytes: usize) {
        if let Some(cache) = &self.cache {
            cache.pieces.insert((self.part, piece), DecodedPiece { content: content.clone(), bytes });
        }
    }

    pub(super) fn get_or_decode<T: Any + Send + Sync>(
        &self,
        piece: PagePiece,
        memory_bytes: fn(&T) -> usize,
        decode: impl FnOnce() -> Result<T, MetricStoreError>,
    ) -> Result<Arc<T>, MetricStoreError> {
        if let Some(content) = self.get(piece) {
            return Ok(content);
        }
        let content = Arc::new(decode()?);
        self.insert(piece, &content, memory_bytes(&content));
        Ok(content)
    }
}
