//! A part whose type is known only at run time.

use crate::state::change_page::{apply_page, encode_pages};
use crate::state::error::ControlStateError;
use crate::state::feature_version::FeatureVersion;
use crate::state::part::ControlPart;
use bytes::Bytes;
use model::{Role, TenantId};
use serde_json::value::RawValue;
use std::any::Any;
use std::io::Write;
use std::sync::Arc;

type ChangePages<'a> = Box<dyn Iterator<Item = Result<Bytes, ControlStateError>> + Send + 'a>;

/// The constants of a [`ControlPart`].
#[derive(Clone, Copy)]
pub struct PartInfo {
    pub tag: u8,
    pub name: &'static str,
    pub min_version: FeatureVersion,
    pub readers: &'static [Role],
    pub is_backed_up: bool,
    pub is_essential: bool,
    pub may_commit: fn(Role, &[u8]) -> bool,
}

/// Clones share the part until one of them changes. The methods are those of [`ControlPart`].
#[derive(Clone)]
pub struct AnyPart {
    pub info: PartInfo,
    size_bytes: u64,
    value: Arc<dyn DynPart>,
}

impl AnyPart {
    pub fn new<P: ControlPart>(part: P) -> AnyPart {
        let info = PartInfo {
            tag: P::TAG,
            name: P::NAME,
            min_version: P::MIN_VERSION,
            readers: P::READERS,
            is_backed_up: P::IS_BACKED_UP,
            is_essential: P::IS_ESSENTIAL,
            may_commit: P::may_commit,
        };
        AnyPart { info, size_bytes: ControlPart::size_bytes(&part), value: Arc::new(part) }
    }

    /// The part itself, to be downcast.
    pub fn value(&self) -> Arc<dyn Any + Send + Sync> {
        self.value.clone()
    }

    pub fn version(&self) -> u64 {
        self.value.version()
    }

    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// Returns an empty part of the same type.
    pub fn empty(&self) -> AnyPart {
        self.value.empty()
    }

    /// See [`encode_pages`].
    ///
    /// # Panics
    /// The parts have different types.
    pub fn pages_since<'a>(&'a self, older: &'a AnyPart) -> ChangePages<'a> {
        self.value.pages_since(&*older.value)
    }

    /// Returns all changes since `older` as one page of plain JSON.
    ///
    /// # Panics
    /// The parts have different types. The same holds for the next two methods.
    pub fn encode_changes(&self, older: &AnyPart) -> Result<Vec<u8>, ControlStateError> {
        Ok(self.value.encode_changes(&*older.value)?)
    }

    pub fn has_saved_changes(&self, copied: &AnyPart) -> bool {
        self.value.has_saved_changes(&*copied.value)
    }

    pub fn replaces_secrets(&self, copied: &AnyPart) -> bool {
        self.value.replaces_secrets(&*copied.value)
    }

    pub fn restored(&self, now_millis: u64) -> AnyPart {
        self.value.restored(now_millis)
    }

    pub fn encode_backup(&self) -> Result<Box<RawValue>, ControlStateError> {
        Ok(self.value.encode_backup()?)
    }

    /// Returns another part of the same type.
    pub fn decode_backup(&self, json: &[u8], now_millis: u64) -> Result<AnyPart, ControlStateError> {
        Ok(self.value.decode_backup(json, now_millis)?)
    }

    pub(crate) fn is_same(&self, other: &AnyPart) -> bool {
        Arc::ptr_eq(&self.value, &other.value)
    }

    pub(crate) fn write_json(&self, out: &mut dyn Write) -> serde_json::Result<()> {
        self.value.write_json(out)
    }

    /// Returns another part of the same type.
    pub(crate) fn decode_json(&self, json: &RawValue) -> serde_json::Result<AnyPart> {
        self.value.decode_json(json)
    }

    pub(crate) fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8> {
        self.change(|part| part.apply_command(command, version))
    }

    pub fn apply_page(&mut self, page: &[u8]) -> Result<(), ControlStateError> {
        self.change(|part| part.apply_page(page))
    }

    pub(crate) fn remove_tenant(&mut self, tenant: &TenantId) {
        self.change(|part| part.remove_tenant(tenant));
    }

