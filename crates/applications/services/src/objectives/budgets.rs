//! Compares each objective with the figures of its days.

use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use counts::figures::{AvailabilityParts, DAY_MS, FigureQuery, FigureStep, TenantFigures};
use insights::{AvailabilityObjective, TenantObjectives};
use model::clock::unix_millis;
use serde::Serialize;
use tenancy::{ReadAccess, TenantAccess};

#[derive(Serialize)]
pub struct ErrorBudget {
    application: String,
    objective: AvailabilityObjective,
    availability: Option<f64>,
    coverage: f64,
    /// Unknown time earns no budget, since that would count it as available.
    allowed_seconds: f64,
    spent_seconds: f64,
    /// A share of the budget. Negative if the objective is missed.
    remaining: Option<f64>,
    is_incomplete: bool,
    /// Whether nothing of this name has a figure in these days.
    is_unknown_name: bool,
}

/// `objectives` are those of the admitted tenant.
pub async fn list_budgets(
    services: &ServiceDirectory,
    admitted: &TenantAccess<ReadAccess>,
    objectives: TenantObjectives,
) -> Result<Vec<ErrorBudget>, ServiceError> {
    let mut budgets = Vec::new();
    let Some(max_days) = objectives.values().map(|objective| objective.days).max() else { return Ok(budgets) };

    let end_ms = (unix_millis() / DAY_MS + 1) * DAY_MS;
    let mut query = FigureQuery::new(end_ms - i64::from(max_days) * DAY_MS, end_ms, FigureStep::Day);
    query.applications = Some(objectives.keys().cloned().collect());
    let figures = services.read_figures(admitted, &query).await?;

    for (application, objective) in objectives {
        budgets.push(compute_budget(application, objective, &figures));
    }
    Ok(budgets)
}

/// `figures` are by day, and end with today.
fn compute_budget(application: String, objective: AvailabilityObjective, figures: &TenantFigures) -> ErrorBudget {
    let mut parts = AvailabilityParts::default();
    let mut is_unknown_name = true;
    if let Some(own) = figures.applications.get(&application) {
        let total = &own.total;
        is_unknown_name =
            !own.is_service && total.availability.is_none() && total.lines + total.series_hours + total.requests == 0;
        for day in own.steps.iter().rev().take(objective.days.into()) {
            parts.add(&day.parts);
        }
    }

    let start_ms = figures.end_ms - i64::from(objective.days) * DAY_MS;
    let allowed_seconds = objective.allowed_share() * parts.known_seconds;
    ErrorBudget {
        application,
        objective,
        availability: parts.availability(),
        coverage: parts.coverage(),
        allowed_seconds,
        spent_seconds: parts.unavailable_seconds,
        remaining: if allowed_seconds > 0.0 { Some(1.0 - parts.unavailable_seconds / allowed_seconds) } else { None },
        is_incomplete: figures.incomplete.iter().any(|range| range.end_ms > start_ms),
        is_unknown_name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use counts::figures::{ApplicationFigures, PeriodFigures};

    #[test]
    fn only_the_known_time_of_its_days_earns_a_budget() {
        let mut shop = ApplicationFigures::default();
        for (known_seconds, unavailable_seconds) in [(1000.0, 35.0), (1000.0, 5.0), (0.0, 0.0)] {
            let parts = AvailabilityParts { elapsed_seconds: 86_400.0, known_seconds, unavailable_seconds };
            shop.steps.push(PeriodFigures { parts, ..PeriodFigures::default() });
        }
        let figures = TenantFigures { applications: [("shop".into(), shop)].into(), ..TenantFigures::default() };

        for (days, remaining) in [(1, None), (2, Some(0.5)), (3, Some(-1.0))] {
            let budget = compute_budget("shop".into(), AvailabilityObjective { percent: 99.0, days }, &figures);
            assert_eq!(budget.remaining, remaining, "{days}");
        }
    }
}
