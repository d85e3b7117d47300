//! The requests and the availability of a tenant's entries, by day.

use super::PageSources;
use crate::definition::{ChosenApplication, SHOWN_DAYS};
use crate::error::PageError;
use crate::notices::announced::{AnnouncedTimes, MaintenanceMinutes};
use crate::readings::{DayFigures, EntryOverlap, FigureReading};
use crate::traffic::TrafficOrigin;
use counts::figures::{ApplicationFigures, AvailabilityParts, DAY_MS, FigureQuery, FigureStep, HOUR_MS};
use model::TenantId;
use page_html::format::DAY_SECONDS;
use services::{EntryName, RequestChoice, ServiceDeclarations};
use std::collections::BTreeMap;

impl PageSources {
    /// `now` is in Unix seconds.
    pub(super) async fn read_figures(
        &self,
        tenant: &TenantId,
        chosen: &[ChosenApplication],
        announced: &AnnouncedTimes,
        now: i64,
    ) -> Result<FigureReading, PageError> {
        let today = now / DAY_SECONDS;
        let first_day = today + 1 - SHOWN_DAYS;
        let mut maintenances = BTreeMap::new();
        for one in chosen {
            let minutes = announced.list_minutes(one.key(), first_day * DAY_SECONDS..(today + 1) * DAY_SECONDS);
            maintenances.insert(one.application.clone(), minutes);
        }

        let mut query = query_shown_days(today);
        let former = self.services.read_former_names(tenant).await?;
        query.applications = Some(maintenances.keys().map(|name| former.find_present(name).to_owned()).collect());
        query.keeps_hours = maintenances.values().any(|minutes| !minutes.is_empty());
        let figures = self.services.read_figures(&self.admit(tenant)?, &query).await?;
        let mut declarations = self.services.read_declarations(tenant).await?;
        // Readings have the names that the page has.
        for (name, present) in former.iter() {
            if let Some(declaration) = declarations.get(present).cloned() {
                declarations.insert(name.clone(), declaration);
            }
        }

        let mut reading = FigureReading {
            counted_until: figures.counted_until_ms.map(|time| now.min(time / 1000)),
            is_incomplete: !figures.incomplete.is_empty(),
            ..FigureReading::default()
        };
        for (name, maintenance) in maintenances {
            let Some(application) = figures.applications.get(former.find_present(&name)) else { continue };
            reading.is_incomplete |= application.total.untrusted_hours > 0;
            if let Some(at) = application.steps.iter().rposition(|step| step.former_hours > 0) {
                reading.last_former_day = reading.last_former_day.max(Some(first_day + at as i64));
            }

            let origin = match declarations.get(&name) {
                Some(declaration) => declaration.requests.as_ref().map(TrafficOrigin::of_service),
                None => Some(TrafficOrigin::of_application(tenant, &name, application.proxy.as_deref())),
            };
            if let Some(origin) = origin {
                reading.origins.insert(name.clone(), origin);
            }
            reading.days.insert(name, list_days(application, first_day, &maintenance));
        }
        self.find_proxies(&declarations, &mut reading, today).await?;
        Ok(reading)
    }

    /// `chosen` are the entries of a whole page, and `now` is in Unix seconds.
    pub(super) async fn read_overlaps(
        &self,
        chosen: &[ChosenApplication],
        now: i64,
    ) -> Result<Vec<EntryOverlap>, PageError> {
        let mut entries = Vec::new();
        for ChosenApplication { tenant, application, .. } in chosen {
            let former = self.services.read_former_names(tenant).await?;
            entries.push(EntryName { tenant: tenant.clone(), name: former.find_present(application).to_owned() });
        }
        let pairs = self.services.find_contained_entries(&entries, &query_shown_days(now / DAY_SECONDS)).await?;
        Ok(Vec::from_iter(pairs.into_iter().map(|pair| pair.map(|at| chosen[at].key()))))
    }

    /// A declaration can name a site without its proxy, or by its router. One day of its sources tells the rest.
    async fn find_proxies(
        &self,
        declarations: &ServiceDeclarations,
        reading: &mut FigureReading,
        today: i64,
    ) -> Result<(), PageError> {
        let mut wanted: BTreeMap<(&TenantId, i64), BTreeMap<&String, &RequestChoice>> = BTreeMap::new();
        for (name, declaration) in declarations {
            if let Some(choice) = &declaration.requests
                && matches!(choice, RequestChoice::Lines { sites, .. } if !sites.is_empty())
                && let Some(day) = reading.days.get(name).and_then(|days| choose_busy_day(days, today))
            {
                wanted.entry((choice.tenant(), day)).or_default().insert(name, choice);
            }
        }

        for ((tenant, day), services) in wanted {
            let query = FigureQuery::new(day * DAY_MS, (day + 1) * DAY_MS, FigureStep::Whole);
            let choices = Vec::from_iter(services.values().copied());
            let found = self.services.read_chosen_sources(tenant, &choices, &query).await?;
            for (name, sources) in services.into_keys().zip(found) {
                if let Some(origin) = reading.origins.get_mut(name) {
                    origin.set_found_sources(&sources);
                }
            }
        }
        Ok(())
    }
}

