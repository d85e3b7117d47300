//! Keeps the samples of a remote write that come from elected replicas. Each series is decided by its own labels, since
//! a forwarder can mix those of several clusters in one push.

use crate::checked_push::WrittenCounts;
use crate::discard::DiscardReason;
use crate::error::PushError;
use crate::ha_election::{HaReplica, ReplicaDecision};
use crate::translate::{PushKind, TranslatedPush};
use encoding::error::DecodeError;
use std::collections::HashMap;
use tenancy::HaSettings;
use wire::prometheus::{
    RemoteWriteVersion, RemovalKind, SampleRemoval, TimeSeries, remove_label, remove_samples, series,
};

/// The replicas whose series a push has.
pub struct PushedReplicas {
    version: RemoteWriteVersion,
    pub replicas: Vec<HaReplica>,
    /// For each series, the position of its replica.
    senders: Vec<Option<usize>>,
}

/// The rows that another replica stores.
#[derive(Default)]
pub struct DuplicateRows {
    pub counts: WrittenCounts,
    /// Says why, if the push has no other rows.
    pub explanation: Option<String>,
}

impl PushedReplicas {
    /// Returns `None` if no series has both labels. `now_ms` is Unix milliseconds.
    pub fn read(push: &TranslatedPush, ha: &HaSettings, now_ms: i64) -> Result<Option<PushedReplicas>, DecodeError> {
        let (true, PushKind::RemoteWrite(version)) = (ha.enabled, push.kind) else { return Ok(None) };
        // One sample from the future must not shut out the next replica until then.
        let latest_ms = now_ms.saturating_add(ha.failover.as_millis() as i64);

        let mut pushed = PushedReplicas { version, replicas: Vec::new(), senders: Vec::new() };
        let mut positions = HashMap::new();
        for series in series(&push.body, version) {
            let series = series?;
            let Some(names @ [cluster, replica]) = find_names(&series, ha)? else {
                pushed.senders.push(None);
                continue;
            };

            let position = *positions.entry(names).or_insert(pushed.replicas.len());
            if position == pushed.replicas.len() {
                pushed.replicas.push(HaReplica { cluster: cluster.into(), replica: replica.into(), newest_ms: None });
            }
            let newest_ms = list_samples(&series).map(|(.., time)| time.min(latest_ms)).max();
            let sender = &mut pushed.replicas[position];
            sender.newest_ms = sender.newest_ms.max(newest_ms);
            pushed.senders.push(Some(position));
        }
        Ok(if pushed.replicas.is_empty() { None } else { Some(pushed) })
    }

    /// Removes what is not stored, and the replica label, so that all replicas write the same series. There is one
    /// decision for each replica.
    pub fn apply(
        &self,
        decisions: &[ReplicaDecision],
        push: &mut TranslatedPush,
        ha: &HaSettings,
    ) -> Result<DuplicateRows, PushError> {
        let mut duplicates = DuplicateRows::default();
        let mut removals = Vec::new();
        let mut has_other_rows = false;
        for (number, (series, sender)) in series(&push.body, self.version).zip(&self.senders).enumerate() {
            let series = series.map_err(PushError::Body)?;
            let whole = SampleRemoval { series: number as u32, kind: RemovalKind::Series, sample: 0 };
            match sender.map(|position| &decisions[position]) {
                None | Some(ReplicaDecision::Store { after_ms: None }) => has_other_rows = true,
                Some(ReplicaDecision::Store { after_ms: Some(after_ms) }) => {
                    for (kind, sample, time) in list_samples(&series) {
                        if time > *after_ms {
                            has_other_rows = true;
                        } else {
                            duplicates.count_sample(kind);
                            removals.push(SampleRemoval { kind, sample, ..whole });
                        }
                    }
                }
                Some(ReplicaDecision::Deduplicate { .. }) => {
                    for (kind, ..) in list_samples(&series) {
                        duplicates.count_sample(kind);
                    }
                    duplicates.counts.exemplars += series.exemplars().count() as u64;
                    removals.push(whole);
                }
                Some(ReplicaDecision::Refuse { why }) => {
                    let rows = list_samples(&series).count() as u64;
                    push.refused.add(DiscardReason::TooManyClusters, rows, || why.clone());
                    has_other_rows = true;
                    removals.push(whole);
                }
            }
        }
        if !has_other_rows && !removals.is_empty() {
            duplicates.explanation = Some(explain_duplicates(decisions));
            return Ok(duplicates);
        }

        let is_of_replica = |series: usize| self.senders.get(series).is_some_and(Option::is_some);
        push.body =
            remove_label(&push.body, self.version, &ha.replica_label, is_of_replica).map_err(PushError::Body)?;
        if !removals.is_empty() {
            push.body = remove_samples(&push.body, self.version, &removals);
        }
        push.payload = None;
        Ok(duplicates)
    }
}

