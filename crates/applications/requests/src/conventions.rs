//! The metrics that have the requests of applications, and how their labels differ.

use crate::check_routes::CheckLabel;
use crate::job_names::{JobNames, NAMESPACE_LABEL};
use model::{Labels, quoted};

/// The source of all conventions of spans.
pub const SPAN_SOURCE: &str = "spans";

pub struct RequestConvention {
    name: &'static str,
    /// A metric with the same requests in less detail. Both are one source, which has that name.
    refines: Option<&'static str>,
    /// The unit of a histogram or summary of durations. A plain counter has none.
    pub seconds_per_unit: Option<f64>,
    pub reporter: RequestReporter,
    pub application_label: &'static str,
    /// The name of an application is unique only with the first of these labels that a series has.
    namespace_labels: &'static [&'static str],
    /// Of these lists, the first label that a series has counts.
    status_labels: &'static [&'static str],
    pub route_labels: &'static [&'static str],
    /// A request with this label has not completed successfully.
    error_label: Option<&'static str>,
    /// What the route labels have.
    route_form: CheckLabel,
    /// Other labels that tell health checks from visitors.
    check_labels: &'static [(&'static str, CheckLabel)],
    /// The counter of the bytes of responses.
    pub size_metric: Option<&'static str>,
    /// Matchers that all selectors have, each with a comma.
    filter: &'static str,
}

#[derive(Clone, Copy, PartialEq)]
pub enum RequestReporter {
    Application,
    /// Each site behind it is an application.
    Proxy,
    /// Server and consumer spans. They have no HTTP status, but say whether they failed.
    Spans,
}

const SERVER: RequestConvention = RequestConvention {
    name: "",
    refines: None,
    seconds_per_unit: Some(1.0),
    reporter: RequestReporter::Application,
    application_label: "job",
    namespace_labels: &[NAMESPACE_LABEL],
    status_labels: &["http_response_status_code", "http_status_code", "code", "status_code", "status"],
    route_labels: &["http_route", "http_target", "handler", "route", "path", "uri"],
    error_label: None,
    route_form: CheckLabel::Route,
    check_labels: &[],
    size_metric: None,
    filter: "",
};
const OPEN_TELEMETRY: RequestConvention = RequestConvention {
    error_label: Some("error_type"),
    check_labels: &[
        ("user_agent_synthetic_type", CheckLabel::SyntheticType),
        ("user_agent_original", CheckLabel::UserAgent),
    ],
    ..SERVER
};
/// As in Spring Boot. Its label `exception` tells nothing, because a handler may have answered with any status.
const MICROMETER: RequestConvention = RequestConvention {
    status_labels: &["http_response_status_code", "http_status_code", "code", "status_code", "status", "outcome"],
    ..SERVER
};
const DJANGO: RequestConvention = RequestConvention {
    name: "django_http_responses_total_by_status_total",
    size_metric: Some("django_http_responses_body_total_bytes_sum"),
    seconds_per_unit: None,
    route_labels: &[],
    ..SERVER
};
/// The namespace of its target is that of the proxy, and not of a site.
const PROXY: RequestConvention =
    RequestConvention { reporter: RequestReporter::Proxy, namespace_labels: &[], route_labels: &[], ..SERVER };
const TRAEFIK: RequestConvention = RequestConvention {
    name: "traefik_service_request_duration_seconds",
    size_metric: Some("traefik_service_responses_bytes_total"),
    ..PROXY
};

