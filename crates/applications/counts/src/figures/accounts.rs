//! A proxy, a server, their metrics and their spans can all tell of one request. Only one account of it counts.

use super::answer::PeriodFigures;
use super::availability::AvailabilityParts;
use super::former_method::find_former_availability;
use requests::{HourMinutes, LINE_SOURCE, RequestSource, SPAN_SOURCE, SourceHour, SourceKey, choose_requests};

/// What some sources say about one hour.
pub type SourceHours<'k> = Vec<(&'k SourceKey, SourceHour)>;

/// What counts of an hour.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ServedHour {
    pub source: Option<RequestSource>,
    /// Whether the log of a proxy is left out, because that of another may have its requests.
    pub is_of_proxy_chain: bool,
    pub requests: SourceHour,
    pub probes: HourMinutes,
}

/// Chooses an account for each of consecutive hours.
#[derive(Default)]
pub struct AccountChooser {
    was_logged: bool,
    /// The failures that a program has logged or counted in the hour before, and its proxy had not reported yet.
    early_failures: f64,
}

impl AccountChooser {
    /// Returns the sources of the chosen account, and all probes. Sources with the same `account_of` tell of different
    /// requests, and the lowest is preferred.
    pub fn choose<'k, A: Ord + Copy>(
        &mut self,
        mut sources: SourceHours<'k>,
        account_of: impl Fn(&'k SourceKey) -> A,
    ) -> SourceHours<'k> {
        self.drop_early_failures(&mut sources);
        let mut chosen = choose_requests(sources.iter().filter(|(key, _)| !key.is_probe()).copied(), &account_of);
        // Lines have counted these requests in the hour before.
        if self.was_logged && chosen.is_some_and(|account| account.totals.is_only_carried()) {
            chosen = None;
        }

        let missed = chosen.and_then(|account| account.missed);
        let mut of_proxy = SourceHour::default();
        for (key, hour) in &sources {
            if !key.is_probe() && missed.is_some_and(|missed| missed.proxy == account_of(key)) {
                of_proxy.add(hour);
            }
        }
        sources.retain(|(key, _)| key.is_probe() || chosen.is_some_and(|account| account.id == account_of(key)));
        if let Some(missed) = missed
            && let Some((_, hour)) = sources.iter_mut().find(|(key, _)| !key.is_probe())
        {
            hour.add_missed(&of_proxy, missed.count);
        }

        if sources.iter().any(|(key, _)| key.is_in_front()) {
            self.early_failures = 0.0;
        }
        self.was_logged = sources.iter().any(|(key, _)| key.source == LINE_SOURCE);
        sources
    }

    /// A proxy's first scrape of an hour has the last failures of the hour before. They are not missed ones.
    fn drop_early_failures(&mut self, sources: &mut SourceHours<'_>) {
        let mut failures = [None::<f64>; 2];
        for (key, hour) in sources.iter_mut().filter(|(key, _)| !key.is_probe() && !key.is_of_proxy()) {
            let early = self.early_failures.min(hour.carried).min(hour.failures());
            if key.is_in_front() && early > 0.0 {
                hour.requests -= early;
                hour.carried -= early;
                hour.failed = Some(hour.failures() - early);
            }
            let most = failures[usize::from(key.is_in_front())].get_or_insert(0.0);
            *most = most.max(hour.failures());
        }
        self.early_failures = match failures {
            [Some(own), Some(of_proxy)] => (own - of_proxy).max(0.0),
            _ => 0.0,
        };
    }

    /// For the sources of one application.
    pub fn choose_source<'k>(&mut self, sources: SourceHours<'k>) -> SourceHours<'k> {
        self.choose(sources, |key| key.rank())
    }
}

impl ServedHour {
    /// Adds up sources that tell of different requests.
    pub fn sum(sources: &[(&SourceKey, SourceHour)]) -> ServedHour {
        let mut sum = ServedHour::default();
        for (key, hour) in sources {
            sum.add(key, hour);
        }
        // A sampler may keep all failures and few successes.
        if sources.iter().any(|(key, _)| key.source == SPAN_SOURCE) {
            sum.requests.minutes = HourMinutes::default();
        }
        sum
    }

    pub(super) fn add(&mut self, key: &SourceKey, hour: &SourceHour) {
        if key.is_probe() {
            self.probes = self.probes.with_probes(&hour.minutes);
            return;
        }
        self.requests.add(hour);
        if hour.requests > 0.0 {
            self.source = hour.former.map_or(Some(RequestSource::of_source(&key.source)), |former| former.source);
        }
    }

    /// Adds the logged requests of another site.
    pub(super) fn add_site(&mut self, other: &ServedHour) {
        self.requests.add(&other.requests);
        self.source = self.source.or(other.source);
        self.is_of_proxy_chain |= other.is_of_proxy_chain;
    }

    pub fn find_availability(&self, elapsed_seconds: f64) -> AvailabilityParts {
        if let Some(mut former) = self.requests.former {
            former.down_seconds = former.down_seconds.max(self.probes.lost_seconds);
            return find_former_availability(&self.requests, former, elapsed_seconds);
        }
        AvailabilityParts::of_minutes(&self.find_minutes(), elapsed_seconds)
    }

