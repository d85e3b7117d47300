// The metrics in which servers and proxies report requests. Home reads them in the crate requests, whose tests
// compare the two patterns below with its own rules.

/** The statuses of failed requests. Any client can cause 501 and 505. */
export const FAILED_STATUSES = "5(?:0[^15]|[^0].)";
const CHECK_ROUTES = String.raw`(?:GET |HEAD )?\^?/?(?:health|healthz|healthcheck|health\\?-check|health_check|_health|api/health|health/live|health/ready|\\?-/healthy|ready|readyz|\\?-/ready|livez|ping|up|metrics|actuator/health|actuator/health/liveness|actuator/health/readiness|actuator/prometheus|ht|api/healthz|api/v1/health|api/v1/healthz|health/liveness|health/readiness|startupz|q/health|q/health/live|q/health/ready|q/health/started|q/metrics)(?:/\??)?(?:\$|\\Z)?(?:\?.*)?|.*/actuator/(?:health(?:/.*)?|prometheus)|.*\?(?:.*&)?ouro_probe=.*`;

interface RequestMetric {
  /** Of the durations. */
  histogram: string;
  /** The histogram's labels for the status and the route, if it has them. */
  labels?: { status: string; route: string };
  /** A separate counter of requests by status. */
  counter?: string;
  /** A request with this label has failed, unless it has the status of a client's mistake. */
  errorLabel?: string;
}

export interface RequestReporter {
  /** The label that names the application. */
  label: string;
  /** Turns a regular expression for the application into one for the value of `label`. */
  pattern: (application: string) => string;
  metrics: RequestMetric[];
}

/** The first metric that an application has counts. */
export const REQUEST_REPORTERS: RequestReporter[] = [
  {
    label: "job",
    // OpenTelemetry writes `service.namespace/service.name`.
    pattern: (application) => `(.+/)?${application}`,
    // OpenTelemetry's stable and old conventions, Prometheus' client libraries, django-prometheus and Spring.
    metrics: [
      {
        histogram: "http_server_request_duration_seconds",
        labels: { status: "http_response_status_code", route: "http_route" },
        errorLabel: "error_type",
      },
      {
        histogram: "http_server_duration_milliseconds",
        labels: { status: "http_status_code", route: "http_target" },
        errorLabel: "error_type",
      },
      {
        histogram: "http_request_duration_seconds",
        labels: { status: "code", route: "handler" },
        counter: "http_requests_total",
      },
      {
        histogram: "django_http_requests_latency_including_middlewares_seconds",
        counter: "django_http_responses_total_by_status_total",
      },
      { histogram: "http_server_requests_seconds", labels: { status: "status", route: "uri" } },
    ],
  },
  {
    label: "service",
    // Traefik writes `name@provider`.
    pattern: (application) => `${application}(@.+)?`,
    metrics: [
      {
        histogram: "traefik_service_request_duration_seconds",
        labels: { status: "code", route: "service" },
        counter: "traefik_service_requests_total",
      },
    ],
  },
];

/** Adds to some matchers the one that leaves out health checks. A proxy's metrics have no routes. */
export const withoutChecks = (matchers: string, { label }: RequestReporter, { labels }: RequestMetric) =>
  labels && labels.route !== label ? `${matchers}, ${labels.route}!~\`${CHECK_ROUTES}\`` : matchers;

/** The matchers of each kind of failed request. No series is of two kinds. */
export const failureMatchers = (status: string, { errorLabel }: RequestMetric) => [
  `${status}=~"${FAILED_STATUSES}"`,
  ...(errorLabel ? [`${errorLabel}!~"|4..", ${status}!~"[45].."`] : []),
];

/** The series that can count requests by status, the preferred one first. */
export const countersOf = ({ histogram, labels, counter }: RequestMetric) =>
  [counter, labels && `${histogram}_count`].filter((name) => name !== undefined);

/** The PromQL that converts a quantile of the histogram to seconds. */
export const scaleToSeconds = (histogram: string) => (histogram.endsWith("_milliseconds") ? " / 1000" : "");
