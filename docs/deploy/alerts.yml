# Prometheus alert rules for the conditions that "quorate doctor" and the console report. Give each cluster its own
# job, and a scrape interval of at most 30 s. This file is generated: "npm run docs" rewrites it.
groups:
  - name: quorate
    rules:
      - record: quorate:log_sync_seconds:median
        expr: |
          histogram_quantile(0.5, rate(quorate_log_sync_duration_seconds_bucket[2m])) >= 0
      - record: quorate:loop_delay_seconds:mean
        expr: |
          rate(quorate_loop_late_seconds_total[2m]) / rate(quorate_loop_samples_total[2m])
      - record: quorate:sql_response_seconds:p95
        expr: |
          histogram_quantile(0.95, sum by (job, le) (rate(quorate_sql_response_duration_seconds_bucket[2m])))
          and sum by (job) (rate(quorate_sql_answers_total[2m])) * 60 >= 50
      - alert: QuorateNodeDown
        expr: |
          up == 0 and on (job, instance) max_over_time(quorate_ready[1d])
        for: 1m
        labels: { condition: node-down, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} does not answer.
      - alert: QuorateNodeDown
        expr: |
          max by (job) (up) == 0 and on (job) max_over_time(quorate_ready[1d])
        for: 1m
        labels: { condition: node-down, severity: critical }
        annotations:
          summary: |-
            No node answers.
      - alert: QuorateNodeNotReady
        expr: |
          quorate_ready == 0
        for: 2m
        labels: { condition: node-not-ready, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} cannot serve SQL clients.
      - alert: QuorateNoQuorum
        expr: |
          quorate_ranges_stuck > 0
        for: 1m
        labels: { condition: no-quorum, severity: critical }
        annotations:
          summary: |-
            {{ $labels.instance }} has no quorum for {{ $value }} of its ranges.
      - alert: QuorateUnderReplicated
        expr: |
          quorate_ranges_short > 0 unless quorate_ranges_stuck > 0
        for: 2m
        labels: { condition: under-replicated, severity: warning }
        annotations:
          summary: |-
            Replicas are missing for {{ $value }} of the ranges that {{ $labels.instance }} leads.
      - alert: QuoratePartition
        expr: |
          quorate_peer_up == 0 and on (job, node) quorate_node_info
        for: 1m
        labels: { condition: partition, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} cannot reach node {{ $labels.node }}, which is running.
      - alert: QuorateHungDisk
        expr: |
          quorate_log_stall_seconds >= 3 or quorate_state_stall_seconds >= 30
        labels: { condition: hung-disk, severity: warning }
        annotations:
          summary: |-
            The disk of {{ $labels.instance }} has not completed a write for {{ $value | humanizeDuration }}.
      - alert: QuorateSlowDisk
        expr: |
          quorate:log_sync_seconds:median >= 0.025 and quorate:log_sync_seconds:median > 2 * quorate:loop_delay_seconds:mean and (quorate:log_sync_seconds:median >= 0.05
          or quorate:log_sync_seconds:median >= on (job) group_left () 2 * quantile by (job) (0.25, quorate:log_sync_seconds:median)
          or quorate:log_sync_seconds:median >= 2 * quantile_over_time(0.5, quorate:log_sync_seconds:median[1d]))
        for: 1m
        labels: { condition: slow-disk, severity: warning }
        annotations:
          summary: |-
            The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync the Raft log.
      - alert: QuorateSlowDisk
        expr: |
          quorate:log_sync_seconds:median >= 0.025 and quorate:log_sync_seconds:median > 2 * quorate:loop_delay_seconds:mean unless (quorate:log_sync_seconds:median >= 0.05
          or quorate:log_sync_seconds:median >= on (job) group_left () 2 * quantile by (job) (0.25, quorate:log_sync_seconds:median)
          or quorate:log_sync_seconds:median >= 2 * quantile_over_time(0.5, quorate:log_sync_seconds:median[1d]))
        for: 1m
        labels: { condition: slow-disk, severity: notice }
        annotations:
          summary: |-
            The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync the Raft log.
      - alert: QuorateDiskFull
        expr: |
          quorate_disk_full > 0
        for: 1m
        labels: { condition: disk-full, severity: warning }
        annotations:
          summary: |-
            The disk of {{ $labels.instance }} is full, so its replicas fall behind. Free some space on it, or enlarge it.
      - alert: QuorateDiskSpace
        expr: |
          quorate_disk_free_bytes < 536870912 or (quorate_disk_free_bytes < 5368709120
          and quorate_disk_free_bytes < 0.1 * quorate_disk_size_bytes)
        for: 1m
        labels: { condition: disk-space, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} has only {{ $value | humanize1024 }}B of free disk space.
      - alert: QuorateDiskFilling
        expr: |
          predict_linear(quorate_disk_free_bytes[1h], 14400) < 0
          and quorate_disk_free_bytes < 0.25 * quorate_disk_size_bytes
        for: 10m
        labels: { condition: disk-filling, severity: warning }
        annotations:
          summary: |-
            The disk of {{ $labels.instance }} will be full within 4 hours.
      - alert: QuorateLogLinesDropped
        expr: |
          quorate_log_lines_dropped_total > 0
        labels: { condition: log-lines-dropped, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} could not write to its log file.
      - alert: QuorateMemory
        expr: |
          quorate_memory_resident_bytes > 0.9 * quorate_memory_budget_bytes
        for: 2m
        labels: { condition: memory, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} uses {{ $value | humanize1024 }}B of memory, which is near its budget.
      - alert: QuorateCpu
        expr: |
          quorate:loop_delay_seconds:mean > 0.05 unless (rate(quorate_cpu_user_seconds_total[2m]) + rate(quorate_cpu_system_seconds_total[2m]) < 0.6 * rate(quorate_loop_busy_seconds_total[2m])
          or rate(quorate_cpu_user_seconds_total[2m]) + rate(quorate_cpu_system_seconds_total[2m]) < 0.6 * rate(quorate_loop_late_seconds_total[2m]))
        for: 2m
        labels: { condition: cpu, severity: warning }
        annotations:
          summary: |-
            The event loop of {{ $labels.instance }} lags by {{ $value | humanizeDuration }}, because its own work overloads its CPU.
      - alert: QuorateCpu
        expr: |
          quorate:loop_delay_seconds:mean > 0.05 and (rate(quorate_cpu_user_seconds_total[2m]) + rate(quorate_cpu_system_seconds_total[2m]) < 0.6 * rate(quorate_loop_busy_seconds_total[2m])
          or rate(quorate_cpu_user_seconds_total[2m]) + rate(quorate_cpu_system_seconds_total[2m]) < 0.6 * rate(quorate_loop_late_seconds_total[2m]))
        for: 2m
        labels: { condition: cpu, severity: warning, cause: starved }
        annotations:
          summary: |-
            The event loop of {{ $labels.instance }} lags by {{ $value | humanizeDuration }}, because it is starved of CPU time. Check the load of its host.
      - alert: QuorateStalls
        expr: |
          count_over_time(((increase(quorate_loop_stall_seconds_total[1m])) > 0)[15m:1m]) >= 3
        labels: { condition: stalls, severity: warning }
        annotations:
          summary: |-
            The event loop of {{ $labels.instance }} has stalled. Check the CPU load of its host.
      - alert: QuorateStalls
        expr: |
          (increase(quorate_loop_stall_seconds_total[15m])) >= 1
          unless count_over_time(((increase(quorate_loop_stall_seconds_total[1m])) > 0)[15m:1m]) >= 3
        labels: { condition: stalls, severity: notice }
        annotations:
          summary: |-
            The event loop of {{ $labels.instance }} has stalled. Check the CPU load of its host.
      - alert: QuorateElections
        expr: |
          count_over_time((sum by (job) (increase(quorate_raft_elections_total[1m])) > 0)[15m:1m]) >= 3
        labels: { condition: elections, severity: warning }
        annotations:
          summary: |-
            Ranges have lost their leaders. Run "quorate doctor".
      - alert: QuorateElections
        expr: |
          sum by (job) (increase(quorate_raft_elections_total[15m])) >= 1
          unless count_over_time((sum by (job) (increase(quorate_raft_elections_total[1m])) > 0)[15m:1m]) >= 3
        labels: { condition: elections, severity: notice }
        annotations:
          summary: |-
            Ranges have lost their leaders. Run "quorate doctor".
      - alert: QuorateOutage
        expr: |
          sum by (job) (increase(quorate_sql_unavailable_total[15m])) > 0
        labels: { condition: outage, severity: warning }
        annotations:
          summary: |-
            Requests have failed because a range had no reachable leader. Run "quorate doctor".
      - alert: QuorateConnections
        expr: |
          quorate_clients > 0.9 * quorate_clients_max
        for: 1m
        labels: { condition: connections, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} has {{ $value }} clients, which is near its limit.
      - alert: QuorateReplicationLag
        expr: |
          max by (job, node) (quorate_replication_lag_seconds) > 5
          and on (job, node) quorate_node_info
        for: 1m
        labels: { condition: replication-lag, severity: warning }
        annotations:
          summary: |-
            The replicas of node {{ $labels.node }} are {{ $value | humanizeDuration }} behind their leaders.
      - alert: QuorateClockOffset
        expr: |
          quorate_peer_clock_ahead_seconds - quorate_peer_round_trip_seconds / 2 > 0.1
        for: 2m
        labels: { condition: clock-offset, severity: warning }
        annotations:
          summary: |-
            The clock of node {{ $labels.node }} is {{ $value | humanizeDuration }} ahead of the clock of {{ $labels.instance }}.
      - alert: QuorateClockGap
        expr: |
          max by (job) (quorate_clock_gap_seconds) > 10
        for: 1m
        labels: { condition: clock-gap, severity: warning }
        annotations:
          summary: |-
            The cluster's clock is {{ $value | humanizeDuration }} ahead of the wall clocks. Run "quorate doctor".
      - alert: QuorateSlowNetwork
        expr: |
          quorate_peer_round_trip_seconds > 0.1
        for: 2m
        labels: { condition: slow-network, severity: warning }
        annotations:
          summary: |-
            A round trip from {{ $labels.instance }} to node {{ $labels.node }} takes {{ $value | humanizeDuration }}.
      - alert: QuorateLockWait
        expr: |
          quorate_longest_lock_wait_seconds >= 30
        labels: { condition: lock-wait, severity: warning }
        annotations:
          summary: |-
            A client of {{ $labels.instance }} has waited for a lock for {{ $value | humanizeDuration }}. Run "quorate doctor" to find the blocker.
      - alert: QuorateOldTransaction
        expr: |
          quorate_oldest_transaction_age_seconds >= 300
        labels: { condition: old-transaction, severity: notice }
        annotations:
          summary: |-
            A transaction on {{ $labels.instance }} has been open for {{ $value | humanizeDuration }}. Run "quorate doctor" to find its session.
      - alert: QuorateMissingIndex
        expr: |
          sum by (job) (rate(quorate_sql_index_misses_total[5m])) * 60 >= 10
        for: 5m
        labels: { condition: missing-index, severity: notice }
        annotations:
          summary: |-
            Statements keep reading rows that an index would skip. See pg_stat_index_suggestions.
      - alert: QuorateHighLatency
        expr: |
          quorate:sql_response_seconds:p95 > 1
        for: 2m
        labels: { condition: high-latency, severity: warning }
        annotations:
          summary: |-
            5 % of the requests take longer than {{ $value | humanizeDuration }}. See the Statements tab of the console.
      - alert: QuorateHighLatency
        expr: |
          quorate:sql_response_seconds:p95 > 0.25 <= 1
        for: 2m
        labels: { condition: high-latency, severity: notice }
        annotations:
          summary: |-
            5 % of the requests take longer than {{ $value | humanizeDuration }}. See the Statements tab of the console.
      - alert: QuorateServerErrors
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"53|58|72|40003|XX"}[15m])) >= 10
        labels: { condition: server-errors, severity: warning }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: the console's Activity tab lists them, and the logs of the nodes may show the cause.
      - alert: QuorateServerErrors
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"53|58|72|40003|XX"}[15m])) >= 1
          unless sum by (job) (increase(quorate_sql_errors_total{class=~"53|58|72|40003|XX"}[15m])) >= 10
        labels: { condition: server-errors, severity: notice }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: the console's Activity tab lists them, and the logs of the nodes may show the cause.
      - alert: QuorateConflicts
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"40001|40P01"}[15m])) >= 10
          >= 0.01 * sum by (job) (increase(quorate_sql_answers_total[15m]))
        labels: { condition: conflicts, severity: warning }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: the console's Activity tab and pg_stat_conflicts show the tables and statements.
      - alert: QuorateConflicts
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"40001|40P01"}[15m])) >= 1
          unless sum by (job) (increase(quorate_sql_errors_total{class=~"40001|40P01"}[15m])) >= 10
          >= 0.01 * sum by (job) (increase(quorate_sql_answers_total[15m]))
        labels: { condition: conflicts, severity: notice }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: the console's Activity tab and pg_stat_conflicts show the tables and statements.
      - alert: QuorateTimeouts
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"57014|55P03"}[15m])) >= 10
          >= 0.01 * sum by (job) (increase(quorate_sql_answers_total[15m]))
        labels: { condition: timeouts, severity: warning }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: look for lock waits in the console's Activity tab, and for slow statements.
      - alert: QuorateTimeouts
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"57014|55P03"}[15m])) >= 3
          unless sum by (job) (increase(quorate_sql_errors_total{class=~"57014|55P03"}[15m])) >= 10
          >= 0.01 * sum by (job) (increase(quorate_sql_answers_total[15m]))
        labels: { condition: timeouts, severity: notice }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: look for lock waits in the console's Activity tab, and for slow statements.
      - alert: QuorateFailedLogins
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"28|3D"}[15m])) >= 10
        labels: { condition: failed-logins, severity: notice }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: search the logs of the nodes for "a client is refused".
      - alert: QuorateApplicationErrors
        expr: |
          sum by (job) (increase(quorate_sql_errors_total{class=~"22|23|25|42|54|55|57|08|0A|P0|other"}[15m])) >= 10
        labels: { condition: application-errors, severity: notice }
        annotations:
          summary: |-
            {{ $value | printf "%.0f" }} requests failed in the last 15 minutes: the console's Activity tab shows the users and databases.
      - alert: QuorateBackupFailing
        expr: |
          max by (job) (quorate_backup_jobs_failing) > 0
        for: 1m
        labels: { condition: backup-failing, severity: warning }
        annotations:
          summary: |-
            A backup job has an error. Run "quorate backup jobs".
      - alert: QuorateBackupBehind
        expr: |
          min by (job, location) (quorate_backup_restorable_age_seconds) > 60
          and on (job, location) quorate_backup_job_info{kind="continuous"}
        for: 1m
        labels: { condition: backup-behind, severity: warning }
        annotations:
          summary: |-
            The backup to {{ $labels.location }} is {{ $value | humanizeDuration }} behind.
      - alert: QuorateFeedBehind
        expr: |
          min by (job, location) (quorate_backup_feed_lag_seconds) > 60
          and on (job, location) quorate_backup_job_info{kind="continuous"}
        for: 1m
        labels: { condition: feed-behind, severity: warning }
        annotations:
          summary: |-
            The backup to {{ $labels.location }} has a change feed that is {{ $value | humanizeDuration }} behind.
      - alert: QuorateSubscriptionStopped
        expr: |
          max by (job, database, subscription) (quorate_subscription_info{state="stopped"}) > 0
        labels: { condition: subscription-stopped, severity: warning }
        annotations:
          summary: |-
            Subscription {{ $labels.subscription }} in database {{ $labels.database }} has stopped after an error. Run "quorate doctor".
      - alert: QuorateSubscriptionRetrying
        expr: |
          max by (job, database, subscription) (quorate_subscription_info{state="retrying"}) > 0
        for: 1m
        labels: { condition: subscription-retrying, severity: warning }
        annotations:
          summary: |-
            Subscription {{ $labels.subscription }} in database {{ $labels.database }} is retrying after an error. Run "quorate doctor".
      - alert: QuorateSubscriptionBehind
        expr: |
          max by (job, database, subscription) (quorate_subscription_lag_seconds) > 60
        for: 1m
        labels: { condition: subscription-behind, severity: warning }
        annotations:
          summary: |-
            Subscription {{ $labels.subscription }} in database {{ $labels.database }} is {{ $value | humanizeDuration }} behind its publisher.
      - alert: QuorateNodeWarning
        expr: |
          quorate_warnings > 0
        for: 1m
        labels: { condition: node-warning, severity: warning }
        annotations:
          summary: |-
            {{ $labels.instance }} has a warning, such as an expiring certificate or replication slot. Run "quorate doctor".
