//! The services of a page that another installation has published. Its JSON is outside input.

use crate::definition::{
    IncludedPage, MAX_APPLICATIONS, MAX_NAME_CHARS, MAX_TEXT_CHARS, PageNoticeKind, SHOWN_DAYS, make_public_id,
};
use crate::error::PageError;
use crate::public_values::{IncludedApplication, IncludedReading, PeriodView, PublicState, ShownState, TrafficView};
use crate::readings::TenantReadings;
use crate::view::{ApplicationView, IncludedView, MAX_STATE_AGE_SECONDS, PageView};
use links::OtherInstallations;
use page_html::format::DAY_SECONDS;

/// A page is rendered every 30 seconds, and a cache keeps it for 15. The rest allows for the other clock.
const MAX_GENERATED_AGE_SECONDS: i64 = 180;

pub async fn read_included(
    installations: &OtherInstallations,
    page: &IncludedPage,
) -> Result<IncludedReading, PageError> {
    let path = format!("/status/{}/status.json", page.page);
    let fetched: Option<IncludedReading> = installations.fetch_json(&page.installation, &path).await?;
    // A page that was withdrawn must not live on here.
    Ok(fetched.map_or(IncludedReading { is_unpublished: true, ..IncludedReading::default() }, IncludedReading::bounded))
}

fn shorten(text: &str, max_chars: usize) -> String {
    printing::single_line(text).chars().take(max_chars).collect()
}

/// Moves values that end with the day `last` to a list that ends with `today`.
fn align_days<T: Clone + Default>(values: &[T], last: i64, today: i64) -> Vec<T> {
    let value_of = |day: i64| values.iter().rev().nth(usize::try_from(last.saturating_sub(day)).ok()?);
    (today + 1 - SHOWN_DAYS..=today).map(|day| value_of(day).cloned().unwrap_or_default()).collect()
}

impl IncludedReading {
    /// Leaves out what that page has included itself, so that two pages can include each other.
    fn bounded(mut self) -> IncludedReading {
        let last = self.generated / DAY_SECONDS;
        self.applications.retain(|application| !application.is_included);
        self.applications.truncate(MAX_APPLICATIONS);
        for application in &mut self.applications {
            application.name = shorten(&application.name, MAX_NAME_CHARS);
            application.group = shorten(&application.group, MAX_NAME_CHARS);
            application.days = align_days(&application.days, last, last);
        }
        self.traffic = self.traffic.map(|traffic| traffic.aligned(last, last));
        if let Some(notice) = &mut self.notice {
            notice.text = shorten(&notice.text, MAX_TEXT_CHARS);
        }
        self
    }
}

impl TrafficView {
    fn aligned(&self, last: i64, today: i64) -> TrafficView {
        TrafficView {
            requests: align_days(&self.requests, last, today),
            delivered_bytes: align_days(&self.delivered_bytes, last, today),
        }
    }
}

