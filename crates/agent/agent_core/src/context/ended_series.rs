//! The series of sources that a reload has ended. They get a staleness marker unless a successor continues them.

use super::sample_request::{LABEL_FIELD, SERIES_FIELD};
use encoding::protobuf::{for_each_field, put_bytes};
use model::TenantId;
use model::rows::STALE_NAN_BITS;
use std::collections::HashMap;
use tokio::time::Instant;
use wire::prometheus::write::put_sample;

/// By tenant and encoded labels.
#[derive(Default)]
pub(crate) struct EndedSeries(HashMap<(Option<TenantId>, Vec<u8>), PlannedMarker>);

#[derive(Clone, Copy)]
pub(crate) struct PlannedMarker {
    /// Unix milliseconds.
    pub time: i64,
    pub due: Instant,
}

impl EndedSeries {
    pub fn add(&mut self, tenant: Option<&TenantId>, request: &[u8], marker: PlannedMarker) {
        self.0.extend(list_series(request).into_iter().map(|labels| ((tenant.cloned(), labels), marker)));
    }

    /// Forgets the series that have a sample in the request.
    pub fn remove_continued(&mut self, tenant: Option<&TenantId>, request: &[u8]) {
        if !self.0.is_empty() {
            for labels in list_series(request) {
                self.0.remove(&(tenant.cloned(), labels));
            }
        }
    }

    /// Returns a request for each marker that is due.
    pub fn take_due_markers(&mut self, now: Instant) -> Vec<(Option<TenantId>, Vec<u8>)> {
        let mut markers = Vec::new();
        for ((tenant, mut series), marker) in self.0.extract_if(|_, marker| marker.due <= now) {
            let mut request = Vec::new();
            put_sample(&mut series, marker.time, f64::from_bits(STALE_NAN_BITS));
            put_bytes(&mut request, SERIES_FIELD, &series);
            markers.push((tenant, request));
        }
        self.0.shrink_to_fit();
        markers
    }
}

/// Returns the encoded labels of each series.
fn list_series(request: &[u8]) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    for_each_field(request, |field, _| {
        let Some(series) = field.bytes().ok().filter(|_| field.number == SERIES_FIELD) else { return };
        let mut labels = Vec::new();
        for_each_field(series, |part, raw| {
            if part.number == LABEL_FIELD {
                labels.extend_from_slice(raw);
            }
        });
        all.push(labels);
    });
    all
}
