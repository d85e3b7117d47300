//! Finds the share of a cluster's nodes that could be scraped. The pods of the other nodes only seem to have ended.

use super::conventions::find_cluster;
use crate::intervals::HOUR_MS;
use model::{Labels, SeriesSamples, TimeRange};
use std::collections::BTreeMap;

pub const SCRAPE_METRIC: &str = "up";

#[derive(Clone, Copy, Default)]
struct ScrapeCounts {
    succeeded: u32,
    all: u32,
}

/// By cluster and job, for each hour of a range.
#[derive(Default)]
pub struct PodScrapes(BTreeMap<String, BTreeMap<String, Vec<ScrapeCounts>>>);

impl PodScrapes {
    /// Takes the labels of a pod's series.
    pub fn add_job(&mut self, labels: &Labels) {
        self.0.entry(find_cluster(labels).to_owned()).or_default().entry(labels.value("job").to_owned()).or_default();
    }

    pub fn list_jobs(&self) -> impl Iterator<Item = &String> {
        self.0.values().flat_map(BTreeMap::keys)
    }

    /// Takes a series of [`SCRAPE_METRIC`]. `range` has whole hours, with their ends and without their starts.
    pub fn add_results(&mut self, series: &SeriesSamples, range: TimeRange) {
        let labels = series.labels();
        let jobs = self.0.get_mut(find_cluster(&labels));
        let Some(hours) = jobs.and_then(|jobs| jobs.get_mut(labels.value("job"))) else { return };
        hours.resize(((range.max - range.min + 1) / HOUR_MS) as usize, ScrapeCounts::default());
        for (time_ms, value) in series.times.iter().zip(&series.values) {
            if range.contains(*time_ms) && value.is_finite() {
                let counts = &mut hours[((time_ms - range.min) / HOUR_MS) as usize];
                counts.succeeded += u32::from(*value > 0.0);
                counts.all += 1;
            }
        }
    }

    /// Jobs repeat each other, so the best counts. Without any success, the results are not those of the pods' series.
    pub fn find_share(&self, cluster: &str, hour: usize) -> f64 {
        let jobs = self.0.get(cluster).into_iter().flat_map(BTreeMap::values);
        let counts = jobs.filter_map(|hours| hours.get(hour)).filter(|counts| counts.succeeded > 0);
        counts.map(|counts| f64::from(counts.succeeded) / f64::from(counts.all)).reduce(f64::max).unwrap_or(1.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_jobs_of_a_clusters_pods_count() {
        let labels = |cluster, job| Labels::from_pairs([("cluster", cluster), ("job", job)]);
        let mut scrapes = PodScrapes::default();
        for (cluster, job) in [("eu", "kubelet"), ("eu", "worse"), ("us", "kubelet")] {
            scrapes.add_job(&labels(cluster, job));
        }
        for (job, values) in [
            ("kubelet", [1.0, 1.0, 1.0]),
            ("kubelet", [1.0, 0.0, f64::NAN]),
            ("worse", [1.0, 0.0, 0.0]),
            ("other", [1.0, 1.0, 1.0]),
        ] {
            let times = vec![1, HOUR_MS, HOUR_MS + 1].into();
            let series = SeriesSamples { times, values: values.to_vec(), ..SeriesSamples::new(labels("eu", job)) };
            scrapes.add_results(&series, TimeRange::new(1, 2 * HOUR_MS));
        }
        let shares = [("eu", 0), ("eu", 1), ("us", 0)].map(|(cluster, hour)| scrapes.find_share(cluster, hour));
        assert_eq!(shares, [0.75, 1.0, 1.0]);
    }
}
