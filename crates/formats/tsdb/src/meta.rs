//! A block's `meta.json`, with the additions of Thanos and Mimir.

use crate::error::TsdbError;
use model::{Labels, Matcher, TimeRange};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TsdbMeta {
    min_time: i64,
    /// Exclusive.
    max_time: i64,
    #[serde(default)]
    stats: BlockStats,
    #[serde(default)]
    compaction: CompactionMeta,
    #[serde(default)]
    thanos: ThanosMeta,
}

#[derive(Default, Deserialize)]
struct CompactionMeta {
    sources: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct BlockStats {
    num_samples: Option<u64>,
}

#[derive(Default, Deserialize)]
struct ThanosMeta {
    labels: Option<BTreeMap<String, String>>,
    downsample: Option<Downsampling>,
}

#[derive(Deserialize)]
struct Downsampling {
    resolution: i64,
}

impl TsdbMeta {
    pub fn parse(json: &[u8]) -> Result<TsdbMeta, TsdbError> {
        let mut meta: TsdbMeta = serde_json::from_slice(json)?;
        if meta.min_time >= meta.max_time {
            return Err(TsdbError::Invalid("meta.json has a maxTime that is not after its minTime"));
        }

        // The lists are long, and only needed for Thanos, whose blocks always have external labels.
        if meta.external_labels().next().is_none() {
            meta.compaction.sources = None;
        }
        Ok(meta)
    }

    pub fn times(&self) -> TimeRange {
        TimeRange::new(self.min_time, self.max_time - 1)
    }

    /// Includes the samples that tombstones hide.
    pub fn samples(&self) -> Option<u64> {
        self.stats.num_samples
    }

    /// Such a block has aggregates instead of samples.
    pub fn is_downsampled(&self) -> bool {
        self.thanos.downsample.as_ref().is_some_and(|downsample| downsample.resolution > 0)
    }

    /// Identifies the Prometheus or receiver that wrote the samples. It includes the labels that are never shown.
    pub fn producer_labels(&self) -> Labels {
        Labels::from_pairs(self.thanos.labels.iter().flatten())
    }

    /// False if the external labels rule out all series.
    pub fn may_match(&self, matchers: &[Matcher]) -> bool {
        let labels = Labels::from_pairs(self.external_labels());
        matchers.iter().all(|matcher| labels.get(&matcher.name).is_none_or(|value| matcher.matches(value)))
    }

    /// The uncompacted blocks from which Thanos has made this one.
    pub(crate) fn sources(&self) -> &[String] {
        self.compaction.sources.as_deref().unwrap_or_default()
    }

    /// The labels that Thanos adds to each series. Those of Mimir, such as `__org_id__`, are never shown.
    pub(crate) fn external_labels(&self) -> impl Iterator<Item = (&String, &String)> {
        self.thanos.labels.iter().flatten().filter(|(name, _)| !name.starts_with("__"))
    }
}
