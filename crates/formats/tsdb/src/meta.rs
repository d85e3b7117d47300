//! A block's `meta.json`, with the additions of Thanos and Mimir.

use crate::error::TsdbError;
use model::TimeRange;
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
    thanos: ThanosMeta,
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
        let meta: TsdbMeta = serde_json::from_slice(json)?;
        if meta.min_time >= meta.max_time {
            return Err(TsdbError::Invalid("meta.json has a maxTime that is not after its minTime"));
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

    /// The labels that Thanos adds to each series. Those of Mimir, such as `__org_id__`, are never shown.
    pub(crate) fn external_labels(&self) -> impl Iterator<Item = (&String, &String)> {
        self.thanos.labels.iter().flatten().filter(|(name, _)| !name.starts_with("__"))
    }
}
