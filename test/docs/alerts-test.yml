# Tests the alert rules. Each case lists all alerts that fire.
# Run it with: promtool test rules test/docs/alerts-test.yml
rule_files: [../../docs/deploy/alerts.yml]
evaluation_interval: 30s
tests:
  - name: an ordinary node, with a daily backup and a few constraint violations
    interval: 30s
    input_series:
      - series: up{job="q",instance="a"}
        values: 1+0x40
      - series: quorate_ready{job="q",instance="a"}
        values: 1+0x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.01"}
        values: 0+0x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.015"}
        values: 0+100x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="+Inf"}
        values: 0+100x40
      - series: quorate_loop_late_seconds_total{job="q",instance="a"}
        values: 0+0x40
      - series: quorate_loop_samples_total{job="q",instance="a"}
        values: 0+300x40
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="0.01"}
        values: 0+0x40
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="0.015"}
        values: 0+100x40
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="+Inf"}
        values: 0+100x40
      - series: quorate_sql_answers_total{job="q",instance="a"}
        values: 0+100x40
      - series: quorate_sql_errors_total{job="q",instance="a",class="23"}
        values: 0+0x30 3+0x10
      - series: quorate_disk_free_bytes{job="q",instance="a"}
        values: 20000000000+0x40
      - series: quorate_disk_size_bytes{job="q",instance="a"}
        values: 500000000000+0x40
      - series: quorate_backup_restorable_age_seconds{job="q",instance="a",location="x"}
        values: 80000+0x40
      - series: quorate_backup_job_info{job="q",instance="a",location="x",kind="incremental"}
        values: 1+0x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: one disk is much slower than another
    interval: 30s
    input_series:
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.025"}
        values: 0+0x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.04"}
        values: 0+100x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="+Inf"}
        values: 0+100x40
      - series: quorate_loop_late_seconds_total{job="q",instance="a"}
        values: 0+0x40
      - series: quorate_loop_samples_total{job="q",instance="a"}
        values: 0+300x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="b",le="0.001"}
        values: 0+0x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="b",le="0.0015"}
        values: 0+100x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="b",le="+Inf"}
        values: 0+100x40
      - series: quorate_loop_late_seconds_total{job="q",instance="b"}
        values: 0+0x40
      - series: quorate_loop_samples_total{job="q",instance="b"}
        values: 0+300x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="slow-disk",severity="warning",instance="a"}'
            value: 1

  - name: a disk has always been rather slow
    interval: 30s
    input_series:
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.025"}
        values: 0+0x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.04"}
        values: 0+100x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="+Inf"}
        values: 0+100x40
      - series: quorate_loop_late_seconds_total{job="q",instance="a"}
        values: 0+0x40
      - series: quorate_loop_samples_total{job="q",instance="a"}
        values: 0+300x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="slow-disk",severity="notice",instance="a"}'
            value: 1

  - name: an overloaded CPU explains the long syncs
    interval: 30s
    input_series:
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.04"}
        values: 0+0x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="0.06"}
        values: 0+100x40
      - series: quorate_log_sync_duration_seconds_bucket{job="q",instance="a",le="+Inf"}
        values: 0+100x40
      - series: quorate_loop_late_seconds_total{job="q",instance="a"}
        values: 0+30x40
      - series: quorate_loop_samples_total{job="q",instance="a"}
        values: 0+300x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="cpu",severity="warning",instance="a"}'
            value: 1

  - name: a node is starved of CPU time
    interval: 30s
    input_series:
      - series: quorate_loop_late_seconds_total{job="q",instance="a"}
        values: 0+15x40
      - series: quorate_loop_samples_total{job="q",instance="a"}
        values: 0+150x40
      - series: quorate_cpu_user_seconds_total{job="q",instance="a"}
        values: 0+2x40
      - series: quorate_cpu_system_seconds_total{job="q",instance="a"}
        values: 0+1x40
    alert_rule_test:
      - alertname: QuorateCpu
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: q, instance: a, condition: cpu, severity: warning, cause: starved }
            exp_annotations:
              summary: The event loop of a lags by 100ms, because it is starved of CPU time. Check the load of its host.

  - name: a node is down
    interval: 30s
    input_series:
      - series: up{job="q",instance="a"}
        values: 1+0x40
      - series: up{job="q",instance="b"}
        values: 1+0x10 0+0x30
      - series: quorate_ready{job="q",instance="b"}
        values: 1+0x10 stale
      - series: quorate_peer_up{job="q",instance="a",node="2"}
        values: 0+0x40
      - series: quorate_replication_lag_seconds{job="q",instance="a",node="2"}
        values: 0+30x40
      - series: quorate_ranges_short{job="q",instance="a"}
        values: 3+0x40
      - series: quorate_ranges_stuck{job="q",instance="a"}
        values: 0+0x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="node-down",severity="warning",instance="b"}'
            value: 1
          - labels: '{condition="under-replicated",severity="warning",instance="a"}'
            value: 1

  - name: all nodes are down
    interval: 30s
    input_series:
      - series: up{job="q",instance="a"}
        values: 1+0x10 0+0x30
      - series: quorate_ready{job="q",instance="a"}
        values: 1+0x10 stale
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="node-down",severity="warning",instance="a"}'
            value: 1
          - labels: '{condition="node-down",severity="critical"}'
            value: 1

  - name: a running node is cut off
    interval: 30s
    input_series:
      - series: quorate_node_info{job="q",instance="b",node="2"}
        values: 1+0x40
      - series: quorate_ready{job="q",instance="b"}
        values: 0+0x40
      - series: quorate_ranges_stuck{job="q",instance="b"}
        values: 3+0x40
      - series: quorate_peer_up{job="q",instance="a",node="2"}
        values: 0+0x40
      - series: quorate_replication_lag_seconds{job="q",instance="a",node="2"}
        values: 0+30x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="node-not-ready",severity="warning",instance="b"}'
            value: 1
          - labels: '{condition="no-quorum",severity="critical",instance="b"}'
            value: 1
          - labels: '{condition="partition",severity="warning",instance="a",node="2"}'
            value: 1
          - labels: '{condition="replication-lag",severity="warning",node="2"}'
            value: 1

  - name: requests are slow and fail
    interval: 30s
    input_series:
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="1"}
        values: 0+0x40
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="1.5"}
        values: 0+100x40
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="+Inf"}
        values: 0+100x40
      - series: quorate_sql_answers_total{job="q",instance="a"}
        values: 0+100x40
      - series: quorate_sql_errors_total{job="q",instance="a",class="40001"}
        values: 0+5x40
      - series: quorate_sql_errors_total{job="q",instance="a",class="58"}
        values: 0+1x40
      - series: quorate_sql_errors_total{job="q",instance="a",class="57014"}
        values: 0+0x30 4+0x10
      - series: quorate_sql_errors_total{job="q",instance="a",class="23"}
        values: 0+50x40
      - series: quorate_sql_errors_total{job="q",instance="a",class="28"}
        values: 0+1x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="high-latency",severity="warning"}'
            value: 1
          - labels: '{condition="conflicts",severity="warning"}'
            value: 1
          - labels: '{condition="server-errors",severity="warning"}'
            value: 1
          - labels: '{condition="timeouts",severity="notice"}'
            value: 1
          - labels: '{condition="application-errors",severity="notice"}'
            value: 1
          - labels: '{condition="failed-logins",severity="notice"}'
            value: 1

  - name: a busy application has rare conflicts
    interval: 30s
    input_series:
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="0.25"}
        values: 0+0x40
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="0.4"}
        values: 0+100x40
      - series: quorate_sql_response_duration_seconds_bucket{job="q",instance="a",le="+Inf"}
        values: 0+100x40
      - series: quorate_sql_answers_total{job="q",instance="a"}
        values: 0+100x40
      - series: quorate_sql_errors_total{job="q",instance="a",class="40001"}
        values: 0+0.5x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="high-latency",severity="notice"}'
            value: 1
          - labels: '{condition="conflicts",severity="notice"}'
            value: 1

  - name: resources run out
    interval: 30s
    input_series:
      - series: quorate_disk_free_bytes{job="q",instance="a"}
        values: 5000000000-50000000x40
      - series: quorate_disk_size_bytes{job="q",instance="a"}
        values: 100000000000+0x40
      - series: quorate_memory_resident_bytes{job="q",instance="a"}
        values: 95+0x40
      - series: quorate_memory_budget_bytes{job="q",instance="a"}
        values: 100+0x40
      - series: quorate_clients{job="q",instance="a"}
        values: 95+0x40
      - series: quorate_clients_max{job="q",instance="a"}
        values: 100+0x40
      - series: quorate_log_lines_dropped_total{job="q",instance="a"}
        values: 1+0x40
      - series: quorate_warnings{job="q",instance="a"}
        values: 1+0x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="disk-space",severity="warning",instance="a"}'
            value: 1
          - labels: '{condition="disk-filling",severity="warning",instance="a"}'
            value: 1
          - labels: '{condition="memory",severity="warning",instance="a"}'
            value: 1
          - labels: '{condition="connections",severity="warning",instance="a"}'
            value: 1
          - labels: '{condition="log-lines-dropped",severity="warning",instance="a"}'
            value: 1
          - labels: '{condition="node-warning",severity="warning",instance="a"}'
            value: 1

  - name: a peer is far away and its clock is ahead
    interval: 30s
    input_series:
      - series: quorate_peer_round_trip_seconds{job="q",instance="a",node="2"}
        values: 0.2+0x40
      - series: quorate_peer_clock_ahead_seconds{job="q",instance="a",node="2"}
        values: 0.3+0x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="slow-network",severity="warning",instance="a",node="2"}'
            value: 1
          - labels: '{condition="clock-offset",severity="warning",instance="a",node="2"}'
            value: 1

  - name: subscriptions are stopped, retrying and behind
    interval: 30s
    input_series:
      - series: quorate_subscription_info{job="q",instance="a",database="d",subscription="s",state="stopped"}
        values: 1+0x40
      - series: quorate_subscription_info{job="q",instance="b",database="d",subscription="s",state="stopped"}
        values: 1+0x40
      - series: quorate_subscription_info{job="q",instance="a",database="d",subscription="r",state="retrying"}
        values: 1+0x40
      - series: quorate_subscription_lag_seconds{job="q",instance="a",database="d",subscription="l"}
        values: 0+30x40
    promql_expr_test:
      - expr: count by (condition, severity, subscription) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="subscription-stopped",severity="warning",subscription="s"}'
            value: 1
          - labels: '{condition="subscription-retrying",severity="warning",subscription="r"}'
            value: 1
          - labels: '{condition="subscription-behind",severity="warning",subscription="l"}'
            value: 1

  - name: a continuous backup is stuck
    interval: 30s
    input_series:
      - series: quorate_backup_jobs_failing{job="q",instance="a"}
        values: 1+0x40
      - series: quorate_backup_job_info{job="q",instance="a",location="x",kind="continuous"}
        values: 1+0x40
      - series: quorate_backup_restorable_age_seconds{job="q",instance="a",location="x"}
        values: 0+30x40
      - series: quorate_backup_feed_lag_seconds{job="q",instance="a",location="x"}
        values: 0+30x40
    promql_expr_test:
      - expr: count by (condition, severity, instance, node, location) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="backup-failing",severity="warning"}'
            value: 1
          - labels: '{condition="backup-behind",severity="warning",location="x"}'
            value: 1
          - labels: '{condition="feed-behind",severity="warning",location="x"}'
            value: 1

  - name: the wall clocks of one cluster were set back, and another cluster has only restarted
    interval: 30s
    input_series:
      - series: quorate_clock_gap_seconds{job="q",instance="a"}
        values: 7200-30x40
      - series: quorate_clock_gap_seconds{job="q",instance="b"}
        values: 7200-30x40
      - series: quorate_clock_gap_seconds{job="r",instance="c"}
        values: 4+0x40
    promql_expr_test:
      - expr: count by (condition, severity, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="clock-gap",severity="warning",job="q"}'
            value: 1

  - name: a disk hangs
    interval: 30s
    input_series:
      - series: quorate_log_stall_seconds{job="q",instance="a"}
        values: 0+30x40
      - series: quorate_log_stall_seconds{job="q",instance="b"}
        values: 0.5+0x40
    promql_expr_test:
      - expr: count by (condition, severity, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="hung-disk",severity="warning",instance="a"}'
            value: 1

  - name: an old transaction on one node blocks a client of another, and a third node has only short waits
    interval: 30s
    input_series:
      - series: quorate_oldest_transaction_age_seconds{job="q",instance="a"}
        values: 0+30x40
      - series: quorate_longest_lock_wait_seconds{job="q",instance="b"}
        values: 0+0x39 30
      - series: quorate_oldest_transaction_age_seconds{job="q",instance="c"}
        values: 299+0x40
      - series: quorate_longest_lock_wait_seconds{job="q",instance="c"}
        values: 29+0x40
    promql_expr_test:
      - expr: count by (condition, severity, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{condition="old-transaction",severity="notice",instance="a"}'
            value: 1
          - labels: '{condition="lock-wait",severity="warning",instance="b"}'
            value: 1
