/**
 * The console's plots, which match the panels of the supplied Grafana dashboard (grafana.json). The browser code
 * imports this file too.
 */
import type { Plot } from './api.ts';

export const PLOTS: readonly Plot[] = [
  { title: 'Statements', unit: 'perSecond', metric: 'quorate_sql_statements_total' },
  {
    title: 'Mean response time',
    unit: 'seconds',
    metric: 'quorate_sql_answer_seconds_total',
    per: 'quorate_sql_answers_total',
  },
  { title: 'Responses over 100 ms', unit: 'perSecond', metric: 'quorate_sql_answers_slow_total' },
  { title: 'Raft entries committed', unit: 'perSecond', metric: 'quorate_raft_committed_total' },
  { title: 'Log fsyncs', unit: 'perSecond', metric: 'quorate_log_syncs_total' },
  {
    title: 'Mean fsync time',
    unit: 'seconds',
    metric: 'quorate_log_sync_seconds_total',
    per: 'quorate_log_syncs_total',
  },
  { title: 'Raft appends in flight', unit: 'count', metric: 'quorate_raft_inflight' },
  { title: 'Lock waiters', unit: 'count', metric: 'quorate_lock_waiters' },
  {
    title: 'Event loop delay',
    unit: 'seconds',
    metric: 'quorate_loop_late_seconds_total',
    per: 'quorate_loop_samples_total',
  },
  { title: 'Transaction retries', unit: 'perSecond', metric: 'quorate_txn_retries_total' },
  { title: 'Traffic to peers', unit: 'bytesPerSecond', metric: 'quorate_net_sent_bytes_total' },
  { title: 'Client connections', unit: 'count', metric: 'quorate_clients' },
  { title: 'Range leaders', unit: 'count', metric: 'quorate_ranges_led' },
  { title: 'Under-replicated ranges', unit: 'count', metric: 'quorate_ranges_short' },
  { title: 'Free disk space', unit: 'bytes', metric: 'quorate_disk_free_bytes' },
  { title: 'Resident memory', unit: 'bytes', metric: 'quorate_memory_resident_bytes' },
];
