/** Tests a node's metrics in the Prometheus text format. */
import { expect, it } from 'vitest';
import type { NodeStatus } from '../../../src/app/admin/status.ts';
import { Counters } from '../../../base/counters.ts';
import { metricsOf } from '../../../src/app/node/metrics.ts';

const range = {
  generation: 1,
  start: '',
  end: '',
  term: 1,
  appliedIndex: 1,
  commitIndex: 1,
  lastIndex: 1,
  voters: [1, 2, 3],
};
const status: NodeStatus = {
  nodeId: 1,
  clusterId: 'a "b" \\ \n c',
  version: 9,
  clusterVersion: 9,
  packageVersion: '0.9.0',
  storedFormat: 9,
  autoFinalize: true,
  hasStarted: true,
  isReady: true,
  waitsFor: undefined,
  warnings: [],
  certificatesExpireMs: undefined,
  host: 'db1.example',
  locality: undefined,
  peers: [
    { nodeId: 2, host: 'db2.example', isUp: true, roundTripMs: 0.5, clockAheadMs: -2 },
    { nodeId: 3, host: 'db3.example', isUp: false },
  ],
  sqlPort: 7432,
  clientCount: 7,
  clientsMax: 1000,
  uptimeMs: 1500,
  rssBytes: 5,
  memory: { budgetBytes: 9, shares: {}, heapUsedBytes: 3, heapLimitBytes: 4, externalBytes: 1 },
  disk: { freeBytes: 10, sizeBytes: 20 },
  gcLongest: [],
  histograms: { responses: [], syncs: [1, 2, ...new Array<number>(28).fill(0), 4] },
  errors: { '40001': 2 },
  replicationLag: [{ nodeId: 3, entries: 5, ms: 1500 }],
  ranges: [
    { ...range, rangeId: 1, isLeader: true },
    { ...range, rangeId: 2, isLeader: false },
  ],
  backups: [
    {
      location: 'file:a',
      kind: 'continuous',
      state: 'running',
      restorableAgeMs: 4500,
      feedLagMs: 500,
    },
    { location: 's3://b/c', kind: 'full', state: 'retrying' },
  ],
  counters: {
    ...Object.fromEntries(Object.entries(new Counters())),
    logSyncs: 3,
    logSyncMs: 1500,
    netBytesSent: 12,
    gcMsMax: 20,
    raftInflightMax: 2,
    raftInflightNow: 1,
    memoryTableBytes: 8,
    certificatesLeftMs: 86_400_000,
  },
};

const lines = metricsOf(status).split('\n');

it.each([
  String.raw`quorate_node_info{node="1",cluster="a \"b\" \\ \n c"} 1`,
  'quorate_ready 1',
  'quorate_clients 7',
  'quorate_clients_max 1000',
  'quorate_ranges 2',
  'quorate_ranges_led 1',
  'quorate_peer_up{node="2"} 1',
  'quorate_peer_up{node="3"} 0',
  'quorate_peer_round_trip_seconds{node="2"} 0.0005',
  'quorate_peer_clock_ahead_seconds{node="2"} -0.002',
  'quorate_disk_free_bytes 10',
  'quorate_log_sync_duration_seconds_bucket{le="0.00015"} 3',
  'quorate_log_sync_duration_seconds_bucket{le="+Inf"} 7',
  'quorate_log_sync_duration_seconds_sum 1.5',
  'quorate_log_sync_duration_seconds_count 7',
  'quorate_sql_errors_total{class="40001"} 2',
  'quorate_sql_errors_total{class="XX"} 0',
  'quorate_replication_lag_seconds{node="3"} 1.5',
  'quorate_replication_lag_entries{node="3"} 5',
  'quorate_backup_restorable_age_seconds{location="file:a"} 4.5',
  'quorate_backup_feed_lag_seconds{location="file:a"} 0.5',
  'quorate_backup_job_info{location="s3://b/c",kind="full",state="retrying"} 1',
  'quorate_backup_jobs_failing 1',
  'quorate_log_syncs_total 3',
  'quorate_log_sync_seconds_total 1.5',
  'quorate_net_sent_bytes_total 12',
  'quorate_gc_max_seconds 0.02',
  'quorate_raft_inflight_max 2',
  'quorate_raft_inflight 1',
  'quorate_memory_table_bytes 8',
  'quorate_certificates_left_seconds 86400',
  '# HELP quorate_net_sent_bytes_total Bytes sent to other nodes.',
  '# TYPE quorate_log_syncs_total counter',
  '# TYPE quorate_memory_table_bytes gauge',
])('%s', (line) => {
  expect(lines).toContain(line);
});

it('each metric has one HELP line, before its values', () => {
  const names = lines.flatMap((line) => /^# HELP (\w+) \S.*$/.exec(line)?.[1] ?? []);
  expect(new Set(names).size).toBe(names.length);
  let at = '';
  for (const line of lines) {
    const [, kind, name] = /^(?:# (HELP|TYPE) )?(\w+)/.exec(line) ?? [];
    if (kind === 'HELP') at = name ?? '';
    else if (line !== '') expect(name?.replace(/(?<=duration_seconds)_\w+/, '')).toBe(at);
  }
  expect(lines.length).toBeGreaterThan(3 * Object.keys(new Counters()).length);
});
