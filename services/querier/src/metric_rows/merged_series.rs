//! Merges the series of several objects and of heads, so that each is returned once. Series are compared by hashes of
//! their labels (identities), so labels are decoded only for series that are returned.

use crate::error::QueryError;
use crate::metric_rows::head_series::HeadSeries;
use crate::metric_rows::identity_index::IdentityIndex;
use crate::metric_rows::object_series::ObjectSeries;
use eval::source::SourceError;
use metrics::{IdentifiedSeries, SeriesJoiner, compare_labels};
use model::{Labels, SeriesSamples};

/// Returns the series of objects first and then those that only heads have, or all in the order of objects. Of two
/// samples with the same time, the one of the older source is kept. Objects are ordered from oldest to newest, followed
/// by heads.
#[derive(Default)]
pub struct MergedSeries {
    /// Opens the objects on first use, on the thread that reads them.
    open: Option<OpenObjects>,
    heads: Vec<IdentifiedSeries>,
    objects: Vec<ObjectCursor>,
    /// The index of the object that had the last series. It most likely has the next one too.
    leader: usize,
    /// Series of heads that no object had so far.
    head_series: HeadSeries,
    /// Whether only the newest sample of each series is needed, so that objects with older ones can be skipped.
    newest_only: bool,
    in_order: bool,
    /// The next series of the objects, while a series of the heads may come before it.
    next_from_objects: Option<SeriesSamples>,
    joiner: SeriesJoiner,
    failed: bool,
}

/// The series of one object, of which `next` have been taken.
struct ObjectCursor {
    identities: Vec<u128>,
    next: usize,
    /// Built when a series other than the next one is first looked up.
    index: Option<IdentityIndex>,
    series: ObjectSeries,
    /// All labels of the next series, if they have been decoded.
    next_labels: Option<Labels>,
}

/// Opens objects, and returns each with the identities of its series.
type OpenObjects = Box<dyn FnOnce() -> Result<Vec<(Vec<u128>, ObjectSeries)>, QueryError> + Send>;

impl MergedSeries {
    pub fn new(heads: Vec<IdentifiedSeries>, newest_only: bool, in_order: bool, open: OpenObjects) -> MergedSeries {
        MergedSeries { open: Some(open), heads, newest_only, in_order, ..MergedSeries::default() }
    }

    fn next_series(&mut self) -> Result<Option<SeriesSamples>, QueryError> {
        if let Some(open) = self.open.take() {
            let object =
                |(identities, series)| ObjectCursor { identities, next: 0, index: None, series, next_labels: None };
            self.objects.extend(open()?.into_iter().map(object));
            if self.in_order {
                self.heads.sort_by(|a, b| compare_labels(&a.series.labels(), &b.series.labels()));
            }
            self.head_series = HeadSeries::new(std::mem::take(&mut self.heads));
        }
        let next = match self.next_from_objects.take() {
            Some(held) => Some(held),
            None => self.next_object_series()?,
        };
        let comes_first =
            |recent: &SeriesSamples, next: &SeriesSamples| compare_labels(&recent.labels(), &next.labels()).is_lt();
        match next {
            Some(next) if self.in_order && self.head_series.peek().is_some_and(|recent| comes_first(recent, &next)) => {
                self.next_from_objects = Some(next);
                Ok(self.head_series.take_next())
            }
            Some(next) => Ok(Some(next)),
            None => Ok(self.head_series.take_next()),
        }
    }

    fn next_object_series(&mut self) -> Result<Option<SeriesSamples>, QueryError> {
        while let Some(identity) =
            if self.in_order { self.first_identity_in_order()? } else { self.next_shared_identity() }
        {
            let whole =
                if self.newest_only { self.merge_newest_sample(identity)? } else { self.merge_all_samples(identity)? };
            if whole.is_some() {
                return Ok(whole);
            }
        }
        Ok(None)
    }

    /// Merges all samples of a series that is next in some of the objects.
    fn merge_all_samples(&mut self, identity: u128) -> Result<Option<SeriesSamples>, QueryError> {
        let in_heads = self.head_series.take(identity);
        let mut labels = in_heads.as_ref().and_then(|series| series.labels.clone());
        for object in self.objects.iter_mut().filter(|object| object.identity() == Some(identity)) {
            let series = object.take_next()?;
            if labels.is_none() && (series.is_some() || in_heads.is_some()) {
                labels = Some(object.series.labels()?);
            }
            series.into_iter().for_each(|part| self.joiner.push(part));
        }
        in_heads.into_iter().for_each(|part| self.joiner.push(part));
        Ok(self.joiner.finish().map(|series| SeriesSamples { labels, ..series }))
    }

