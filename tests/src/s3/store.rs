//! The objects of the S3 server, behind one lock, so that every operation is atomic.

use super::body::ObjectBody;
use bytes::{Bytes, BytesMut};
use md5::{Digest, Md5};
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

/// The minimum size of all parts of an upload but the last.
const MIN_PART_BYTES: usize = 5 << 20;
/// The maximum number of keys in a page of a listing.
const MAX_PAGE_KEYS: usize = 1000;

/// Buckets with their objects and unfinished uploads.
pub struct S3Store {
    buckets: Mutex<BTreeMap<String, StoredBucket>>,
    next_upload: AtomicU64,
    honours_conditions: AtomicBool,
    page_size: AtomicUsize,
    min_part_bytes: AtomicUsize,
    file_reads: Mutex<FileReads>,
}

/// The GETs of objects that are served from files.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct FileReads {
    pub requests: u64,
    pub bytes: u64,
}

#[derive(Default)]
struct StoredBucket {
    objects: BTreeMap<String, S3Object>,
    uploads: BTreeMap<String, MultipartUpload>,
}

#[derive(Clone)]
pub struct S3Object {
    pub body: ObjectBody,
    /// The ETag, without quotes.
    pub etag: String,
    pub modified: SystemTime,
    pub attributes: ObjectAttributes,
}

/// Headers that are stored with an object.
#[derive(Clone, Default)]
pub struct ObjectAttributes {
    pub content_type: Option<String>,
    pub metadata: Option<s3s::dto::Metadata>,
}

struct MultipartUpload {
    key: String,
    attributes: ObjectAttributes,
    parts: BTreeMap<i32, UploadPart>,
}

#[derive(Clone)]
struct UploadPart {
    body: Bytes,
    md5: [u8; 16],
}

/// The conditions of a write.
#[derive(Clone, Default)]
pub struct WriteCondition {
    /// `If-None-Match: *`: the key must not exist.
    pub absent: bool,
    /// `If-Match`: an ETag without quotes, or `*`.
    pub matching: Option<String>,
}

/// Why an operation failed, by the error codes of S3.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum S3Refusal {
    NoSuchBucket,
    NoSuchKey,
    NoSuchUpload,
    PreconditionFailed,
    BadDigest,
    InvalidPart,
    InvalidPartOrder,
    EntityTooSmall,
    MalformedXml,
    InvalidArgument,
}

/// The parameters of a listing.
pub struct ListingRequest<'a> {
    pub prefix: &'a str,
    pub delimiter: Option<&'a str>,
    /// Only keys after this one are listed. Their common prefix may sort before it.
    pub after: &'a str,
    /// The last key or common prefix of the previous page.
    pub token: &'a str,
    pub max_keys: usize,
}

/// A page of a listing.
#[derive(Default)]
pub struct ListingPage {
    pub objects: Vec<(String, S3Object)>,
    pub prefixes: Vec<String>,
    /// The token of the next page, if there is one.
    pub next: Option<String>,
}

impl S3Store {
    pub fn new(bucket: &str) -> S3Store {
        S3Store {
            buckets: Mutex::new(BTreeMap::from([(bucket.to_owned(), StoredBucket::default())])),
            next_upload: AtomicU64::new(0),
            honours_conditions: AtomicBool::new(true),
            page_size: AtomicUsize::new(MAX_PAGE_KEYS),
            min_part_bytes: AtomicUsize::new(MIN_PART_BYTES),
            file_reads: Mutex::default(),
        }
    }

    pub fn set_conditional_writes(&self, honoured: bool) {
        self.honours_conditions.store(honoured, SeqCst);
    }

    pub fn set_page_size(&self, keys: usize) {
        self.page_size.store(keys.clamp(1, MAX_PAGE_KEYS), SeqCst);
    }

    pub fn set_min_part_bytes(&self, bytes: usize) {
        self.min_part_bytes.store(bytes, SeqCst);
    }

    pub fn keys(&self, bucket: &str) -> Vec<String> {
        self.lock().get(bucket).map(|bucket| bucket.objects.keys().cloned().collect()).unwrap_or_default()
    }

    pub fn object(&self, bucket: &str, key: &str) -> Option<Bytes> {
        self.get(bucket, key).ok().and_then(|object| object.body.read(0..object.body.size()).ok())
    }

    pub fn replace(&self, bucket: &str, key: &str, body: Bytes) {
        let object = S3Object::new(body, ObjectAttributes::default());
        self.lock().entry(bucket.to_owned()).or_default().objects.insert(key.to_owned(), object);
    }

