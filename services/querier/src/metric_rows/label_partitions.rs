//! Divides the series of a PromQL join or quantile among queriers, by the values of one label.
//!
//! The first querier takes one snapshot for each selector. A peer gets the names of its objects, and what the heads have
//! of the peer's partition.

use crate::error::{QueryError, in_object};
use crate::metric_rows::label_bounds::LabelBounds;
use crate::metric_rows::label_task::LABEL_TASK;
use crate::metric_rows::object_series::MatchedObject;
use crate::metric_rows::series_partitions::largest_object;
use crate::metric_rows::series_pushdown::{can_peers_read, encode_head_series};
use crate::metric_rows::series_reader::SeriesReader;
use crate::pushdown::sharing_attempt::SharingAttempt;
use crate::read_control::read_budget::MemoryCharge;
use crate::rows::signal_reader::SignalReader;
use bytes::Bytes;
use eval::source::LabelTask;
use model::{Labels, Reason, TimeRange};
use transport::rows::encode_matchers;
use transport::v1::{LabelTaskRequest, SelectedSeries};

/// The number of series from which the bounds are chosen. Partitions then differ by about a tenth.
const SAMPLED_SERIES: usize = 1_000;
/// Labels repeat with short periods, such as the buckets of a histogram. Multiples of a large prime do not.
const SAMPLE_JITTER: usize = 7_919;

/// See [`eval::source::SeriesSource::divide_by_label`]. Blocks.
pub fn evaluate_by_label(reader: &SeriesReader, task: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, QueryError> {
    let Some(attempt) = SharingAttempt::new(reader.rows(), &task.spare_threads) else { return Ok(None) };
    let Some(bounds) = choose_bounds(reader, task, attempt.querier_count())? else { return Ok(None) };

    let mut head_charge = reader.rows().budget.charge();
    let requests = match build_requests(reader, task, &bounds, &mut head_charge) {
        Ok(Some(requests)) => requests,
        // One querier holds the heads of only one selector at a time, and leaders may aggregate them.
        Err(error) if !matches!(error.reason, Reason::Unprocessable | Reason::OverLimit) => return Err(error),
        Ok(None) | Err(_) => return Ok(None),
    };
    let messages = attempt.evaluate(&LABEL_TASK, requests)?;
    attempt.finish();
    Ok(messages)
}

/// Returns `None` if there is too little work for two queriers. Only objects count, so that a small query does not ask
/// the heads twice.
fn choose_bounds(
    reader: &SeriesReader,
    task: &LabelTask<'_>,
    querier_count: usize,
) -> Result<Option<LabelBounds>, QueryError> {
    let mut selected = Vec::new();
    let mut work = 0.0;
    for selection in &task.selections {
        let Some(objects) = reader.preview_objects(selection)? else { return Ok(None) };
        let samples: f64 = objects.iter().map(|object| object.estimated_samples(selection.range)).sum();
        let series = largest_object(&objects).map_or(0, |object| object.found.len());
        // A step of a series costs about as much as a sample.
        work += samples.max(series as f64 * task.steps as f64);
        selected.push(objects);
    }
    let count = querier_count.min((work / reader.rows().backends.splits.samples_per_peer as f64) as usize);
    if count < 2 {
        return Ok(None);
    }

    let largest: Vec<&MatchedObject> = selected.iter().filter_map(|objects| largest_object(objects)).collect();
    // The query reads these labels too, and reports their errors.
    let Ok(sample) = sample_series(&largest) else { return Ok(None) };
    Ok(LabelBounds::choose(&sample, &task.labels, count))
}

fn sample_series(objects: &[&MatchedObject]) -> Result<Vec<Labels>, QueryError> {
    let stride = objects.iter().map(|object| object.found.len()).sum::<usize>().div_ceil(SAMPLED_SERIES);
    let mut sample = Vec::new();
    for MatchedObject { found, name, .. } in objects {
        for number in 0..found.len() / stride {
            let at = number * stride + number * SAMPLE_JITTER % stride;
            sample.push(found.labels_at(at).map_err(in_object(name))?);
        }
    }
    Ok(sample)
}

/// Returns a request for each partition, or `None` if peers cannot read a selection.
fn build_requests(
    reader: &SeriesReader,
    task: &LabelTask<'_>,
    bounds: &LabelBounds,
    head_charge: &mut MemoryCharge,
) -> Result<Option<Vec<LabelTaskRequest>>, QueryError> {
    let rows = reader.rows();
    let encoded = Bytes::from((task.encode)()?);
    let mut requests = Vec::new();
    for (number, start) in bounds.starts.iter().enumerate() {
        requests.push(LabelTaskRequest {
            tenant: rows.tenant.to_string(),
            selections: Vec::new(),
            label: bounds.label.clone(),
            start: start.clone(),
            end: bounds.starts.get(number + 1).cloned(),
            oldest_time: rows.retention.clip(TimeRange::ALL).min,
            task: encoded.clone(),
            max_bytes: rows.budget.tenant_limit(),
            max_read: rows.budget.remaining_read(),
        });
    }

    for selection in &task.selections {
        let series = reader.open_series(selection)?;
        if !can_peers_read(&series, selection.matchers) {
            return Ok(None);
        }
        let mut heads = vec![Vec::new(); requests.len()];
        for head in series.heads {
            heads[bounds.partition_of(&head.series.labels())].push(head);
        }

        for (request, heads) in requests.iter_mut().zip(heads) {
            let head_series = encode_head_series(heads);
            head_charge.add(head_series.len())?;
            request.selections.push(SelectedSeries {
                matchers: encode_matchers(selection.matchers),
                min_time: selection.range.min,
                max_time: selection.range.max,
                objects: series.objects.iter().map(|object| object.name.clone()).collect(),
                head_series,
            });
        }
    }
    Ok(Some(requests))
}
