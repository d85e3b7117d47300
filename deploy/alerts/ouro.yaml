# Alerts for Prometheus, over Ouro's own metrics (`GET /metrics` of every process). `critical` is worth waking somebody,
# `warning` waits for the morning. Labels that a set-up does not have, such as `namespace`, are empty in the texts.
# Every aggregation keeps `namespace` and `job`, which tell installations apart.
#
# docs/runbook.md has an entry for each alert. ouro.test.yaml tests them: promtool test rules ouro.test.yaml
groups:
  - name: ouro-writes
    rules:
      - alert: OuroPushesFailing
        expr: |
          sum by (namespace, job) (rate(ouro_pushes_total{outcome="failed"}[5m]))
            / sum by (namespace, job) (rate(ouro_pushes_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the pushes to {{ $labels.job }} fail'
          description: >-
            Pushes get 5xx. Agents retry, so no rows are lost until their buffers are full. `ouro why` shows the error.
          runbook: docs/runbook.md#ouropushesfailing

      - alert: OuroPushesSlow
        expr: |
          histogram_quantile(0.99, sum by (namespace, job, signal, le)
            (rate(ouro_request_duration_seconds_bucket{kind="push", route!="/ingest/lines"}[5m]))) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the slowest 1% of pushes of {{ $labels.signal }} take over {{ $value | humanizeDuration }}'
          description: >-
            Agents fall behind. A push waits for its body, and then for the disks of two ingesters.
          runbook: docs/runbook.md#ouropushesslow

      - alert: OuroObjectStoreAway
        expr: max without (fault) (ouro_object_store_unreachable or ouro_fault{fault=~"object_store|heartbeat"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach the object store'
          description: >-
            Pushes continue until the journal is full, but queries can miss older rows. The log has the answer of the
            store.
          runbook: docs/runbook.md#ouroobjectstoreaway

      - alert: OuroChangesUnsaved
        expr: ouro_fault{fault="unsaved_changes"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot copy saved changes to the bucket'
          description: >-
            The loss of all disks would undo the last changes of tokens, people, rules and delete requests.
          runbook: docs/runbook.md#ourochangesunsaved

      - alert: OuroBucketNotOwned
        expr: ouro_fault{fault="bucket_owner"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'the bucket of {{ $labels.instance }} does not match its installation'
          description: >-
            It belongs to another installation, or lacks the objects of the catalog. The member neither writes nor
            deletes there. Pushes continue until the journal is full.
          runbook: docs/runbook.md#ourobucketnotowned

      - alert: OuroFlushStalled
        expr: |
          sum by (namespace, job, instance) (ouro_head_rows) > 0
            and sum by (namespace, job, instance) (increase(ouro_flush_segments_total[1h])) == 0
            and max by (namespace, job, instance) (ouro_object_store_unreachable) == 0
        for: 45m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has rows to flush and flushes nothing'
          description: >-
            The journal grows although the object store works. Check ingester.flush.age, and that the control group has
            a leader.
          runbook: docs/runbook.md#ouroflushstalled

      - alert: OuroFlushesFailing
        expr: increase(ouro_flush_failures_total[30m]) > 5 and on (namespace, job, instance) ouro_object_store_unreachable == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'flushes of {{ $labels.instance }} fail now and then'
          description: >-
            The object store is slow or limits requests. Rows stay in the journal until a flush succeeds.
          runbook: docs/runbook.md#ouroflushesfailing

      - alert: OuroJournalFilling
        expr: ouro_journal_bytes / (ouro_journal_capacity_bytes or ouro_journal_limit_bytes) > 0.75
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'the journal of {{ $labels.instance }} is {{ $value | humanizePercentage }} full'
          description: >-
            Pushes are refused when the journal reaches its limit or fills its disk. Usually the object store is away or
            too slow.
          runbook: docs/runbook.md#ourojournalfilling

      - alert: OuroControlStateFilling
        expr: sum without (part) (ouro_control_state_bytes) / ouro_control_state_limit_bytes > 0.75
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the state of the control group on {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its limit'
          description: >-
            Above the limit, tenants cannot save more rules or silences. Above twice the limit, flushes wait too.
          runbook: docs/runbook.md#ourocontrolstatefilling

      - alert: OuroJournalFull
        expr: ouro_fault{fault="journal_full"} == 1
        labels: {severity: critical}
        annotations:
          summary: 'the journal or the disk of {{ $labels.instance }} is full'
          description: >-
            This ingester refuses pushes. Free or grow its disk, or repair the object store.
          runbook: docs/runbook.md#ourojournalfull

      - alert: OuroJournalFailed
        expr: ouro_fault{fault="journal_failed"} == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot write its journal'
          description: >-
            After an I/O error, this ingester stores nothing until it is restarted. Check its disk.
          runbook: docs/runbook.md#ourojournalfailed

      - alert: OuroJournalDamaged
        expr: |
          max by (namespace, job, instance) (
            ouro_fault{fault="journal_damaged"} == 1 or increase(ouro_journal_repairs_total[1h]) > 0
          )
        labels: {severity: warning}
        annotations:
          summary: 'the journal of {{ $labels.instance }} was damaged'
          description: >-
            Its disk has returned other bytes than were written. Other replicas repair that. Check the disk.
          runbook: docs/runbook.md#ourojournaldamaged

      # Writing at 50 MB/s is not counted, so that a busy disk does not seem slow.
      - alert: OuroDiskSlow
        expr: |
          (rate(ouro_journal_write_seconds_total[5m]) - rate(ouro_journal_entry_bytes_total[5m]) / 50e6)
            / rate(ouro_journal_rounds_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'a sync of the journal of {{ $labels.instance }} takes {{ $value | humanizeDuration }}'
          description: >-
            Pushes and queries wait for this disk, unless faster ingesters lead its shards and form their majority.
          runbook: docs/runbook.md#ourodiskslow

      - alert: OuroHeadsFilling
        expr: |
          sum by (namespace, job, instance) (ouro_head_memory_bytes)
            / sum by (namespace, job, instance) (ouro_head_memory_limit_bytes) > 0.85
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'the heads of {{ $labels.instance }} take {{ $value | humanizePercentage }} of their memory'
          description: >-
            Above ingester.memory.heads, pushes are refused. Either flushes fail, or there are too many series.
          runbook: docs/runbook.md#ouroheadsfilling

      - alert: OuroInFlightFilling
        expr: |
          ouro_push_inflight_bytes / ouro_push_inflight_limit_bytes > 0.85
            or ouro_ingester_in_flight_bytes / ouro_ingester_in_flight_limit_bytes > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory for pushes in flight'
          description: >-
            Above distributor.inflight or ingester.memory.in_flight, pushes get 503. Look for slow ingesters with `ouro
            shards`.
          runbook: docs/runbook.md#ouroinflightfilling

  - name: ouro-compactor
    rules:
      - alert: OuroCompactorMissing
        expr: |
          sum by (namespace, job) (ouro_compactor_janitor_lease_held) != 1
            or max by (namespace, job) (ouro_members{role="compactor"}) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} compactors have the lease, one should'
          description: >-
            Without a compactor, nothing is merged or deleted, and queries get slower day by day.
          runbook: docs/runbook.md#ourocompactormissing

      - alert: OuroRowsExpireEarly
        expr: max by (namespace, job) (ouro_compactor_held_rows) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'up to {{ $value | humanize }} rows are about to be destroyed'
          description: >-
            A retention, the sampling or the clock has changed. `ouro compactor expired` shows the tenants, the cause,
            and the time that is left to take a mistake back.
          runbook: docs/runbook.md#ourorowsexpireearly

      - alert: OuroCompactorFailing
        expr: sum by (namespace, job, instance) (increase(ouro_compactor_failures_total[1h])) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} failed {{ $value | humanize }} times within an hour'
          description: >-
            Merges or the maintenance of the bucket fail, and are retried. The log of the compactor has the error.
          runbook: docs/runbook.md#ourocompactorfailing

      - alert: OuroBlocksDamaged
        expr: max by (namespace, job) (ouro_compactor_damaged_merges) > 0
        labels: {severity: warning}
        annotations:
          summary: 'blocks of {{ $value }} merges are damaged for good'
          description: >-
            Queries answer without these rows, with a warning. The log of the compactor names the objects.
          runbook: docs/runbook.md#ouroblocksdamaged

      - alert: OuroObjectDamaged
        expr: max by (namespace, job, object, tenant, signal, from, to, condition) (ouro_damaged_object_rows)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.object }} is {{ $labels.condition }}'
          description: >-
            {{ $value }} rows of {{ $labels.signal }} of tenant {{ $labels.tenant }} from {{ $labels.from }} to
            {{ $labels.to }} cannot be read. Copy a damaged or missing object back from a backup. An undecodable one is
            intact, and needs a bug report.
          runbook: docs/runbook.md#ouroobjectdamaged

      - alert: OuroCatalogGaps
        expr: max by (namespace, job) (ouro_catalog_gaps) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the rebuilt catalog has {{ $value }} gaps'
          description: >-
            Objects were damaged or missing when the catalog was rebuilt. Queries fail, and delete requests for
            their time stay open.
          runbook: docs/runbook.md#ourocataloggaps

      - alert: OuroCompactorLags
        expr: max by (namespace, job) (ouro_compactor_lag_seconds) > 2 * 24 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'the oldest segment has waited for {{ $value | humanizeDuration }} to be merged'
          description: >-
            Queries read many small objects and get slower. `ouro compactor status` shows the remaining work.
          runbook: docs/runbook.md#ourocompactorlags

      - alert: OuroCountsBehind
        expr: max by (namespace, job) (ouro_counts_lag_seconds) > 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'lines have waited {{ $value | humanizeDuration }} to be counted'
          description: >-
            An exact rule or the figures of applications are too low meanwhile. Lines that are still not counted six hours
            after their expiry are missing for good.
          runbook: docs/runbook.md#ourocountsbehind

      - alert: OuroBackupOverdue
        expr: min by (namespace, job) (ouro_backup_age_seconds) > max by (namespace, job) (ouro_backup_age_limit_seconds > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'no backup has been completed for {{ $value | humanizeDuration }}'
          description: >-
            A lost bucket or a mistaken delete would cost all data of that time. Schedule `ouro backup`, or read why it
            fails.
          runbook: docs/runbook.md#ourobackupoverdue

  - name: ouro-members
    rules:
      # It fires only if no installation is left. OuroInstallationSilent reports one of several.
      - alert: OuroNotScraped
        expr: absent(ouro_build_info)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'no process of Ouro is scraped'
          description: >-
            All processes are down, or Prometheus does not reach them. No other alert can fire.
          runbook: docs/runbook.md#ouronotscraped

      # Each member has one series of this metric. Three days outlast a weekend.
      - alert: OuroInstallationSilent
        expr: |
          max by (namespace, job) (last_over_time(ouro_build_info{namespace!=""}[3d]))
            unless max by (namespace, job) (last_over_time(ouro_build_info{namespace!=""}[2m]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'no metrics arrive from the installation {{ $labels.namespace }}'
          description: >-
            All its processes are down, or their metrics do not get here. No other alert about it can fire.
          runbook: docs/runbook.md#ouroinstallationsilent

      # A number counts once it has lasted for a quarter of an hour, because a rolling update briefly adds a ruler.
      - alert: OuroMemberLost
        expr: |
          max by (namespace, job, role) (ouro_members{role!~"distributor|querier"})
            < max_over_time(min_over_time((max by (namespace, job, role) (ouro_members))[15m:1m])[3h:5m])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'there are {{ $value }} live members of role {{ $labels.role }}, there were more'
          description: >-
            The cluster works without one ingester, but not without two of different zones. `ouro ring` names the lost
            member.
          runbook: docs/runbook.md#ouromemberlost

      - alert: OuroRoleMissing
        expr: max by (namespace, job, role) (ouro_members{role=~"distributor|ingester|querier"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'there is no live {{ $labels.role }}'
          description: >-
            Pushes need distributors, queries need queriers, and both need ingesters.
          runbook: docs/runbook.md#ourorolemissing

      - alert: OuroRulerMissing
        expr: max by (namespace, job) (ouro_members{role="ruler"}) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: there is no live ruler
          description: >-
            Without a ruler, no rule is evaluated, and nobody is told of an outage.
          runbook: docs/runbook.md#ourorulermissing

      - alert: OuroMemberAlone
        expr: ouro_fault{fault="no_members"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} reaches no other member'
          description: >-
            This member can do no work. Its log says what each seed answered.
          runbook: docs/runbook.md#ouromemberalone

      - alert: OuroMembersDisagree
        expr: |
          max by (namespace, job, role) (ouro_members) != min by (namespace, job, role) (ouro_members)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'members disagree about who is there: some see {{ $value }} of role {{ $labels.role }}, others fewer'
          description: >-
            The network between members is cut, or some refuse the certificates of others. Shards work where they have a
            majority.
          runbook: docs/runbook.md#ouromembersdisagree

      - alert: OuroControlLost
        expr: max by (namespace, job) (ouro_fault{fault="control_lost"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'most voters of the control group have lost their disks'
          description: >-
            Nothing can be flushed, and no shard can move. Bring the disks back, or run `ouro recover`.
          runbook: docs/runbook.md#ourocontrollost

      - alert: OuroNoMajority
        expr: max by (namespace, job) (ouro_fault{fault="no_majority"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'shards have lost the majority of their replicas'
          description: >-
            They accept no writes and no reads of recent rows. `ouro shards` names them and the absent ingesters. Start
            those, or run `ouro recover`.
          runbook: docs/runbook.md#ouronomajority

      - alert: OuroStopDelayed
        expr: ouro_fault{fault="stop_delayed"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} was asked to stop, and shards still need it'
          description: >-
            After ingester.stop_timeout it stops anyway, and those shards lose their majority.
          runbook: docs/runbook.md#ourostopdelayed

      - alert: OuroDrainUnfinished
        expr: ouro_ingester_draining == 1
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has been draining for hours'
          description: >-
            The ingester was drained and not stopped, or its replicas cannot move.
          runbook: docs/runbook.md#ourodrainunfinished

      - alert: OuroVersionsMixed
        expr: count by (namespace, job) (count by (namespace, job, version) (ouro_build_info)) > 1
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} versions of Ouro run side by side'
          description: >-
            An upgrade has not finished. `ouro ring` shows the version of each member.
          runbook: docs/runbook.md#ouroversionsmixed

  - name: ouro-certificates
    rules:
      - alert: OuroCertificateEnds
        expr: ouro_tls_remaining_seconds < 14 * 24 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'the certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}'
          description: >-
            The certificate should have been renewed by now. Members load new files without a restart.
          runbook: docs/runbook.md#ourocertificateends

      - alert: OuroCertificateEndsNow
        expr: ouro_tls_remaining_seconds < 2 * 24 * 3600
        labels: {severity: critical}
        annotations:
          summary: 'the certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}'
          description: >-
            After that, all other members refuse this one. Renew the certificate now.
          runbook: docs/runbook.md#ourocertificateendsnow

      - alert: OuroCertificateRefused
        expr: increase(ouro_tls_failed_reloads_total[6h]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refused a new certificate'
          description: >-
            The member uses its previous certificate until that ends, and would fail to restart. Its log has the reason.
          runbook: docs/runbook.md#ourocertificaterefused

      - alert: OuroMembersRefused
        expr: |
          sum by (namespace, job, instance, reason)
            (increase(ouro_tls_refused_total{reason!~"handshake|timeout"}[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses connections of members: {{ $labels.reason }}'
          description: >-
            A process connects with a certificate that is not valid here. The log names it.
          runbook: docs/runbook.md#ouromembersrefused

  - name: ouro-reads
    rules:
      - alert: OuroQueriesFailing
        expr: |
          sum by (namespace, job) (rate(ouro_query_failures_total[10m]))
            / sum by (namespace, job) (rate(ouro_queries_total[10m])) > 0.2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the queries to {{ $labels.job }} end in an error'
          description: >-
            Queries over their limits count too, so one dashboard can cause this. ouro_tenant_query_failures_total names
            the tenant.
          runbook: docs/runbook.md#ouroqueriesfailing

      - alert: OuroQueriesSlow
        expr: |
          histogram_quantile(0.9, sum by (namespace, job, signal, le)
            (rate(ouro_request_duration_seconds_bucket{kind="query"}[5m]))) > 10
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the slowest 10% of queries take over {{ $value | humanizeDuration }}'
          description: >-
            Dashboards load slowly. The log lines `slow query` of the queriers have the tenant, the query and its cost.
          runbook: docs/runbook.md#ouroqueriesslow

      - alert: OuroRulesFailing
        expr: increase(ouro_rule_failures_total[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot record {{ $value | humanize }} rules in 15 minutes'
          description: >-
            Recorded series have gaps, and alerts cannot fire. /prometheus/api/v1/rules has the error as lastError.
          runbook: docs/runbook.md#ourorulesfailing

      - alert: OuroHealthNotJudged
        expr: increase(ouro_health_round_failures_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot judge the applications of some tenants'
          description: Their subscribers are not told when something breaks.
          runbook: docs/runbook.md#ourohealthnotjudged

      - alert: OuroRulesMissed
        expr: increase(ouro_rule_groups_missed_total[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} missed {{ $value | humanize }} evaluations of rule groups in 15 minutes'
          description: >-
            Rule groups take longer than their interval, or wait for others.
          runbook: docs/runbook.md#ourorulesmissed

      - alert: OuroRulesNotEvaluated
        expr: |
          max by (namespace, job) (ouro_rule_groups) - sum by (namespace, job) (ouro_rule_groups_held) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} groups of rules are evaluated by no ruler'
          description: >-
            These rules neither record nor alert. Rulers need a lease from the control group.
          runbook: docs/runbook.md#ourorulesnotevaluated

      - alert: OuroRuleFileBad
        expr: ouro_rule_file_faults > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot use {{ $value }} rule files'
          description: >-
            The ruler keeps the previous groups of such a file, or the valid ones. Its log names the mistake.
          runbook: docs/runbook.md#ourorulefilebad

      # A refused notification is tried again only at its group_interval, which is 5m by default.
      - alert: OuroNotificationsFailing
        expr: increase(ouro_receiver_notifications_total{config="operator", outcome="failed"}[7m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot notify a receiver by {{ $labels.integration }}'
          description: >-
            Nobody learns of the alerts for this receiver. The ruler retries, and its log has the reason.
          runbook: docs/runbook.md#ouronotificationsfailing

      - alert: OuroNotificationFileBad
        expr: ouro_notification_file_fault == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot use ruler.notifications.file'
          description: >-
            The ruler keeps the previous configuration, but would not start again. Its log names the mistake.
          runbook: docs/runbook.md#ouronotificationfilebad

      - alert: OuroNotificationConfigUnreadable
        expr: ouro_notification_configs_unreadable > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot read the notification configurations of {{ $value }} tenants'
          description: >-
            These tenants get no notifications. Usually the ruler lacks an encryption key, which its log names.
          runbook: docs/runbook.md#ouronotificationconfigunreadable

      - alert: OuroAlertsNotSent
        expr: increase(ouro_notifications_total{outcome=~"failed|dropped"}[15m]) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} could not tell {{ $labels.alertmanager }} of {{ $value | humanize }} alerts'
          description: >-
            Firing alerts do not reach this Alertmanager. The log of the ruler has its answer.
          runbook: docs/runbook.md#ouroalertsnotsent

  - name: ouro-tenants
    rules:
      - alert: OuroTenantLimited
        expr: |
          sum by (namespace, job, tenant, reason)
            (rate(ouro_tenant_refused_pushes_total{reason="rate_limited"}[5m])) > 0
          or sum by (namespace, job, tenant, reason)
            (rate(ouro_tenant_refused_rows_total{reason=~".*series_limit"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'tenant {{ $labels.tenant }} is over a limit: {{ $labels.reason }}'
          description: >-
            Rows of this tenant arrive late or are lost. `ouro why` names the limit.
          runbook: docs/runbook.md#ourotenantlimited

      - alert: OuroTenantOverloaded
        expr: sum by (namespace, job, tenant) (rate(ouro_tenant_refused_pushes_total{reason="overloaded"}[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'tenant {{ $labels.tenant }} sends more than the ingesters can store'
          description: >-
            Its senders are slowed, and lose rows when their buffers are full. Add cores with 1 GiB of memory.limit
            each, or add ingesters and raise the tenant's shards.
          runbook: docs/runbook.md#ourotenantoverloaded

      - alert: OuroTenantSurge
        expr: |
          sum by (namespace, job, tenant) (rate(ouro_tenant_pushed_bytes_total[5m])) > 1024 * 1024
            unless sum by (namespace, job, tenant) (rate(ouro_tenant_pushed_bytes_total[5m]))
              < 5 * sum by (namespace, job, tenant) (rate(ouro_tenant_pushed_bytes_total[1h] offset 1h))
            and on (namespace, job) ouro_tenant_pushed_bytes_total offset 2h
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'tenant {{ $labels.tenant }} pushes {{ $value | humanize1024 }}B/s, over five times as much as before'
          description: >-
            This tenant is new or sends far more than an hour ago. Its ingestion_rate protects the others.
          runbook: docs/runbook.md#ourotenantsurge

      - alert: OuroTenantQueryLoad
        expr: |
          sum by (namespace, job, tenant) (rate(ouro_tenant_query_seconds_total[5m]))
            / ignoring (tenant) group_left sum by (namespace, job) (rate(ouro_tenant_query_seconds_total[5m])) > 0.5
          and ignoring (tenant) sum by (namespace, job) (rate(ouro_tenant_query_wait_seconds_total[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'queries are queued, and tenant {{ $labels.tenant }} uses {{ $value | humanizePercentage }} of the query time'
          description: >-
            The queriers are saturated. Their log lines `slow query` name the queries, callers and dashboards of this
            tenant.
          runbook: docs/runbook.md#ourotenantqueryload

      - alert: OuroLimitsInvalid
        expr: ouro_fault{fault="invalid_limits"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'the settings file of {{ $labels.instance }} is invalid'
          description: >-
            The previous limits stay in force, and a restart would fail. The log names the key.
          runbook: docs/runbook.md#ourolimitsinvalid

  - name: ouro-access
    rules:
      - alert: OuroCredentialsStale
        expr: ouro_access_copy_age_seconds > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot update its tokens and sessions'
          description: >-
            This member still accepts revoked tokens, and answers 503 to new ones. Check that the control group has a
            leader.
          runbook: docs/runbook.md#ourocredentialsstale
