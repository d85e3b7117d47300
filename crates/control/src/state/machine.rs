//! All parts together, and the log entries that change them.

use crate::state::any_part::AnyPart;
use crate::state::command::{CATCH_UP_TAG, ClusterCommand, ClusterReply, RESTORE_TAG};
use crate::state::error::ControlStateError;
use crate::state::feature_version::FeatureVersion;
use crate::state::part::ControlPart;
use crate::state::snapshot;
use model::ByteSize;
use std::sync::Arc;

/// Essential parts can grow until the state has this many times its size limit.
const ESSENTIAL_LIMIT_FACTOR: u64 = 2;

/// Clones share the parts until one of them changes.
#[derive(Clone, Default)]
pub struct ControlState {
    version: FeatureVersion,
    parts: Vec<AnyPart>,
}

/// What a log entry is for.
enum EntryTarget<'e> {
    Cluster(ClusterCommand),
    Part { position: usize, command: &'e [u8] },
    Restore { position: usize, page: &'e [u8] },
    CatchUp { position: usize, page: &'e [u8] },
}

impl ControlState {
    /// Adds an empty part.
    ///
    /// # Panics
    /// Its tag or name is taken.
    pub fn with_part<P: ControlPart>(mut self) -> ControlState {
        let is_taken = self.parts.iter().any(|part| part.info.tag == P::TAG || part.info.name == P::NAME);
        let is_reserved = [ClusterCommand::TAG, RESTORE_TAG, CATCH_UP_TAG].contains(&P::TAG);
        assert!(!is_taken && !is_reserved, "the tag or name of the part {} is taken", P::NAME);
        self.parts.push(AnyPart::new(P::default()));
        self
    }

    /// # Panics
    /// The part was not added.
    pub fn part<P: ControlPart>(&self) -> Arc<P> {
        let found = self.find_part(P::TAG).and_then(|part| part.value().downcast().ok());
        found.expect("the part was added with `with_part`")
    }

    pub fn find_part(&self, tag: u8) -> Option<&AnyPart> {
        self.parts.iter().find(|part| part.info.tag == tag)
    }

    /// All parts, also those that the feature version does not allow yet.
    pub fn parts(&self) -> &[AnyPart] {
        &self.parts
    }

    /// The parts that the feature version allows.
    pub fn active_parts(&self) -> impl Iterator<Item = &AnyPart> {
        self.parts.iter().filter(|part| part.info.min_version <= self.version)
    }

    pub fn feature_version(&self) -> FeatureVersion {
        self.version
    }

    /// See [`ControlPart::size_bytes`].
    pub fn size_bytes(&self) -> u64 {
        self.parts.iter().map(AnyPart::size_bytes).sum()
    }

    /// Call it before a proposal.
    ///
    /// # Errors
    /// No part would get the entry, or the state is above its size limit and would grow further.
    pub fn check_entry(&self, entry: &[u8], size_limit: ByteSize) -> Result<(), ControlStateError> {
        let EntryTarget::Part { position, command } = self.find_target(entry)? else { return Ok(()) };
        let part = &self.parts[position];
        let factor = if part.info.is_essential { ESSENTIAL_LIMIT_FACTOR } else { 1 };
        if self.size_bytes() <= size_limit.0.saturating_mul(factor) {
            return Ok(());
        }
        let mut changed = part.clone();
        changed.apply_command(command, self.version);
        if changed.size_bytes() > part.size_bytes() {
            return Err(ControlStateError::Full { size: ByteSize(self.size_bytes()), limit: size_limit });
        }
        Ok(())
    }

    /// Applies a committed entry, and returns the encoded reply.
    ///
    /// # Errors
    /// The entry needs a newer program. No later entry may be applied.
    pub fn apply(&mut self, entry: &[u8]) -> Result<Vec<u8>, ControlStateError> {
        match self.find_target(entry) {
            Ok(EntryTarget::Part { position, command }) => {
                return Ok(self.parts[position].apply_command(command, self.version));
            }
            // A leader that was slow must not change what its successor has restored.
            Ok(EntryTarget::Restore { position, .. }) if self.parts[position].version() > 0 => {
                let why = format!("the part {} is not empty", self.parts[position].info.name);
                return Ok(ClusterReply::Refused { why }.encode());
            }
            Ok(EntryTarget::Restore { position, page } | EntryTarget::CatchUp { position, page }) => {
                self.parts[position].apply_page(page)?;
            }
            Ok(EntryTarget::Cluster(ClusterCommand::RaiseVersion { version })) => {
                self.version = self.version.max(version.check_supported()?);
            }
            Ok(EntryTarget::Cluster(ClusterCommand::RemoveTenant { tenant })) => {
                self.parts.iter_mut().for_each(|part| part.remove_tenant(&tenant));
            }
            // This program knows all that the committed version allows, so newer replicas refuse the entry too.
            Err(error) => return Ok(ClusterReply::Refused { why: error.to_string() }.encode()),
        }
        Ok(ClusterReply::Done.encode())
    }

    fn find_target<'e>(&self, entry: &'e [u8]) -> Result<EntryTarget<'e>, ControlStateError> {
        let position_of =
            |tag: u8| self.parts.iter().position(|part| part.info.tag == tag).ok_or(ControlStateError::UnknownCommand);
        let (needed, target) = match entry {
            [ClusterCommand::TAG, command @ ..] => {
                let command: ClusterCommand =
                    serde_json::from_slice(command).map_err(|_| ControlStateError::UnknownCommand)?;
                (command.min_version(), EntryTarget::Cluster(command))
            }
            [RESTORE_TAG, tag, page @ ..] => {
                let position = position_of(*tag)?;
                let needed = self.parts[position].info.min_version.max(FeatureVersion::PAGED_RESTORE);
                (needed, EntryTarget::Restore { position, page })
            }
            [CATCH_UP_TAG, tag, page @ ..] => {
                let position = position_of(*tag)?;
                let needed = self.parts[position].info.min_version.max(FeatureVersion::PART_COPIES);
                (needed, EntryTarget::CatchUp { position, page })
            }
            [tag, command @ ..] => {
                let position = position_of(*tag)?;
                (self.parts[position].info.min_version, EntryTarget::Part { position, command })
            }
            [] => return Err(ControlStateError::UnknownCommand),
        };
        if needed > self.version {
            return Err(ControlStateError::FeatureUnavailable { needed: needed.0, version: self.version.0 });
        }
        Ok(target)
    }

    /// Returns the snapshot.
    pub fn encode(&self) -> Result<Vec<u8>, ControlStateError> {
        snapshot::encode(self.version, &Vec::from_iter(self.active_parts()))
    }

    /// Returns the state of a snapshot, with the same kinds of parts as this one. Those that it lacks are empty.
    pub fn decode(&self, snapshot: &[u8]) -> Result<ControlState, ControlStateError> {
        let (version, parts) = snapshot::decode(snapshot, &self.parts)?;
        Ok(ControlState { version, parts })
    }
}

#[cfg(test)]
mod tests;
