# Alerts for `ouro agent`, over the metrics that each agent writes to its default tenant. The chart loads them there.
# Elsewhere: `ouro rules sync agent.yaml --tenant TENANT`.
#
# docs/runbook.md has an entry for each alert. Test them with `ouro rules test agent.test.yaml`.
groups:
  - name: ouro-agent
    interval: 1m
    rules:
      # A counter appears with its first loss, which `increase` does not see.
      - alert: OuroAgentLosingRows
        expr: |
          sum by (cluster, instance, tenant, reason) (
            ouro_agent_lost_rows_total unless ouro_agent_lost_rows_total offset 15m
              or increase(ouro_agent_lost_rows_total[15m])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: 'the agent on {{ $labels.instance }} lost rows of tenant {{ $labels.tenant }}: {{ $labels.reason }}'
          description: >-
            About {{ $value | printf "%.0f" }} lines or samples of the last 15 minutes will never arrive.
          runbook: docs/runbook.md#ouroagentlosingrows

      # One deleted file is normal: Kubernetes removes the log of an agent's pod before the next agent starts.
      - alert: OuroAgentLosingData
        expr: |
          sum by (cluster, instance, tenant, reason) (
            ouro_agent_losses_total unless ouro_agent_losses_total offset 15m
              or increase(ouro_agent_losses_total[15m])
          ) > 0
          unless sum by (cluster, instance, tenant, reason) (ouro_agent_lost_rows_total) > 0
          unless sum by (cluster, instance, tenant, reason) (ouro_agent_losses_total{reason="file_deleted"}) == 1
        labels: {severity: warning}
        annotations:
          summary: 'the agent on {{ $labels.instance }} lost data of tenant {{ $labels.tenant }}: {{ $labels.reason }}'
          description: >-
            The number of rows is unknown, as for a file that was deleted before it was read.
          runbook: docs/runbook.md#ouroagentlosingdata

      - alert: OuroAgentQueueStuck
        expr: max by (cluster, instance, tenant) (ouro_agent_queue_age_seconds) > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'rows of tenant {{ $labels.tenant }} have waited on {{ $labels.instance }} for {{ $value | humanizeDuration }}'
          description: >-
            The server refuses or limits them. Nothing is lost until the queue is full.
          runbook: docs/runbook.md#ouroagentqueuestuck

      # A refused ServiceMonitor is its tenant's mistake, and the agent tells that tenant.
      - alert: OuroAgentSourceFailing
        expr: max by (cluster, instance, kind) (ouro_agent_sources_failing{kind!="monitor"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} sources of the kind {{ $labels.kind }} fail on {{ $labels.instance }}'
          description: >-
            Their rows are missing. The agent's status page has the error of each.
          runbook: docs/runbook.md#ouroagentsourcefailing

      - alert: OuroAgentDiskFailing
        expr: max by (cluster, instance) (max_over_time(ouro_agent_disk_failing[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the agent on {{ $labels.instance }} cannot write its queue to disk'
          description: >-
            It sends from memory. A restart, or an outage of the server, can now lose rows.
          runbook: docs/runbook.md#ouroagentdiskfailing

      # An agent that cannot reach the server cannot report its queue. The last part leaves out the nodes that Kubernetes
      # has removed.
      - alert: OuroAgentSilent
        expr: |
          group by (cluster, instance) (last_over_time(ouro_agent_sent_lines_total[6h]))
            unless on (cluster, instance) ouro_agent_sent_lines_total
            unless on (cluster, instance) label_replace(
              group by (cluster, node) (last_over_time(kube_node_status_condition{condition="Ready", status="true"}[7h]))
                unless on (cluster, node) kube_node_status_condition
                and on (cluster) kube_node_status_condition,
              "instance", "$1", "node", "(.*)"
            )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the agent on {{ $labels.instance }} sends nothing'
          description: >-
            The agent or its host is down, it cannot reach the server, or its token is refused.
          runbook: docs/runbook.md#ouroagentsilent

      - alert: OuroAgentsSilent
        expr: |
          count by (cluster) (last_over_time(ouro_agent_sources_failing[6h]))
            unless count by (cluster) (ouro_agent_sources_failing)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'no agent sends anything'
          description: >-
            The agents are down, cannot reach the server, or their token is refused. No other alert about them can fire.
          runbook: docs/runbook.md#ouroagentssilent
