global:
  smtp_smarthost: 127.0.0.1:$PORT
  smtp_from: ouro@example.org
  smtp_auth_username: ouro
  smtp_auth_password_file: $FOLDER/password
route: {receiver: mail, group_by: ['...'], group_wait: 0s, group_interval: 1s, repeat_interval: 1d}
receivers:
  - name: mail
    email_configs:
      - to: team@example.org
        send_resolved: true
        tls_config: {ca_file: $FOLDER/certs/ca.crt}
        headers: {Subject: '{{ .Status }} {{ .GroupLabels.alertname }} {{ .GroupLabels.incident }}'}
        text: "{{ range .Alerts }}{{ .StartsAt }}\n{{ .Annotations.lines }}{{ end }}"
