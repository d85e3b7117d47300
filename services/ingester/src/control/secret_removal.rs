//! Removes earlier forms of documents from this node's disk: notification configurations that are encrypted now or have a
//! new key, and documents that quoted deleted rows. They are in the last snapshot, in the log, and in journal files that
//! would be reused without being cleared.

use super::ControlReplica;
use consensus::RaftHost;
use control::alerting_store::AlertingStore;
use control::document_records::DocumentRecords;
use control::state::ControlPart;
use std::collections::BTreeSet;

/// Begins empty, so that a restart repeats a removal that it may have interrupted.
#[derive(Default)]
pub(crate) struct SecretRemoval {
    checked_version: u64,
    /// Those at the last removal. Only the operator can bring in another key, so tenants cannot cause one removal
    /// after another.
    key_ids: BTreeSet<Option<String>>,
    erasure_mark: i64,
    /// The log must be truncated through this index before the journal's files are retired.
    due_through: Option<u64>,
}

impl SecretRemoval {
    /// Call it every few seconds.
    pub async fn advance(&mut self, control: &ControlReplica, host: &RaftHost) {
        self.check_keys(control);
        self.check_erasures(control);
        let Some(through) = self.due_through else { return };
        if control.group().is_ok_and(|group| group.status().first > through) {
            host.retire_journal_files();
            self.due_through = None;
        } else {
            control.truncate_log().await;
        }
    }

    fn check_erasures(&mut self, control: &ControlReplica) {
        let mark = control.part::<DocumentRecords>().erasure_mark();
        if mark != self.erasure_mark {
            self.due_through = Some(control.shared.lock().applied);
            self.erasure_mark = mark;
        }
    }

    fn check_keys(&mut self, control: &ControlReplica) {
        let store = control.part::<AlertingStore>();
        if std::mem::replace(&mut self.checked_version, store.version()) == store.version() {
            return;
        }
        let key_ids = store.key_ids();
        if key_ids != self.key_ids && key_ids.iter().any(Option::is_some) {
            self.due_through = Some(control.shared.lock().applied);
            self.key_ids = key_ids;
        }
    }
}
