//! Puts the objects of all tenants into the order of a search, so that its cutoff spares those of each.

use crate::log_plan::scan_plan::{HeadLines, ObjectSet, UnitScope};
use crate::log_rows::pending_object::PendingObject;
use eval::source::LogDirection;
use model::TimeRange;

/// A search reads its units one object at a time, and removes duplicates while it sorts the lines.
pub struct SearchPlan {
    pub head_lines: Vec<(UnitScope, HeadLines)>,
    pub objects: Vec<ScopedObject>,
}

#[derive(Clone)]
pub struct ScopedObject {
    pub scope: UnitScope,
    pub object: PendingObject,
}

impl ScopedObject {
    pub fn may_have_lines(&self, range: TimeRange) -> bool {
        !self.object.times.intersect(self.scope.range).intersect(range).is_empty()
    }
}

pub fn order_for_search(listed: Vec<(UnitScope, ObjectSet)>, direction: LogDirection) -> SearchPlan {
    let mut head_lines = Vec::new();
    let mut ranked = Vec::new();
    for (scope, mut set) in listed {
        if direction == LogDirection::Backward {
            set.objects.reverse();
        }
        let ranks = rank_objects(set.objects.iter().map(|object| object.times), direction);
        let objects = set.objects.into_iter().map(|object| ScopedObject { scope: scope.clone(), object });
        ranked.extend(ranks.into_iter().zip(objects));
        head_lines.extend(set.head_lines.map(|lines| (scope, lines)));
    }

    // The sort is stable, so the objects of a tenant keep their order.
    ranked.sort_by_key(|(rank, _)| *rank);
    SearchPlan { head_lines, objects: ranked.into_iter().map(|(_, object)| object).collect() }
}

/// Returns ascending numbers. An object ranks by the most wanted line that it or a later one can have.
fn rank_objects(times: impl DoubleEndedIterator<Item = TimeRange>, direction: LogDirection) -> Vec<i64> {
    let mut best = i64::MAX;
    let mut ranks = Vec::new();
    for times in times.rev() {
        best = best.min(if direction == LogDirection::Backward { !times.max } else { times.min });
        ranks.push(best);
    }
    ranks.reverse();
    ranks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_with_a_wanted_line_pulls_those_before_it_forward() {
        let rank = |spans: &[(i64, i64)], direction| {
            rank_objects(spans.iter().map(|(min, max)| TimeRange::new(*min, *max)), direction)
        };
        assert_eq!(rank(&[(0, 9), (10, 19), (5, 29), (30, 39)], LogDirection::Forward), [0, 5, 5, 30]);
        assert_eq!(rank(&[(30, 39), (20, 29), (10, 35), (0, 9)], LogDirection::Backward), [!39, !35, !35, !9]);
    }
}
