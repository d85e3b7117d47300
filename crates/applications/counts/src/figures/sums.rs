//! Adds up the hours of one read: by application, by site, by selection, by source, or by namespace and host.

use super::accounts::{AccountChooser, ServedHour};
use super::answer::{ApplicationFigures, HOUR_MS, PeriodFigures};
use super::grid::FigureGrid;
use super::hours::{APPLICATION_LABEL, ApplicationHours, ApplicationSamples, group_by_application, with_previous_hour};
use super::hours::{BACKEND_LABEL, ROUTER_LABEL};
use super::open_hours::OpenHours;
use super::resources::ResourceSteps;
use super::sites::SiteHours;
use control::catalog::{BlockEntry, Catalog};
use model::labels::METRIC_NAME;
use model::{MatchOp, Matcher, MemoryReservation, SeriesSamples, TimeRange};
use querier::figure_names::{FigureMetric, METRIC_NAMES, RESOURCE_METRIC_NAMES, SOURCE_METRIC_NAMES, SourceMetric};
use querier::{CountBlockReader, QueryError};
use requests::{LINE_SOURCE, SiteNames, SourceKey, SourceSelection, without_provider};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What some sources say together, by the end of the hour.
pub type SelectedHours = BTreeMap<i64, ServedHour>;

#[derive(Debug, Clone, PartialEq)]
pub struct SourceTotal {
    pub key: SourceKey,
    /// Sources of one site tell of the same requests.
    pub site: String,
    pub figures: ApplicationFigures,
}

pub type FiguresByName = BTreeMap<String, ApplicationFigures>;

/// The stored and the open hours of one tenant.
pub struct FigureRead {
    pub catalog: Arc<Catalog>,
    pub blocks: Vec<Arc<BlockEntry>>,
    pub grid: FigureGrid,
    pub applications: Option<Vec<String>>,
    pub adds_proxies: bool,
    /// Whether the count of lines is a step ahead of the measured one.
    pub has_unmeasured_lines: bool,
    pub open: OpenHours,
}

/// One application in one window of a read.
struct ApplicationWindow<'w> {
    name: &'w str,
    hours: &'w ApplicationHours,
    names: &'w SiteNames,
    /// The position and the end of each hour that is shown. Position 0 has the hour before the window.
    shown: &'w [(usize, i64)],
}

impl FigureRead {
    pub fn add_up_applications(&self, reader: &CountBlockReader<'_>) -> Result<FiguresByName, QueryError> {
        let mut all = FiguresByName::new();
        for name in self.applications.iter().flatten() {
            self.figures_of(name, &mut all, reader)?;
        }
        for ends in self.grid.list_windows() {
            self.visit_applications(reader, ends, |ApplicationWindow { name, hours, shown, .. }| {
                let figures = self.figures_of(name, &mut all, reader)?;
                let mut chooser = AccountChooser::default();
                chooser.choose_source(hours.list_sources(0));
                for &(at, end_ms) in shown {
                    let served = ServedHour::sum(&chooser.choose_source(hours.list_sources(at)));
                    self.grid.add_served(figures, end_ms, &served);
                    self.grid.add(figures, end_ms, &read_own_figures(&hours.own[at]));
                }
                Ok(())
            })?;
        }
        Ok(all)
    }