/// In the order in which they are preferred, apart from spans, which come last.
pub const REQUEST_CONVENTIONS: [RequestConvention; 17] = [
    RequestConvention {
        name: "http_server_request_duration_seconds",
        size_metric: Some("http_server_response_body_size_bytes_sum"),
        ..OPEN_TELEMETRY
    },
    // The conventions up to 1.20, and then 1.21.
    RequestConvention {
        name: "http_server_duration_milliseconds",
        size_metric: Some("http_server_response_size_bytes_sum"),
        seconds_per_unit: Some(1e-3),
        ..OPEN_TELEMETRY
    },
    RequestConvention {
        name: "http_server_duration_seconds",
        size_metric: Some("http_server_response_size_bytes_sum"),
        ..OPEN_TELEMETRY
    },
    RequestConvention {
        name: "http_request_duration_seconds",
        size_metric: Some("http_response_size_bytes_sum"),
        ..SERVER
    },
    RequestConvention { name: "http_server_requests_seconds", ..MICROMETER },
    // Its registry for OTLP has another unit.
    RequestConvention { name: "http_server_requests_milliseconds", seconds_per_unit: Some(1e-3), ..MICROMETER },
    // The option `group_by` can also give `endpoint`, but the Prometheus operator has the name of a port there.
    RequestConvention {
        name: "flask_http_request_duration_seconds",
        check_labels: &[("url_rule", CheckLabel::Route)],
        ..SERVER
    },
    RequestConvention {
        name: "traces_spanmetrics_latency",
        reporter: RequestReporter::Spans,
        application_label: "service",
        namespace_labels: &["service_namespace"],
        status_labels: &["status_code"],
        route_labels: &["span_name"],
        route_form: CheckLabel::SpanName,
        // The counts of spans know their checks, and leave them out for this matcher.
        filter: r#"span_kind=~"SPAN_KIND_SERVER|SPAN_KIND_CONSUMER", __check__="", "#,
        ..SERVER
    },
    // Prometheus renames the label if the target has one of that name.
    RequestConvention { application_label: "exported_service", ..TRAEFIK },
    RequestConvention { application_label: "service", filter: r#"exported_service="", "#, ..TRAEFIK },
    RequestConvention {
        name: "nginx_ingress_controller_request_duration_seconds",
        size_metric: Some("nginx_ingress_controller_response_size_sum"),
        application_label: "ingress",
        namespace_labels: &["exported_namespace", NAMESPACE_LABEL],
        // The controller states the path of the rule.
        check_labels: &[("path", CheckLabel::Route)],
        // The default backend.
        filter: r#"ingress!="-", "#,
        ..PROXY
    },
    RequestConvention {
        name: "haproxy_backend_http_responses_total",
        size_metric: Some("haproxy_backend_bytes_out_total"),
        seconds_per_unit: None,
        application_label: "proxy",
        // The usual name of HAProxy's own pages.
        filter: r#"proxy!="stats", "#,
        ..PROXY
    },
    RequestConvention {
        name: "http_requests_total",
        size_metric: Some("http_response_size_bytes_sum"),
        seconds_per_unit: None,
        ..SERVER
    },
    RequestConvention { name: "http_server_requests_total", seconds_per_unit: None, ..SERVER },
    RequestConvention {
        name: "django_http_responses_total_by_status_view_method_total",
        refines: Some(DJANGO.name),
        route_labels: &["view"],
        route_form: CheckLabel::DjangoView,
        ..DJANGO
    },
    DJANGO,
    // Caddy can count a request for each of its handlers, but a site with a host has one `subroute`. Version 2.6 leaves
    // out the 502 of a backend that is down, so the statuses would show an outage as available.
    RequestConvention {
        name: "caddy_http_request_duration_seconds",
        size_metric: Some("caddy_http_response_size_bytes_sum"),
        status_labels: &[],
        route_labels: &[],
        filter: r#"handler="subroute", "#,
        ..SERVER
    },
];

const SPAN_ERROR: &str = "STATUS_CODE_ERROR";
/// Micrometer's outcome.
const SERVER_ERROR: &str = "SERVER_ERROR";

impl RequestConvention {
    /// Its name among the sources of figures.
    pub fn source(&self) -> &'static str {
        if self.is_of_spans() { SPAN_SOURCE } else { self.refines.unwrap_or(self.name) }
    }

    pub fn refines_another(&self) -> bool {
        self.refines.is_some()
    }

    pub fn is_of_traefik(&self) -> bool {
        self.name == TRAEFIK.name
    }

    pub fn is_of_spans(&self) -> bool {
        self.reporter == RequestReporter::Spans
    }

    /// `part` is `count`, `sum` or `bucket`. A plain counter is its own count.
    pub fn metric(&self, part: &str) -> String {
        if self.seconds_per_unit.is_some() { format!("{}_{part}", self.name) } else { self.name.to_owned() }
    }

    /// The name of its histograms if they are native.
    pub fn native_metric(&self) -> Option<&'static str> {
        if self.seconds_per_unit.is_some() && !self.is_of_spans() { Some(self.name) } else { None }
    }

    /// `matchers` can be empty.
    pub fn selector(&self, part: &str, matchers: &str) -> String {
        format!("{}{{{}{matchers}}}", self.metric(part), self.served_matchers())
    }

    /// Selects any metric of the convention with its health checks. The name is a matcher.
    pub fn selector_of_metric(&self, metric: &str) -> String {
        format!(r#"{{{}!="", {}__name__="{metric}"}}"#, self.application_label, self.filter)
    }

    /// Selects the series of any metric that have the requests of visitors.
    pub fn selector_of_visitors(&self) -> String {
        format!("{{{}}}", self.served_matchers().trim_end_matches([',', ' ']))
    }

    /// Selects a metric with the series of health checks, which also show that a process runs.
    pub fn selector_with_checks(&self, part: &str) -> String {
        format!(r#"{}{{{}!="", {}}}"#, self.metric(part), self.application_label, self.filter)
    }

    /// Selects the requests of visitors. Each matcher ends in a comma.
    fn served_matchers(&self) -> String {
        let mut matchers = format!(r#"{}!="", {}"#, self.application_label, self.filter);
        let routes = self.route_labels.iter().map(|label| (*label, self.route_form));
        for (label, form) in routes.chain(self.check_labels.iter().copied()) {
            matchers.push_str(&format!("{label}!~{}, ", form.quoted_pattern()));
        }
        matchers
    }

    /// Matchers that leave out failures, and the statuses whose first digit is one of `classes`.
    pub fn without_statuses(&self, classes: &str) -> String {
        let pattern = format!("[{classes}]..([.]0)?|{SPAN_ERROR}|{SERVER_ERROR}");
        let mut matchers = Vec::from_iter(self.status_labels.iter().map(|label| format!(r#"{label}!~"{pattern}""#)));
        if let Some(label) = self.error_label {
            matchers.push(format!(r#"{label}=~"|4..""#));
        }
        matchers.join(", ")
    }

    /// Returns 0 if it is unknown. A class such as `5xx` becomes 599, and an error without a status of its own 500.
    pub fn status(&self, labels: &Labels) -> u16 {
        if self.is_of_spans() {
            return if labels.value("status_code") == SPAN_ERROR { 500 } else { 200 };
        }
        let status = self.status_labels.iter().find_map(|name| parse_status(labels.get(name)?)).unwrap_or(0);
        match self.error_label.and_then(|name| labels.get(name)) {
            // An exception can come before any status, or break off a response that has begun well.
            Some(error) if status < 400 => error.parse().ok().filter(|code| (400..600).contains(code)).unwrap_or(500),
            _ => status,
        }
    }

    /// The labels that [`Self::application`], [`Self::status`] and [`Self::is_task`] read.
    pub fn request_labels(&self) -> String {
        let mut labels = [&[self.application_label], self.status_labels].concat();
        labels.extend(self.error_label);
        if self.is_of_spans() {
            labels.push("span_kind");
        }
        labels.join(", ")
    }

    pub fn is_task(&self, labels: &Labels) -> bool {
        self.is_of_spans() && labels.value("span_kind") == "SPAN_KIND_CONSUMER"
    }

    pub fn application<'l>(&self, labels: &'l Labels, jobs: &JobNames) -> &'l str {
        let name = labels.value(self.application_label);
        match self.reporter {
            RequestReporter::Application => jobs.application(name),
            RequestReporter::Proxy => without_provider(name),
            RequestReporter::Spans => name,
        }
    }

    /// Returns what tells the application from others of its name, or nothing. For Traefik, that is the provider.
    pub fn namespace<'l>(&self, labels: &'l Labels, jobs: &JobNames) -> &'l str {
        let name = labels.value(self.application_label);
        let in_name = match self.reporter {
            RequestReporter::Application => jobs.namespace(name),
            RequestReporter::Proxy => name[without_provider(name).len()..].strip_prefix('@'),
            RequestReporter::Spans => None,
        };
        in_name.or_else(|| self.namespace_labels.iter().find_map(|label| labels.get(label))).unwrap_or_default()
    }

    /// Wraps a query so that the label `job` of its result is the application.
    pub fn with_application_as_job(&self, query: &str, jobs: &JobNames) -> String {
        let pattern = match self.reporter {
            RequestReporter::Application => jobs.pattern(),
            RequestReporter::Proxy => "([^@]*).*".to_owned(),
            RequestReporter::Spans => "(.+)".to_owned(),
        };
        format!(r#"label_replace({query}, "job", "$1", "{}", {})"#, self.application_label, quoted(&pattern))
    }
}

fn parse_status(text: &str) -> Option<u16> {
    match text {
        SERVER_ERROR => Some(599),
        "CLIENT_ERROR" => Some(499),
        "SUCCESS" => Some(299),
        "REDIRECTION" => Some(399),
        _ => text.trim_end_matches(".0").replace(['x', 'X'], "9").parse().ok(),
    }
}

/// Traefik appends the provider to its names, as in `shop@docker`.
pub fn without_provider(name: &str) -> &str {
    match name.split_once('@') {
        Some((site, _)) if !site.is_empty() => site,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Matcher;
    use querier::parse_selector;

    type LabelPairs<'p> = &'p [(&'p str, &'p str)];

    const OTEL: &str = "http_server_request_duration_seconds";
    const OLD_OTEL: &str = "http_server_duration_milliseconds";
    const SPRING: &str = "http_server_requests_seconds";
    const SPANS: &str = "traces_spanmetrics_latency";
    const VIEWS: &str = "django_http_responses_total_by_status_view_method_total";
    const NGINX: &str = "nginx_ingress_controller_request_duration_seconds";

    fn find(name: &str) -> &'static RequestConvention {
        REQUEST_CONVENTIONS.iter().find(|convention| convention.name == name).expect(name)
    }

    fn selects(selector: &str, labels: &Labels) -> bool {
        Matcher::all_match(&parse_selector(selector).expect(selector), labels)
    }

    /// Each list has values that `;` separates.
    fn check_visitors(name: &str, label: &str, checks: &str, visitors: &str) {
        let convention = find(name);
        let matchers = parse_selector(&convention.selector_of_visitors()).expect("a selector");
        for (values, expected) in [(checks, false), (visitors, true)] {
            for value in values.split(';') {
                let pairs = [(convention.application_label, "web"), ("span_kind", "SPAN_KIND_SERVER"), (label, value)];
                assert_eq!(Matcher::all_match(&matchers, &Labels::from_pairs(pairs)), expected, "{name} {value}");
            }
        }
    }

    #[test]
    fn checks_are_known_in_the_syntax_of_each_framework() {
        let checks =
            r"/healthz;healthz;health/;^readyz$;^health/?$;^health\-check/\Z;api/health/;/shop/actuator/health";
        check_visitors(OTEL, "http_route", checks, ";/;cart/;healthy-food;pets/health/;/health/<int:id>");
        check_visitors(OTEL, "user_agent_synthetic_type", "test", "bot");
        check_visitors(OTEL, "user_agent_original", "ouro-agent/0.4.0;kube-probe/1.31", "curl/8.5.0");
        check_visitors(OLD_OTEL, "http_target", "/healthz?full=1;/?ouro_probe=1;/a?b&ouro_probe=1", "/?q=ouro_probe=1");

        let checks = "/actuator/health/**;/actuator/health/{*path};/actuator/prometheus";
        check_visitors(SPRING, "uri", checks, "/**;root;NOT_FOUND;/actuator/healthy");
        let checks = "GET healthz;GET /^readyz$;/healthz;http get /actuator/health/**;grpc.health.v1.Health/Check";
        check_visitors(SPANS, "span_name", checks, "GET;GET /;ping;POST /ping;run/ping");
        let checks = "prometheus-django-metrics;healthz;shop.views.health;health_check:health_check_home;a.HealthView";
        check_visitors(VIEWS, "view", checks, "<unnamed view>;cart;monitors:ping;healthy_food");
        check_visitors("flask_http_request_duration_seconds", "url_rule", "/healthz", "/");
        check_visitors(NGINX, "path", "/healthz", "/");
    }

    #[test]
    fn a_name_has_the_namespace_of_its_convention() {
        let jobs = JobNames { services_with_slash: Vec::new() };
        let cases: &[(&str, LabelPairs<'_>, &str)] = &[
            (OTEL, &[("job", "web")], ""),
            (OTEL, &[("job", "shop/web"), ("namespace", "apps")], "shop"),
            (SPRING, &[("job", "web"), ("namespace", "apps")], "apps"),
            (SPANS, &[("service", "web"), ("service_namespace", "shop")], "shop"),
            (TRAEFIK.name, &[("exported_service", "web@docker"), ("namespace", "edge")], "docker"),
            (NGINX, &[("ingress", "web"), ("namespace", "shop")], "shop"),
            (NGINX, &[("ingress", "web"), ("namespace", "edge"), ("exported_namespace", "shop")], "shop"),
            ("haproxy_backend_http_responses_total", &[("proxy", "web"), ("namespace", "edge")], ""),
        ];
        for &(name, pairs, expected) in cases {
            let labels = Labels::from_pairs(pairs.iter().copied());
            assert_eq!(find(name).application(&labels, &jobs), "web");
            assert_eq!(find(name).namespace(&labels, &jobs), expected, "{labels:?}");
        }
    }

    #[test]
    fn statuses_and_their_matchers_agree() {
        let status = "http_response_status_code";
        let cases: &[(&str, LabelPairs<'_>, u16)] = &[
            (OTEL, &[], 0),
            (OTEL, &[(status, "200")], 200),
            (OTEL, &[("error_type", "KeyError")], 500),
            (OTEL, &[("error_type", "_OTHER"), (status, "200")], 500),
            (OTEL, &[("error_type", "503"), (status, "503")], 503),
            (OTEL, &[("error_type", "404"), (status, "404")], 404),
            (OLD_OTEL, &[("http_status_code", "-1"), ("error_type", "KeyError")], 500),
            (SPRING, &[("status", "200"), ("outcome", "SUCCESS"), ("exception", "Handled")], 200),
            (SPRING, &[("status", "UNKNOWN"), ("outcome", "SERVER_ERROR")], 599),
            (SPRING, &[("status", "UNKNOWN"), ("outcome", "UNKNOWN")], 0),
            (SPANS, &[("status_code", SPAN_ERROR)], 500),
            (SPANS, &[("status_code", "STATUS_CODE_UNSET")], 200),
            ("haproxy_backend_http_responses_total", &[("code", "5xx")], 599),
            ("haproxy_backend_http_responses_total", &[("code", "other")], 0),
        ];
        for &(name, pairs, expected) in cases {
            let labels = Labels::from_pairs(pairs.iter().copied().chain([("job", "web")]));
            assert_eq!(find(name).status(&labels), expected, "{labels:?}");
            let others = format!(r#"{{job="web", {}}}"#, find(name).without_statuses("5"));
            assert_eq!(selects(&others, &labels), expected < 500, "{labels:?}");
        }
    }
}
