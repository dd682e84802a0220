/**
 * Computes the charts of the Health tab from the histories of the nodes. docs/deploy/grafana.json has a panel with the
 * same title for each chart.
 */
import { quantileMs, totalOf } from '../../../../base/duration-histogram.ts';
import { ERROR_CLASS_NAMES, describeErrorClass } from '../../../../base/error-classes.ts';
import type { HistoryPoints } from '../../history/metrics-history.ts';
import type { Measurements, PeakKey, SumKey } from '../../history/sample.ts';
import {
  cpuCoresOf,
  meanLoopDelayMs,
  medianSyncMs,
  merged,
  perSecond,
  responseTimesOf,
} from '../../history/sample.ts';
import type { Chart, ChartLine, Unit } from './health-api.ts';

export interface NodeHistory {
  readonly node: number;
  /** Undefined if the node did not provide its history. */
  readonly points: HistoryPoints | undefined;
}

interface Histories {
  readonly nodes: readonly NodeHistory[];
  /** For each interval, the measurements of the nodes that were running, merged. */
  readonly cluster: HistoryPoints;
}

type Read = (point: Measurements) => number | undefined;
type Lines = (histories: Histories) => readonly ChartLine[];

/** Rarer classes share one line. */
const ERROR_LINES_MAX = 6;

const rate = (key: SumKey): Lines => byNode((point) => perSecond(point, key));
const peak = (key: PeakKey): Lines => byNode(({ peaks }) => peaks[key] ?? 0);

const CHARTS: readonly (readonly [id: string, title: string, unit: Unit, lines: Lines])[] = [
  ['throughput', 'Statements', 'perSecond', rate('sqlStatements')],
  ['latency', 'Response time', 'ms', percentileLines],
  ['errors', 'Errors by class', 'perMinute', errorLines],
  ['sync', 'Disk sync time (median)', 'ms', byNode(medianSyncMs)],
  ['lag', 'Replication lag', 'ms', lagLines],
  ['memory', 'Resident memory', 'bytes', peak('rss')],
  ['disk-used', 'Disk space used', 'bytes', byNode(({ peaks }) => peaks.diskUsed)],
  ['disk-free', 'Free disk space', 'bytes', peak('diskFree')],
  ['node-latency', 'Response time by node (p99)', 'ms', byNode(percentile(0.99))],
  ['cpu', 'CPU', 'cores', byNode(cpuCoresOf)],
  ['loop', 'Event loop delay', 'ms', byNode(meanLoopDelayMs)],
  ['clients', 'Client connections', 'count', peak('clients')],
  ['lock-waiters', 'Lock waiters', 'count', peak('lockWaiters')],
  ['retries', 'Transaction retries', 'perSecond', rate('txnRetries')],
  ['commits', 'Raft entries committed', 'perSecond', rate('raftCommitted')],
  ['syncs', 'Disk syncs', 'perSecond', rate('logSyncs')],
  ['inflight', 'Raft appends in flight', 'count', peak('inflight')],
  ['traffic', 'Traffic to peers', 'bytesPerSecond', rate('netBytesSent')],
  ['leaders', 'Range leaders', 'count', peak('leaders')],
  ['short', 'Under-replicated ranges', 'count', peak('short')],
];

export function chartsOf(nodes: readonly NodeHistory[], count: number): readonly Chart[] {
  const cluster = Array.from({ length: count }, (_, i) => {
    const running = nodes.flatMap(({ points }) => points?.[i] ?? []);
    if (running.length === 0) return null;
    return { ...merged(running), ms: Math.max(...running.map(({ ms }) => ms)) };
  });
  return CHARTS.map(([id, title, unit, lines]) => ({
    id,
    title,
    unit,
    lines: lines({ nodes, cluster }),
  }));
}

function valuesOf(
  points: HistoryPoints,
  read: (point: Measurements, index: number) => number | undefined,
): (number | null)[] {
  return points.map((point, i) => {
    const value = point === null ? undefined : read(point, i);
    return value === undefined ? null : Number(value.toPrecision(4));
  });
}

function byNode(read: Read): Lines {
  return ({ nodes }) =>
    nodes.flatMap(({ node, points }) =>
      points === undefined ? [] : { label: `node ${node}`, node, values: valuesOf(points, read) },
    );
}

function percentile(quantile: number): Read {
  return (point) => quantileMs(responseTimesOf(point), quantile);
}

function percentileLines({ cluster }: Histories): readonly ChartLine[] {
  return [50, 95, 99].map((rank) => ({
    label: `p${rank}`,
    values: valuesOf(cluster, percentile(rank / 100)),
  }));
}

/**
 * The leaders measure the lag, so a node that is down can have one too. A sample omits both a lag of zero and one that
 * was not measured. It counts as zero only if the node was running and some range had a leader.
 */
function lagLines({ nodes, cluster }: Histories): readonly ChartLine[] {
  return nodes.map(({ node, points }) => ({
    label: `node ${node}`,
    node,
    values: valuesOf(cluster, ({ peaks }, i) => {
      const isMeasured = Boolean(points?.[i]) && peaks.leaders !== undefined;
      return peaks[`lag${node}`] ?? (isMeasured ? 0 : undefined);
    }),
  }));
}

function errorLines({ cluster }: Histories): readonly ChartLine[] {
  const { sums } = merged(cluster.flatMap((point) => point ?? []));
  const seen = ERROR_CLASS_NAMES.filter((name) => sums[`e${name}`] !== undefined).sort(
    (a, b) => (sums[`e${b}`] ?? 0) - (sums[`e${a}`] ?? 0),
  );
  const lineOf = (label: string, names: typeof seen): ChartLine => ({
    label,
    values: valuesOf(
      cluster,
      (point) => 60 * totalOf(names.map((name) => perSecond(point, `e${name}`) ?? 0)),
    ),
  });
  if (seen.length === 0) return [lineOf('all classes', [])];
  const rare = seen.length > ERROR_LINES_MAX ? seen.splice(ERROR_LINES_MAX - 1) : [];
  // A fixed order keeps the colors from changing with the counts.
  const lines = seen.sort().map((name) => lineOf(describeErrorClass(name), [name]));
  return rare.length === 0 ? lines : [...lines, lineOf(`${rare.length} more classes`, rare)];
}
