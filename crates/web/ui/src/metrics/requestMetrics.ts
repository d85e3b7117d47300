// The metrics in which servers and proxies report requests. Home reads them in the crate requests.

interface RequestMetric {
  /** Of the durations. */
  histogram: string;
  /** The histogram's labels for the status and the route, if it has them. */
  labels?: { status: string; route: string };
  /** A separate counter of requests by status. */
  counter?: string;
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
      },
      { histogram: "http_server_duration_milliseconds", labels: { status: "http_status_code", route: "http_target" } },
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

/** The series that can count requests by status, the preferred one first. */
export const countersOf = ({ histogram, labels, counter }: RequestMetric) =>
  [counter, labels && `${histogram}_count`].filter((name) => name !== undefined);

/** The PromQL that converts a quantile of the histogram to seconds. */
export const scaleToSeconds = (histogram: string) => (histogram.endsWith("_milliseconds") ? " / 1000" : "");
