//! The figures of yesterday and today, which listings show.

use counts::figures::{ApplicationFigures, DAY_MS, FigureQuery, FigureStep, PeriodFigures};
use model::clock::unix_millis;
use serde::Serialize;

/// UTC days.
#[derive(Clone, Default, Serialize)]
pub(crate) struct RecentDays {
    pub yesterday: PeriodFigures,
    pub today: PeriodFigures,
}

impl RecentDays {
    pub fn query() -> FigureQuery {
        let midnight_ms = unix_millis() / DAY_MS * DAY_MS;
        FigureQuery::new(midnight_ms - DAY_MS, midnight_ms + DAY_MS, FigureStep::Day)
    }

    /// `figures` answer [`RecentDays::query`].
    pub fn new(figures: &ApplicationFigures) -> RecentDays {
        RecentDays { yesterday: figures.steps[0].clone(), today: figures.steps[1].clone() }
    }

    pub fn total(&self) -> PeriodFigures {
        let mut total = self.yesterday.clone();
        total.add(&self.today);
        total
    }
}