    /// Like `merge_all_samples`, but skips objects whose samples are known to be older than one that was found.
    fn merge_newest_sample(&mut self, identity: u128) -> Result<Option<SeriesSamples>, QueryError> {
        let mut newest = self.head_series.take(identity);
        let mut labels = newest.as_ref().and_then(|series| series.labels.clone());
        for object in self.objects.iter_mut().rev().filter(|object| object.identity() == Some(identity)) {
            let older = match &newest {
                Some(known) if object.skip_if_older(known.last_time())? => None,
                _ => object.take_next()?,
            };
            if labels.is_none() && (older.is_some() || newest.is_some()) {
                labels = Some(object.series.labels()?);
            }
            if let Some(mut older) = older {
                newest.take().into_iter().for_each(|newer| older.merge(newer));
                newest = Some(older);
            }
        }
        Ok(newest.map(|series| SeriesSamples { labels, ..series }))
    }

    /// Returns the next series in label order.
    fn first_identity_in_order(&mut self) -> Result<Option<u128>, QueryError> {
        let mut all = self.objects.iter().filter_map(ObjectCursor::identity);
        let first = all.next();
        if all.all(|identity| Some(identity) == first) {
            return Ok(first);
        }
        let mut best: Option<(Labels, Option<u128>)> = None;
        for object in &mut self.objects {
            let Some(labels) = object.ahead()? else { continue };
            if best.as_ref().is_none_or(|(known, _)| compare_labels(&labels, known).is_lt()) {
                best = Some((labels, object.identity()));
            }
        }
        Ok(best.and_then(|(_, identity)| identity))
    }

    /// Returns a series that is next in every object that still has it. There is always one, because all objects have
    /// their series in the same order.
    fn next_shared_identity(&mut self) -> Option<u128> {
        if self.objects.get(self.leader)?.identity().is_none() {
            self.leader = self.objects.iter().position(|object| object.identity().is_some())?;
        }
        let mut first = self.objects[self.leader].identity()?;
        for _ in 0..self.objects.len() {
            // An object that has other series before this one comes first.
            let goes_first = |object: &mut ObjectCursor| object.identity() != Some(first) && object.has_later(first);
            let Some(leader) = self.objects.iter_mut().position(goes_first) else { break };
            self.leader = leader;
            first = self.objects[leader].identity()?;
        }
        Some(first)
    }
}

impl ObjectCursor {
    fn identity(&self) -> Option<u128> {
        self.identities.get(self.next).copied()
    }

    /// Whether this object returns the series later.
    fn has_later(&mut self, identity: u128) -> bool {
        let index = self.index.get_or_insert_with(|| IdentityIndex::new(&self.identities));
        index.find(&self.identities, identity).is_some_and(|place| place >= self.next)
    }

    /// Returns the next series if it has samples.
    fn take_next(&mut self) -> Result<Option<SeriesSamples>, QueryError> {
        (self.next, self.next_labels) = (self.next + 1, None);
        Ok(self.series.next_samples()?.flatten())
    }

    fn ahead(&mut self) -> Result<Option<Labels>, QueryError> {
        if self.next_labels.is_none() {
            self.next_labels = self.series.peek_labels()?;
        }
        Ok(self.next_labels.clone())
    }

    /// Skips the next series if it has no samples since `time`. Returns whether it did.
    fn skip_if_older(&mut self, time: i64) -> Result<bool, QueryError> {
        let passes = self.series.skip_if_older(time)?;
        self.next += usize::from(passes);
        Ok(passes)
    }
}

impl Iterator for MergedSeries {
    type Item = Result<SeriesSamples, SourceError>;

    fn next(&mut self) -> Option<Result<SeriesSamples, SourceError>> {
        if self.failed {
            return None;
        }
        let next = MergedSeries::next_series(self);
        self.failed = next.is_err();
        next.map_err(SourceError::from).transpose()
    }
}
