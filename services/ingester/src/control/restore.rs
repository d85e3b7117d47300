//! Takes state over from the bucket: all of it for a new control group, and what it has missed for a recovered one.

use super::alerting_copy::read_alerting_copy;
use super::state_copier::copied_parts;
use super::{ControlReplica, check_cluster_reply, run_blocking};
use crate::error::IngesterError;
use control::catalog::Catalog;
use control::document_records::DocumentRecords;
use control::retention::StoredLedger;
use control::state::{AnyPart, CATCH_UP_TAG, ControlPart, ControlStateError, FeatureVersion, encode_restore_entry};
use integrity::IntegrityError;
use integrity::backup::restored_part_object;
use integrity::part_copies::{PartCopyWriter, read_part_copy};
use objects::ObjectStorage;

/// Fills a control group that this node leads. Each step can be interrupted at any point and repeated, also by
/// another leader: only what the group still lacks is committed.
#[derive(Clone, Copy)]
pub(crate) struct StateRestore<'a> {
    pub control: &'a ControlReplica,
    /// The highest version that all running members support.
    pub supported: FeatureVersion,
}

impl StateRestore<'_> {
    /// Restores all parts but the catalog. Each comes from its copy, or else from what `ouro restore` has left, or else
    /// from the copy of an older release.
    pub async fn restore_saved_parts(&self, store: &ObjectStorage) -> Result<(), IngesterError> {
        let state = self.control.state();
        for kind in copied_parts(&state) {
            if let Some(copy) = read_needed_copy(store, kind).await? {
                self.restore_part(copy.restored(now_millis())).await?;
            }
            self.restore_staged_part(store, kind).await?;
        }
        match read_alerting_copy(store).await? {
            Some(copy) => self.restore_part(AnyPart::new(copy).restored(now_millis())).await,
            None => Ok(()),
        }
    }

    async fn restore_staged_part(&self, store: &ObjectStorage, kind: &AnyPart) -> Result<(), IngesterError> {
        let name = restored_part_object(kind.info.name);
        let Some(json) = store.get_if_exists(&name).await? else { return Ok(()) };
        let damaged = |error| IngesterError::CatalogRebuild { why: format!("repair or delete {name}: {error}") };
        let empty = kind.empty();
        let staged = run_blocking(move || empty.decode_backup(&json, now_millis())).await?.map_err(damaged)?;
        self.restore_part(staged).await?;

        // The bucket must have the part at all times.
        let term = self.control.leading_term().ok_or(IngesterError::Starting)?;
        let mut writer = PartCopyWriter::open(store, kind.info, term).await?;
        writer.write(store, self.control.find_part(kind.info.tag)?).await?;
        // A later rebuild must not bring back tokens that were revoked in between.
        Ok(store.delete(&name).await?)
    }

    /// The last step: the group is no longer new afterwards.
    pub async fn restore_catalog(&self, catalog: Catalog) -> Result<(), IngesterError> {
        self.restore_part(AnyPart::new(catalog.restored_into(&self.control.catalog()))).await
    }

    /// Does nothing if the part is restored already.
    pub(super) async fn restore_part(&self, wanted: AnyPart) -> Result<(), IngesterError> {
        let tag = wanted.info.tag;
        let current = self.control.find_part(tag)?;
        if current.version() > 0 || wanted.version() == 0 {
            return Ok(());
        }
        for page in wanted.pages_since(&current) {
            check_cluster_reply(&self.control.commit_entry(encode_restore_entry(tag, &page?).into()).await?)?;
            fail::fail_point!("restore::after_page");
        }
        tracing::info!(part = wanted.info.name, size = %model::ByteSize(wanted.size_bytes()), "restored");
        Ok(())
    }
}

impl ControlReplica {
    /// Takes over the copies that are newer than the group's parts, because it has lost log entries. The version of a
    /// part changes last, so an interrupted call can be repeated.
    pub(crate) async fn catch_up_with_copies(&self, store: &ObjectStorage) -> Result<(), IngesterError> {
        self.confirmed_catalog().await?;
        let state = self.state();
        for current in copied_parts(&state) {
            if let Some(copy) = read_needed_copy(store, current).await? {
                self.catch_up_with_copy(current, &copy).await?;
            }
        }
        Ok(())
    }

    /// For a bucket that is adopted. Its documents replace older ones, since it may no longer have the bodies of those.
    /// A copy that is not taken over is set aside if it is another installation's.
    pub(crate) async fn adopt_documents(&self, store: &ObjectStorage) -> Result<(), IngesterError> {
        let current = self.find_part(DocumentRecords::TAG)?;
        match read_part_copy(store, &current).await {
            Ok(Some(copy)) if copy.version() > current.version() => self.catch_up_with_copy(&current, &copy).await,
            Ok(_) | Err(IntegrityError::DamagedPartCopy { .. }) => {
                let catalog = self.catalog();
                let mut copies = PartCopyWriter::open(store, current.info, 0).await?;
                Ok(copies.set_foreign_aside(store, |history| catalog.has_history(history)).await?)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Does nothing unless the copy is newer.
    pub(super) async fn catch_up_with_copy(&self, current: &AnyPart, copy: &AnyPart) -> Result<(), IngesterError> {
        if copy.version() <= current.version() {
            return Ok(());
        }
        let wanted = copy.restored(now_millis());
        for page in wanted.pages_since(current) {
            let command = [&[current.info.tag], &*page?].concat();
            check_cluster_reply(&self.commit_command(CATCH_UP_TAG, command.into(), true).await?)?;
        }
        tracing::warn!(part = current.info.name, "lost changes were taken from the object store");
        Ok(())
    }

    pub(super) fn find_part(&self, tag: u8) -> Result<AnyPart, ControlStateError> {
        self.state().find_part(tag).cloned().ok_or(ControlStateError::UnknownCommand)
    }
}

/// A damaged ledger need not stop a start: without one, all retentions count as new, which only keeps rows longer.
async fn read_needed_copy(store: &ObjectStorage, kind: &AnyPart) -> Result<Option<AnyPart>, IntegrityError> {
    match read_part_copy(store, kind).await {
        Err(IntegrityError::DamagedPartCopy { name, .. }) if kind.info.tag == StoredLedger::TAG => {
            tracing::warn!(object = name, "damaged retention ledger ignored");
            Ok(None)
        }
        copy => copy,
    }
}

fn now_millis() -> u64 {
    model::clock::unix_millis() as u64
}
