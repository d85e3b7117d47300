//! The finished files of the names that visitors have looked up. `admission` bounds the cost of reading further ones.

mod admission;

use crate::files::PageFile;
use admission::LookupAdmission;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use serde::Deserialize;
use std::sync::Arc;

const CACHE_BYTES: u64 = 64 << 20;
/// The files of a name have about 40 kB.
const CACHED_NAMES: usize = 2000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LookupFormat {
    #[default]
    Html,
    Json,
    Csv,
    Svg,
}

pub struct LookupResult {
    pub is_found: bool,
    /// In the order of [`LookupFormat`].
    pub(crate) files: [PageFile; 4],
    /// The Unix second at which it is read again.
    pub(crate) expires: i64,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct LookupKey {
    /// That of the page, which changes with its definition.
    pub(crate) serial: u64,
    pub(crate) deletions: Option<u64>,
    pub(crate) name: String,
}

#[derive(Clone)]
pub(crate) struct FileBytes;

pub struct PageLookups {
    pub(crate) cache: Cache<LookupKey, Arc<LookupResult>, FileBytes>,
    pub(crate) admission: LookupAdmission,
}

impl Weighter<LookupKey, Arc<LookupResult>> for FileBytes {
    fn weight(&self, _: &LookupKey, result: &Arc<LookupResult>) -> u64 {
        result
            .files
            .iter()
            .map(|file| file.plain.len() + file.gzipped.as_ref().map_or(0, |bytes| bytes.len()))
            .sum::<usize>() as u64
    }
}

impl PageLookups {
    pub fn new() -> PageLookups {
        PageLookups {
            cache: Cache::with_weighter(CACHED_NAMES, CACHE_BYTES, FileBytes),
            admission: LookupAdmission::new(),
        }
    }
}

impl LookupResult {
    pub fn file(&self, format: LookupFormat) -> &PageFile {
        &self.files[format as usize]
    }
}
