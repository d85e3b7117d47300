//! Keeps the series of a head within the memory that all heads of an ingester share.

use metrics::{AdmissionLimits, BatchAdmission, MetricHead, MetricStoreError, RefusalReason};
use model::{TenantId, lock};
use signals::{SeriesAccount, SeriesMemory};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use wire::batch::BatchHeader;

/// How long a head remembers a series without samples.
const IDLE_SERIES_TTL: Duration = Duration::from_secs(2 * 3600);
/// The same while memory is short. After this time, PromQL no longer returns the series either.
const SHORT_IDLE_SERIES_TTL: Duration = Duration::from_secs(5 * 60);
/// An early flush must let series go that take this fraction of the limit.
const MIN_FREED_DIVISOR: u64 = 64;

pub struct MetricShardHead {
    pub samples: MetricHead,
    memory: Arc<SeriesMemory>,
    /// None until the head serves. A standby gives way to serving heads, so it must not get their series refused.
    account: Mutex<Option<SeriesAccount>>,
}

impl MetricShardHead {
    pub fn new(samples: MetricHead, memory: Arc<SeriesMemory>) -> MetricShardHead {
        MetricShardHead { samples, memory, account: Mutex::new(None) }
    }

    pub fn begin_serving(&self) {
        lock(&self.account).get_or_insert_with(|| self.memory.open_account());
        self.report_memory(None);
    }

    /// Also reserves the memory of the new series, so that concurrent batches cannot take the same room.
    pub fn admit(
        &self,
        header: &BatchHeader,
        body: &[u8],
        limits: AdmissionLimits,
    ) -> Result<(BatchAdmission, Option<SeriesAccount>), MetricStoreError> {
        let tenant = &header.tenant;
        let admission = self.samples.admit(tenant, header.format, body, &limits)?;
        if admission.new_series_bytes == 0 {
            return Ok((admission, None));
        }
        let reserved = self.memory.reserve(tenant, admission.new_series_bytes);
        if reserved.total_bytes() == admission.new_series_bytes {
            return Ok((admission, Some(reserved)));
        }

        let limits = AdmissionLimits { new_series_bytes: Some(reserved.total_bytes()), ..limits };
        let mut admission = self.samples.admit(tenant, header.format, body, &limits)?;
        for refusal in &mut admission.refusals {
            if refusal.reason == RefusalReason::SeriesMemory {
                // The series comes last, because long texts are cut.
                refusal.text = format!("{}; {}", self.memory.explain_refusal(tenant), refusal.text);
            }
        }
        Ok((admission, Some(reserved)))
    }

    /// Updates the shared count for one tenant, or for all.
    pub fn report_memory(&self, tenant: Option<&TenantId>) {
        if let Some(account) = &mut *lock(&self.account) {
            let (total_bytes, tenants) = self.samples.measure_series(tenant);
            account.update(total_bytes, &tenants);
        }
    }

