# promtool test rules ouro.test.yaml
rule_files: [ouro.yaml]
evaluation_interval: 1m
tests:
  - name: an object store that is away is told after a quarter of an hour, and does not count as a stalled flush
    interval: 1m
    input_series:
      - {series: 'ouro_object_store_unreachable{job="ouro", instance="i-0"}', values: '0x9 1x120'}
      - {series: 'ouro_object_store_unreachable{job="ouro", instance="i-1"}', values: '0x129'}
      - {series: 'ouro_head_rows{job="ouro", instance="i-0", signal="logs"}', values: '5x129'}
      - {series: 'ouro_flush_segments_total{job="ouro", instance="i-0"}', values: '7x129'}
    alert_rule_test:
      - {eval_time: 20m, alertname: OuroObjectStoreAway, exp_alerts: []}
      - eval_time: 26m
        alertname: OuroObjectStoreAway
        exp_alerts:
          - exp_labels: {severity: warning, job: ouro, instance: i-0}
            exp_annotations:
              summary: 'i-0 cannot reach the object store'
              description: >-
                Pushes continue until the journal is full, but queries can miss older rows. The log has the answer of
                the store.
              runbook: docs/runbook.md#ouroobjectstoreaway
      - {eval_time: 125m, alertname: OuroFlushStalled, exp_alerts: []}

  - name: a head that is not flushed is told, one that is flushed every 15 minutes is not
    interval: 1m
    input_series:
      - {series: 'ouro_object_store_unreachable{job="ouro", instance="i-0"}', values: '0x180'}
      - {series: 'ouro_head_rows{job="ouro", instance="i-0", signal="logs"}', values: '5x180'}
      - {series: 'ouro_head_rows{job="ouro", instance="i-0", signal="metrics"}', values: '0x180'}
      - {series: 'ouro_flush_segments_total{job="ouro", instance="i-0"}', values: '7x180'}
      - {series: 'ouro_object_store_unreachable{job="ouro", instance="i-1"}', values: '0x180'}
      - {series: 'ouro_head_rows{job="ouro", instance="i-1", signal="logs"}', values: '5x180'}
      - {series: 'ouro_flush_segments_total{job="ouro", instance="i-1"}', values: '0x14 1x14 2x14 3x14 4x14 5x14 6x14 7x14 8x14 9x14 10x14 11x20'}
    alert_rule_test:
      - {eval_time: 30m, alertname: OuroFlushStalled, exp_alerts: []}
      - eval_time: 170m
        alertname: OuroFlushStalled
        exp_alerts:
          - exp_labels: {severity: warning, job: ouro, instance: i-0}
            exp_annotations:
              summary: 'i-0 has rows to flush and flushes nothing'
              description: >-
                The journal grows although the object store works. Check ingester.flush.age, and that the control group
                has a leader.
              runbook: docs/runbook.md#ouroflushstalled

  - name: a lost member is told, a rolling restart and members that join are not
    interval: 1m
    input_series:
      # Restarts take two minutes each, then one stays away from minute 60 on.
      - {series: 'ouro_members{job="ouro", instance="q-0", role="ingester"}', values: '3x10 2x1 3x10 2x1 3x35 2x60'}
      - {series: 'ouro_members{job="ouro", instance="q-0", role="querier"}', values: '1x60 2x60'}
      # A rolling update starts each new ruler before it stops an old one.
      - {series: 'ouro_members{job="ouro", instance="q-0", role="ruler"}', values: '2x15 3x7 2x100'}
    alert_rule_test:
      - {eval_time: 30m, alertname: OuroMemberLost, exp_alerts: []}
      - eval_time: 75m
        alertname: OuroMemberLost
        exp_alerts:
          - exp_labels: {severity: warning, job: ouro, role: ingester}
            exp_annotations:
              summary: 'there are 2 live members of role ingester, there were more'
              description: >-
                The cluster works without one ingester, but not without two of different zones. `ouro ring` names the
                lost member.
              runbook: docs/runbook.md#ouromemberlost
      - {eval_time: 110m, alertname: OuroMembersDisagree, exp_alerts: []}
      - {eval_time: 110m, alertname: OuroRoleMissing, exp_alerts: []}

  - name: a missing ruler is told for as long as it is missing
    interval: 1m
    input_series:
      - {series: 'ouro_members{job="ouro", instance="q-0", role="ruler"}', values: '1x10 0x400'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"OuroMemberLost|OuroRulerMissing"})
        eval_time: 6h
        exp_samples:
          - {labels: '{alertname="OuroRulerMissing"}', value: 1}

  - name: a backup is overdue unless a compactor knows a recent one, or none is expected
    interval: 5m
    input_series:
      - {series: 'ouro_backup_age_seconds{job="late", instance="c-0"}', values: '172000+300x20'}
      - {series: 'ouro_backup_age_limit_seconds{job="late", instance="c-0"}', values: '172800x20'}
      - {series: 'ouro_backup_age_seconds{job="recent", instance="c-0"}', values: '200000+300x20'}
      - {series: 'ouro_backup_age_seconds{job="recent", instance="c-1"}', values: '0+300x20'}
      - {series: 'ouro_backup_age_limit_seconds{job="recent", instance="c-0"}', values: '172800x20'}
      - {series: 'ouro_backup_age_seconds{job="off", instance="c-0"}', values: '200000+300x20'}
      - {series: 'ouro_backup_age_limit_seconds{job="off", instance="c-0"}', values: '0x20'}
    promql_expr_test:
      - expr: ALERTS{alertname="OuroBackupOverdue", alertstate="firing"}
        eval_time: 70m
        exp_samples: []
      - expr: ALERTS{alertname="OuroBackupOverdue", alertstate="firing"}
        eval_time: 80m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroBackupOverdue", alertstate="firing", job="late", severity="warning"}', value: 1}

  - name: a count falls behind
    interval: 1m
    input_series:
      - {series: 'ouro_counts_lag_seconds{job="ouro", instance="q-0"}', values: '0+60x90'}
    promql_expr_test:
      - expr: ALERTS{alertname="OuroCountsBehind", alertstate="firing"}
        eval_time: 70m
        exp_samples: []
      - expr: ALERTS{alertname="OuroCountsBehind", alertstate="firing"}
        eval_time: 80m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroCountsBehind", alertstate="firing", job="ouro", severity="warning"}', value: 1}

  - name: one in ten pushes fails
    interval: 1m
    input_series:
      - {series: 'ouro_pushes_total{job="ouro", instance="d-0", outcome="stored"}', values: '0+90x60'}
      - {series: 'ouro_pushes_total{job="ouro", instance="d-0", outcome="refused"}', values: '0+500x60'}
      - {series: 'ouro_pushes_total{job="ouro", instance="d-0", outcome="failed"}', values: '0x30 10+10x30'}
    promql_expr_test:
      - expr: ALERTS{alertname="OuroPushesFailing", alertstate="firing"}
        eval_time: 30m
        exp_samples: []
      - expr: ALERTS{alertname="OuroPushesFailing", alertstate="firing"}
        eval_time: 45m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroPushesFailing", alertstate="firing", job="ouro", severity="critical"}', value: 1}

  - name: a certificate that is renewed in time is no news, and one that is not is
    interval: 5m
    input_series:
      # Both begin with 15 days left, and one is renewed after 20 hours.
      - {series: 'ouro_tls_remaining_seconds{job="ouro", instance="i-0"}', values: '1296000-300x600'}
      - {series: 'ouro_tls_remaining_seconds{job="ouro", instance="i-1"}', values: '1296000-300x240 7776000-300x360'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing", alertname=~"OuroCertificate.*"}
        eval_time: 24h
        exp_samples: []
      - expr: ALERTS{alertstate="firing", alertname=~"OuroCertificate.*"}
        eval_time: 26h
        exp_samples:
          - labels: 'ALERTS{alertname="OuroCertificateEnds", alertstate="firing", job="ouro", instance="i-0", severity="warning"}'
            value: 1

  - name: rules that are missed, held by nobody, badly written or not heard of
    interval: 1m
    input_series:
      - {series: 'ouro_rule_groups_missed_total{job="ouro", instance="r-0"}', values: '0x30 1+1x60'}
      - {series: 'ouro_rule_groups_missed_total{job="ouro", instance="r-1"}', values: '7x90'}
      - {series: 'ouro_rule_groups{job="ouro", instance="r-0"}', values: '12x90'}
      - {series: 'ouro_rule_groups{job="ouro", instance="r-1"}', values: '12x90'}
      - {series: 'ouro_rule_groups_held{job="ouro", instance="r-0"}', values: '5x90'}
      - {series: 'ouro_rule_groups_held{job="ouro", instance="r-1"}', values: '7x40 0x2 7x10 0x40'}
      - {series: 'ouro_rule_file_faults{job="ouro", instance="r-0"}', values: '0x40 1x50'}
      - {series: 'ouro_notifications_total{job="ouro", instance="r-0", alertmanager="a", outcome="sent"}', values: '0+5x90'}
      - {series: 'ouro_notifications_total{job="ouro", instance="r-0", alertmanager="a", outcome="failed"}', values: '0x40 1+1x50'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing", alertname=~"OuroRule.*|OuroAlerts.*"}
        eval_time: 30m
        exp_samples: []
      - expr: ALERTS{alertstate="firing", alertname="OuroRulesNotEvaluated"}
        eval_time: 46m
        exp_samples: []
      - expr: ALERTS{alertstate="firing", alertname=~"OuroRule.*|OuroAlerts.*"}
        eval_time: 75m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroRulesMissed", alertstate="firing", job="ouro", instance="r-0", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroRulesNotEvaluated", alertstate="firing", job="ouro", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroRuleFileBad", alertstate="firing", job="ouro", instance="r-0", severity="warning"}', value: 1}
          - labels: 'ALERTS{alertname="OuroAlertsNotSent", alertstate="firing", job="ouro", instance="r-0", alertmanager="a", outcome="failed", severity="critical"}'
            value: 1
  - name: only lasting slow syncs count as a slow disk
    interval: 1m
    input_series:
      - {series: 'ouro_journal_write_seconds_total{instance="slow"}', values: '0+42x30'}
      - {series: 'ouro_journal_entry_bytes_total{instance="slow"}', values: '0+1000x30'}
      - {series: 'ouro_journal_rounds_total{instance="slow"}', values: '0+60x30'}
      - {series: 'ouro_journal_write_seconds_total{instance="busy"}', values: '0+42x30'}
      - {series: 'ouro_journal_entry_bytes_total{instance="busy"}', values: '0+2000000000x30'}
      - {series: 'ouro_journal_rounds_total{instance="busy"}', values: '0+60x30'}
      - {series: 'ouro_journal_write_seconds_total{instance="idle"}', values: '9x30'}
      - {series: 'ouro_journal_entry_bytes_total{instance="idle"}', values: '9x30'}
      - {series: 'ouro_journal_rounds_total{instance="idle"}', values: '9x30'}
      - {series: 'ouro_journal_write_seconds_total{instance="stalled-once"}', values: '0x15 50x14'}
      - {series: 'ouro_journal_entry_bytes_total{instance="stalled-once"}', values: '0+1000x30'}
      - {series: 'ouro_journal_rounds_total{instance="stalled-once"}', values: '0+60x30'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing", alertname="OuroDiskSlow"}
        eval_time: 18m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroDiskSlow", alertstate="firing", instance="slow", severity="warning"}', value: 1}
  - name: a limit that is nearly reached is told, by its part
    interval: 1m
    input_series:
      - {series: 'ouro_journal_bytes{job="ouro", instance="i-0"}', values: '70x20 80x20'}
      - {series: 'ouro_journal_limit_bytes{job="ouro", instance="i-0"}', values: '100x40'}
      # The limit is raised in time.
      - {series: 'ouro_journal_bytes{job="ouro", instance="i-1"}', values: '70x20 80x20'}
      - {series: 'ouro_journal_limit_bytes{job="ouro", instance="i-1"}', values: '100x20 200x20'}
      # Only both signals' heads together are too much.
      - {series: 'ouro_head_memory_bytes{job="ouro", instance="i-0", signal="logs"}', values: '45x40'}
      - {series: 'ouro_head_memory_bytes{job="ouro", instance="i-0", signal="metrics"}', values: '40x20 45x20'}
      - {series: 'ouro_head_memory_limit_bytes{job="ouro", instance="i-0"}', values: '100x40'}
      - {series: 'ouro_push_inflight_bytes{job="ouro", instance="d-0"}', values: '10x20 90x20'}
      - {series: 'ouro_push_inflight_limit_bytes{job="ouro", instance="d-0"}', values: '100x40'}
      - {series: 'ouro_ingester_in_flight_bytes{job="ouro", instance="i-0"}', values: '10x20 90x20'}
      - {series: 'ouro_ingester_in_flight_limit_bytes{job="ouro", instance="i-0"}', values: '100x40'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing", alertname=~"Ouro.*Filling"}
        eval_time: 20m
        exp_samples: []
      - expr: ALERTS{alertstate="firing", alertname=~"Ouro.*Filling"}
        eval_time: 35m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroJournalFilling", alertstate="firing", job="ouro", instance="i-0", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroHeadsFilling", alertstate="firing", job="ouro", instance="i-0", severity="critical"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroInFlightFilling", alertstate="firing", job="ouro", instance="d-0", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroInFlightFilling", alertstate="firing", job="ouro", instance="i-0", severity="warning"}', value: 1}

  - name: a damaged object has one alert, whoever has found it
    interval: 5m
    input_series:
      - {series: 'ouro_damaged_object_rows{job="ouro", object="blocks/a", found_by="compactor"}', values: '20x10'}
      - {series: 'ouro_damaged_object_rows{job="ouro", object="blocks/a", found_by="querier"}', values: '20x10'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing", alertname="OuroObjectDamaged"}
        eval_time: 30m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroObjectDamaged", alertstate="firing", job="ouro", object="blocks/a", severity="warning"}', value: 1}

  - name: a compactor that hands its lease over is no news, one that is lost, fails or lags is
    interval: 5m
    input_series:
      - {series: 'ouro_compactor_janitor_lease_held{job="ouro", instance="c-0"}', values: '1x100 0x200'}
      - {series: 'ouro_compactor_janitor_lease_held{job="ouro", instance="c-1"}', values: '0x102 1x100 0x98'}
      - {series: 'ouro_compactor_failures_total{job="ouro", instance="c-0"}', values: '0x100 1x200'}
      - {series: 'ouro_compactor_failures_total{job="ouro", instance="c-1"}', values: '0x202 1+1x97'}
      - {series: 'ouro_compactor_damaged_merges{job="ouro", instance="c-0"}', values: '0x300'}
      - {series: 'ouro_compactor_damaged_merges{job="ouro", instance="c-1"}', values: '0x202 1x98'}
      - {series: 'ouro_compactor_lag_seconds{job="ouro", instance="c-0"}', values: '90000x100 0x200'}
      - {series: 'ouro_compactor_lag_seconds{job="ouro", instance="c-1"}', values: '0x202 180000x97'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing", alertname=~"OuroCompactor.*|OuroBlocksDamaged"}
        eval_time: 900m
        exp_samples: []
      - expr: ALERTS{alertstate="firing", alertname=~"OuroCompactor.*|OuroBlocksDamaged"}
        eval_time: 1200m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroBlocksDamaged", alertstate="firing", job="ouro", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroCompactorMissing", alertstate="firing", job="ouro", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroCompactorFailing", alertstate="firing", job="ouro", instance="c-1", severity="warning"}', value: 1}
          - {labels: 'ALERTS{alertname="OuroCompactorLags", alertstate="firing", job="ouro", severity="warning"}', value: 1}

  - name: rows that expire early are reported until the change is taken back
    interval: 1m
    input_series:
      - {series: 'ouro_compactor_held_rows{job="ouro", instance="c-0"}', values: '0x10 2000x20 0x20'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing", alertname="OuroRowsExpireEarly"}
        eval_time: 25m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroRowsExpireEarly", alertstate="firing", job="ouro", severity="warning"}', value: 1}
      - expr: ALERTS{alertname="OuroRowsExpireEarly"}
        eval_time: 45m
        exp_samples: []

  - name: every fault has an alert, and a small disk counts as the limit of the journal
    interval: 1m
    input_series:
      - {series: 'ouro_fault{instance="a", fault="object_store"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="b", fault="heartbeat"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="bucket_owner"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="unsaved_changes"}', values: '0x20 1x130'}
      - {series: 'ouro_catalog_gaps{instance="a"}', values: '0x20 2x130'}
      - {series: 'ouro_fault{instance="a", fault="journal_full"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="journal_failed"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="journal_damaged"}', values: '0x20 1x130'}
      - {series: 'ouro_journal_repairs_total{instance="b"}', values: '0x100 1x50'}
      - {series: 'ouro_fault{instance="a", fault="invalid_limits"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="no_members"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="control_lost"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="no_majority"}', values: '0x20 1x130'}
      - {series: 'ouro_fault{instance="a", fault="stop_delayed"}', values: '0x20 1x130'}
      - {series: 'ouro_object_store_unreachable{instance="a"}', values: '0x150'}
      - {series: 'ouro_ingester_draining{instance="a"}', values: '1x150'}
      - {series: 'ouro_members{role="compactor"}', values: '0x150'}
      - {series: 'ouro_journal_bytes{instance="a"}', values: '10x20 80x130'}
      - {series: 'ouro_journal_capacity_bytes{instance="a"}', values: '100x150'}
      - {series: 'ouro_journal_limit_bytes{instance="a"}', values: '1000x150'}
    promql_expr_test:
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 130m
        exp_samples:
          - {labels: '{alertname="OuroControlLost"}', value: 1}
          - {labels: '{alertname="OuroNoMajority"}', value: 1}
          - {labels: '{alertname="OuroStopDelayed", instance="a"}', value: 1}
          - {labels: '{alertname="OuroBucketNotOwned", instance="a"}', value: 1}
          - {labels: '{alertname="OuroChangesUnsaved", instance="a"}', value: 1}
          - {labels: '{alertname="OuroCatalogGaps"}', value: 1}
          - {labels: '{alertname="OuroCompactorMissing"}', value: 1}
          - {labels: '{alertname="OuroObjectStoreAway", instance="a"}', value: 1}
          - {labels: '{alertname="OuroObjectStoreAway", instance="b"}', value: 1}
          - {labels: '{alertname="OuroJournalFull", instance="a"}', value: 1}
          - {labels: '{alertname="OuroJournalFailed", instance="a"}', value: 1}
          - {labels: '{alertname="OuroJournalDamaged", instance="a"}', value: 1}
          - {labels: '{alertname="OuroJournalDamaged", instance="b"}', value: 1}
          - {labels: '{alertname="OuroJournalFilling", instance="a"}', value: 1}
          - {labels: '{alertname="OuroLimitsInvalid", instance="a"}', value: 1}
          - {labels: '{alertname="OuroMemberAlone", instance="a"}', value: 1}
          - {labels: '{alertname="OuroDrainUnfinished", instance="a"}', value: 1}

  - name: the parts of the control group count together
    interval: 5m
    input_series:
      - {series: 'ouro_control_state_bytes{instance="a", part="catalog"}', values: '50x12'}
      - {series: 'ouro_control_state_bytes{instance="a", part="alerting"}', values: '20x4 30x8'}
      - {series: 'ouro_control_state_limit_bytes{instance="a"}', values: '100x12'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="OuroControlStateFilling"}', eval_time: 20m, exp_samples: []}
      - expr: 'ALERTS{alertname="OuroControlStateFilling"}'
        eval_time: 50m
        exp_samples:
          - {labels: 'ALERTS{alertname="OuroControlStateFilling", alertstate="firing", instance="a", severity="warning"}', value: 1}

  - name: slow pushes and queries fire, long uploads of lines do not
    interval: 1m
    input_series:
      - {series: 'ouro_request_duration_seconds_bucket{kind="push", signal="metrics", le="1"}', values: '0+100x30 3095+95x30'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="push", signal="metrics", le="30"}', values: '0+100x60'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="push", signal="metrics", le="+Inf"}', values: '0+100x60'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="query", signal="logs", le="1"}', values: '0+95x30 2900+50x30'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="query", signal="logs", le="30"}', values: '0+100x60'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="query", signal="logs", le="+Inf"}', values: '0+100x60'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="push", route="/ingest/lines", le="1"}', values: '0x60'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="push", route="/ingest/lines", le="30"}', values: '0+100x60'}
      - {series: 'ouro_request_duration_seconds_bucket{kind="push", route="/ingest/lines", le="+Inf"}', values: '0+100x60'}
    promql_expr_test:
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 30m
        exp_samples: []
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 55m
        exp_samples:
          - {labels: '{alertname="OuroPushesSlow", signal="metrics"}', value: 1}
          - {labels: '{alertname="OuroQueriesSlow", signal="logs"}', value: 1}

  - name: tenants that cause load are named, large and steady ones are not
    interval: 1m
    input_series:
      - {series: 'ouro_tenant_pushed_bytes_total{tenant="steady"}', values: '0+9e8x200'}
      - {series: 'ouro_tenant_pushed_bytes_total{tenant="loud"}', values: '0+1e6x150 1e9+9e8x50'}
      - {series: 'ouro_tenant_pushed_bytes_total{tenant="new"}', values: '_x150 0+9e8x50'}
      - {series: 'ouro_tenant_pushed_bytes_total{tenant="small"}', values: '0x150 0+1e6x50'}
      - {series: 'ouro_tenant_refused_pushes_total{tenant="loud", reason="rate_limited"}', values: '0x150 1+1x50'}
      - {series: 'ouro_tenant_refused_pushes_total{tenant="new", reason="overloaded"}', values: '0x150 1+1x50'}
      - {series: 'ouro_tenant_refused_rows_total{tenant="new", reason="per_user_series_limit"}', values: '0x150 1+1x50'}
      - {series: 'ouro_tenant_refused_rows_total{tenant="small", reason="line_too_long"}', values: '0+1x200'}
      - {series: 'ouro_tenant_query_seconds_total{tenant="loud"}', values: '0+200x200'}
      - {series: 'ouro_tenant_query_seconds_total{tenant="small"}', values: '0+20x200'}
      - {series: 'ouro_tenant_query_wait_seconds_total{tenant="small"}', values: '0x150 0+120x50'}
    promql_expr_test:
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 150m
        exp_samples: []
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 180m
        exp_samples:
          - {labels: '{alertname="OuroTenantSurge", tenant="loud"}', value: 1}
          - {labels: '{alertname="OuroTenantSurge", tenant="new"}', value: 1}
          - {labels: '{alertname="OuroTenantLimited", tenant="loud"}', value: 1}
          - {labels: '{alertname="OuroTenantLimited", tenant="new"}', value: 1}
          - {labels: '{alertname="OuroTenantOverloaded", tenant="new"}', value: 1}
          - {labels: '{alertname="OuroTenantQueryLoad", tenant="loud"}', value: 1}

  - name: failures that last fire
    interval: 1m
    input_series:
      - {series: 'ouro_flush_failures_total', values: '0x30 1+1x60'}
      - {series: 'ouro_tls_failed_reloads_total', values: '0x30 1+1x60'}
      - {series: 'ouro_tls_refused_total{reason="expired"}', values: '0x30 1+1x60'}
      - {series: 'ouro_query_failures_total', values: '0x30 1+1x60'}
      - {series: 'ouro_receiver_notifications_total{config="operator", outcome="failed"}', values: '0x30 1+1x60'}
      - {series: 'ouro_receiver_notifications_total{config="tenant", outcome="failed"}', values: '0+1x90'}
      - {series: 'ouro_notification_configs_unreadable', values: '0x30 2x60'}
      - {series: 'ouro_notification_file_fault', values: '0x30 1x60'}
      - {series: 'ouro_health_round_failures_total', values: '0x30 1+1x60'}
      - {series: 'ouro_rule_failures_total', values: '0x30 1+1x60'}
      - {series: 'ouro_tls_refused_total{reason="timeout"}', values: '0+1x90'}
      - {series: 'ouro_object_store_unreachable', values: '0x90'}
      - {series: 'ouro_queries_total', values: '0+2x90'}
      - {series: 'ouro_access_copy_age_seconds', values: '1x30 60+60x60'}
      - {series: 'ouro_members{role="querier"}', values: '1x30 0x60'}
      - {series: 'ouro_members{role="ruler", instance="a"}', values: '1x90'}
      - {series: 'ouro_members{role="ruler", instance="b"}', values: '1x30 0x60'}
      - {series: 'ouro_tls_remaining_seconds', values: '9e6x50 9000x40'}
      - {series: 'ouro_build_info{version="1"}', values: '1x200'}
      - {series: 'ouro_build_info{version="2"}', values: '1x200'}
    promql_expr_test:
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 30m
        exp_samples: []
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="OuroFlushesFailing"}', value: 1}
          - {labels: '{alertname="OuroCertificateRefused"}', value: 1}
          - {labels: '{alertname="OuroMembersRefused"}', value: 1}
          - {labels: '{alertname="OuroQueriesFailing"}', value: 1}
          - {labels: '{alertname="OuroHealthNotJudged"}', value: 1}
          - {labels: '{alertname="OuroRulesFailing"}', value: 1}
          - {labels: '{alertname="OuroCredentialsStale"}', value: 1}
          - {labels: '{alertname="OuroRoleMissing"}', value: 1}
          - {labels: '{alertname="OuroNotificationsFailing"}', value: 1}
          - {labels: '{alertname="OuroNotificationConfigUnreadable"}', value: 1}
          - {labels: '{alertname="OuroNotificationFileBad"}', value: 1}
          - {labels: '{alertname="OuroMembersDisagree"}', value: 1}
          - {labels: '{alertname="OuroCertificateEndsNow"}', value: 1}
      - expr: count by (alertname, instance, tenant, signal) (ALERTS{alertstate="firing", alertname!="OuroNotScraped"})
        eval_time: 190m
        exp_samples:
          - {labels: '{alertname="OuroVersionsMixed"}', value: 1}
          - {labels: '{alertname="OuroCertificateRefused"}', value: 1}
      - expr: count(ALERTS{alertstate="firing", alertname="OuroNotScraped"})
        eval_time: 220m
        exp_samples: [{labels: '{}', value: 1}]

  - name: one of two installations dies, and is reported within five minutes and until it returns
    interval: 15s
    input_series:
      - {series: 'ouro_build_info{namespace="index", job="ouro", instance="i-0"}', values: '1x40 _x199 1x40'}
      - {series: 'ouro_build_info{namespace="index", job="ouro", instance="i-1"}', values: '1x40'}
      - {series: 'ouro_build_info{namespace="community", job="ouro", instance="i-0"}', values: '1x280'}
    alert_rule_test:
      - {eval_time: 12m, alertname: OuroInstallationSilent, exp_alerts: []}
      - eval_time: 14m
        alertname: OuroInstallationSilent
        exp_alerts: &index_is_silent
          - exp_labels: {severity: critical, namespace: index, job: ouro}
            exp_annotations:
              summary: 'no metrics arrive from the installation index'
              description: >-
                All its processes are down, or their metrics do not get here. No other alert about it can fire.
              runbook: docs/runbook.md#ouroinstallationsilent
      - {eval_time: 59m, alertname: OuroInstallationSilent, exp_alerts: *index_is_silent}
      - {eval_time: 59m, alertname: OuroNotScraped, exp_alerts: []}
      - {eval_time: 61m, alertname: OuroInstallationSilent, exp_alerts: []}

  - name: two live installations are not reported, despite a short gap and different versions
    interval: 15s
    input_series:
      - {series: 'ouro_build_info{namespace="index", job="ouro", instance="i-0", version="1"}', values: '1x40 _x7 1x80'}
      - {series: 'ouro_build_info{namespace="community", job="ouro", instance="i-0", version="2"}', values: '1x128'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS[30m])', eval_time: 30m, exp_samples: []}

  - name: an installation that loses one member is not silent, and neither is a process without a namespace
    interval: 15s
    input_series:
      - {series: 'ouro_build_info{namespace="index", job="ouro", instance="i-0"}', values: '1x120'}
      - {series: 'ouro_build_info{namespace="index", job="ouro", instance="i-1"}', values: '1x40'}
      - {series: 'ouro_build_info{namespace="community", job="ouro", instance="i-1"}', values: '1x120'}
      - {series: 'ouro_build_info{job="ouro", instance="i-0"}', values: '1x40'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS[30m])', eval_time: 30m, exp_samples: []}
