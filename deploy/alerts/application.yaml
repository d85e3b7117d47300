# Alerts for any application, from its logs and its HTTP metrics or spans. Each needs a minimum of traffic, so that a
# small site stays quiet. Errors and requests are those of `| classify`, as on Ouro's home page. That stage reads every
# line, so only recording rules use it, on the lines since their last evaluation. Alerts use the recorded series.
#
# Turn them on with `limits.rules.shipped: [application]`. Test them with `ouro rules test application.test.yaml`.
groups:
  - name: application-errors
    interval: 2m
    rules:
      # `status` is a class such as 5xx, except for 400, and for 501 and 505, which any client can cause.
      - record: application:classified_lines:count2m
        type: logs
        expr: |
          sum by (service_name, line_level, line_kind, status) (label_replace(label_replace(
            sum by (service_name, line_level, line_kind, request_status) (
              count_over_time({service_name=~".+"} | classify [2m])),
            "status", "${1}xx", "request_status", "(.).."), "status", "$1", "request_status", "(400|501|505)"))

      # The range of one minute selects only what this evaluation has recorded.
      - alert: ApplicationRequestsFailing
        expr: |
          (sum by (service_name) (last_over_time(application:classified_lines:count2m{status="5xx"}[1m])) >= 5)
            / sum by (service_name) (last_over_time(application:classified_lines:count2m{line_kind="request"}[1m])) > 0.05
        for: 4m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests in the log of {{ $labels.service_name }} fail'
          description: >-
            Click the application on Ouro's home page to see what changed. If the failures began with a release, roll
            it back. A status from 502 to 504 usually means that a proxy gets no answer: check that the application runs.
          lines: >-
            {{ lines 5 (printf `count_over_time({service_name=%q} | classify | request_status=~"5(?:0[^15]|[^0].)" [2m])`
            $labels.service_name) }}

      # `for` is longer than the range, so a scanner's burst does not fire even if nobody else visits the site.
      - alert: ApplicationRequestsRefused
        expr: |
          (sum by (service_name) (sum_over_time(application:classified_lines:count2m{status="400"}[5m])) >= 3)
            / sum by (service_name) (sum_over_time(application:classified_lines:count2m{line_kind="request"}[5m])) > 0.9
        for: 10m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.service_name }} refuses {{ $value | humanizePercentage }} of its requests with status 400'
          description: >-
            Check the host names that the application accepts, such as Django's ALLOWED_HOSTS, and the Host header that
            its proxy sends.
          lines: >-
            {{ lines 2 (printf `count_over_time({service_name=%q} | classify | request_status="400" [5m])`
            $labels.service_name) }}

      # The frames of stack traces have the kind `other`. They would outnumber the errors that they belong to.
      - alert: ApplicationLoggingErrors
        expr: |
          (sum by (service_name) (last_over_time(application:classified_lines:count2m{line_level="error"}[1m])) >= 10)
            / sum by (service_name) (last_over_time(application:classified_lines:count2m{line_kind!="other"}[1m])) > 0.05
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the lines of {{ $labels.service_name }} are errors'
          description: >-
            Click the application on Ouro's home page to see which errors rose, and when. If they are harmless, log
            them at a lower level, so that they do not hide others.
          lines: >-
            {{ lines 5 (printf `count_over_time({service_name=%q} | classify | line_level="error" [2m])`
            $labels.service_name) }}

  - name: application-history
    interval: 5m
    # Lines that arrive later than this are not counted.
    query_offset: 1m
    rules:
      - record: application:lines:count5m
        type: logs
        expr: sum by (service_name) (count_over_time({service_name=~".+"} [5m]))

      # An exception is known by the end of its name, or by its module. `topk` bounds the number of series, whatever the
      # lines contain.
      - record: application:exceptions:count5m
        type: logs
        expr: |
          topk(50, sum by (service_name, exception_name) (count_over_time({service_name=~".+"}
            | classify | line_level="error" | line_format "{{ .line_pattern }}"
            | regexp `\b(?P<by_name>(?:[A-Z]\w{0,60})?(?:Error|Exception|DoesNotExist|NotFound)|panic)(?::|$)`
            | regexp `^(?:\w+\.)+(?P<by_module>[A-Z]\w{0,60})(?::|$)`
            | label_format exception_name="{{ or .by_module .by_name }}" | exception_name!="" [5m])))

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
            {{ lines 5 (printf `count_over_time({service_name=%q} | classify | line_pattern=~".*%s(:.*)?" [35m])`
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

      # Lines have the label `service_name`, and requests in metrics `job`.
      - record: application:activity:timestamp
        expr: |
          timestamp(application:lines:count5m)
            or timestamp(sum by (job) (application:http_requests:rate5m) > 0)
            or label_replace(timestamp(sum by (job) (application:tasks:rate5m) > 0), "work", "tasks", "", "")

      # The time since the activity before this one: five minutes for a busy application, an hour for an hourly job.
      - record: application:pause:seconds
        expr: application:activity:timestamp - last_over_time(application:activity:timestamp[8d] offset 1m)

      # Quiet for three times the longest pause of eight days, which include a weekend. It leaves out what the two other
      # alerts for missing data report.
      - alert: ApplicationSilent
        expr: |
          time() - last_over_time(application:activity:timestamp[8d])
            > 3 * max_over_time(application:pause:seconds[8d])
            < 3 * max_over_time(application:pause:seconds[8d]) + 4 * 3600
            and count_over_time(application:pause:seconds[8d]) >= 6
            and sum_over_time(application:pause:seconds[8d]) >= 2 * 3600
            unless on (service_name, job)
              present_over_time(ALERTS{alertname=~"ApplicationLogsMissing|ApplicationMetricsMissing"}[30m])
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ with $labels.job }}{{ . }} has {{ if $labels.work }}run no tasks{{ else }}served no
            requests{{ end }}{{ else }}{{ $labels.service_name }} has sent no logs{{ end }}
            for {{ $value | humanizeDuration }}
          description: >-
            That is more than three times its longest pause of the last week. Check that the application and its agent
            run. This alert ends after four hours even if nothing arrives, so a removed application needs no action.

      # Three of four requests take longer than this, so a long tail does not move it. Only the 20 busiest routes of an
      # application are recorded.
      - record: application:route_duration_seconds:p25_5m
        type: logs
        expr: |
          quantile_over_time(0.25, {service_name=~".+"} | classify | request_status=~"2.." | request_seconds!=""
              | unwrap request_seconds [5m]) by (service_name, request_route)
            and topk by (service_name) (20, sum by (service_name, request_route) (count_over_time(
              {service_name=~".+"} | classify | request_status=~"2.." | request_seconds!="" [5m])) >= 5)

      # The same from histograms. Sources are as in the next group.
      - record: application:route_duration_seconds:p25_5m
        expr: |
          (
            histogram_quantile(0.25, sum by (job, request_route, le) (label_join(
              rate(http_server_request_duration_seconds_bucket[5m]),
              "request_route", "", "http_route", "http_target", "route", "handler", "view")))
            or on (job) histogram_quantile(0.25, sum by (job, request_route, le) (label_join(
              rate(http_server_duration_milliseconds_bucket[5m]),
              "request_route", "", "http_route", "http_target", "route", "handler", "view"))) / 1000
            or on (job) histogram_quantile(0.25, sum by (job, request_route, le) (label_join(
              rate(http_request_duration_seconds_bucket[5m])
                or on (job) rate(django_http_requests_latency_seconds_by_view_method_bucket[5m])
                or on (job) label_join(rate(traefik_service_request_duration_seconds_bucket[5m]), "job", "", "service"),
              "request_route", "", "http_route", "http_target", "route", "handler", "view")))
            or on (job) histogram_quantile(0.25, sum by (job, request_route, le) (label_join(label_join(
              rate(traces_spanmetrics_latency_bucket{span_kind="SPAN_KIND_SERVER"}[5m]),
              "job", "", "service"), "request_route", "", "span_name"))) and on (job) application:span_requests:rate5m
          )
          and topk by (job) (20, sum by (job, request_route) (label_join(
            increase(http_server_request_duration_seconds_count[5m])
              or on (job) increase(http_server_duration_milliseconds_count[5m])
              or on (job) increase(http_request_duration_seconds_count[5m])
              or on (job) increase(django_http_requests_latency_seconds_by_view_method_count[5m])
              or on (job) label_join(increase(traefik_service_request_duration_seconds_count[5m]), "job", "", "service")
              or on (job) label_join(label_join(increase(traces_spanmetrics_calls_total{span_kind="SPAN_KIND_SERVER"}[5m]),
                "job", "", "service"), "route", "", "span_name"),
            "request_route", "", "http_route", "http_target", "route", "handler", "view")) >= 5)

      # The same for consumer spans.
      - record: application:route_duration_seconds:p25_5m
        labels: {work: tasks}
        expr: |
          sum by (job, request_route) (label_join(label_join(
            histogram_quantile(0.25, sum by (service, span_name, le) (
                rate(traces_spanmetrics_latency_bucket{span_kind="SPAN_KIND_CONSUMER"}[5m])))
              and topk by (service) (20, sum by (service, span_name) (
                increase(traces_spanmetrics_calls_total{span_kind="SPAN_KIND_CONSUMER"}[5m])) >= 5),
            "job", "", "service"), "request_route", "", "span_name"))

      # Compared with the route's own slow times, so that a nightly backup or the busiest hour counts as usual.
      - alert: ApplicationRouteSlow
        expr: |
          application:route_duration_seconds:p25_5m
            > 3 * quantile_over_time(0.95, application:route_duration_seconds:p25_5m[7d] offset 1h) + 0.2
            and count_over_time(application:route_duration_seconds:p25_5m[7d] offset 1h) >= 6
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ or $labels.service_name $labels.job }} has slowed down{{ with $labels.request_route }} on {{ . }}{{ end }}:
            most {{ or $labels.work "requests" }} take more than {{ $value | humanizeDuration }}
          description: >-
            That is more than three times as long as in its slow times of the last week. If it began with a release,
            look at the route's queries and calls. This alert ends after some hours even if the route stays slow.

  # The first source that a job has counts: OpenTelemetry's stable and older conventions, the usual names of Prometheus
  # clients, django-prometheus, and server spans. Each service behind Traefik counts as a job.
  - name: application-http
    interval: 1m
    rules:
      # A span has no HTTP status, but says whether it failed. OpenTelemetry's metrics have the job `namespace/service`.
      - record: application:span_requests:rate5m
        expr: |
          sum by (job, status) (label_join(label_replace(
            sum by (service, status_code) (rate(traces_spanmetrics_calls_total{span_kind="SPAN_KIND_SERVER", __check__=""}[5m]))
              unless on (service) label_replace(
                group by (job) (http_server_request_duration_seconds_count or http_server_duration_milliseconds_count),
                "service", "$1", "job", "(?:.*/)?(.+)"),
            "status", "5xx", "status_code", "STATUS_CODE_ERROR"), "job", "", "service"))

      # A request with OpenTelemetry's `error.type` has failed. Traefik's services count retries, and its routers do not.
      # The routes of health checks get the label `check`, and `and on (check)` leaves them out.
      - record: application:http_requests:rate5m
        expr: |
          sum by (job, status) (label_replace(label_join(label_replace(label_join(label_join(
            rate(http_server_request_duration_seconds_count[5m])
              or on (job) rate(http_server_duration_milliseconds_count[5m])
              or on (job) rate(http_requests_total[5m])
              or on (job) rate(http_request_duration_seconds_count[5m])
              or on (job) rate(django_http_responses_total_by_status_total[5m])
              or on (job) label_join(sum by (service, code) (
                rate(traefik_router_requests_total{service!~".+@internal"}[5m])), "job", "", "service")
              or on (job) label_join(sum by (service, code) (rate(traefik_service_requests_total[5m])), "job", "", "service")
              or on (job) application:span_requests:rate5m,
            "status", "", "http_response_status_code", "http_status_code", "status_code", "code", "status"),
            "outcome", ":", "status", "error_type"), "status", "5xx", "outcome", "(?:[123]..)?:.+"),
            "route", "", "http_route", "http_target", "handler", "route", "path", "uri"), "check", "yes", "route",
            `(?:GET |HEAD )?\^?/?(?:health|healthz|healthcheck|health\\?-check|health_check|_health|api/health|health/live|health/ready|\\?-/healthy|ready|readyz|\\?-/ready|livez|ping|up|metrics|actuator/health|actuator/health/liveness|actuator/health/readiness|actuator/prometheus|ht|api/healthz|api/v1/health|api/v1/healthz|health/liveness|health/readiness|startupz|q/health|q/health/live|q/health/ready|q/health/started|q/metrics)(?:/\??)?(?:\$|\\Z)?(?:\?.*)?|.*/actuator/(?:health(?:/.*)?|prometheus)|.*\?(?:.*&)?ouro_probe=.*`)
            and on (check) vector(0))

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
            or histogram_quantile(0.95, sum by (job, le) (label_join(
              rate(traces_spanmetrics_latency_bucket{span_kind="SPAN_KIND_SERVER"}[5m]), "job", "", "service")))
              and on (job) application:span_requests:rate5m

      - alert: ApplicationErrorRateHigh
        expr: |
          (sum by (job) (application:http_requests:rate5m{status=~"5(?:0[^15]|[^0].)"}) >= 10 / 300)
            / sum by (job) (application:http_requests:rate5m) > 0.05
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail'
          description: >-
            Read the newest errors on the dashboard "Application". If they began with a release, roll it back.
            Otherwise check the database and the services that the application calls.

      # Tasks are consumer spans. They are apart from requests, which would hide their failures and are usually quicker.
      - record: application:tasks:rate5m
        expr: |
          sum by (job, status_code) (label_join(
            rate(traces_spanmetrics_calls_total{span_kind="SPAN_KIND_CONSUMER"}[5m]), "job", "", "service"))

      - alert: ApplicationTasksFailing
        expr: |
          (sum by (job) (application:tasks:rate5m{status_code="STATUS_CODE_ERROR"}) >= 3 / 300)
            / sum by (job) (application:tasks:rate5m) > 0.05
        for: 5m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the tasks of {{ $labels.job }} fail'
          description: >-
            Open its failed traces on the page Traces to see which task fails, and where. If the failures began with a
            release, roll it back.

      - alert: ApplicationRefusalRateHigh
        expr: |
          (sum by (job) (application:http_requests:rate5m{status="400"}) >= 3 / 300)
            / sum by (job) (application:http_requests:rate5m) > 0.9
        for: 10m
        keep_firing_for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.job }} refuses {{ $value | humanizePercentage }} of its requests with status 400'
          description: >-
            Check the host names that the application accepts, such as Django's ALLOWED_HOSTS, and the Host header that
            its proxy sends.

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
