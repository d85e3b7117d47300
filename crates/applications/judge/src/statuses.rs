//! The statuses of one tenant's applications: judged now, or as a ruler has stored them.

use super::reader::{InsightReader, MarkedErrors};
use crate::api::request_metrics::{MeasuredApplications, MetricReader};
use crate::error::QueryError;
use crate::execution::QueryOptions;
use crate::execution::query_context::{QueryContext, QueryWork};
use crate::querier::Querier;
use insights::{ApplicationStatus, ErrorMark, STATUS_SELECTOR, SecondsInterval};
use model::health_series::MAX_FREE_SERIES;
use std::sync::Arc;
use tenancy::{ReadAccess, TenantAccess};

/// The cause is an error of this time, which is also the range that Home opens with.
const CAUSE_SECONDS: i64 = 3600;

impl Querier {
    /// Judges the applications as Home does at the Unix second `now`.
    ///
    /// # Errors
    /// Some rows cannot be read now. Their applications would look silent or well.
    pub async fn judge_applications(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        marks: Vec<ErrorMark>,
        now: i64,
    ) -> Result<Vec<ApplicationStatus>, QueryError> {
        let marked = MarkedErrors { marks: [(admitted.tenant().clone(), marks)].into(), warning: None };
        let interval = SecondsInterval { start: now + 1 - CAUSE_SECONDS, end: now + 1 };
        let work = move |context: &QueryContext| {
            let reader = InsightReader { context, interval, marked: &marked, settings_url: "", needs_metrics: true };
            Ok(ApplicationStatus::list(reader.build_overview(&[], MeasuredApplications::new())?))
        };
        self.run_status_query(admitted, Arc::new(work)).await
    }

    /// Returns none if the tenant was not judged in the five minutes before the Unix second `now`.
    pub async fn read_stored_statuses(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        now: i64,
    ) -> Result<Vec<ApplicationStatus>, QueryError> {
        let work = move |context: &QueryContext| {
            let samples = MetricReader { context, now }.read_instant(STATUS_SELECTOR)?;
            let series = samples.into_iter().filter(|(_, value)| *value == 1.0).map(|(labels, _)| labels);
            Ok(ApplicationStatus::from_series(&Vec::from_iter(series.take(MAX_FREE_SERIES as usize))))
        };
        self.run_status_query(admitted, Arc::new(work)).await
    }

    async fn run_status_query(
        &self,
        admitted: &TenantAccess<ReadAccess>,
        work: QueryWork<Vec<ApplicationStatus>>,
    ) -> Result<Vec<ApplicationStatus>, QueryError> {
        // Rows that are lost for good are no reason to stop judging for ten days.
        // A backlog can outlast a round, so a later round judges its rows.
        let options = QueryOptions { needs_heads: true, skips_backlog: true, ..QueryOptions::default() };
        let (statuses, _) = self.executor().run_query(vec![admitted.clone()], options, work).await?;
        Ok(statuses)
    }
}
