//! The calls of a page's managers. Each needs the rights for all tenants that the page shows. The managers of some of
//! them can only find the page, and take their tenants off it.

pub mod notices;

use crate::definition::{PageDefinition, PageNotice, check_address};
use crate::error::PageError;
use crate::live_page::LivePage;
use crate::mailing::records::split_record_id;
use crate::notices::PageNotices;
use crate::publisher::PublishedPages;
use crate::readings::{PageReadings, list_problems};
use crate::render::render_page;
use crate::sources::choices::TenantChoices;
use crate::storage::edits::{FailedSave, PageConditions, PageEditor, PageSave};
use crate::view::PageView;
use crate::view::events::{EventView, find_latest_notice, list_events};
use access::accounts::{LastingOwner, confirm_manager};
use control::state::FeatureVersion;
use documents::{DocumentEntry, DocumentKind, DocumentOwner, check_id};
use model::clock::unix_millis;
use model::{QueryMemory, TenantId};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{ReadAccess, TenantAccess};
use tokio::time::timeout;

/// A save waits this long for the figures, so that the operator's first visit has them.
const FIRST_READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The largest page with its readings, as a view, as HTML and as JSON.
const PREVIEW_BYTES: u64 = 6 << 20;
const COUNT_TIMEOUT: Duration = Duration::from_secs(1);
const NO_MAILER: &str = "Visitors cannot subscribe, and no mail is sent, until the operator sets \
    ruler.notifications.mail and access.public_url for the queriers.";

#[derive(Default, Serialize)]
pub struct PageSummary {
    id: String,
    title: String,
    version: String,
    is_public: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_foreign: bool,
    published_by: Option<String>,
    expires: Option<u64>,
    notice: PageNotice,
    events: Vec<EventView>,
    /// What a maintenance can affect.
    applications: Vec<PublicName>,
    problems: Vec<String>,
    /// Whether subscribers get mails now.
    sends_mail: bool,
    /// Those who have confirmed. Nobody can list their addresses.
    subscribers: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    definition: Option<PageDefinition>,
}

#[derive(Serialize)]
struct PublicName {
    id: String,
    name: String,
    group: String,
}

#[derive(Serialize)]
pub struct PagePreview {
    html: String,
    problems: Vec<String>,
}

pub struct OwnedPage {
    pub id: String,
    pub title: String,
    pub owner: LastingOwner,
}

impl PublishedPages {
    pub async fn list(&self, editor: &PageEditor<'_>) -> Result<Vec<PageSummary>, PageError> {
        self.sync().await;
        let subscribers = self.list_subscribers().await;
        let mut summaries = Vec::new();
        for page in self.registry().list() {
            let tenants = page.stored.tenants();
            if editor.check_rights(&tenants).is_ok() {
                summaries.push(self.summarize_for_manager(&page, subscribers.as_deref()));
            } else if page.is_public && tenants.iter().any(|tenant| editor.manages(tenant)) {
                summaries.push(PageSummary { is_foreign: true, ..summarize_for_anyone(&page) });
            }
        }
        if summaries.is_empty() && !self.has_loaded() {
            return Err(PageError::Late);
        }
        Ok(summaries)
    }

    pub async fn read(&self, editor: &PageEditor<'_>, id: &str) -> Result<PageSummary, PageError> {
        self.sync().await;
        let page = self.find_managed(editor, id)?;
        let subscribers = self.list_subscribers().await;
        Ok(PageSummary {
            definition: Some(page.definition.clone()),
            ..self.summarize_for_manager(&page, subscribers.as_deref())
        })
    }

    /// Must not be cancelled, because the editor's rights are checked again after the write.
    pub async fn save(
        &self,
        editor: &PageEditor<'_>,
        id: &str,
        definition: &PageDefinition,
        conditions: &PageConditions,
    ) -> Result<(), PageError> {
        self.check_definition(editor, id, definition, &BTreeSet::new()).await?;
        let save = PageSave { id, definition: Some(definition), conditions };
        self.save_all(editor, &[save], false).await.map_err(|failed| failed.error)?;
        if let Some(page) = self.registry().find(id) {
            let _ = timeout(FIRST_READ_TIMEOUT, self.wait_for_first_reads(&page)).await;
            node::run_blocking(|| {
                page.render();
                self.registry().save_local_file();
            });
        }
        Ok(())
    }

