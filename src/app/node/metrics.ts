/**
 * Renders a node's status in the Prometheus text format, for `GET /metrics`. Metric names are derived from the counter
 * names by Prometheus conventions: base units, the unit as a suffix, and `_total` for counters. Labels identify only
 * nodes, the cluster, the release, backup jobs, subscriptions, buckets and error classes, so the series are bounded.
 */
import type { BackupStatus, NodeStatus, PeerStatus, ReplicationLag } from '../admin/status.ts';
import { descriptionOf } from '../../../base/counter-descriptions.ts';
import { BUCKET_BOUNDS_MS } from '../../../base/duration-histogram.ts';
import { ERROR_CLASS_NAMES } from '../../../base/error-classes.ts';

type Labels = Readonly<Record<string, string | number>>;
type Sample = readonly [labels: Labels, value: number];

interface Metric {
  readonly name: string;
  readonly type: 'gauge' | 'counter' | 'histogram';
}

type Gauge = readonly [name: string, help: string, read: (status: NodeStatus) => number | Sample[]];

/** The gauges that come from fields of the status other than its counters. */
export const STATUS_GAUGES: readonly Gauge[] = [
  [
    'quorate_node_info',
    'Always 1. The labels "node" and "cluster" identify this node.',
    (s) => [[{ node: s.nodeId, cluster: s.clusterId }, 1]],
  ],
  [
    'quorate_build_info',
    'Always 1. The label "version" names the release that this node runs.',
    ({ packageVersion: version }) => [[{ version }, 1]],
  ],
  [
    'quorate_cluster_version',
    'Oldest version that a member may run. It rises when an upgrade is finalized.',
    (s) => s.clusterVersion,
  ],
  ['quorate_ready', '1 if the node can serve SQL now, otherwise 0.', (s) => Number(s.isReady)],
  [
    'quorate_warnings',
    'Problems that need an operator. "quorate status" shows them.',
    (s) => s.warnings.length,
  ],
  ['quorate_uptime_seconds', 'Time since the process started.', (s) => s.uptimeMs / 1000],
  ['quorate_clients', 'SQL clients that are logged in.', (s) => s.clientCount],
  ['quorate_clients_max', 'Maximum number of SQL clients.', (s) => s.clientsMax],
  [
    'quorate_longest_lock_wait_seconds',
    'Longest current wait of a client of this node for a row lock, a table lock, a reservation or a turn.',
    ({ transactions }) =>
      longestSeconds(
        transactions?.lockWaits.flatMap(({ waiters }) => waiters.map(({ waitedMs }) => waitedMs)),
      ),
  ],
  [
    'quorate_oldest_transaction_age_seconds',
    'Age of the oldest open transaction of a client of this node.',
    ({ transactions }) =>
      longestSeconds(transactions?.sessions.map((each) => each.transactionAgeMs ?? 0)),
  ],
  ['quorate_ranges', 'Ranges that have a replica on this node.', (s) => s.ranges.length],
  [
    'quorate_ranges_led',
    'Ranges that this node leads.',
    (s) => s.ranges.filter((r) => r.isLeader).length,
  ],
  [
    'quorate_peer_up',
    '1 if the peer in the label "node" is reachable without a relay, otherwise 0.',
    perPeer(({ isUp, via }) => Number(isUp && via === undefined)),
  ],
  [
    'quorate_peer_round_trip_seconds',
    'Last measured round-trip time to the peer in the label "node".',
    perPeer(({ roundTripMs }) => secondsOf(roundTripMs)),
  ],
  [
    'quorate_peer_clock_ahead_seconds',
    'How far the wall clock of the peer in the label "node" is ahead of the local one.',
    perPeer(({ clockAheadMs }) => secondsOf(clockAheadMs)),
  ],
  [
    'quorate_replication_lag_seconds',
    'Age of the oldest committed entry that the node in the label "node" has not stored, in the ranges that this node leads.',
    perReplica(({ ms }) => ms / 1000),
  ],
  [
    'quorate_replication_lag_entries',
    'Committed entries that the node in the label "node" has not stored, in the ranges that this node leads.',
    perReplica(({ entries }) => entries),
  ],
  [
    'quorate_disk_free_bytes',
    'Free space on the file system of the data directory.',
    (s) => s.disk.freeBytes,
  ],
  [
    'quorate_disk_size_bytes',
    'Size of the file system of the data directory.',
    (s) => s.disk.sizeBytes,
  ],
  [
    'quorate_memory_budget_bytes',
    'Memory budget of the node, which --memory sets.',
    (s) => s.memory.budgetBytes,
  ],
  ['quorate_memory_resident_bytes', 'Resident set size of the process.', (s) => s.rssBytes],
  ['quorate_memory_heap_bytes', 'Used part of the V8 heap.', (s) => s.memory.heapUsedBytes],
  [
    'quorate_memory_heap_limit_bytes',
    'Heap size at which V8 aborts the process.',
    (s) => s.memory.heapLimitBytes,
  ],
  [
    'quorate_memory_external_bytes',
    'Memory of buffers outside the V8 heap.',
    (s) => s.memory.externalBytes,
  ],
  [
    'quorate_backup_restorable_age_seconds',
    'Age of the newest point to which the backup in the label "location" can be restored.',
    perBackup(({ restorableAgeMs }) => secondsOf(restorableAgeMs)),
  ],
  [
    'quorate_backup_feed_lag_seconds',
    'How far the change feed of the backup job in the label "location" is behind.',
    perBackup(({ feedLagMs }) => secondsOf(feedLagMs)),
  ],
  [
    'quorate_backup_job_info',
    'Always 1. The labels "location", "kind" and "state" describe a backup job.',
    (s) => (s.backups ?? []).map(({ location, kind, state }) => [{ location, kind, state }, 1]),
  ],
  [
    'quorate_backup_jobs_failing',
    'Backup jobs of the cluster that have failed, are retrying, have damaged files or cannot remove expired ones.',
    (s) =>
      (s.backups ?? []).filter(
        ({ state, problem }) => ['failed', 'retrying'].includes(state) || problem !== undefined,
      ).length,
  ],
  [
    'quorate_subscription_info',
    'Always 1. The labels "database", "subscription" and "state" describe a subscription that the node runs, or that is stopped.',
    ({ subscriptions = [] }) =>
      subscriptions.map(({ database, name, state }) => [
        { database, subscription: name, state },
        1,
      ]),
  ],
  [
    'quorate_subscription_lag_seconds',
    'Age of the oldest source transaction that the subscription in the labels "database" and "subscription" has received and not applied.',
    ({ subscriptions = [] }) =>
      subscriptions.flatMap(({ database, name, lagMs }) =>
        lagMs === undefined ? [] : [[{ database, subscription: name }, lagMs / 1000] as const],
      ),
  ],
];