    pub fn add_file(&self, bucket: &str, key: &str, path: &Path) -> std::io::Result<()> {
        let body = ObjectBody::File { path: path.to_owned(), size: path.metadata()?.len() };
        let etag = to_hex(&md5_digest(key.as_bytes()));
        let object = S3Object { body, etag, modified: SystemTime::now(), attributes: ObjectAttributes::default() };
        self.lock().entry(bucket.to_owned()).or_default().objects.insert(key.to_owned(), object);
        Ok(())
    }

    /// Reads for a GET, and counts it.
    pub fn read_range(&self, body: &ObjectBody, range: Range<u64>) -> std::io::Result<Bytes> {
        if matches!(body, ObjectBody::File { .. }) {
            let mut reads = model::lock(&self.file_reads);
            reads.requests += 1;
            reads.bytes += range.end - range.start;
        }
        body.read(range)
    }

    pub fn take_file_reads(&self) -> FileReads {
        std::mem::take(&mut *model::lock(&self.file_reads))
    }

    pub fn open_uploads(&self) -> usize {
        self.lock().values().map(|bucket| bucket.uploads.len()).sum()
    }

    pub fn create_bucket(&self, bucket: &str) {
        self.lock().entry(bucket.to_owned()).or_default();
    }

    pub fn has_bucket(&self, bucket: &str) -> Result<(), S3Refusal> {
        self.with_bucket(bucket, |_| Ok(()))
    }

    pub fn get(&self, bucket: &str, key: &str) -> Result<S3Object, S3Refusal> {
        self.with_bucket(bucket, |bucket| bucket.objects.get(key).cloned().ok_or(S3Refusal::NoSuchKey))
    }

    /// Stores an object, and returns its ETag.
    pub fn put(
        &self,
        bucket: &str,
        key: &str,
        object: S3Object,
        condition: &WriteCondition,
    ) -> Result<String, S3Refusal> {
        self.with_bucket(bucket, |bucket| {
            self.check_condition(bucket, key, condition)?;
            let etag = object.etag.clone();
            bucket.objects.insert(key.to_owned(), object);
            Ok(etag)
        })
    }

    /// Deletes objects. Missing keys are no error.
    pub fn delete(&self, bucket: &str, keys: &[String]) -> Result<(), S3Refusal> {
        self.with_bucket(bucket, |bucket| {
            keys.iter().for_each(|key| drop(bucket.objects.remove(key)));
            Ok(())
        })
    }

    pub fn list(&self, bucket: &str, listing: &ListingRequest<'_>) -> Result<ListingPage, S3Refusal> {
        let most = listing.max_keys.min(self.page_size.load(SeqCst));
        self.with_bucket(bucket, |bucket| {
            let mut page = ListingPage::default();
            let mut last = String::new();
            for (key, object) in &bucket.objects {
                let Some(rest) = key.strip_prefix(listing.prefix) else { continue };
                let common = listing.delimiter.and_then(|delimiter| {
                    rest.find(delimiter).map(|at| &key[..listing.prefix.len() + at + delimiter.len()])
                });
                let name = common.unwrap_or(key);
                let seen = key.as_str() <= listing.after || name <= listing.token;
                if seen || page.prefixes.last().is_some_and(|known| known == name) {
                    continue;
                }
                if page.objects.len() + page.prefixes.len() == most {
                    // If the client requests zero keys, S3 returns an empty page without a token.
                    page.next = (most > 0).then_some(last);
                    break;
                }
                match common {
                    Some(prefix) => page.prefixes.push(prefix.to_owned()),
                    None => page.objects.push((key.clone(), object.clone())),
                }
                last = name.to_owned();
            }
            Ok(page)
        })
    }

    /// Starts a multipart upload, and returns its id.
    pub fn begin_upload(&self, bucket: &str, key: &str, attributes: ObjectAttributes) -> Result<String, S3Refusal> {
        let id = format!("upload-{}", self.next_upload.fetch_add(1, SeqCst));
        self.with_bucket(bucket, |bucket| {
            let upload = MultipartUpload { key: key.to_owned(), attributes, parts: BTreeMap::new() };
            bucket.uploads.insert(id.clone(), upload);
            Ok(id.clone())
        })
    }

