# Alerts for any application, from its logs and its HTTP metrics. Each needs a minimum of traffic, so that a small site
# stays quiet. A log query reads only the lines since its last evaluation; longer history comes from recorded series.
#
# Turn them on with `limits.rules.shipped: [application]`. Test them with `ouro rules test application.test.yaml`.
groups:
  - name: application-errors
    type: logs
    interval: 2m
    rules:
      # The status of an access line in the common log format, in logfmt or in JSON.
      - alert: ApplicationRequestsFailing
        expr: |
          (sum by (service_name) (count_over_time({service_name=~".+"}
            |~ `(HTTP/[\d.]+"|[sS]tatus(_code)?"?[=:]) ?"?5\d\d\b` [2m])) >= 5)
          / sum by (service_name) (count_over_time({service_name=~".+"}
            |~ `(HTTP/[\d.]+"|[sS]tatus(_code)?"?[=:]) ?"?[1-5]\d\d\b` [2m])) > 0.05
        for: 4m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests in the log of {{ $labels.service_name }} fail'
          description: >-
            Click the application on Ouro's home page to see what changed. If the failures began with a release, roll
            it back. A status from 502 to 504 usually means that a proxy gets no answer: check that the application runs.
          lines: '{{ lines 5 }}'

      - alert: ApplicationLoggingErrors
        expr: |
          (sum by (service_name) (count_over_time({service_name=~".+"}
            | detected_level=~"error|critical|fatal" [2m])) >= 10)
          / sum by (service_name) (count_over_time({service_name=~".+"} [2m])) > 0.05
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the lines of {{ $labels.service_name }} are errors'
          description: >-
            Click the application on Ouro's home page to see which errors rose, and when. If they are harmless, log
            them at a lower level, so that they do not hide others.
          lines: '{{ lines 5 }}'

  - name: application-history
    interval: 5m
    # Lines that arrive later than this are not counted.
    query_offset: 1m
    rules:
      - record: application:lines:count5m
        type: logs
        expr: sum by (service_name) (count_over_time({service_name=~".+"} [5m]))

      # `topk` bounds the number of series, whatever the lines contain.
      - record: application:exceptions:count5m
        type: logs
        expr: |
          topk(50, sum by (service_name, exception_name) (count_over_time({service_name=~".+"}
            |~ `(Error|Exception|panic): `
            | regexp `\b(?P<exception_name>(?:[A-Z]\w{0,60})?(?:Error|Exception)|panic): ` | exception_name!="" [5m])))

      # In the first hour of an application, or of these rules, every exception would be new.
      - alert: ApplicationNewException
        expr: |
          sum_over_time(application:exceptions:count5m[30m]) >= 3
            unless present_over_time(application:exceptions:count5m[7d] offset 30m)
            and on (service_name) present_over_time(application:lines:count5m[1d] offset 1h)
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.service_name }} logs a new exception: {{ $labels.exception_name }}'
          description: >-
            Click the application on Ouro's home page for the stack trace and the release after which it began. This
            alert ends after 30 minutes even if the exception goes on, and returns only after a week without it.
          lines: >-
            {{ lines 5 (printf `count_over_time({service_name=%q} |= "%s: " [35m])`
            $labels.service_name $labels.exception_name) }}

      # Only for applications that log day and night: in 23 of 24 hours, and nearly always ten lines in five minutes.
      - alert: ApplicationLogsMissing
        expr: |
          count_over_time(application:lines:count5m[1d] offset 3h) >= 23 * 12
            and quantile_over_time(0.05, application:lines:count5m[1d] offset 3h) >= 10
            unless present_over_time(application:lines:count5m[15m])
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.service_name }} has sent no logs for 15 minutes or more'
          description: >-
            Check that the application and its log agent run. Ouro's home page says if pushes are refused, and why.
            This alert ends after four hours even if no logs arrive, so a removed application needs no action.

  # The first source that a job has counts: OpenTelemetry's stable and older conventions, the usual names of Prometheus
  # clients, and django-prometheus. Each service behind Traefik counts as a job.
  - name: application-http
    interval: 1m
    rules:
      - record: application:http_requests:rate5m
        expr: |
          sum by (job, status) (label_join(
            rate(http_server_request_duration_seconds_count[5m])
              or on (job) rate(http_server_duration_milliseconds_count[5m])
              or on (job) rate(http_requests_total[5m])
              or on (job) rate(http_request_duration_seconds_count[5m])
              or on (job) rate(django_http_responses_total_by_status_total[5m])
              or on (job) label_join(sum by (service, code) (rate(traefik_service_requests_total[5m])), "job", "", "service"),
            "status", "", "http_response_status_code", "http_status_code", "status_code", "code", "status"))

      - record: application:http_request_duration_seconds:p95_5m
        expr: |
          histogram_quantile(0.95, sum by (job, le) (rate(http_server_request_duration_seconds_bucket[5m])))
            or histogram_quantile(0.95, sum by (job, le) (rate(http_server_duration_milliseconds_bucket[5m]))) / 1000
            or histogram_quantile(0.95, sum by (job, le) (
              rate(http_request_duration_highr_seconds_bucket[5m])
                or on (job) rate(http_request_duration_seconds_bucket[5m])
                or on (job) rate(django_http_requests_latency_including_middlewares_seconds_bucket[5m])
                or on (job) label_join(
                  sum by (service, le) (rate(traefik_service_request_duration_seconds_bucket[5m])), "job", "", "service")))

      - alert: ApplicationErrorRateHigh
        expr: |
          (sum by (job) (application:http_requests:rate5m{status=~"5.+"}) >= 10 / 300)
            / sum by (job) (application:http_requests:rate5m) > 0.05
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail'
          description: >-
            Read the newest errors on the dashboard "Application". If they began with a release, roll it back.
            Otherwise check the database and the services that the application calls.

      - alert: ApplicationLatencyHigh
        expr: |
          (application:http_request_duration_seconds:p95_5m
            and sum by (job) (application:http_requests:rate5m) >= 100 / 300) > 2
        for: 15m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'One in 20 requests to {{ $labels.job }} takes more than {{ $value | humanizeDuration }}'
          description: >-
            If only a few routes are slow, look at their queries and their calls to other services. If all are, check
            the database, the CPU limit and the number of workers, and whether a crawler has raised the traffic.

      - alert: ApplicationMetricsMissing
        expr: max by (job) (up) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'No instance of {{ $labels.job }} can be scraped'
          description: >-
            Check that the application runs. If it does, the agent's list of targets has the error: often a changed
            port, path or network policy. Until then, alerts on the metrics of this job cannot fire.
