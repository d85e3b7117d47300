groups:
  # Shorter than a takeover, but long enough for a busy machine to backfill between evaluations.
  - name: recording
    interval: 3s
    rules:
      - record: recorded:metrics
        expr: count(last_over_time(failing{incident=~"."}[1d]))
      - record: recorded:logs
        expr: sum(count_over_time({incident=~"."}[1d]))
  - name: alerting
    interval: 1s
    rules:
      - alert: Metrics
        expr: last_over_time(failing[1d]) > 0
        for: 2s
      - alert: Logs
        expr: last_over_time({app="shop"} | logfmt | unwrap failing [1d]) by (incident) > 0
        for: 2s
        annotations: {lines: '{{ lines 1 }}'}
      - alert: AlwaysPending
        expr: vector(1)
        for: 1d
