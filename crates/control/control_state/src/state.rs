//! All parts together: applies log entries to them, and writes and reads their snapshot.

use crate::command::{ClusterCommand, ClusterReply};
use crate::error::ControlStateError;
use crate::feature_version::FeatureVersion;
use crate::part::ControlPart;
use model::TenantId;
use serde_json::value::{RawValue, to_raw_value};
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The key of the feature version in a snapshot.
const VERSION_KEY: &str = "feature_version";

/// Clones share the parts until one of them changes.
#[derive(Clone, Default)]
pub struct ControlState {
    version: FeatureVersion,
    parts: Vec<PartSlot>,
}

struct PartSlot {
    tag: u8,
    name: &'static str,
    min_version: FeatureVersion,
    part: Box<dyn SharedPart>,
}

/// What a log entry is for.
enum EntryTarget<'e> {
    Cluster(ClusterCommand),
    Part { position: usize, command: &'e [u8] },
}

impl ControlState {
    /// Adds an empty part.
    ///
    /// # Panics
    /// Its tag or name is taken.
    pub fn with_part<P: ControlPart>(mut self) -> ControlState {
        let is_taken = self.parts.iter().any(|slot| slot.tag == P::TAG || slot.name == P::NAME);
        assert!(!is_taken && P::TAG != ClusterCommand::TAG, "the tag or name of the part {} is taken", P::NAME);
        let part = Box::new(Arc::new(P::default()));
        self.parts.push(PartSlot { tag: P::TAG, name: P::NAME, min_version: P::MIN_VERSION, part });
        self
    }

    /// # Panics
    /// The part was not added.
    pub fn part<P: ControlPart>(&self) -> &Arc<P> {
        let found = self.parts.iter().find_map(|slot| (&*slot.part as &dyn Any).downcast_ref());
        found.expect("the part was added with `with_part`")
    }

    pub fn feature_version(&self) -> FeatureVersion {
        self.version
    }

    /// See [`ControlPart::snapshot_cost`]. At least 1.
    pub fn snapshot_cost(&self) -> u64 {
        1 + self.parts.iter().map(|slot| slot.part.snapshot_cost()).sum::<u64>()
    }

    /// Returns an error if no part would get the entry. Call it before a proposal.
    pub fn check_entry(&self, entry: &[u8]) -> Result<(), ControlStateError> {
        self.find_target(entry).map(drop)
    }

    /// Applies a committed entry, and returns the encoded reply.
    ///
    /// # Errors
    /// The entry raises the feature version above what this program supports. No later entry may be applied.
    pub fn apply(&mut self, entry: &[u8]) -> Result<Vec<u8>, ControlStateError> {
        match self.find_target(entry) {
            Ok(EntryTarget::Part { position, command }) => {
                return Ok(self.parts[position].part.apply_command(command, self.version));
            }
            Ok(EntryTarget::Cluster(ClusterCommand::RaiseVersion { version })) => {
                self.version = self.version.max(check_supported(version)?);
            }
            Ok(EntryTarget::Cluster(ClusterCommand::RemoveTenant { tenant })) => {
                self.parts.iter_mut().for_each(|slot| slot.part.remove_tenant(&tenant));
            }
            // This program knows all that the committed version allows, so newer replicas refuse the entry too.
            Err(error) => return Ok(ClusterReply::Refused { why: error.to_string() }.encode()),
        }
        Ok(ClusterReply::Done.encode())
    }

    fn find_target<'e>(&self, entry: &'e [u8]) -> Result<EntryTarget<'e>, ControlStateError> {
        let (tag, command) = entry.split_first().ok_or(ControlStateError::UnknownCommand)?;
        let (needed, target) = if *tag == ClusterCommand::TAG {
            let command: ClusterCommand =
                serde_json::from_slice(command).map_err(|_| ControlStateError::UnknownCommand)?;
            (command.min_version(), EntryTarget::Cluster(command))
        } else {
            let position = self.parts.iter().position(|slot| slot.tag == *tag);
            let position = position.ok_or(ControlStateError::UnknownCommand)?;
            (self.parts[position].min_version, EntryTarget::Part { position, command })
        };
        if needed > self.version {
            return Err(ControlStateError::FeatureUnavailable { needed, version: self.version });
        }
        Ok(target)
    }

    /// Returns the snapshot: a JSON object with a key for each part.
    pub fn encode(&self) -> Result<Vec<u8>, ControlStateError> {
        let mut fields = BTreeMap::from([(VERSION_KEY, to_raw_value(&self.version)?)]);
        for slot in self.parts.iter().filter(|slot| slot.min_version <= self.version) {
            fields.insert(slot.name, slot.part.encode()?);
        }
        Ok(serde_json::to_vec(&fields)?)
    }

    /// Returns the state of a snapshot, with the same kinds of parts as this one. Those that it lacks are empty.
    pub fn decode(&self, snapshot: &[u8]) -> Result<ControlState, ControlStateError> {
        let fields: BTreeMap<&str, &RawValue> = serde_json::from_slice(snapshot)?;
        let version = fields.get(VERSION_KEY).map(|json| serde_json::from_str(json.get())).transpose()?;
        let version = check_supported(version.unwrap_or(FeatureVersion::INITIAL))?;
        let decode =
            |slot: &PartSlot| Ok(PartSlot { part: slot.part.decode(fields.get(slot.name).copied())?, ..*slot });
        Ok(ControlState { version, parts: self.parts.iter().map(decode).collect::<Result<_, ControlStateError>>()? })
    }
}

fn check_supported(version: FeatureVersion) -> Result<FeatureVersion, ControlStateError> {
    if version > FeatureVersion::SUPPORTED {
        return Err(ControlStateError::UnsupportedVersion { version });
    }
    Ok(version)
}

impl Clone for PartSlot {
    fn clone(&self) -> PartSlot {
        PartSlot { part: self.part.share(), ..*self }
    }
}

/// A [`ControlPart`] of any type, which is copied on write.
trait SharedPart: Any + Send + Sync {
    fn share(&self) -> Box<dyn SharedPart>;
    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8>;
    fn remove_tenant(&mut self, tenant: &TenantId);
    fn snapshot_cost(&self) -> u64;
    fn encode(&self) -> serde_json::Result<Box<RawValue>>;
    /// Returns another part of the same type.
    fn decode(&self, json: Option<&RawValue>) -> serde_json::Result<Box<dyn SharedPart>>;
}

impl<P: ControlPart> SharedPart for Arc<P> {
    fn share(&self) -> Box<dyn SharedPart> {
        Box::new(Arc::clone(self))
    }

    fn apply_command(&mut self, command: &[u8], version: FeatureVersion) -> Vec<u8> {
        P::apply_command(Arc::make_mut(self), command, version)
    }

    fn remove_tenant(&mut self, tenant: &TenantId) {
        P::remove_tenant(Arc::make_mut(self), tenant);
    }

    fn snapshot_cost(&self) -> u64 {
        P::snapshot_cost(self)
    }

    fn encode(&self) -> serde_json::Result<Box<RawValue>> {
        to_raw_value(&**self)
    }

    fn decode(&self, json: Option<&RawValue>) -> serde_json::Result<Box<dyn SharedPart>> {
        let part: Option<P> = json.map(|json| serde_json::from_slice(json.get().as_bytes())).transpose()?;
        Ok(Box::new(Arc::new(part.unwrap_or_default())))
    }
}

#[cfg(test)]
mod tests;