    /// Stores a part, and returns its ETag. It replaces an earlier part with the same number.
    pub fn put_part(&self, bucket: &str, key: &str, id: &str, number: i32, body: Bytes) -> Result<String, S3Refusal> {
        if !(1..=10_000).contains(&number) {
            return Err(S3Refusal::InvalidArgument);
        }
        let md5 = md5_digest(&body);
        self.with_bucket(bucket, |bucket| {
            let upload =
                bucket.uploads.get_mut(id).filter(|upload| upload.key == key).ok_or(S3Refusal::NoSuchUpload)?;
            upload.parts.insert(number, UploadPart { body, md5 });
            Ok(to_hex(&md5))
        })
    }

    /// Joins the parts, given by number and ETag, into an object, and returns its ETag. After an error, the upload
    /// stays open.
    pub fn complete_upload(
        &self,
        bucket: &str,
        key: &str,
        id: &str,
        wanted: &[(i32, String)],
        condition: &WriteCondition,
    ) -> Result<String, S3Refusal> {
        let least = self.min_part_bytes.load(SeqCst);
        self.with_bucket(bucket, |bucket| {
            let upload = bucket.uploads.get(id).filter(|upload| upload.key == key).ok_or(S3Refusal::NoSuchUpload)?;
            if wanted.is_empty() {
                return Err(S3Refusal::MalformedXml);
            }
            if !wanted.is_sorted_by(|a, b| a.0 < b.0) {
                return Err(S3Refusal::InvalidPartOrder);
            }
            let find = |(number, etag): &(i32, String)| {
                upload
                    .parts
                    .get(number)
                    .filter(|part| to_hex(&part.md5) == *etag)
                    .cloned()
                    .ok_or(S3Refusal::InvalidPart)
            };
            let parts: Vec<UploadPart> = wanted.iter().map(find).collect::<Result<_, _>>()?;
            if parts[..parts.len() - 1].iter().any(|part| part.body.len() < least) {
                return Err(S3Refusal::EntityTooSmall);
            }
            self.check_condition(bucket, key, condition)?;
            let mut body = BytesMut::new();
            parts.iter().for_each(|part| body.extend_from_slice(&part.body));
            let digests: Vec<u8> = parts.iter().flat_map(|part| part.md5).collect();
            let etag = format!("{}-{}", to_hex(&md5_digest(&digests)), parts.len());
            let attributes = upload.attributes.clone();
            let object = S3Object {
                body: ObjectBody::Memory(body.freeze()),
                etag: etag.clone(),
                modified: SystemTime::now(),
                attributes,
            };
            bucket.uploads.remove(id);
            bucket.objects.insert(key.to_owned(), object);
            Ok(etag)
        })
    }

    pub fn abort_upload(&self, bucket: &str, key: &str, id: &str) -> Result<(), S3Refusal> {
        self.with_bucket(bucket, |bucket| {
            bucket.uploads.get(id).filter(|upload| upload.key == key).ok_or(S3Refusal::NoSuchUpload)?;
            bucket.uploads.remove(id);
            Ok(())
        })
    }

    fn check_condition(&self, bucket: &StoredBucket, key: &str, condition: &WriteCondition) -> Result<(), S3Refusal> {
        if !self.honours_conditions.load(SeqCst) {
            return Ok(());
        }
        let known = bucket.objects.get(key);
        if condition.absent && known.is_some() {
            return Err(S3Refusal::PreconditionFailed);
        }
        match (&condition.matching, known) {
            (None, _) => Ok(()),
            (Some(_), None) => Err(S3Refusal::NoSuchKey),
            (Some(etag), Some(known)) if *etag == known.etag || etag == "*" => Ok(()),
            (Some(_), Some(_)) => Err(S3Refusal::PreconditionFailed),
        }
    }

    fn with_bucket<T>(
        &self,
        bucket: &str,
        action: impl FnOnce(&mut StoredBucket) -> Result<T, S3Refusal>,
    ) -> Result<T, S3Refusal> {
        self.lock().get_mut(bucket).ok_or(S3Refusal::NoSuchBucket).and_then(action)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, StoredBucket>> {
        self.buckets.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl S3Object {
    pub fn new(body: Bytes, attributes: ObjectAttributes) -> S3Object {
        S3Object {
            etag: to_hex(&md5_digest(&body)),
            body: ObjectBody::Memory(body),
            modified: SystemTime::now(),
            attributes,
        }
    }
}

pub fn md5_digest(bytes: &[u8]) -> [u8; 16] {
    Md5::digest(bytes).into()
}

fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