    fn change<T>(&mut self, change: impl FnOnce(&mut dyn DynPart) -> T) -> T {
        if Arc::get_mut(&mut self.value).is_none() {
            self.value = self.value.copy();
        }
        let part = Arc::get_mut(&mut self.value).expect("nobody else has a new copy");
        let result = change(part);
        self.size_bytes = part.size_bytes();
        result
    }
}

/// The methods of [`ControlPart`] in the form that a trait object allows.
trait DynPart: Any + Send + Sync {
    fn copy(&self) -> Arc<dyn DynPart>;
    fn empty(&self) -> AnyPart;
    fn version(&self) -> u64;
    fn size_bytes(&self) -> u64;
    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8>;
    fn remove_tenant(&mut self, tenant: &TenantId);
    fn pages_since<'a>(&'a self, older: &'a dyn DynPart) -> ChangePages<'a>;
    fn apply_page(&mut self, page: &[u8]) -> Result<(), ControlStateError>;
    fn encode_changes(&self, older: &dyn DynPart) -> serde_json::Result<Vec<u8>>;
    fn has_saved_changes(&self, copied: &dyn DynPart) -> bool;
    fn replaces_secrets(&self, copied: &dyn DynPart) -> bool;
    fn restored(&self, now_millis: u64) -> AnyPart;
    fn write_json(&self, out: &mut dyn Write) -> serde_json::Result<()>;
    fn decode_json(&self, json: &RawValue) -> serde_json::Result<AnyPart>;
    fn encode_backup(&self) -> serde_json::Result<Box<RawValue>>;
    fn decode_backup(&self, json: &[u8], now_millis: u64) -> serde_json::Result<AnyPart>;
}

impl<P: ControlPart> DynPart for P {
    fn copy(&self) -> Arc<dyn DynPart> {
        Arc::new(self.clone())
    }

    fn empty(&self) -> AnyPart {
        AnyPart::new(P::default())
    }

    fn version(&self) -> u64 {
        ControlPart::version(self)
    }

    fn size_bytes(&self) -> u64 {
        ControlPart::size_bytes(self)
    }

    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8> {
        ControlPart::apply_command(self, command, version)
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        ControlPart::remove_tenant(self, tenant);
    }

    fn pages_since<'a>(&'a self, older: &'a dyn DynPart) -> ChangePages<'a> {
        Box::new(encode_pages(downcast(older), self))
    }

    fn encode_changes(&self, older: &dyn DynPart) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(&Vec::from_iter(self.changes_since(downcast(older))))
    }

    fn has_saved_changes(&self, copied: &dyn DynPart) -> bool {
        ControlPart::has_saved_changes(self, downcast(copied))
    }

    fn replaces_secrets(&self, copied: &dyn DynPart) -> bool {
        ControlPart::replaces_secrets(self, downcast(copied))
    }

    fn restored(&self, now_millis: u64) -> AnyPart {
        AnyPart::new(ControlPart::restored(self.clone(), now_millis))
    }

    fn apply_page(&mut self, page: &[u8]) -> Result<(), ControlStateError> {
        apply_page(self, page)
    }

    fn write_json(&self, out: &mut dyn Write) -> serde_json::Result<()> {
        let mut buffered = std::io::BufWriter::new(out);
        serde_json::to_writer(&mut buffered, self)?;
        buffered.into_inner().map(drop).map_err(|error| serde_json::Error::io(error.into_error()))
    }

    fn decode_json(&self, json: &RawValue) -> serde_json::Result<AnyPart> {
        serde_json::from_slice::<P>(json.get().as_bytes()).map(AnyPart::new)
    }

    fn encode_backup(&self) -> serde_json::Result<Box<RawValue>> {
        ControlPart::encode_backup(self)
    }

    fn decode_backup(&self, json: &[u8], now_millis: u64) -> serde_json::Result<AnyPart> {
        <P as ControlPart>::decode_backup(json, now_millis).map(AnyPart::new)
    }
}

fn downcast<P: ControlPart>(part: &dyn DynPart) -> &P {
    (part as &dyn Any).downcast_ref().expect("both parts have the same type")
}