impl PageView {
    pub(crate) fn add_included(&mut self, chosen: &IncludedPage, readings: &TenantReadings) {
        let read = readings.included.get(&chosen.key()).cloned().unwrap_or_default();
        let IncludedReading { generated, mut applications, traffic, notice, is_unpublished } = read.value;
        // One lost request makes nothing unknown. A cache can go on answering for an installation that is away.
        let is_known = !is_unpublished
            && read.time.is_some_and(|time| time >= self.generated - MAX_STATE_AGE_SECONDS / 2)
            && generated >= self.generated - MAX_GENERATED_AGE_SECONDS;
        let last = generated / DAY_SECONDS;
        let today = self.generated / DAY_SECONDS;

        if applications.is_empty() && !is_known {
            applications.push(IncludedApplication {
                name: chosen.name.clone(),
                group: String::new(),
                state: PublicState::Unknown,
                shown_state: ShownState::Measured(PublicState::Unknown),
                total: PeriodView::default(),
                days: Vec::new(),
                is_included: false,
            });
        }
        for application in applications {
            let group = if application.group.is_empty() {
                chosen.name.clone()
            } else {
                format!("{}: {}", chosen.name, application.group)
            };
            let taken = Vec::from_iter(self.applications.iter().map(|other| other.id.clone()));
            let mut view = ApplicationView {
                id: make_public_id(&group, &application.name, &taken),
                name: application.name,
                group,
                state: if is_known { application.state } else { PublicState::Unknown },
                shown_state: if is_known {
                    application.shown_state
                } else {
                    ShownState::Measured(PublicState::Unknown)
                },
                total: application.total,
                days: align_days(&application.days, last, today),
                is_included: true,
            };
            if self.traffic.is_none() {
                for period in view.days.iter_mut().chain([&mut view.total]) {
                    period.requests = None;
                }
            }
            self.applications.push(view);
        }

        self.included_pages.push(IncludedView {
            name: chosen.name.clone(),
            is_unknown: !is_known,
            unknown_since: if is_known || is_unpublished { None } else { read.time.map(|time| time.min(generated)) },
            incident: notice
                .filter(|notice| is_known && notice.kind == PageNoticeKind::Incident)
                .map(|notice| notice.text),
            traffic: traffic.filter(|_| self.traffic.is_some()).map(|traffic| traffic.aligned(last, today)),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition::PageDefinition;
    use crate::notices::PageNotices;
    use crate::readings::{PageReadOutcome, PageReadings};
    use serde_json::{Value, json};

    const NOON: i64 = 20_000 * DAY_SECONDS + DAY_SECONDS / 2;

    /// Returns the JSON at `now` of a page that has read `published` at noon.
    fn include(published: &Value, now: i64) -> Value {
        let included = json!({"tenant": "a", "installation": "index", "page": "main", "name": "Index"});
        let definition: PageDefinition =
            serde_json::from_value(json!({"title": "All", "included_pages": [included]})).expect("a page");
        let chosen = &definition.included_pages[0];
        let reading = serde_json::from_value(published.clone()).map(IncludedReading::bounded).expect("a reading");
        let mut readings = PageReadings::new();
        readings
            .entry(chosen.tenant.clone())
            .or_default()
            .record(PageReadOutcome::Included(chosen.key(), Ok(reading)), NOON);
        json!(PageView::build(&definition, &PageNotices::default(), &readings, now))
    }

    fn published(generated: i64) -> Value {
        let day = |requests| json!({"availability": 1.0, "coverage": 1.0, "requests": requests});
        let application = json!({
            "name": "Files", "group": "", "state": "operational", "shown_state": "operational",
            "availability": 1.0, "coverage": 1.0, "days": [day(5), day(7)],
        });
        json!({"generated": generated, "applications": [application]})
    }

    #[test]
    fn an_installation_that_is_away_is_unknown_and_keeps_its_days() {
        let fresh = include(&published(NOON), NOON + 30);
        assert_eq!(fresh["state"], "operational");
        assert_eq!(fresh["applications"][0]["id"], "index-files");
        assert_eq!(fresh["applications"][0]["days"][89]["requests"], 7);

        let later = include(&published(NOON), NOON + DAY_SECONDS);
        assert_eq!(later["state"], "unknown");
        assert_eq!(later["included_pages"][0]["unknown_since"], NOON);
        assert_eq!(later["applications"][0]["days"][88]["requests"], 7);
        assert_eq!(later["applications"][0]["days"][89]["requests"], Value::Null);
    }

    #[test]
    fn an_old_page_from_a_cache_is_unknown() {
        let page = include(&published(NOON - 600), NOON);
        assert_eq!(
            (&page["state"], &page["included_pages"][0]["unknown_since"]),
            (&json!("unknown"), &json!(NOON - 600))
        );
    }

    #[test]
    fn included_services_are_not_included_again() {
        let first = include(&published(NOON), NOON);
        assert_eq!(include(&first, NOON)["applications"], json!([]));
    }
}