impl DuplicateRows {
    fn count_sample(&mut self, kind: RemovalKind) {
        match kind {
            RemovalKind::Histogram => self.counts.histograms += 1,
            _ => self.counts.samples += 1,
        }
    }
}

/// Returns the cluster and the replica.
fn find_names<'a>(series: &TimeSeries<'a>, ha: &HaSettings) -> Result<Option<[&'a str; 2]>, DecodeError> {
    let mut cluster = None;
    let mut replica = None;
    for label in series.labels() {
        match label {
            Ok((name, value)) if name == ha.cluster_label => cluster = Some(value),
            Ok((name, value)) if name == ha.replica_label => replica = Some(value),
            // The later check of all labels reports a wrong encoding.
            Ok(_) | Err(DecodeError::Utf8) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(cluster.zip(replica).map(<[&str; 2]>::from))
}

/// Returns the kind of each sample, its position among those of its kind, and its time. The later check reports the
/// invalid ones.
fn list_samples(series: &TimeSeries<'_>) -> impl Iterator<Item = (RemovalKind, u32, i64)> {
    let floats = series.samples().zip(0..).filter_map(|(one, at)| Some((RemovalKind::Float, at, one.ok()?.time)));
    let histograms = series.histograms().zip(0..);
    floats.chain(histograms.filter_map(|(one, at)| Some((RemovalKind::Histogram, at, one.ok()?.time))))
}

fn explain_duplicates(decisions: &[ReplicaDecision]) -> String {
    let why = match decisions.first() {
        Some(ReplicaDecision::Deduplicate { elected }) => format!("replica {elected:?} is elected"),
        _ => "the former replica has sent this time".to_owned(),
    };
    format!("{why}, these samples are not stored [{}]", DiscardReason::ReplicaNotElected.name())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checked_push::RefusalSummary;
    use crate::time_rules::TimeUnit;
    use encoding::protobuf::{put_bytes, put_uint};

    /// A cluster, a replica, and the times of the samples. An empty name leaves its label out.
    type SentSeries = (&'static str, &'static str, &'static [i64]);

    fn encode(all: &[SentSeries]) -> TranslatedPush {
        let mut body = Vec::new();
        for (cluster, replica, times) in all {
            let mut message = Vec::new();
            for (name, value) in [("cluster", cluster), ("__replica__", replica)] {
                let mut pair = Vec::new();
                put_bytes(&mut pair, 1, name.as_bytes());
                put_bytes(&mut pair, 2, value.as_bytes());
                if !value.is_empty() {
                    put_bytes(&mut message, 1, &pair);
                }
            }
            for time in *times {
                let mut sample = Vec::new();
                put_uint(&mut sample, 2, *time as u64);
                put_bytes(&mut message, 2, &sample);
            }
            put_bytes(&mut body, 1, &message);
        }
        let kind = PushKind::RemoteWrite(RemoteWriteVersion::V1);
        let refused = RefusalSummary::default();
        TranslatedPush {
            kind,
            sent_unit: TimeUnit::Milliseconds,
            body,
            payload: None,
            refused,
            is_new: false,
            body_shard: None,
            continued_entries: Vec::new(),
        }
    }

    #[test]
    fn each_series_is_decided_by_its_own_labels_and_times() {
        let ha = HaSettings { enabled: true, ..HaSettings::default() };
        let mut push = encode(&[
            ("one", "b", &[10]),
            ("", "b", &[10]),
            ("two", "b", &[10, 20, 30]),
            ("three", "a", &[10, i64::MAX]),
            ("four", "a", &[10]),
            ("one", "b", &[11]),
        ]);
        let pushed = PushedReplicas::read(&push, &ha, 1000).expect("valid").expect("it has replicas");
        let newest = Vec::from_iter(pushed.replicas.iter().map(|replica| replica.newest_ms));
        assert_eq!(newest, [11, 30, 31_000, 10].map(Some));

        let decisions = [
            ReplicaDecision::Deduplicate { elected: "a".into() },
            ReplicaDecision::Store { after_ms: Some(20) },
            ReplicaDecision::Store { after_ms: None },
            ReplicaDecision::Refuse { why: "too many".into() },
        ];
        let duplicates = pushed.apply(&decisions, &mut push, &ha).expect("valid");
        assert_eq!(push.body, encode(&[("", "b", &[10]), ("two", "", &[30]), ("three", "", &[10, i64::MAX])]).body);
        assert_eq!((duplicates.counts.samples, duplicates.explanation), (4, None));
        assert_eq!(push.refused.first_error().as_deref(), Some("too many [too_many_ha_clusters]"));
    }
}
