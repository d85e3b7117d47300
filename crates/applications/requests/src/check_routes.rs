//! The health checks of `line_reading`, as the labels of metrics have them.
//!
//! A route is a template in the syntax of its framework. Django writes `healthz`, `health/` or `^readyz$`, and Spring
//! has one template for all groups of its health endpoint.

use model::quoted;
use std::sync::LazyLock;

/// What may end a route: a slash, which a regular expression can make optional, and an anchor. The older conventions of
/// OpenTelemetry have the query too.
const ROUTE_END: &str = r"(?:/\??)?(?:\$|\\Z)?(?:\?.*)?";
/// A route includes the root of its application.
const ACTUATOR_ROUTES: &str = ".*/actuator/(?:health(?:/.*)?|prometheus)";
const MARKED_TARGETS: &str = r".*\?(?:.*&)?ouro_probe=.*";
const GRPC_CHECKS: &str = r"/?grpc\.health\.v1\.Health/.*";
/// The view of django-prometheus itself, and those of the package django-health-check.
const PACKAGE_VIEWS: &str = "prometheus-django-metrics|health_check[.:].*";
/// These tell of a check in any namespace or module. `ping` and `metrics` may be what a site is about.
const QUALIFIED_VIEWS: &str =
    "(?:.*[.:])?(?i:healthz?|health[-_]?check|readyz|livez|readiness|liveness)(?:[-_]?[vV]iew)?";

/// What a label says about a request.
#[derive(Clone, Copy)]
pub enum CheckLabel {
    Route,
    SpanName,
    /// The name of a view of Django, or the path of its function if it has none.
    DjangoView,
    UserAgent,
    /// OpenTelemetry's `user_agent.synthetic.type`. A bot is a visitor, as it is in access lines.
    SyntheticType,
}

static PATHS: LazyLock<String> = LazyLock::new(|| {
    let paths = Vec::from_iter(line_reading::check_paths().iter().map(|path| regex::escape(&path[1..])));
    // A route that is a regular expression may escape its hyphens.
    format!("(?:{})", paths.join("|").replace(r"\-", r"\\?-"))
});

impl CheckLabel {
    /// Returns the quoted regular expression for the values that health checks, probes and scrapes have.
    pub fn quoted_pattern(self) -> String {
        quoted(&self.pattern())
    }

    fn pattern(self) -> String {
        let paths = &*PATHS;
        match self {
            CheckLabel::Route => format!(r"(?:GET |HEAD )?\^?/?{paths}{ROUTE_END}|{ACTUATOR_ROUTES}|{MARKED_TARGETS}"),
            // A name without a method or a slash can be that of a task. Micrometer writes `http get /healthz`.
            CheckLabel::SpanName => {
                format!(r"(?:(?i:(?:HTTP )?(?:GET|HEAD)) /?\^?/?|/){paths}{ROUTE_END}|{ACTUATOR_ROUTES}|{GRPC_CHECKS}")
            }
            CheckLabel::DjangoView => format!("{paths}|{PACKAGE_VIEWS}|{QUALIFIED_VIEWS}"),
            CheckLabel::UserAgent => {
                let agents = Vec::from_iter(line_reading::check_agents().iter().map(|agent| regex::escape(agent)));
                format!("(?:{}).*", agents.join("|"))
            }
            CheckLabel::SyntheticType => "test".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use line_reading::RequestOutcome;
    use model::{MatchOp, Matcher};

    /// Rule files and dashboards are plain PromQL and LogQL, so they have copies of these rules.
    const COPIES: [&str; 2] = [
        include_str!("../../../../deploy/alerts/application.yaml"),
        include_str!("../../../web/ui/src/metrics/requestMetrics.ts"),
    ];

    #[test]
    fn shipped_alerts_and_dashboards_know_the_same_checks() {
        let pattern = CheckLabel::Route.pattern();
        assert!(COPIES.iter().all(|text| text.contains(&format!("`{pattern}`"))), "write `{pattern}`");
    }

    #[test]
    fn shipped_alerts_and_dashboards_know_the_same_failures() {
        let pattern = "5(?:0[^15]|[^0].)";
        assert!(COPIES.iter().all(|text| text.contains(pattern) && !text.contains(r#"=~"5."#)));

        let matcher = Matcher::new("status", MatchOp::Regex, pattern).expect("a pattern");
        for status in 100..600 {
            assert_eq!(
                matcher.matches(&status.to_string()),
                RequestOutcome::of_status(status) == RequestOutcome::Failed
            );
        }
    }
}
