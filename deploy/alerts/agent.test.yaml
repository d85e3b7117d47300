rule_files: [agent.yaml]
evaluation_interval: 1m
tests:
  - name: each alert fires for its cause, and ends
    interval: 1m
    input_series:
      - {series: 'ouro_agent_lost_rows_total{instance="a", tenant="first", reason="queue_full"}', values: '_x30 7x60'}
      - {series: 'ouro_agent_losses_total{instance="a", tenant="first", reason="queue_full"}', values: '_x30 1x60'}
      - {series: 'ouro_agent_lost_rows_total{instance="a", tenant="again", reason="queue_full"}', values: '5x30 9x60'}
      - {series: 'ouro_agent_lost_rows_total{instance="a", tenant="unread", reason="file_deleted"}', values: '_x30 0x60'}
      - {series: 'ouro_agent_losses_total{instance="a", tenant="unread", reason="file_deleted"}', values: '_x30 2x60'}
      - {series: 'ouro_agent_losses_total{instance="a", tenant="replaced", reason="file_deleted"}', values: '_x30 1x60'}
      - {series: 'ouro_agent_queue_age_seconds{instance="a", tenant="limited"}', values: '0x20 60+60x30 0x40'}
      - {series: 'ouro_agent_queue_age_seconds{instance="a", tenant="busy"}', values: '30x90'}
      - {series: 'ouro_agent_sources_failing{instance="a", kind="file"}', values: '1x50 0x40'}
      - {series: 'ouro_agent_sources_failing{instance="a", kind="monitor"}', values: '1x90'}
      - {series: 'ouro_agent_sources_failing{instance="removed", kind="file"}', values: '0x10'}
      - {series: 'ouro_agent_disk_failing{instance="a"}', values: '0x30 1x20 0x40'}
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
      - expr: count by (alertname, tenant) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="OuroAgentLosingRows", tenant="first"}', value: 1}
          - {labels: '{alertname="OuroAgentLosingRows", tenant="again"}', value: 1}
          - {labels: '{alertname="OuroAgentLosingData", tenant="unread"}', value: 1}
          - {labels: '{alertname="OuroAgentQueueStuck", tenant="limited"}', value: 1}
          - {labels: '{alertname="OuroAgentDiskFailing"}', value: 1}
          - {labels: '{alertname="OuroAgentSourceFailing"}', value: 1}
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 110m
        exp_samples: [{labels: '{alertname="OuroAgentsSilent"}', value: 1}]

  - name: a silent agent is named, unless its node was removed
    interval: 1m
    input_series:
      - {series: 'ouro_agent_sent_lines_total{instance="live"}', values: '0x60'}
      - {series: 'ouro_agent_sent_lines_total{instance="restarted"}', values: '0x15 _x7 0x40'}
      - {series: 'ouro_agent_sent_lines_total{instance="host"}', values: '0x10 _x30 0x20'}
      - {series: 'ouro_agent_sent_lines_total{instance="node"}', values: '0x10'}
      - {series: 'ouro_agent_sent_lines_total{instance="removed"}', values: '0x10'}
      - {series: 'kube_node_status_condition{node="node", condition="Ready", status="true"}', values: '1x60'}
      - {series: 'kube_node_status_condition{node="removed", condition="Ready", status="true"}', values: '1x12 stale'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="OuroAgentSilent", instance="host"}', value: 1}
          - {labels: '{alertname="OuroAgentSilent", instance="node"}', value: 1}
      - expr: count by (instance) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{instance="node"}', value: 1}]