    /// Returns those on which its availability rests. That of a former hour rests on none.
    pub(super) fn find_minutes(&self) -> HourMinutes {
        if self.requests.former.is_some() {
            return HourMinutes::default();
        }
        self.requests.minutes.with_probes(&self.probes)
    }

    /// Has all but the elapsed time, which also passes in hours without samples.
    pub fn to_figures(&self, elapsed_seconds: f64) -> PeriodFigures {
        let SourceHour { requests, failed, bytes, is_untrusted, former, .. } = self.requests;
        let requests = requests as u64;
        PeriodFigures {
            requests,
            failed_requests: failed.unwrap_or(0.0) as u64,
            requests_without_status: if failed.is_some() { 0 } else { requests },
            delivered_bytes: if requests > 0 { bytes.map(|bytes| bytes as u64) } else { None },
            parts: AvailabilityParts { elapsed_seconds: 0.0, ..self.find_availability(elapsed_seconds) },
            request_sources: self.source.into_iter().collect(),
            untrusted_hours: is_untrusted.into(),
            former_hours: former.is_some().into(),
            proxy_chain_hours: self.is_of_proxy_chain.into(),
            ..PeriodFigures::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use requests::PROBE_SOURCE;

    const METRIC: &str = "http_requests_total";

    fn served(requests: f64) -> SourceHour {
        let minutes = HourMinutes { known: 0b1111, down: 0b1, lost_seconds: 60.0 };
        SourceHour { requests, failed: Some(1.0), minutes, ..SourceHour::default() }
    }

    fn check(chooser: &mut AccountChooser, sources: &[(&str, SourceHour)], expected: &str) {
        let keys = Vec::from_iter(sources.iter().map(|(source, _)| SourceKey::new("shop", source)));
        let chosen = chooser.choose_source(keys.iter().zip(sources).map(|(key, (_, hour))| (key, *hour)).collect());
        let mut period = PeriodFigures::default();
        period.add(&ServedHour::sum(&chosen).to_figures(3600.0));

        let PeriodFigures { request_sources, requests, availability, untrusted_hours, .. } = period;
        assert_eq!(format!("{request_sources:?} {requests} {availability:?} {untrusted_hours}"), expected);
    }

    #[test]
    fn each_request_has_one_source() {
        let untrusted = SourceHour { is_untrusted: true, ..SourceHour::default() };
        let probe = SourceHour { requests: 0.0, failed: None, ..served(0.0) };
        for (sources, expected) in [
            (vec![], "{} 0 None 0"),
            (vec![(METRIC, served(9.0)), (LINE_SOURCE, served(8.0))], "{Lines} 8 Some(0.75) 0"),
            (
                vec![(LINE_SOURCE, served(4.0)), (LINE_SOURCE, served(4.0)), (METRIC, served(9.0))],
                "{Lines} 8 Some(0.75) 0",
            ),
            (vec![(LINE_SOURCE, served(2.0)), (SPAN_SOURCE, served(8.0))], "{Spans} 8 None 0"),
            (vec![(SPAN_SOURCE, served(8.0)), (PROBE_SOURCE, probe)], "{Spans} 8 Some(0.75) 0"),
            (vec![(METRIC, untrusted)], "{} 0 None 1"),
            (vec![(METRIC, untrusted), (SPAN_SOURCE, served(8.0))], "{Spans} 8 None 0"),
        ] {
            check(&mut AccountChooser::default(), &sources, expected);
        }
    }

    #[test]
    fn a_scrape_does_not_repeat_the_logged_requests_of_the_hour_before() {
        let carried = [(METRIC, SourceHour { carried: 4.0, ..served(4.0) })];
        let mut chooser = AccountChooser::default();
        check(&mut chooser, &carried, "{Metrics} 4 Some(0.75) 0");
        check(&mut chooser, &[(LINE_SOURCE, served(4.0))], "{Lines} 4 Some(0.75) 0");
        check(&mut chooser, &carried, "{} 0 None 0");
    }

    #[test]
    fn a_scrape_does_not_repeat_the_failures_of_the_hour_before() {
        const PROXY: &str = "traefik_service_request_duration_seconds";
        let hour = |requests, failed| SourceHour { failed: Some(failed), carried: 9.0, ..served(requests) };
        for (failed_before, expected) in [(5.0, "{Lines} 90 Some(0.75) 0"), (0.0, "{Metrics} 95 Some(0.75) 0")] {
            let mut chooser = AccountChooser::default();
            let before = [(LINE_SOURCE, hour(90.0, failed_before)), (PROXY, hour(85.0, 0.0))];
            check(&mut chooser, &before, "{Lines} 90 Some(0.75) 0");
            check(&mut chooser, &[(LINE_SOURCE, hour(90.0, 0.0)), (PROXY, hour(95.0, 5.0))], expected);
        }
    }

    #[test]
    fn counters_without_a_status_leave_failures_unknown() {
        let mut period = PeriodFigures::default();
        for (failed, expected) in [(None, None), (Some(0.0), Some(0))] {
            let requests = SourceHour { requests: 8.0, failed, ..SourceHour::default() };
            period.add(&ServedHour { requests, ..ServedHour::default() }.to_figures(3600.0));
            assert_eq!(period.known_failures(), expected);
        }
    }
}
