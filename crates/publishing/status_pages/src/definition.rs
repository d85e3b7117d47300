//! What the operator has chosen to show.

use crate::error::PageError;
use model::TenantId;
use model::quoting::quoted;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use xxhash_rust::xxh3::xxh3_64;

/// The last of them is today.
pub const SHOWN_DAYS: i64 = 90;
/// The period of the breakdowns and the badge of a look-up. It ends with today.
pub const RECENT_DAYS: i64 = 30;
pub const MAX_NAME_CHARS: usize = 100;
pub const MAX_APPLICATIONS: usize = 100;
const MAX_INCLUDED_PAGES: usize = 5;
const MAX_BREAKDOWNS: usize = 10;
const MAX_PANELS: usize = 12;
const MAX_CAPACITY_TENANTS: usize = 10;
const MAX_TOP_ROWS: usize = 100;
const MAX_TOP_DAYS: i64 = 31;
pub const MAX_TEXT_CHARS: usize = 2000;
/// For the names of applications, metrics and labels.
const MAX_SOURCE_CHARS: usize = 256;
const MAX_ADDRESS_BYTES: usize = 64;
/// Backups leave out folders with these names.
const RESERVED_ADDRESSES: [&str; 2] = ["backup-manifests", "backup-objects"];

pub type PageSelections = BTreeMap<TenantId, PageSelection>;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PageDefinition {
    pub title: String,
    #[serde(default)]
    pub description: String,
    #[serde(default)]
    pub hides_traffic: bool,
    /// Whether visitors can subscribe. While it is off, subscribers stay and get no mail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub offers_mail: bool,
    #[serde(default)]
    pub applications: Vec<ChosenApplication>,
    #[serde(default)]
    pub panels: Vec<ChosenPanel>,
    /// The page shows the capacity of all their hosts together.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub capacity_tenants: BTreeSet<TenantId>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub included_pages: Vec<IncludedPage>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lookup: Option<ChosenLookup>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChosenApplication {
    pub tenant: TenantId,
    /// Its `service_name`, which is not public.
    pub application: String,
    pub name: String,
    #[serde(default)]
    pub group: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChosenPanel {
    pub tenant: TenantId,
    pub title: String,
    /// What an exact rule records.
    pub metric: String,
    /// `None` shows the total of each day.
    pub top: Option<TopValues>,
    #[serde(default)]
    pub unit: PanelUnit,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TopValues {
    pub label: String,
    pub days: i64,
    pub limit: usize,
}

/// The status page of another installation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IncludedPage {
    /// Its managers can change the entry, which ends with it.
    pub tenant: TenantId,
    /// A name in `web.installations`.
    pub installation: String,
    /// The address of the page there.
    pub page: String,
    /// The heading of its services.
    pub name: String,
}

/// Lets visitors see the totals of an exact rule for any value of one label.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChosenLookup {
    pub tenant: TenantId,
    pub title: String,
    pub metric: String,
    pub label: String,
    /// The further labels that are published.
    #[serde(default)]
    pub breakdowns: Vec<LookupBreakdown>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LookupBreakdown {
    pub label: String,
    /// Another rule that counts the same lines. One rule with all labels would have too many series.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metric: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PanelUnit {
    #[default]
    Count,
    Bytes,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PageNotice {
    /// Empty if there is no notice.
    pub text: String,
    #[serde(default)]
    pub kind: PageNoticeKind,
    /// Unix milliseconds. The server sets it, and the later of two notices holds.
    #[serde(default)]
    pub written_ms: i64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PageNoticeKind {
    #[default]
    Information,
    Maintenance,
    Incident,
}

/// What a page shows of one tenant, by its position on the page.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PageSelection {
    pub applications: BTreeMap<usize, ChosenApplication>,
    pub panels: BTreeMap<usize, ChosenPanel>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shows_capacity: bool,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub included_pages: BTreeMap<usize, IncludedPage>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lookup: Option<ChosenLookup>,
}

impl ChosenApplication {
    /// Stands for it in the stored history. It outlasts a new public name, and leaves no name of a deleted tenant.
    pub fn key(&self) -> u64 {
        xxh3_64(format!("{}/{}", self.tenant, self.application).as_bytes())
    }
}

/// Returns an id that is not among the `taken` ones.
pub fn make_public_id(group: &str, name: &str, taken: &[String]) -> String {
    let text = format!("{group} {name}").to_lowercase();
    let words = Vec::from_iter(text.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty()));
    let stem = if words.is_empty() { "service".into() } else { words.join("-") };
    let mut id = stem.clone();
    let mut number = 1;
    while taken.contains(&id) {
        number += 1;
        id = format!("{stem}-{number}");
    }
    id
}

impl ChosenPanel {
    /// Whether `other` shows the same data, or fewer rows of it.
    fn includes(&self, other: &ChosenPanel) -> bool {
        let has_rows = match (&self.top, &other.top) {
            (Some(own), Some(top)) => own.label == top.label && own.days == top.days && own.limit >= top.limit,
            (own, top) => own.is_none() && top.is_none(),
        };
        has_rows && self.tenant == other.tenant && self.metric == other.metric
    }
}

impl PageDefinition {
    pub fn tenants(&self) -> Vec<TenantId> {
        self.split_by_tenant().into_keys().collect()
    }

    /// Returns one for each application, made of its group and its public name.
    pub fn list_public_ids(&self) -> Vec<String> {
        let mut ids = Vec::new();
        for chosen in &self.applications {
            ids.push(make_public_id(&chosen.group, &chosen.name, &ids));
        }
        ids
    }

    /// Whether it publishes data that `former` does not.
    pub fn shows_more_than(&self, former: &PageDefinition) -> bool {
        let had_application = |new: &ChosenApplication| {
            former.applications.iter().any(|old| old.tenant == new.tenant && old.application == new.application)
        };
        let had_panel = |new: &ChosenPanel| former.panels.iter().any(|old| old.includes(new));
        let shows_same_sources = self.applications.iter().all(had_application) && self.panels.iter().all(had_panel);
        let shows_more_capacity = !self.capacity_tenants.is_subset(&former.capacity_tenants);
        let has_new_lookup =
            self.lookup.as_ref().is_some_and(|new| former.lookup.as_ref().is_none_or(|old| !old.includes(new)));
        !shows_same_sources || shows_more_capacity || has_new_lookup || (former.hides_traffic && !self.hides_traffic)
    }

    /// Whether a querier of release 0.4.0 would drop a part of it.
    pub(crate) fn is_beyond_older_members(&self) -> bool {
        self.offers_mail || self.lookup.is_some() || !self.included_pages.is_empty()
    }

    pub fn split_by_tenant(&self) -> PageSelections {
        let mut selections = PageSelections::new();
        for (position, chosen) in self.applications.iter().enumerate() {
            selections.entry(chosen.tenant.clone()).or_default().applications.insert(position, chosen.clone());
        }
        for (position, chosen) in self.panels.iter().enumerate() {
            selections.entry(chosen.tenant.clone()).or_default().panels.insert(position, chosen.clone());
        }
        for tenant in &self.capacity_tenants {
            selections.entry(tenant.clone()).or_default().shows_capacity = true;
        }
        for (position, chosen) in self.included_pages.iter().enumerate() {
            selections.entry(chosen.tenant.clone()).or_default().included_pages.insert(position, chosen.clone());
        }
        if let Some(lookup) = &self.lookup {
            selections.entry(lookup.tenant.clone()).or_default().lookup = Some(lookup.clone());
        }
        selections
    }

    pub fn check(&self) -> Result<(), PageError> {
        check_text("a title", &self.title, 1..=MAX_NAME_CHARS)?;
        check_text("a description", &self.description, 0..=MAX_TEXT_CHARS)?;
        if self.tenants().is_empty() {
            let why = "a page needs a service, a panel, a capacity, a look-up or an included page";
            return Err(PageError::Invalid(why.into()));
        }
        if self.included_pages.len() > MAX_INCLUDED_PAGES {
            return Err(PageError::Invalid(format!("a page can include {MAX_INCLUDED_PAGES} pages")));
        }
        for included in &self.included_pages {
            check_text("an installation", &included.installation, 1..=MAX_NAME_CHARS)?;
            check_text("the name of an included page", &included.name, 1..=MAX_NAME_CHARS)?;
            check_address(&included.page)?;
        }
        if let Some(lookup) = &self.lookup {
            lookup.check()?;
        }
        if self.capacity_tenants.len() > MAX_CAPACITY_TENANTS {
            return Err(PageError::Invalid(format!("a page can show the capacity of {MAX_CAPACITY_TENANTS} tenants")));
        }
        if self.applications.len() > MAX_APPLICATIONS || self.panels.len() > MAX_PANELS {
            return Err(PageError::Invalid(format!(
                "a page can have {MAX_APPLICATIONS} services and {MAX_PANELS} panels"
            )));
        }

        let mut seen = BTreeSet::new();
        for ChosenApplication { tenant, application, name, group } in &self.applications {
            check_text("a service", application, 1..=MAX_SOURCE_CHARS)?;
            check_text("a public name", name, 1..=MAX_NAME_CHARS)?;
            check_text("a group", group, 0..=MAX_NAME_CHARS)?;
            if !seen.insert((tenant, application)) {
                return Err(PageError::Invalid(format!("{application} of {tenant} is on the page twice")));
            }
        }
        self.panels.iter().try_for_each(ChosenPanel::check)
    }
}

impl ChosenPanel {
    /// Returns PromQL.
    pub fn query(&self) -> String {
        let metric = quoted(&self.metric);
        let Some(TopValues { label, days, limit }) = &self.top else {
            return format!("sum(sum_over_time({{__name__={metric}}}[1d]))");
        };
        let label = quoted(label);
        format!(r#"topk({limit}, sum by ({label}) (sum_over_time({{__name__={metric}, {label}!=""}}[{days}d])))"#)
    }

    fn check(&self) -> Result<(), PageError> {
        check_text("the title of a panel", &self.title, 1..=MAX_NAME_CHARS)?;
        check_text("a metric", &self.metric, 1..=MAX_SOURCE_CHARS)?;

        let Some(TopValues { label, days, limit }) = &self.top else { return Ok(()) };
        check_label(label)?;
        if !(1..=MAX_TOP_DAYS).contains(days) || !(1..=MAX_TOP_ROWS).contains(limit) {
            return Err(PageError::Invalid(format!(
                "a panel ranks 1 to {MAX_TOP_ROWS} values over 1 to {MAX_TOP_DAYS} days"
            )));
        }
        Ok(())
    }
}

impl IncludedPage {
    /// That of its reading.
    pub fn key(&self) -> String {
        format!("{}/{}", self.installation, self.page)
    }
}

impl ChosenLookup {
    /// Whether `other` shows the same data, or fewer labels of it.
    fn includes(&self, other: &ChosenLookup) -> bool {
        (&self.tenant, &self.metric, &self.label) == (&other.tenant, &other.metric, &other.label)
            && other.breakdowns.iter().all(|breakdown| self.breakdowns.contains(breakdown))
    }

    fn check(&self) -> Result<(), PageError> {
        check_text("the title of a look-up", &self.title, 1..=MAX_NAME_CHARS)?;
        if self.breakdowns.len() > MAX_BREAKDOWNS {
            return Err(PageError::Invalid(format!("a look-up can have {MAX_BREAKDOWNS} breakdowns")));
        }
        let mut labels = BTreeSet::new();
        for label in self.breakdowns.iter().map(|breakdown| &breakdown.label).chain([&self.label]) {
            check_label(label)?;
            if !labels.insert(label) {
                return Err(PageError::Invalid(format!("the look-up has the label {label} twice")));
            }
        }
        self.list_metrics().try_for_each(|metric| check_text("a metric", metric, 1..=MAX_SOURCE_CHARS))
    }

    /// One can be listed twice.
    pub fn list_metrics(&self) -> impl Iterator<Item = &String> {
        [&self.metric].into_iter().chain(self.breakdowns.iter().filter_map(|breakdown| breakdown.metric.as_ref()))
    }
}

fn check_label(label: &str) -> Result<(), PageError> {
    check_text("a label", label, 1..=MAX_SOURCE_CHARS)?;
    if label.starts_with("__") {
        return Err(PageError::Invalid("a page cannot show a label that begins with __".into()));
    }
    Ok(())
}

impl PageNotice {
    pub fn is_shown(&self) -> bool {
        !self.text.trim().is_empty()
    }

    /// It keeps this id in the history.
    pub fn event_id(&self) -> String {
        self.written_ms.to_string()
    }

    pub fn check(&self) -> Result<(), PageError> {
        check_text("a notice", &self.text, 0..=MAX_TEXT_CHARS)
    }
}

pub fn check_address(id: &str) -> Result<(), PageError> {
    let has_valid_bytes = id.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    if !has_valid_bytes || !(1..=MAX_ADDRESS_BYTES).contains(&id.len()) {
        return Err(PageError::Invalid(format!(
            "an address has 1 to {MAX_ADDRESS_BYTES} lowercase letters, digits and -"
        )));
    }
    if RESERVED_ADDRESSES.contains(&id) {
        return Err(PageError::Invalid(format!("the address {id} is reserved")));
    }
    Ok(())
}

pub fn check_text(what: &str, text: &str, length: RangeInclusive<usize>) -> Result<(), PageError> {
    let (min, max) = length.into_inner();
    if text.trim().len() < min || text.chars().count() > max {
        return Err(PageError::Invalid(format!("{what} has {min} to {max} characters")));
    }
    // A badge is XML, which cannot hold them.
    if text.chars().any(|one| one.is_control() && !"\t\r\n".contains(one)) {
        return Err(PageError::Invalid(format!("{what} cannot have control characters")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    fn ranking(label: &str, limit: usize) -> ChosenPanel {
        let top = json!({"label": label, "days": 1, "limit": limit});
        from_value(json!({"tenant": "a", "title": "Top", "metric": "downloads", "top": top})).expect("a panel")
    }

    #[test]
    fn a_shorter_ranking_shows_nothing_new() {
        for (label, limit, is_included) in [("project", 2, true), ("project", 6, false), ("address", 2, false)] {
            assert_eq!(ranking("project", 5).includes(&ranking(label, limit)), is_included, "{label} {limit}");
        }
    }
}
