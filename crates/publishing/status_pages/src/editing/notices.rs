//! Changes notices and maintenance. They matter most in an outage, so these calls need neither the control group nor the
//! bucket. Each tells whether its change is stored. If not, it is shown now and stored later.

use crate::definition::PageNotice;
use crate::error::{PageError, within};
use crate::live_page::LivePage;
use crate::notices::updates::UpdateRequest;
use crate::notices::{MaintenancePlan, PageNotices};
use crate::peers::PageChange;
use crate::publisher::PublishedPages;
use crate::storage::edits::PageEditor;
use model::clock::unix_millis;
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// After this time, the rights are checked against the page in memory.
const SYNC_TIMEOUT: Duration = Duration::from_secs(3);
const STORE_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Serialize)]
pub struct SavedMaintenance {
    id: String,
    #[serde(skip)]
    pub is_stored: bool,
}

impl PublishedPages {
    pub async fn save_notice(&self, editor: &PageEditor<'_>, id: &str, notice: PageNotice) -> Result<bool, PageError> {
        notice.check()?;
        let page = self.find_latest(editor, id).await?;
        let mut notices = page.notices();
        // A script may repeat its notice every minute, which must not mail it again.
        if !notice.is_shown() || notice.text != notices.notice.text || notice.kind != notices.notice.kind {
            notices.write_notice(notice, unix_millis());
        }
        telemetry::audit("status page notice written", editor.caller.name(), format_args!("{id}"));
        Ok(self.publish_notices(&page, &notices).await)
    }

    pub async fn save_update(
        &self,
        editor: &PageEditor<'_>,
        id: &str,
        update: UpdateRequest,
    ) -> Result<bool, PageError> {
        let page = self.find_latest(editor, id).await?;
        let mut notices = page.notices();
        notices.write_update(update, unix_millis())?;
        telemetry::audit("status page notice updated", editor.caller.name(), format_args!("{id}"));
        Ok(self.publish_notices(&page, &notices).await)
    }

    pub async fn save_maintenance(
        &self,
        editor: &PageEditor<'_>,
        id: &str,
        plan: MaintenancePlan,
    ) -> Result<SavedMaintenance, PageError> {
        let page = self.find_latest(editor, id).await?;
        let mut notices = page.notices();
        let event_id = notices.plan_maintenance(plan, &page.definition, unix_millis())?;
        telemetry::audit("status page maintenance saved", editor.caller.name(), format_args!("{id} {event_id}"));
        Ok(SavedMaintenance { id: event_id, is_stored: self.publish_notices(&page, &notices).await })
    }

    pub async fn remove_event(&self, editor: &PageEditor<'_>, id: &str, event_id: &str) -> Result<bool, PageError> {
        let page = self.find_latest(editor, id).await?;
        let mut notices = page.notices();
        notices.remove_event(event_id, unix_millis())?;
        telemetry::audit("status page event removed", editor.caller.name(), format_args!("{id} {event_id}"));
        Ok(self.publish_notices(&page, &notices).await)
    }

    async fn find_latest(&self, editor: &PageEditor<'_>, id: &str) -> Result<Arc<LivePage>, PageError> {
        let _ = timeout(SYNC_TIMEOUT, self.sync()).await;
        self.find_managed(editor, id)
    }

    async fn publish_notices(&self, page: &LivePage, notices: &PageNotices) -> bool {
        node::run_blocking(|| self.registry().show_notices(&page.id, notices));

        let notice = Some((page.id.clone(), notices.notice.clone()));
        let change = PageChange { notice, history: notices.history.clone() };
        let store = within(STORE_TIMEOUT, self.store_notices(page, notices));
        let (stored, ()) = tokio::join!(store, self.peers().tell_all(&change));
        stored.is_ok()
    }
}