/** Status counters that can decrease, and so are exported as gauges. */
const GAUGES: readonly string[] = [
  'memoryTableBytes',
  'diskUsedBytes',
  'certificatesLeftMs',
  'clockGapMs',
  'logStallMs',
  'stateStallMs',
  'protectionAgeMs',
  'protectionLeftMs',
  'repairsLastDay',
];

export const ERRORS_METRIC = {
  name: 'quorate_sql_errors_total',
  help: 'Errors sent to SQL clients, including failed logins. The label "class" is a SQLSTATE or its class.',
};

export const HISTOGRAMS = [
  {
    name: 'quorate_sql_response_duration_seconds',
    help: 'Time from receiving a request of a SQL client to sending its response.',
    field: 'responses',
    sum: 'sqlAnswerMs',
  },
  {
    name: 'quorate_log_sync_duration_seconds',
    help: 'Time of a durable write to the Raft log.',
    field: 'syncs',
    sum: 'logSyncMs',
  },
] as const;

export function metricsOf(status: NodeStatus): string {
  const gauges = STATUS_GAUGES.map(([name, help, read]) =>
    metricFamily({ name, type: 'gauge' }, help, read(status)),
  );
  const counters = Object.entries(status.counters).map(([name, value]) => {
    // The console also renders the status of peers, which may run another release.
    const help = descriptionOf(name) ?? `The counter ${name}.`;
    return metricFamily(metricOf(name), help, /Ms(Max)?$/.test(name) ? value / 1000 : value);
  });
  return [...gauges, ...counters, errorFamily(status), ...histogramFamilies(status)].join('');
}