    /// Looks for sites with some names, or with any. That costs far less than reading all applications.
    pub fn may_have_sites(
        &self,
        reader: &CountBlockReader<'_>,
        names: Option<&BTreeSet<String>>,
    ) -> Result<bool, QueryError> {
        let is_wanted = |name: &str| {
            !name.is_empty() && names.is_none_or(|all| all.contains(name) || all.contains(without_provider(name)))
        };
        if self.open.sources.keys().any(|key| key.is_of_proxy() && (is_wanted(&key.backend) || is_wanted(&key.router)))
        {
            return Ok(true);
        }

        let mut pattern = ".+".to_owned();
        if let Some(names) = names {
            pattern = format!("({})(@.*)?", Vec::from_iter(names.iter().map(|name| regex::escape(name))).join("|"));
        }
        for times in self.grid.list_windows() {
            let blocks = self.list_blocks(times);
            if blocks.is_empty() {
                continue;
            }
            for label in [BACKEND_LABEL, ROUTER_LABEL] {
                let metric = match_any(METRIC_NAME, SourceMetric::Requests.name().to_owned())?;
                let matchers = [metric, match_any(label, pattern.clone())?];
                if !reader.select(&self.catalog, &blocks, &matchers, times)?.0.is_empty() {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    pub fn add_up_sites(
        &self,
        reader: &CountBlockReader<'_>,
        claimed: &[SourceSelection],
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<FiguresByName, QueryError> {
        let mut all = FiguresByName::new();
        for ends in self.grid.list_windows() {
            let mut sites = SiteHours::default();
            let reservation = MemoryReservation::new(reader.memory());
            self.visit_applications(reader, ends, |ApplicationWindow { name, hours, names, shown }| {
                sites.claim(hours, names, claimed);

                let mut chooser = AccountChooser::default();
                sites.add(0, chooser.choose_source(hours.list_sources(0)), names);
                for &(at, end_ms) in shown {
                    let mut chosen = chooser.choose_source(hours.list_sources(at));
                    chosen.retain(|(key, _)| is_wanted(names.site_of(key)));
                    reservation.add(chosen.len() * SiteHours::ENTRY_BYTES)?;
                    sites.add(at, chosen, names);
                    if is_wanted(without_provider(name)) {
                        let figures = self.figures_of(without_provider(name), &mut all, reader)?;
                        self.grid.add(figures, end_ms, &read_own_figures(&hours.own[at]));
                    }
                }
                Ok(())
            })?;

            let all_ends = Vec::from_iter((ends.min - HOUR_MS..=ends.max).step_by(HOUR_MS as usize));
            let served = sites.list_served(all_ends.len(), self.adds_proxies);
            for (site, served) in served.filter(|(site, _)| is_wanted(site)) {
                let figures = self.figures_of(site, &mut all, reader)?;
                if let Some(proxy) = sites.find_proxy(site) {
                    figures.proxy = Some(proxy.clone());
                }
                for (end_ms, hour) in all_ends.iter().zip(&served).skip(1) {
                    self.grid.add_served(figures, *end_ms, hour);
                }
            }
        }
        Ok(all)
    }

    /// Also returns the end of the last hour in which lines were counted without their sites, if a selection has sites.
    pub fn select_hours(
        &self,
        reader: &CountBlockReader<'_>,
        selections: &[SourceSelection],
    ) -> Result<(Vec<SelectedHours>, Option<i64>), QueryError> {
        let mut all = vec![SelectedHours::new(); selections.len()];
        let needs_sites = selections.iter().any(|own| own.source == LINE_SOURCE && !own.sites.is_empty());
        let mut without_sites_until_ms = None;
        for ends in self.grid.list_windows() {
            // By selection: the logs that may be a chain.
            let mut logged: BTreeMap<usize, SiteHours> = BTreeMap::new();
            self.visit_applications(reader, ends, |ApplicationWindow { hours, names, shown, .. }| {
                let has_former_lines = |at: usize| hours.own[at].get(FigureMetric::LoggedRequests).is_some();
                if needs_sites && let Some((_, end_ms)) = shown.iter().rfind(|(at, _)| has_former_lines(*at)) {
                    without_sites_until_ms = without_sites_until_ms.max(Some(*end_ms));
                }

                let mut readers: BTreeMap<&SourceKey, Vec<usize>> = BTreeMap::new();
                for key in hours.sources.keys().chain([&hours.former_key]) {
                    readers.insert(key, (0..selections.len()).filter(|at| selections[*at].matches(key)).collect());
                }
                if readers.values().all(Vec::is_empty) {
                    return Ok(());
                }

                for &(at, end_ms) in shown {
                    let sources = hours.list_sources(at);
                    for (key, hour) in &sources {
                        for selection in &readers[key] {
                            // A former hour only stands in for the selected source.
                            let is_selected =
                                |(other, _): &(&SourceKey, _)| other != key && readers[other].contains(selection);
                            if hour.former.is_none() || !sources.iter().any(is_selected) {
                                reader.memory().charge(2 * size_of::<ServedHour>() as u64)?;
                                if selections[*selection].is_of_any_proxy() && !self.adds_proxies {
                                    logged.entry(*selection).or_default().add(at, vec![(*key, *hour)], names);
                                } else {
                                    all[*selection].entry(end_ms).or_default().add(key, hour);
                                }
                            }
                        }
                    }
                }
                Ok(())
            })?;

            let all_ends = Vec::from_iter((ends.min - HOUR_MS..=ends.max).step_by(HOUR_MS as usize));
            for (selection, sites) in logged {
                for (_, served) in sites.list_served(all_ends.len(), false) {
                    for (end_ms, hour) in all_ends.iter().zip(served).filter(|(_, hour)| *hour != ServedHour::default())
                    {
                        all[selection].entry(*end_ms).or_default().add_site(&hour);
                    }
                }
            }
        }
        Ok((all, without_sites_until_ms))
    }

    pub fn add_up_sources(&self, reader: &CountBlockReader<'_>) -> Result<Vec<SourceTotal>, QueryError> {
        let mut all: BTreeMap<SourceKey, SourceTotal> = BTreeMap::new();
        for ends in self.grid.list_windows() {
            self.visit_applications(reader, ends, |ApplicationWindow { name, hours, names, shown }| {
                for &(at, end_ms) in shown {
                    for (key, hour) in hours.list_sources(at) {
                        if !all.contains_key(key) {
                            let figures = self.grid.new_figures(name, reader.memory())?;
                            let site = names.site_of(key).to_owned();
                            all.insert(key.clone(), SourceTotal { key: key.clone(), site, figures });
                        }
                        if let Some(total) = all.get_mut(key) {
                            self.grid.add_served(&mut total.figures, end_ms, &ServedHour::sum(&[(key, hour)]));
                        }
                    }
                }
                Ok(())
            })?;
        }
        Ok(all.into_values().collect())
    }

    pub fn add_up_resources(&self, reader: &CountBlockReader<'_>) -> Result<ResourceSteps, QueryError> {
        let matcher = Matcher::new(METRIC_NAME, MatchOp::Regex, RESOURCE_METRIC_NAMES.join("|"));
        let matchers = [matcher.map_err(|error| QueryError::bad_input(error.to_string()))?];
        let is_resource = |name: &String| RESOURCE_METRIC_NAMES.contains(&name.as_str());

        let mut all = ResourceSteps::default();
        for ends in self.grid.list_windows() {
            let blocks = self.blocks.iter().filter(|block| {
                TimeRange::new(block.min, block.max).overlaps(ends)
                    && block.counts.as_ref().is_none_or(|cell| cell.metrics.iter().any(is_resource))
            });
            let blocks = Vec::from_iter(blocks.map(|block| block.name.clone()));
            if !blocks.is_empty() {
                let (series, _reservation) = reader.select(&self.catalog, &blocks, &matchers, ends)?;
                all.add_hours(self.grid, &series, ends, reader.memory())?;
            }
        }
        Ok(all)
    }

    fn figures_of<'a>(
        &self,
        name: &str,
        all: &'a mut FiguresByName,
        reader: &CountBlockReader<'_>,
    ) -> Result<&'a mut ApplicationFigures, QueryError> {
        Ok(match all.entry(name.to_owned()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(self.grid.new_figures(name, reader.memory())?),
        })
    }

    /// Calls `visit` for each application that has samples in the hours with these ends.
    fn visit_applications(
        &self,
        reader: &CountBlockReader<'_>,
        ends: TimeRange,
        mut visit: impl FnMut(ApplicationWindow<'_>) -> Result<(), QueryError>,
    ) -> Result<(), QueryError> {
        let times = with_previous_hour(ends);
        let blocks = self.list_blocks(times);
        let (series, _reservation) = if blocks.is_empty() {
            (Vec::new(), MemoryReservation::new(reader.memory()))
        } else {
            reader.select(&self.catalog, &blocks, &self.build_matchers()?, times)?
        };
        let mut names = SiteNames::default();
        for labels in series.iter().map(SeriesSamples::labels) {
            names.add_route(labels.value(ROUTER_LABEL), labels.value(BACKEND_LABEL));
        }

        let mut applications = group_by_application(series);
        if self.open.overlaps(times) {
            names.add_routes(&self.open.sources);
            for name in self.open.list_applications() {
                if self.applications.as_ref().is_none_or(|wanted| wanted.contains(name)) {
                    applications.entry(name.clone()).or_default();
                }
            }
        }

        for (name, series) in applications {
            let reservation = MemoryReservation::new(reader.memory());
            reservation.add(ApplicationHours::estimate_bytes(series.len(), times))?;
            let mut hours = ApplicationHours::new(&name, &series, times);
            self.open.apply(&name, &mut hours, times);

            let mut shown = Vec::from_iter((1..).zip((ends.min..=ends.max).step_by(HOUR_MS as usize)));
            shown.retain(|(at, _)| hours.own[*at] != ApplicationSamples::EMPTY || hours.has_sources(*at));
            // An hour appears with its requests and its availability at once.
            if self.has_unmeasured_lines {
                shown.retain(|(at, end_ms)| self.open.has_lines_of(*end_ms) || !hours.awaits_measuring(*at));
            }
            if !shown.is_empty() {
                visit(ApplicationWindow { name: &name, hours: &hours, names: &names, shown: &shown })?;
            }
        }
        Ok(())
    }

    fn list_blocks(&self, times: TimeRange) -> Vec<String> {
        let blocks = self.blocks.iter().filter(|block| TimeRange::new(block.min, block.max).overlaps(times));
        blocks.map(|block| block.name.clone()).collect()
    }

    fn build_matchers(&self) -> Result<Vec<Matcher>, QueryError> {
        let metrics = [&METRIC_NAMES[..=FigureMetric::Requests as usize], &SOURCE_METRIC_NAMES].concat();
        let mut matchers = vec![match_any(METRIC_NAME, metrics.join("|"))?];
        if let Some(names) = &self.applications {
            let names = Vec::from_iter(names.iter().map(|name| regex::escape(name)));
            matchers.push(match_any(APPLICATION_LABEL, names.join("|"))?);
        }
        Ok(matchers)
    }
}

fn match_any(label: &str, pattern: String) -> Result<Matcher, QueryError> {
    Matcher::new(label, MatchOp::Regex, pattern).map_err(|error| QueryError::bad_input(error.to_string()))
}

/// Returns what an application has sent in an hour, apart from what it has served.
fn read_own_figures(hour: &ApplicationSamples) -> PeriodFigures {
    PeriodFigures {
        lines: hour.value(FigureMetric::Lines) as u64,
        line_bytes: hour.value(FigureMetric::LineBytes) as u64,
        series_hours: hour.value(FigureMetric::Series) as u64,
        ..PeriodFigures::default()
    }
}
