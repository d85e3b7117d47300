//! The statuses of one tenant's applications: judged now, or as a ruler has stored them. Times are Unix seconds.

use crate::application_judge::ApplicationJudge;
use crate::error::JudgeError;
use crate::reader::{InsightReader, MarkedErrors};
use insights::{ApplicationStatus, ErrorMark, STATUS_SELECTOR, SecondsInterval};
use model::health_series::MAX_FREE_SERIES;
use querier::{QueryContext, QueryOptions};
use requests::{MeasuredApplications, MetricReader};
use tenancy::{ReadAccess, TenantAccess};

/// The cause is an error of this time, which is also the range that Home opens with.
const CAUSE_SECONDS: i64 = 3600;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum JudgedRows {
    All,
    /// Those that can be read without the bucket.
    Heads,
}

impl ApplicationJudge {
    /// Judges the applications as Home does, but without marks and dismissals.
    ///
    /// # Errors
    /// Some rows cannot be read now. Their applications would look silent or well.
    pub async fn judge_applications(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        now: i64,
    ) -> Result<Vec<ApplicationStatus>, JudgeError> {
        self.judge_rows(admitted, JudgedRows::All, Vec::new(), now).await
    }

    /// Returns none if the tenant was not judged in the five minutes before `now`.
    pub async fn read_stored_statuses(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        now: i64,
    ) -> Result<Vec<ApplicationStatus>, JudgeError> {
        let work = move |context: &QueryContext| {
            let samples = MetricReader { context, now }.read_instant(STATUS_SELECTOR)?;
            let series = samples.into_iter().filter(|(_, value)| *value == 1.0).map(|(labels, _)| labels);
            Ok(ApplicationStatus::from_series(&Vec::from_iter(series.take(MAX_FREE_SERIES as usize))))
        };
        Ok(self.querier.run_query(vec![admitted.clone()], status_options(JudgedRows::All), work).await?.0)
    }

    pub(crate) async fn judge_rows(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        rows: JudgedRows,
        marks: Vec<ErrorMark>,
        now: i64,
    ) -> Result<Vec<ApplicationStatus>, JudgeError> {
        let marked = MarkedErrors { marks: [(admitted.tenant().clone(), marks)].into(), warning: None };
        let interval = SecondsInterval { start: now + 1 - CAUSE_SECONDS, end: now + 1 };
        let work = move |context: &QueryContext| {
            let reader = InsightReader { context, interval, marked: &marked, settings_url: "", needs_metrics: true };
            Ok(ApplicationStatus::list(reader.build_overview(&[], MeasuredApplications::new())?))
        };
        Ok(self.querier.run_query(vec![admitted.clone()], status_options(rows), work).await?.0)
    }
}

fn status_options(rows: JudgedRows) -> QueryOptions {
    // Rows that are lost for good are no reason to stop judging for ten days.
    // A backlog can outlast a round, so a later round judges its rows.
    QueryOptions {
        needs_heads: true,
        skips_backlog: true,
        skips_objects: rows == JudgedRows::Heads,
        ..QueryOptions::default()
    }
}