/** Lists the classes without errors too, because Prometheus sees no increase in the first sample of a series. */
function errorFamily({ errors }: NodeStatus): string {
  const samples = ERROR_CLASS_NAMES.map((name): Sample => [{ class: name }, errors[name] ?? 0]);
  return metricFamily({ name: ERRORS_METRIC.name, type: 'counter' }, ERRORS_METRIC.help, samples);
}

function histogramFamilies({ histograms, counters }: NodeStatus): string[] {
  return HISTOGRAMS.map(({ name, help, field, sum }) => {
    let total = 0;
    const buckets = histograms[field].map((count, i) => {
      const boundMs = BUCKET_BOUNDS_MS[i];
      const le = boundMs === undefined ? '+Inf' : Number((boundMs / 1000).toPrecision(6));
      total += count;
      return `${name}_bucket${textOf({ le })} ${total}\n`;
    });
    const totals = `${name}_sum ${(counters[sum] ?? 0) / 1000}\n${name}_count ${total}\n`;
    return headerOf({ name, type: 'histogram' }, help) + buckets.join('') + totals;
  });
}

/** Returns the Prometheus name and type of a status counter. */
export function metricOf(counter: string): Metric {
  const isGauge = /(Max|Now)$/.test(counter) || GAUGES.includes(counter);
  return { name: `quorate_${metricName(counter, isGauge)}`, type: isGauge ? 'gauge' : 'counter' };
}

function perPeer(read: (peer: PeerStatus) => number | undefined): (status: NodeStatus) => Sample[] {
  return ({ peers }) =>
    peers.flatMap((peer) => {
      const value = read(peer);
      return value === undefined ? [] : [[{ node: peer.nodeId }, value] as const];
    });
}

/** A node that leads no range reports zero for itself, so that the metric exists on every node. */
function perReplica(read: (lag: ReplicationLag) => number): (status: NodeStatus) => Sample[] {
  return ({ nodeId, replicationLag }) =>
    replicationLag.length === 0
      ? [[{ node: nodeId }, 0]]
      : replicationLag.map((lag) => [{ node: lag.nodeId }, read(lag)]);
}

function perBackup(
  read: (job: BackupStatus) => number | undefined,
): (status: NodeStatus) => Sample[] {
  return ({ backups = [] }) =>
    backups.flatMap((job) => {
      const value = read(job);
      return value === undefined ? [] : [[{ location: job.location }, value] as const];
    });
}

/** Returns no sample for a node whose release does not report the times. */
function longestSeconds(timesMs: readonly number[] | undefined): number | Sample[] {
  return timesMs === undefined ? [] : timesMs.reduce((a, b) => Math.max(a, b), 0) / 1000;
}

function secondsOf(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : ms / 1000;
}

/** Converts a counter name to a metric name: `netBytesSent` becomes `net_sent_bytes_total`. */
function metricName(counter: string, isGauge: boolean): string {
  const words = counter.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`).split('_');
  const isMax = words.at(-1) === 'max';
  const unit = words.includes('ms') ? ['seconds'] : words.includes('bytes') ? ['bytes'] : [];
  const rest = words.filter((word) => !['ms', 'bytes', 'max', 'now'].includes(word));
  return [...rest, ...(isMax ? ['max'] : []), ...unit, ...(isGauge ? [] : ['total'])].join('_');
}

function metricFamily(
  { name, type }: Metric,
  help: string,
  of: number | readonly Sample[],
): string {
  const samples = typeof of === 'number' ? [[{}, of] as const] : of;
  if (samples.length === 0) return '';
  const lines = samples.map(([labels, value]) => `${name}${textOf(labels)} ${value}\n`);
  return headerOf({ name, type }, help) + lines.join('');
}

function headerOf({ name, type }: Metric, help: string): string {
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
}

function textOf(labels: Labels): string {
  const pairs = Object.entries(labels).map(
    ([name, value]) => `${name}="${escaped(String(value))}"`,
  );
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

function escaped(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}
