templates: [$FIXTURES/*.tmpl]
route:
  receiver: default
  group_by: [alertname, house]
  group_wait: 0s
  group_interval: 1s
  repeat_interval: 1h
  routes:
    - matchers: ['severity=~"warning|critical"', 'house!="shed"']
      receiver: platform
      continue: true
    - match: {house: north}
      receiver: chat
      routes:
        - matchers: [severity = critical]
          receiver: pager
          group_by: ['...']
inhibit_rules:
  - source_matchers: [alertname = Fire]
    target_matchers: [severity = warning]
    equal: [house]
receivers:
  - name: default
    webhook_configs: [{url: "$MOCK/default", send_resolved: false}]
  - name: platform
    webhook_configs:
      - url: $MOCK/platform
        http_config: {authorization: {credentials: webhook-secret}}
  - name: chat
    slack_configs:
      - api_url: $MOCK/chat
        send_resolved: true
        channel: '#{{ .GroupLabels.house }}'
        username: alerts
        title: '{{ template "rooms.title" . }}'
        title_link: '$MOCK/houses/{{ .GroupLabels.house }}'
        fallback: '{{ .CommonLabels.Values | join " " }}'
        text: '{{ template "rooms.text" . }}'
        fields: [{title: Runbook, value: '{{ .CommonAnnotations.runbook }}', short: true}]
  - name: pager
    pagerduty_configs:
      - url: $MOCK/pager
        routing_key: routing-secret
        client: alerts
        client_url: $MOCK/houses
        description: '{{ template "rooms.title" . }}'
        severity: '{{ .CommonLabels.severity }}'
        component: '{{ .CommonLabels.house | reReplaceAll "^(.).*" "house-$1" }}'
        details: {firing: '{{ template "rooms.text" . }}', resolved: '{{ len .Alerts.Resolved }}'}
        links: [{href: "$MOCK/runbook", text: Runbook}]