    /// Makes the checks that do not depend on other pages. `expected` are the services that will be declared by then.
    pub async fn check_definition(
        &self,
        editor: &PageEditor<'_>,
        id: &str,
        definition: &PageDefinition,
        expected: &BTreeSet<(TenantId, String)>,
    ) -> Result<(), PageError> {
        check_address(id)?;
        definition.check()?;
        editor.check_rights(&definition.tenants())?;
        if !self.registry().options.is_enabled {
            return Err(PageError::Disabled);
        }
        if definition.is_beyond_older_members() {
            self.check_members()?;
        }
        for included in &definition.included_pages {
            self.sources().installations.check_name(&included.installation)?;
        }
        self.check_new_applications(id, definition, expected).await
    }

    /// Fails while a member would drop what this release adds to pages and projects.
    pub fn check_members(&self) -> Result<(), PageError> {
        self.find_old_member().map_or(Ok(()), |name| Err(PageError::OldMember(name)))
    }

    /// Returns the name of a member that does not know all that this release publishes.
    pub fn find_old_member(&self) -> Option<String> {
        self.peers().find_member_below(FeatureVersion::PROJECT_FILES)
    }

    /// Saves or deletes all pages or none, after [`Self::check_definition`]. A dry run only checks. Must not be
    /// cancelled.
    pub async fn save_all(
        &self,
        editor: &PageEditor<'_>,
        saves: &[PageSave<'_>],
        is_dry_run: bool,
    ) -> Result<(), FailedSave> {
        let gate = &self.sources().gate;
        let tenants = Vec::from_iter(saves.iter().filter_map(|save| save.definition).flat_map(PageDefinition::tenants));
        confirm_manager(gate, editor.caller, &tenants).await?;
        let creator = LastingOwner::of_caller(gate, editor.caller)?;
        let newly_owned = self.edits().save_all(editor, &creator, saves, is_dry_run).await?;
        if is_dry_run {
            return Ok(());
        }
        for save in saves {
            let event = if save.definition.is_some() { "status page published" } else { "status page deleted" };
            telemetry::audit(event, editor.caller.name(), format_args!("{}", save.id));
        }

        // The new owner's offboarding may have listed the pages for the last time during the write.
        if !newly_owned.is_empty()
            && let Err(error) = confirm_manager(gate, editor.caller, &tenants).await
        {
            for id in newly_owned {
                self.withdraw(editor, &id).await?;
            }
            return Err(error.into());
        }
        self.announce_change().await;
        Ok(())
    }

    /// Returns the definition of each page, and whether it is public. Has every acknowledged save, or fails.
    pub async fn read_definitions(&self) -> Result<BTreeMap<String, (PageDefinition, bool)>, PageError> {
        let edits = self.edits();
        let view = edits.documents.confirmed().await?;
        let mut definitions = BTreeMap::new();
        for (id, document) in view.read_all(&DocumentOwner::installation(), DocumentKind::StatusPage).await? {
            let Ok(page) = edits.decode(&document) else { continue };
            definitions.insert(id, (page.definition(), page.is_published(edits.is_access_open)));
        }
        Ok(definitions)
    }

    /// A page must remain editable while rows cannot be read, so only a certain mistake is refused.
    async fn check_new_applications(
        &self,
        id: &str,
        definition: &PageDefinition,
        expected: &BTreeSet<(TenantId, String)>,
    ) -> Result<(), PageError> {
        let mut added = Vec::from_iter(&definition.applications);
        added.retain(|new| !expected.contains(&(new.tenant.clone(), new.application.clone())));
        if let Some(page) = self.registry().find(id) {
            added.retain(|new| page.definition.applications.iter().all(|old| old.key() != new.key()));
        }
        match timeout(FIRST_READ_TIMEOUT, self.sources().check_spelling(&added)).await {
            Ok(Err(misspelt @ PageError::Invalid(_))) => Err(misspelt),
            _ => Ok(()),
        }
    }

    /// The page need not exist.
    pub async fn delete(&self, editor: &PageEditor<'_>, id: &str) -> Result<(), PageError> {
        check_id(id)?;
        if self.edits().delete(editor, id).await? {
            telemetry::audit("status page deleted", editor.caller.name(), format_args!("{id}"));
            self.announce_change().await;
        }
        Ok(())
    }

    pub async fn remove_own_tenants(&self, editor: &PageEditor<'_>, id: &str) -> Result<(), PageError> {
        check_id(id)?;
        if self.edits().remove_own_tenants(editor, id).await? {
            telemetry::audit("tenants taken off a status page", editor.caller.name(), format_args!("{id}"));
            self.announce_change().await;
        }
        Ok(())
    }

    pub async fn preview(
        &self,
        editor: &PageEditor<'_>,
        definition: &PageDefinition,
        memory: &QueryMemory,
    ) -> Result<PagePreview, PageError> {
        definition.check()?;
        editor.check_rights(&definition.tenants())?;
        memory.charge(PREVIEW_BYTES)?;

        let now = unix_millis() / 1000;
        let notices = PageNotices::default();
        let mut readings = PageReadings::new();
        for (tenant, selection) in definition.split_by_tenant() {
            for read in definition.list_reads(&tenant, &selection) {
                let outcome = self.sources().run_read(&tenant, &read, &notices.history.announced, now).await;
                readings.entry(tenant.clone()).or_default().record(outcome, now);
            }
        }

        let mut view = PageView::build(definition, &notices, &readings, now);
        let mut problems = list_problems(&readings);
        if let Some(problem) = self.find_mail_problem(definition) {
            view.has_mail_form = false;
            problems.push(problem);
        }
        Ok(PagePreview { html: render_page("preview", &view), problems })
    }

    pub async fn list_choices(&self, admitted: &TenantAccess<ReadAccess>) -> Result<TenantChoices, PageError> {
        self.sources().list_choices(admitted).await
    }

    /// For offboarding: returns the published pages that the editor manages. Has every acknowledged save, or fails.
    pub async fn list_owned(&self, editor: &PageEditor<'_>) -> Result<Vec<OwnedPage>, PageError> {
        let edits = self.edits();
        let view = edits.documents.confirmed().await?;
        let mut pages = Vec::new();
        for (id, document) in view.read_all(&DocumentOwner::installation(), DocumentKind::StatusPage).await? {
            let Ok(page) = edits.decode(&document) else { continue };
            if page.is_published(false) && editor.check_rights(&page.tenants()).is_ok() {
                pages.push(OwnedPage { id, owner: page.owner(), title: page.head.common.title });
            }
        }
        Ok(pages)
    }

    /// Hides a page. It keeps its address and definition, so that another manager can publish it again.
    pub async fn withdraw(&self, editor: &PageEditor<'_>, id: &str) -> Result<(), PageError> {
        self.edits().withdraw(editor, id).await?;
        telemetry::audit("status page withdrawn", editor.caller.name(), format_args!("{id}"));
        self.announce_change().await;
        Ok(())
    }

    fn find_managed(&self, editor: &PageEditor<'_>, id: &str) -> Result<Arc<LivePage>, PageError> {
        let absence = if self.has_loaded() { PageError::NotFound } else { PageError::Late };
        let page = self.registry().find(id).ok_or(absence)?;
        editor.check_rights(&page.stored.tenants())?;
        Ok(page)
    }

    fn summarize_for_manager(&self, page: &LivePage, subscribers: Option<&[DocumentEntry]>) -> PageSummary {
        let mut applications = Vec::new();
        for (chosen, id) in page.definition.applications.iter().zip(page.definition.list_public_ids()) {
            applications.push(PublicName { id, name: chosen.name.clone(), group: chosen.group.trim().to_owned() });
        }

        let mut problems = page.problems();
        problems.extend(self.find_mail_problem(&page.definition));
        problems.extend(page.definition.lookup.iter().flat_map(|lookup| self.find_lookup_problems(lookup)));
        let owner = page.stored.owner();
        PageSummary {
            version: page.stored.version(),
            published_by: owner.name,
            expires: owner.expires,
            events: list_events(&page.definition, &page.notices(), unix_millis() / 1000),
            applications,
            problems,
            sends_mail: page.has_mail_form,
            subscribers: subscribers.map(|all| all.iter().filter(|one| split_record_id(&one.id).0 == page.id).count()),
            ..summarize_for_anyone(page)
        }
    }

    /// `None` if the store cannot be read, since pages must stay manageable then.
    async fn list_subscribers(&self) -> Option<Vec<DocumentEntry>> {
        let view = timeout(COUNT_TIMEOUT, self.sources().documents.recent()).await.ok()?.ok()?;
        Some(view.list(&DocumentOwner::installation(), DocumentKind::PageSubscriber))
    }

    fn find_mail_problem(&self, definition: &PageDefinition) -> Option<String> {
        if definition.offers_mail && self.registry().options.mailer.is_none() { Some(NO_MAILER.into()) } else { None }
    }
}

fn summarize_for_anyone(page: &LivePage) -> PageSummary {
    PageSummary {
        id: page.id.clone(),
        title: page.definition.title.clone(),
        is_public: page.is_public,
        notice: find_latest_notice(&page.notices()),
        ..PageSummary::default()
    }
}