fn query_shown_days(today: i64) -> FigureQuery {
    FigureQuery::new((today + 1 - SHOWN_DAYS) * DAY_MS, (today + 1) * DAY_MS, FigureStep::Day)
}

/// Returns the last day with requests. Today is the last choice, because its open part is costly to read.
fn choose_busy_day(days: &BTreeMap<i64, DayFigures>, today: i64) -> Option<i64> {
    let busy = days.iter().filter(|(_, figures)| figures.requests > 0).map(|(day, _)| *day);
    busy.max_by_key(|day| (*day < today, *day))
}

/// Leaves out the days without data.
fn list_days(
    application: &ApplicationFigures,
    first_day: i64,
    maintenance: &MaintenanceMinutes,
) -> BTreeMap<i64, DayFigures> {
    // These days are added up anew. A subtraction would leave errors of rounding where nothing is left.
    let mut remaining: BTreeMap<i64, AvailabilityParts> =
        maintenance.keys().map(|hour| (hour * HOUR_MS / DAY_MS, AvailabilityParts::default())).collect();
    for hour in &application.hours {
        if let Some(parts) = remaining.get_mut(&(hour.start_ms / DAY_MS)) {
            let excluded = maintenance.get(&(hour.start_ms / HOUR_MS)).copied().unwrap_or(0);
            parts.add(&hour.without_minutes(excluded));
        }
    }

    let mut days = BTreeMap::new();
    for (day, step) in (first_day..).zip(&application.steps) {
        if step.requests > 0 || step.availability.is_some() {
            let figures = DayFigures {
                requests: step.requests,
                delivered_bytes: step.delivered_bytes,
                parts: step.parts,
                without_maintenance: remaining.get(&day).copied(),
            };
            days.insert(day, figures);
        }
    }
    days
}

#[cfg(test)]
mod tests {
    use super::*;
    use counts::figures::{FigureGrid, ServedHour};
    use model::MemoryPool;

    const ALL_MINUTES: u64 = (1 << 60) - 1;

    /// The first two hours of the days 1 and 2 are known. The site is down in the first half of each day's first hour.
    fn measure_site() -> ApplicationFigures {
        let query = FigureQuery { keeps_hours: true, ..FigureQuery::new(DAY_MS, 3 * DAY_MS, FigureStep::Day) };
        let grid = FigureGrid::new(&query, 3 * DAY_MS).expect("a range");
        let mut figures = grid.new_figures("shop", &MemoryPool::unlimited().new_query()).expect("memory");
        for (start, down_minutes) in [(24, 30_u32), (25, 0), (48, 30), (49, 0)] {
            let mut hour = ServedHour::default();
            hour.probes.known = ALL_MINUTES;
            hour.probes.down = (1 << down_minutes) - 1;
            hour.probes.lost_seconds = 60.0 * f64::from(down_minutes);
            grid.add_served(&mut figures, (start + 1) * HOUR_MS, &hour);
        }
        figures
    }

    #[test]
    fn a_maintenance_leaves_the_known_and_the_lost_time_of_its_day() {
        let in_seconds = |parts: AvailabilityParts| (parts.known_seconds, parts.unavailable_seconds);
        for (maintenance, expected) in [
            (vec![], None),
            (vec![(24, ALL_MINUTES)], Some((3600.0, 0.0))),
            (vec![(24, 0b11_1111_1111)], Some((6600.0, 1200.0))),
            (vec![(25, ALL_MINUTES)], Some((3600.0, 1800.0))),
            (vec![(24, ALL_MINUTES), (25, ALL_MINUTES)], Some((0.0, 0.0))),
            (vec![(30, ALL_MINUTES)], Some((7200.0, 1800.0))),
        ] {
            let days = list_days(&measure_site(), 1, &MaintenanceMinutes::from_iter(maintenance));
            assert_eq!([1, 2].map(|day| in_seconds(days[&day].parts)), [(7200.0, 1800.0); 2]);
            assert_eq!([1, 2].map(|day| days[&day].without_maintenance.map(in_seconds)), [expected, None]);
        }
    }
}
