# ouro rules test application.test.yaml
# A test evaluates all groups at one interval. It must be that of application-history, whose samples are counted.
rule_files: [application.yaml]
evaluation_interval: 5m
tests:
  - name: failing requests fire, but not on a tiny site or as a small share
    input_logs:
      - stream: '{service_name="shop"}'
        lines:
          - {at: 1s, every: 10s, count: 60, line: '"GET /cart HTTP/1.1" 500 12'}
          - {at: 2s, every: 10s, count: 60, line: '{"RequestPath":"/","DownstreamStatus":200}'}
          - {at: 3s, every: 5s, count: 120, line: 'path=/ status=404 bytes=500'}
      - stream: '{service_name="tiny"}'
        lines:
          - {at: 1s, every: 1m, count: 10, line: '"GET /cart HTTP/1.1" 500 12'}
      - stream: '{service_name="large"}'
        lines:
          - {at: 1s, every: 20s, count: 30, line: '"GET /cart HTTP/1.1" 500 12'}
          - {at: 1s, every: 1s, count: 600, line: 'path=/ status=200'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ApplicationRequestsFailing, exp_alerts: []}
      - eval_time: 10m
        alertname: ApplicationRequestsFailing
        exp_alerts:
          - exp_labels: {severity: critical, service_name: shop}
            exp_annotations:
              summary: '25% of the requests in the log of shop fail'
              description: >-
                Click the application on Ouro's home page to see what changed. If the failures began with a release, roll it
                back. A status from 502 to 504 usually means that a proxy gets no answer: check that the application runs.
              lines: |-
                "GET /cart HTTP/1.1" 500 12
                "GET /cart HTTP/1.1" 500 12
                "GET /cart HTTP/1.1" 500 12
                "GET /cart HTTP/1.1" 500 12
                "GET /cart HTTP/1.1" 500 12
      - {eval_time: 30m, alertname: ApplicationRequestsFailing, exp_alerts: []}

  - name: a site that refuses nearly all requests fires; a scanner, or a missing file called error, does not
    input_logs:
      - stream: '{service_name="shop"}'
        lines:
          - {at: 1s, every: 20s, count: 60, line: '"GET / HTTP/1.1" 400 143'}
      - stream: '{service_name="scanned"}'
        lines:
          - {at: 1s, every: 1s, count: 864, line: '"GET /css/error.css HTTP/1.1" 404 12'}
          - {at: 4m, every: 1s, count: 4, line: '"GET / HTTP/1.1" 400 143'}
          - {at: 1s, every: 5s, count: 240, line: "ERROR Invalid HTTP_HOST header: 'a'. You may need to add 'a'"}
      - stream: '{service_name="idle"}'
        lines:
          - {at: 4m, every: 1s, count: 200, line: '"GET / HTTP/1.1" 400 143'}
    interval: 1m
    input_series:
      - {series: 'http_requests_total{job="wiki", code="400"}', values: '0+3x20'}
      - {series: 'http_requests_total{job="scanned", code="400"}', values: '0+4x20'}
      - {series: 'http_requests_total{job="scanned", code="200"}', values: '0+864x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ApplicationLoggingErrors, exp_alerts: []}
      - eval_time: 15m
        alertname: ApplicationRequestsRefused
        exp_alerts:
          - exp_labels: {severity: critical, service_name: shop}
            exp_annotations:
              summary: 'shop refuses 100% of its requests with status 400'
              description: &refused >-
                Check the host names that the application accepts, such as Django's ALLOWED_HOSTS, and the Host header
                that its proxy sends.
              lines: |-
                "GET / HTTP/1.1" 400 143
                "GET / HTTP/1.1" 400 143
      - eval_time: 15m
        alertname: ApplicationRefusalRateHigh
        exp_alerts:
          - exp_labels: {severity: critical, job: wiki}
            exp_annotations: {summary: 'wiki refuses 100% of its requests with status 400', description: *refused}

  - name: lasting errors fire, a few or a burst do not
    input_logs:
      - stream: '{service_name="shop"}'
        lines:
          - {at: 1s, every: 10s, count: 90, line: 'level=error msg="no database"'}
          - {at: 2s, every: 10s, count: 90, line: 'level=info msg=done'}
          - {at: 3s, every: 1s, count: 900, line: '  File "views.py", line 3, in cart'}
      - stream: '{service_name="tiny"}'
        lines:
          - {at: 1s, every: 1m, count: 15, line: 'level=error msg="no database"'}
      - stream: '{service_name="burst"}'
        lines:
          - {at: 1s, every: 1s, count: 100, line: 'level=error msg="no database"'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ApplicationLoggingErrors, exp_alerts: []}
      - eval_time: 15m
        alertname: ApplicationLoggingErrors
        exp_alerts:
          - exp_labels: {severity: warning, service_name: shop}
            exp_annotations:
              summary: '50% of the lines of shop are errors'
              description: >-
                Click the application on Ouro's home page to see which errors rose, and when. If they are harmless, log them
                at a lower level, so that they do not hide others.
              lines: |-
                level=error msg="no database"
                level=error msg="no database"
                level=error msg="no database"
                level=error msg="no database"
                level=error msg="no database"

  - name: a new exception fires, but not a known one, a single one, or one of a new application
    input_logs:
      - stream: '{service_name="shop"}'
        lines:
          - {at: 1s, every: 1m, count: 130, line: 'ValueError: as always'}
          - {at: 80m, every: 1m, count: 50, line: 'KeyError: DATABASE_URL'}
          - {at: 80m, every: 1m, count: 1, line: 'java.io.IOException: once'}
      - stream: '{service_name="young"}'
        lines:
          - {at: 70m, every: 1m, count: 60, line: 'KeyError: DATABASE_URL'}
    alert_rule_test:
      - {eval_time: 20m, alertname: ApplicationNewException, exp_alerts: []}
      - eval_time: 90m
        alertname: ApplicationNewException
        exp_alerts:
          - exp_labels: {severity: warning, service_name: shop, exception_name: KeyError}
            exp_annotations:
              summary: 'shop logs a new exception: KeyError'
              description: >-
                Click the application on Ouro's home page for the stack trace and the release after which it began. This
                alert ends after 30 minutes even if the exception goes on, and returns only after a week without it.
              lines: |-
                KeyError: DATABASE_URL
                KeyError: DATABASE_URL
                KeyError: DATABASE_URL
                KeyError: DATABASE_URL
                KeyError: DATABASE_URL
      - {eval_time: 125m, alertname: ApplicationNewException, exp_alerts: []}

  - name: exceptions are named wherever they are, also in OpenTelemetry's metadata
    input_logs:
      - stream: '{service_name="shop"}'
        lines:
          - {at: 1m, line: 'Internal Server Error: /cart', metadata: {exception_type: OperationalError}}
          - {at: 1m, line: 'django.core.exceptions.ImproperlyConfigured: no SECRET_KEY'}
          - {at: 1m, line: 'Exception in thread "main" java.lang.NullPointerException'}
          - {at: 1m, line: 'panic: runtime error: index out of range'}
          - {at: 1m, line: "django.core.exceptions.DisallowedHost: Invalid HTTP_HOST header: 'a'."}
          - {at: 1m, line: 'level=info msg="retrying after TimeoutError: 5s"'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ApplicationNewException, exp_alerts: []}
    promql_expr_test:
      - expr: sum by (exception_name) (application:exceptions:count5m)
        eval_time: 5m
        exp_samples:
          - {labels: '{exception_name="OperationalError"}', value: 1}
          - {labels: '{exception_name="ImproperlyConfigured"}', value: 1}
          - {labels: '{exception_name="NullPointerException"}', value: 1}
          - {labels: '{exception_name="panic"}', value: 1}

  - name: silence is judged by an application's own pauses
    input_logs:
      - stream: '{service_name="worker"}'
        lines:
          - {at: 1s, every: 2m, count: 90, line: 'ok'}
      - stream: '{service_name="hourly"}'
        lines:
          - {at: 1s, every: 1h, count: 8, line: 'ok'}
      - stream: '{service_name="once"}'
        lines:
          - {at: 2h, every: 1m, count: 60, line: 'ok'}
    interval: 1m
    input_series:
      - {series: 'http_requests_total{job="pushed", code="200"}', values: '0+5x175'}
      - {series: 'http_requests_total{job="scraped", code="200"}', values: '0+5x175'}
      - {series: 'up{job="scraped"}', values: '1x175 0x60'}
    alert_rule_test:
      - {eval_time: 3h10m, alertname: ApplicationSilent, exp_alerts: []}
      - eval_time: 3h30m
        alertname: ApplicationSilent
        exp_alerts:
          - exp_labels: {severity: warning, service_name: worker}
            exp_annotations:
              summary: 'worker has sent no logs for 30m 0s'
              description: &silent >-
                That is more than three times its longest pause of the last week. Check that the application and its
                agent run. This alert ends after four hours even if nothing arrives, so a removed application needs no
                action.
          - exp_labels: {severity: warning, job: pushed}
            exp_annotations: {summary: 'pushed has served no requests for 30m 0s', description: *silent}
      - {eval_time: 9h30m, alertname: ApplicationSilent, exp_alerts: []}
      - eval_time: 10h15m
        alertname: ApplicationSilent
        exp_alerts:
          - exp_labels: {severity: warning, service_name: hourly}
            exp_annotations: {summary: 'hourly has sent no logs for 3h 10m 0s', description: *silent}

  - name: a route that became ten times slower fires; a long tail, a slow habit or a few milliseconds do not
    input_logs:
      - stream: '{service_name="shop"}'
        lines:
          - {at: 1s, every: 30s, count: 240, line: 'GET /cart 200 100ms'}
          - {at: 2h1s, every: 30s, count: 60, line: 'GET /cart 200 1000ms'}
          - {at: 1s, every: 30s, count: 300, line: 'GET /search 200 100ms'}
          - {at: 2h1s, every: 1m, count: 30, line: 'GET /search 200 9000ms'}
          - {at: 1s, every: 30s, count: 300, line: 'GET /report 200 5000ms'}
          - {at: 1s, every: 30s, count: 240, line: 'GET /health 200 2ms'}
          - {at: 2h1s, every: 30s, count: 60, line: 'GET /health 200 20ms'}
          - {at: 1s, every: 4m, count: 30, line: 'GET /rare 200 100ms'}
          - {at: 2h1s, every: 4m, count: 8, line: 'GET /rare 200 5000ms'}
    interval: 1m
    input_series:
      - {series: 'http_server_request_duration_seconds_count{job="wiki", http_route="/page"}', values: '0+6x150'}
      - {series: 'http_server_request_duration_seconds_bucket{job="wiki", http_route="/page", le="0.1"}', values: '0+6x120 720x30'}
      - {series: 'http_server_request_duration_seconds_bucket{job="wiki", http_route="/page", le="1"}', values: '0+6x120 720x30'}
      - {series: 'http_server_request_duration_seconds_bucket{job="wiki", http_route="/page", le="2"}', values: '0+6x150'}
      - {series: 'http_server_request_duration_seconds_bucket{job="wiki", http_route="/page", le="+Inf"}', values: '0+6x150'}
    alert_rule_test:
      - {eval_time: 2h5m, alertname: ApplicationRouteSlow, exp_alerts: []}
      - eval_time: 2h25m
        alertname: ApplicationRouteSlow
        exp_alerts:
          - exp_labels: {severity: warning, service_name: shop, request_route: /cart}
            exp_annotations:
              summary: 'shop has slowed down on /cart: most requests take more than 1s'
              description: &slow >-
                That is more than three times as long as in its slow times of the last week. If it began with a release,
                look at the route's queries and calls. This alert ends after some hours even if the route stays slow.
          - exp_labels: {severity: warning, job: wiki, request_route: /page}
            exp_annotations:
              summary: 'wiki has slowed down on /page: most requests take more than 1.25s'
              description: *slow

  - name: each source of durations by route counts in seconds
    interval: 1m
    input_series:
      - {series: 'http_server_duration_milliseconds_count{job="old", http_target="/a"}', values: '0+60x10'}
      - {series: 'http_server_duration_milliseconds_bucket{job="old", http_target="/a", le="1000"}', values: '0+60x10'}
      - {series: 'http_server_duration_milliseconds_bucket{job="old", http_target="/a", le="+Inf"}', values: '0+60x10'}
      - {series: 'http_request_duration_seconds_count{job="go", handler="/a"}', values: '0+60x10'}
      - {series: 'http_request_duration_seconds_bucket{job="go", handler="/a", le="1"}', values: '0+60x10'}
      - {series: 'http_request_duration_seconds_bucket{job="go", handler="/a", le="+Inf"}', values: '0+60x10'}
      - {series: 'django_http_requests_latency_seconds_by_view_method_count{job="django", view="a"}', values: '0+60x10'}
      - {series: 'django_http_requests_latency_seconds_by_view_method_bucket{job="django", view="a", le="1"}', values: '0+60x10'}
      - {series: 'django_http_requests_latency_seconds_by_view_method_bucket{job="django", view="a", le="+Inf"}', values: '0+60x10'}
      - {series: 'traefik_service_request_duration_seconds_count{service="proxied"}', values: '0+60x10'}
      - {series: 'traefik_service_request_duration_seconds_bucket{service="proxied", le="1"}', values: '0+60x10'}
      - {series: 'traefik_service_request_duration_seconds_bucket{service="proxied", le="+Inf"}', values: '0+60x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ApplicationRouteSlow, exp_alerts: []}
    promql_expr_test:
      - expr: round(1000 * application:route_duration_seconds:p25_5m)
        eval_time: 10m
        exp_samples:
          - {labels: '{job="old", request_route="/a"}', value: 250}
          - {labels: '{job="go", request_route="/a"}', value: 250}
          - {labels: '{job="django", request_route="a"}', value: 250}
          - {labels: '{job="proxied"}', value: 250}

  - name: the silence of a steady application fires early, and only one alert reports it
    input_logs:
      - stream: '{service_name="shop"}'
        lines:
          - {at: 1s, every: 20s, count: 4860, line: 'ok'}
      - stream: '{service_name="running"}'
        lines:
          - {at: 1s, every: 20s, count: 5040, line: 'ok'}
      - stream: '{service_name="sparse"}'
        lines:
          - {at: 1s, every: 4m, count: 405, line: 'ok'}
      - stream: '{service_name="young"}'
        lines:
          - {at: 22h, every: 20s, count: 900, line: 'ok'}
    alert_rule_test:
      - {eval_time: 27h10m, alertname: ApplicationLogsMissing, exp_alerts: []}
      - eval_time: 27h30m
        alertname: ApplicationSilent
        exp_alerts:
          - exp_labels: {severity: warning, service_name: sparse}
            exp_annotations: {summary: 'sparse has sent no logs for 30m 0s', description: *silent}
          - exp_labels: {severity: warning, service_name: young}
            exp_annotations: {summary: 'young has sent no logs for 25m 0s', description: *silent}
      - eval_time: 27h30m
        alertname: ApplicationLogsMissing
        exp_alerts:
          - exp_labels: {severity: warning, service_name: shop}
            exp_annotations:
              summary: 'shop has sent no logs for 15 minutes or more'
              description: >-
                Check that the application and its log agent run. Ouro's home page says if pushes are refused, and why. This
                alert ends after four hours even if no logs arrive, so a removed application needs no action.

  - name: a high error rate fires, but not on a tiny site or as a small share
    interval: 1m
    input_series:
      - {series: 'http_server_request_duration_seconds_count{job="shop", http_response_status_code="200"}', values: '0+90x15'}
      - {series: 'http_server_request_duration_seconds_count{job="shop", http_response_status_code="500"}', values: '0+10x15'}
      - {series: 'http_server_request_duration_seconds_count{job="large", http_response_status_code="501"}', values: '0+900x15'}
      - {series: 'http_server_request_duration_seconds_count{job="tiny", http_response_status_code="500"}', values: '0+1x15'}
      - {series: 'http_server_request_duration_seconds_count{job="large", http_response_status_code="200"}', values: '0+900x15'}
      - {series: 'http_server_request_duration_seconds_count{job="large", http_response_status_code="500"}', values: '0+10x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ApplicationErrorRateHigh, exp_alerts: []}
      - eval_time: 12m
        alertname: ApplicationErrorRateHigh
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: '10% of the requests to shop fail'
              description: >-
                Read the newest errors on the dashboard "Application". If they began with a release, roll it back. Otherwise
                check the database and the services that the application calls.

  - name: each source of requests counts, and only one for a job
    interval: 1m
    input_series:
      - {series: 'http_server_duration_milliseconds_count{job="old", http_status_code="200"}', values: '0+60x6'}
      - {series: 'http_requests_total{job="go", code="200"}', values: '0+60x6'}
      - {series: 'http_request_duration_seconds_count{job="node", status_code="200"}', values: '0+60x6'}
      - {series: 'django_http_responses_total_by_status_total{job="django", status="200"}', values: '0+60x6'}
      - {series: 'traefik_service_requests_total{service="proxied", code="200"}', values: '0+60x6'}
      - {series: 'traefik_service_requests_total{service="retried", code="502"}', values: '0+60x6'}
      - {series: 'traefik_router_requests_total{service="retried", code="200"}', values: '0+60x6'}
      - {series: 'http_server_request_duration_seconds_count{job="wsgi", error_type="KeyError"}', values: '0+60x6'}
      - {series: 'http_request_duration_seconds_count{job="go", code="200"}', values: '0+60x6'}
      - {series: 'http_requests_total{job="go", code="200", handler="/healthz"}', values: '0+600x6'}
      - {series: 'http_server_request_duration_seconds_count{job="wsgi", http_route="health/"}', values: '0+600x6'}
    alert_rule_test:
      - {eval_time: 6m, alertname: ApplicationErrorRateHigh, exp_alerts: []}
    promql_expr_test:
      - expr: round(application:http_requests:rate5m)
        eval_time: 6m
        exp_samples:
          - {labels: '{job="old", status="200"}', value: 1}
          - {labels: '{job="go", status="200"}', value: 1}
          - {labels: '{job="node", status="200"}', value: 1}
          - {labels: '{job="django", status="200"}', value: 1}
          - {labels: '{job="proxied", status="200"}', value: 1}
          - {labels: '{job="retried", status="200"}', value: 1}
          - {labels: '{job="wsgi", status="5xx"}', value: 1}

  - name: slow requests fire, but not on a tiny site
    interval: 1m
    input_series:
      - {series: 'http_server_request_duration_seconds_count{job="shop"}', values: '0+60x20'}
      - {series: 'http_server_request_duration_seconds_bucket{job="shop", le="5"}', values: '0+60x20'}
      - {series: 'http_server_request_duration_seconds_bucket{job="shop", le="+Inf"}', values: '0+60x20'}
      - {series: 'http_server_request_duration_seconds_count{job="tiny"}', values: '0+2x20'}
      - {series: 'http_server_request_duration_seconds_bucket{job="tiny", le="5"}', values: '0+2x20'}
      - {series: 'http_server_request_duration_seconds_bucket{job="tiny", le="+Inf"}', values: '0+2x20'}
      - {series: 'http_server_request_duration_seconds_count{job="fast"}', values: '0+60x20'}
      - {series: 'http_server_request_duration_seconds_bucket{job="fast", le="1"}', values: '0+60x20'}
      - {series: 'http_server_request_duration_seconds_bucket{job="fast", le="+Inf"}', values: '0+60x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ApplicationLatencyHigh, exp_alerts: []}
      - eval_time: 20m
        alertname: ApplicationLatencyHigh
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: 'One in 20 requests to shop takes more than 4.75s'
              description: >-
                If only a few routes are slow, look at their queries and their calls to other services. If all are, check
                the database, the CPU limit and the number of workers, and whether a crawler has raised the traffic.

  - name: each source of latency counts in seconds
    interval: 1m
    input_series:
      - {series: 'http_server_duration_milliseconds_bucket{job="old", le="1000"}', values: '0+60x6'}
      - {series: 'http_server_duration_milliseconds_bucket{job="old", le="+Inf"}', values: '0+60x6'}
      - {series: 'http_request_duration_highr_seconds_bucket{job="fastapi", le="1"}', values: '0+60x6'}
      - {series: 'http_request_duration_highr_seconds_bucket{job="fastapi", le="+Inf"}', values: '0+60x6'}
      - {series: 'http_request_duration_seconds_bucket{job="node", le="1"}', values: '0+60x6'}
      - {series: 'http_request_duration_seconds_bucket{job="node", le="+Inf"}', values: '0+60x6'}
      - {series: 'django_http_requests_latency_including_middlewares_seconds_bucket{job="django", le="1"}', values: '0+60x6'}
      - {series: 'django_http_requests_latency_including_middlewares_seconds_bucket{job="django", le="+Inf"}', values: '0+60x6'}
      - {series: 'traefik_service_request_duration_seconds_bucket{service="proxied", le="1"}', values: '0+60x6'}
      - {series: 'traefik_service_request_duration_seconds_bucket{service="proxied", le="+Inf"}', values: '0+60x6'}
    alert_rule_test:
      - {eval_time: 6m, alertname: ApplicationLatencyHigh, exp_alerts: []}
    promql_expr_test:
      - expr: round(1000 * application:http_request_duration_seconds:p95_5m)
        eval_time: 6m
        exp_samples:
          - {labels: '{job="old"}', value: 950}
          - {labels: '{job="fastapi"}', value: 950}
          - {labels: '{job="node"}', value: 950}
          - {labels: '{job="django"}', value: 950}
          - {labels: '{job="proxied"}', value: 950}

  - name: server spans count for a service without HTTP metrics
    interval: 1m
    input_series:
      - series: 'traces_spanmetrics_calls_total{service="traced", span_kind="SPAN_KIND_SERVER", span_name="GET /", status_code="STATUS_CODE_ERROR"}'
        values: '0+60x12'
      - series: 'traces_spanmetrics_latency_bucket{service="traced", span_kind="SPAN_KIND_SERVER", span_name="GET /", le="1"}'
        values: '0+60x12'
      - series: 'traces_spanmetrics_latency_bucket{service="traced", span_kind="SPAN_KIND_SERVER", span_name="GET /", le="+Inf"}'
        values: '0+60x12'
      - series: 'traces_spanmetrics_calls_total{service="both", span_kind="SPAN_KIND_SERVER", span_name="GET /", status_code="STATUS_CODE_ERROR"}'
        values: '0+60x12'
      - series: 'traces_spanmetrics_latency_bucket{service="both", span_kind="SPAN_KIND_SERVER", span_name="GET /", le="1"}'
        values: '0+60x12'
      - series: 'traces_spanmetrics_latency_bucket{service="both", span_kind="SPAN_KIND_SERVER", span_name="GET /", le="+Inf"}'
        values: '0+60x12'
      - {series: 'traces_spanmetrics_calls_total{service="traced", span_kind="SPAN_KIND_CLIENT"}', values: '0+600x12'}
      - {series: 'http_server_request_duration_seconds_count{job="shop/both"}', values: '0+60x12'}
    alert_rule_test:
      - eval_time: 12m
        alertname: ApplicationErrorRateHigh
        exp_alerts:
          - exp_labels: {severity: critical, job: traced}
            exp_annotations:
              summary: '100% of the requests to traced fail'
              description: >-
                Read the newest errors on the dashboard "Application". If they began with a release, roll it back.
                Otherwise check the database and the services that the application calls.
    promql_expr_test:
      - expr: round(1000 * application:http_request_duration_seconds:p95_5m)
        eval_time: 12m
        exp_samples: [{labels: '{job="traced"}', value: 950}]
      - expr: round(1000 * application:route_duration_seconds:p25_5m)
        eval_time: 12m
        exp_samples: [{labels: '{job="traced", request_route="GET /"}', value: 250}]

  - name: failing tasks fire beside healthy requests, but not a few or a small share
    interval: 1m
    input_series:
      - {series: 'http_server_request_duration_seconds_count{job="shop"}', values: '0+900x12'}
      - series: 'traces_spanmetrics_calls_total{service="shop", span_kind="SPAN_KIND_CONSUMER", span_name="mail", status_code="STATUS_CODE_ERROR"}'
        values: '0+2x12'
      - series: 'traces_spanmetrics_calls_total{service="shop", span_kind="SPAN_KIND_CONSUMER", span_name="mail"}'
        values: '0+6x12'
      - series: 'traces_spanmetrics_calls_total{service="rare", span_kind="SPAN_KIND_CONSUMER", span_name="mail", status_code="STATUS_CODE_ERROR"}'
        values: '0 1x5 2x5'
      - series: 'traces_spanmetrics_calls_total{service="large", span_kind="SPAN_KIND_CONSUMER", span_name="mail", status_code="STATUS_CODE_ERROR"}'
        values: '0+2x12'
      - series: 'traces_spanmetrics_calls_total{service="large", span_kind="SPAN_KIND_CONSUMER", span_name="mail"}'
        values: '0+90x12'
    alert_rule_test:
      - {eval_time: 5m, alertname: ApplicationTasksFailing, exp_alerts: []}
      - eval_time: 12m
        alertname: ApplicationTasksFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: '25% of the tasks of shop fail'
              description: >-
                Open its failed traces on the page Traces to see which task fails, and where. If the failures began with
                a release, roll it back.

  - name: long tasks are only compared with themselves, and a worker that stops is silent
    interval: 1m
    input_series:
      - series: 'traces_spanmetrics_calls_total{service="worker", span_kind="SPAN_KIND_CONSUMER", span_name="mail"}'
        values: '0+60x180'
      - series: 'traces_spanmetrics_latency_bucket{service="worker", span_kind="SPAN_KIND_CONSUMER", span_name="mail", le="60"}'
        values: '0+60x180'
      - series: 'traces_spanmetrics_latency_bucket{service="worker", span_kind="SPAN_KIND_CONSUMER", span_name="mail", le="+Inf"}'
        values: '0+60x180'
    alert_rule_test:
      - {eval_time: 3h, alertname: ApplicationLatencyHigh, exp_alerts: []}
      - eval_time: 3h30m
        alertname: ApplicationSilent
        exp_alerts:
          - exp_labels: {severity: warning, job: worker, work: tasks}
            exp_annotations: {summary: 'worker has run no tasks for 25m 0s', description: *silent}
    promql_expr_test:
      - expr: round(application:route_duration_seconds:p25_5m)
        eval_time: 1h
        exp_samples: [{labels: '{job="worker", request_route="mail", work="tasks"}', value: 15}]

  - name: a job without any instance fires, one with an instance left does not
    interval: 1m
    input_series:
      - {series: 'up{job="shop", instance="a"}', values: '0x15'}
      - {series: 'up{job="wiki", instance="a"}', values: '0x15'}
      - {series: 'up{job="wiki", instance="b"}', values: '1x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ApplicationMetricsMissing, exp_alerts: []}
      - eval_time: 11m
        alertname: ApplicationMetricsMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: 'No instance of shop can be scraped'
              description: >-
                Check that the application runs. If it does, the agent's list of targets has the error: often a changed
                port, path or network policy. Until then, alerts on the metrics of this job cannot fire.
