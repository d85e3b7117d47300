groups:
  - name: rooms
    interval: 1s
    rules:
      - record: house:temperature:max
        expr: max by (house) (temperature)
      - record: house:hot_rooms:count
        expr: count by (house) (temperature > 30)
      - alert: Hot
        expr: temperature > 30 < 100
        for: 2s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.room | title }} has {{ $value }} °C & is <"hot">'
          runbook: Open a window.
      - alert: Fire
        expr: house:temperature:max > 100
        keep_firing_for: 2s
        labels: {severity: critical}
        annotations: {summary: '{{ $labels.house }} has {{ $value | humanize }} °C'}
      # Always pending, so its series in ALERTS shows which evaluations took place.
      - alert: Evaluated
        expr: vector(1)
        for: 1d
