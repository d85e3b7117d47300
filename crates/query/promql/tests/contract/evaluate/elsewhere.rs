//! A source whose series are partly held by two other members, which evaluate pushdown tasks.

use eval::source::{
    LabelTask, LocalRows, MemorySeries, PartialResult, PushdownPlan, RemoteTasks, SampleSelection, SeriesIter,
    SeriesSource, SourceError, select_series,
};
use model::{Matcher, SeriesSamples, TimeRange};
use ouro_promql::{EvalError, PromqlOptions, evaluate_task};

/// Distributes the series evenly: two members evaluate theirs, and the caller the rest.
pub struct PushdownSource<'s>(pub &'s dyn SeriesSource);

/// The series of one member.
struct PeerSeries(Vec<SeriesSamples>);

impl MemorySeries for PeerSeries {
    fn select(&self, _: &[Matcher], _: TimeRange) -> Result<SeriesIter<'_>, SourceError> {
        Ok(Box::new(self.0.iter().cloned().map(Ok)))
    }
}

/// Runs a pushdown task over these series and returns its messages.
pub fn run_peer_task(series: Vec<SeriesSamples>, task: &[u8]) -> Result<Vec<Vec<u8>>, EvalError> {
    let mut messages = Vec::new();
    evaluate_task(
        &PeerSeries(series),
        task,
        &PromqlOptions { memory: model::QueryMemory::with_limit(model::ByteSize(1 << 24)), ..PromqlOptions::default() },
        &mut |message| {
            messages.push(message);
            Ok(())
        },
    )?;
    Ok(messages)
}

impl SeriesSource for PushdownSource<'_> {
    fn select_runs(&self, selection: &SampleSelection<'_>, ways: usize) -> Result<Vec<SeriesIter<'_>>, SourceError> {
        self.0.select_runs(selection, ways)
    }

    fn push_down(&self, selection: &SampleSelection<'_>, task: &[u8]) -> Result<Option<PushdownPlan<'_>>, SourceError> {
        let mut parts = [Vec::new(), Vec::new(), Vec::new()];
        for (at, series) in select_series(self.0, selection.matchers, selection.range)?.enumerate() {
            parts[at % 3].push(series?);
        }
        let [first, second, own] = parts;
        let run = |series| match run_peer_task(series, task) {
            Ok(messages) => Ok(PartialResult { messages, ..PartialResult::default() }),
            Err(error) => Err(SourceError::new(error.reason(), error.to_string())),
        };
        let own: SeriesIter<'_> = Box::new(own.into_iter().map(Ok));
        let local: LocalRows<'_, _> = Box::new(|_| Ok(vec![own]));
        let results = vec![run(second)?];
        let remote: RemoteTasks<'_> = Box::new(|_| Ok(results));
        Ok(Some(PushdownPlan { local: Some(local), finished: vec![run(first)?], remote: Some(remote) }))
    }

    fn divide_by_label(&self, _: &LabelTask<'_>) -> Result<Option<Vec<Vec<u8>>>, SourceError> {
        Ok(None)
    }

    fn pushdown_start(&self, _: &[Matcher], _: TimeRange) -> Option<i64> {
        None
    }

    fn slice_end(&self, _: &[Matcher], _: TimeRange) -> Result<Option<i64>, SourceError> {
        Ok(None)
    }
}