    /// Returns whether a flush would let many more series go. `now` is the time since the Unix epoch.
    pub fn drop_idle_series(&self, now: Duration) -> bool {
        let is_short = lock(&self.account).is_some() && self.memory.is_short();
        // Samples can be late, so only their arrival shows that a series is still in use.
        let max_pause = if is_short { SHORT_IDLE_SERIES_TTL } else { IDLE_SERIES_TTL };
        let mut held = self.samples.remove_unpushed_series(now, max_pause).held;
        // An import of old samples must not keep all its series for hours.
        held = held.max(self.samples.remove_idle_series(now.saturating_sub(IDLE_SERIES_TTL).as_millis() as i64).held);
        self.report_memory(None);
        if !is_short {
            return false;
        }

        if let Some((tenant, bytes)) = self.memory.find_excess() {
            held += self.samples.evict_series(&tenant, bytes).held;
            self.report_memory(None);
        }
        let stats = self.samples.stats();
        let held_bytes = held as u64 * (stats.series_bytes / stats.series.max(1));
        held_bytes > self.memory.limit().0 / MIN_FREED_DIVISOR
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use metrics::SampleRefusal;
    use model::{BatchId, ByteSize, Labels, TimeRange};
    use std::ops::Range;
    use wire::prometheus::{self, RemoteWriteVersion};

    const LIMIT: ByteSize = ByteSize(1 << 20);
    /// The time of all samples.
    const START: Duration = Duration::from_secs(1_000_000);

    fn new_head(memory: &Arc<SeriesMemory>) -> MetricShardHead {
        let head = MetricShardHead::new(MetricHead::new(Default::default()), memory.clone());
        head.begin_serving();
        head
    }

    fn encode_push(tenant: &str, numbers: Range<u32>, label_bytes: usize) -> (BatchHeader, Vec<u8>) {
        let mut body = Vec::new();
        for number in numbers.clone() {
            let path = format!("{tenant}{number:0label_bytes$}");
            encoding::protobuf::put_message(&mut body, 1, |out| {
                prometheus::write::put_labels(out, &Labels::from_pairs([("__name__", "hits"), ("path", &*path)]));
                prometheus::write::put_sample(out, START.as_millis() as i64, 1.0);
            });
        }
        let header = BatchHeader {
            id: BatchId(0),
            tenant: TenantId::new(tenant).expect("a name"),
            format: RemoteWriteVersion::V1.format(),
            rows: numbers.len() as u32,
            body_len: body.len() as u32,
            times: TimeRange::EMPTY,
            streams: Vec::new(),
        };
        (header, body)
    }

    fn push(head: &MetricShardHead, tenant: &str, numbers: Range<u32>, label_bytes: usize) -> Vec<SampleRefusal> {
        let (header, body) = encode_push(tenant, numbers, label_bytes);
        let (admission, _reserved) = head.admit(&header, &body, AdmissionLimits::default()).expect("valid");
        let rest = prometheus::remove_samples(&body, RemoteWriteVersion::V1, &admission.refused);
        head.samples.apply(1, &header, &rest).expect("applies");
        head.report_memory(Some(&header.tenant));
        admission.refusals
    }

    fn flush(head: &MetricShardHead) {
        head.samples.freeze(1);
        head.samples.drop_frozen(1);
    }

    #[test]
    fn a_flood_stops_only_its_own_new_series_and_only_until_it_is_idle() {
        for (count, label_bytes) in [(8000, 4), (800, 2000)] {
            let memory = SeriesMemory::new(LIMIT);
            let heads = [new_head(&memory), new_head(&memory)];
            let refusals = push(&heads[0], "flood", 0..count, label_bytes);
            let words = ["is new", "tenant flood gets no new series", "80% of ingester.memory.heads"];
            assert!(words.iter().all(|word| refusals[0].text.contains(word)), "{refusals:?}");
            assert!((77..=81).contains(&(memory.used().0 * 100 / LIMIT.0)), "{}", memory.used());

            assert_eq!(push(&heads[0], "flood", 0..100, label_bytes), []);
            for head in &heads {
                assert_eq!(push(head, "flood", count..count + 200, label_bytes)[0].reason, RefusalReason::SeriesMemory);
                assert_eq!(push(head, "small", 0..50, 4), []);
            }

            let later = START + SHORT_IDLE_SERIES_TTL + Duration::from_secs(1);
            assert!(!heads[0].drop_idle_series(START), "no flush for active series");
            assert!(heads[0].drop_idle_series(later), "a flush for idle ones");
            flush(&heads[0]);
            heads[0].drop_idle_series(START);
            assert!(memory.is_short());
            heads[0].drop_idle_series(later);
            assert_eq!(push(&heads[1], "flood", count..count + 200, label_bytes), []);
        }
    }

    #[test]
    fn a_flood_costs_a_neighbour_with_late_samples_no_series() {
        let head = new_head(&SeriesMemory::new(LIMIT));
        push(&head, "late", 0..1000, 4);
        push(&head, "flood", 0..8000, 4);
        for minutes in [10, 20] {
            push(&head, "late", 0..1000, 4);
            flush(&head);
            head.drop_idle_series(START + Duration::from_mins(minutes));
        }
        assert_eq!(head.samples.stats().series, 1000);
    }

    #[test]
    fn idle_series_stay_for_hours_while_there_is_room() {
        let head = new_head(&SeriesMemory::new(LIMIT));
        push(&head, "small", 0..50, 4);
        flush(&head);
        for (idle, series) in [(IDLE_SERIES_TTL, 50), (2 * IDLE_SERIES_TTL, 0)] {
            head.drop_idle_series(START + idle);
            assert_eq!(head.samples.stats().series, series);
        }
    }

    #[test]
    fn batches_on_their_way_see_each_other() {
        let head = new_head(&SeriesMemory::new(LIMIT));
        let (header, body) = encode_push("flood", 0..300, 2000);
        let first = head.admit(&header, &body, AdmissionLimits::default()).expect("valid");
        assert!(first.0.refused.is_empty() && !push(&head, "flood", 300..600, 2000).is_empty());
    }

    #[test]
    fn a_standby_counts_once_it_leads_and_then_loses_its_excess() {
        let memory = SeriesMemory::new(LIMIT);
        let standby = MetricShardHead::new(MetricHead::new(Default::default()), memory.clone());
        let (header, body) = encode_push("flood", 0..650, 2000);
        standby.samples.apply(1, &header, &body).expect("applies");
        standby.report_memory(None);
        assert_eq!(memory.used(), ByteSize(0));

        standby.begin_serving();
        assert_eq!(push(&standby, "small", 0..50, 4), []);
        assert!(memory.used() > LIMIT && standby.drop_idle_series(START));
        flush(&standby);
        standby.drop_idle_series(START);
        assert!((77..=83).contains(&(memory.used().0 * 100 / LIMIT.0)), "{}", memory.used());
        assert_eq!(standby.samples.view().tenants().len(), 2);

        drop(standby);
        assert_eq!(memory.used(), ByteSize(0));
    }
}
