namespace: community
groups:
  # The start of the demo waits for the first alert, so the interval is short and the rule has no `for`.
  - name: sites
    interval: 5s
    rules:
      - alert: ManyFailedRequests
        expr: >-
          sum by (job) (rate(http_server_request_duration_seconds_count{http_response_status_code=~"5.."}[10m]))
          / sum by (job) (rate(http_server_request_duration_seconds_count[10m])) > 0.05
        labels: {severity: critical}
        annotations: {summary: "{{ $value | humanizePercentage }} of requests to {{ $labels.job }} fail"}
      - alert: HighMemory
        expr: process_resident_memory_bytes > 500e6
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} uses more than 500 MB"}
