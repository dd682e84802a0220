/** The current values of each node. A value is marked if a finding is about it, or if it is far above the others. */
import { medianOf } from '../../../../../base/median.ts';
import type { ClusterMetrics } from '../../api.ts';
import type { Condition, NodeHealth } from '../../health/health-api.ts';
import { formatBytes, formatMs, formatNumber } from '../parts/format.ts';
import type { Field } from '../parts/list.tsx';
import { List } from '../parts/list.tsx';
import { UNIT_FORMATS } from './units.ts';

const OUTLIER_RATIO = 3;

interface Column {
  readonly name: string;
  readonly key: Exclude<keyof NodeHealth, 'state' | 'host'>;
  readonly format: (value: number, node: NodeHealth) => string;
  /** A smaller value is never an outlier. */
  readonly outlierFrom?: number;
  /** True if the value describes work that has ended, which makes it no outlier either. */
  readonly isPast?: (node: NodeHealth) => boolean;
  readonly conditions?: readonly Condition[];
}

const COLUMNS: readonly Column[] = [
  { name: 'statements', key: 'statementsPerSecond', format: UNIT_FORMATS.perSecond },
  {
    name: 'p99 in 1 min',
    key: 'p99Ms',
    format: formatMs,
    outlierFrom: 100,
    isPast: (node) => node.statementsPerSecond === 0,
  },
  { name: 'errors in 15 min', key: 'errors', format: formatNumber, outlierFrom: 10 },
  {
    name: 'disk sync',
    key: 'syncMs',
    format: formatMs,
    outlierFrom: 20,
    conditions: ['slow-disk'],
  },
  {
    name: 'lag',
    key: 'lagMs',
    format: formatMs,
    outlierFrom: 250,
    conditions: ['replication-lag'],
  },
  {
    name: 'CPU',
    key: 'cpuCores',
    format: UNIT_FORMATS.cores,
    outlierFrom: 0.8,
    conditions: ['cpu'],
  },
  {
    name: 'memory',
    key: 'rssBytes',
    format: (bytes, { budgetBytes = 0 }) => `${formatBytes(bytes)} of ${formatBytes(budgetBytes)}`,
    conditions: ['memory'],
  },
  { name: 'disk used', key: 'diskUsedBytes', format: formatBytes },
  {
    name: 'disk free',
    key: 'diskFreeBytes',
    format: formatBytes,
    conditions: ['disk-space', 'disk-filling'],
  },
  { name: 'clients', key: 'clients', format: formatNumber, conditions: ['connections'] },
  { name: 'ranges led', key: 'leaders', format: formatNumber },
  { name: 'up for', key: 'uptimeMs', format: (ms) => formatMs(Math.round(ms / 1000) * 1000) },
];

export function NodeTable({ figures: { members, findings } }: { figures: ClusterMetrics }) {
  const fieldOf = ({
    name,
    key,
    format,
    outlierFrom = Infinity,
    isPast,
    conditions = [],
  }: Column): Field<NodeHealth> => ({
    name,
    amount: (node) => node[key],
    format: (value, node) => {
      const others = medianOf(members.flatMap((each) => (each === node ? [] : (each[key] ?? []))));
      const isMarked =
        findings.some((each) => each.node === node.id && conditions.includes(each.id)) ||
        (others !== undefined &&
          isPast?.(node) !== true &&
          value >= Math.max(outlierFrom, others * OUTLIER_RATIO));
      return isMarked ? <Marked text={format(value, node)} /> : format(value, node);
    },
  });
  const fields: readonly Field<NodeHealth>[] = [
    {
      name: 'node',
      text: ({ id, host = '' }) => `node ${id} ${host}`,
      show: ({ id, host }) => (
        <>
          <b>node {id}</b> <span class="faint">{host}</span>
        </>
      ),
    },
    {
      name: 'state',
      text: ({ state }) => state,
      show: ({ state }) => (state === 'ready' ? state : <Marked text={state} />),
    },
    ...COLUMNS.map(fieldOf),
  ];
  return (
    <List
      title="Nodes"
      none="No node is known."
      items={members}
      keyOf={({ id }) => id}
      fields={fields}
    />
  );
}

function Marked({ text }: { text: string }) {
  return (
    <mark class="outlier">
      {text}
      <span class="unseen"> (unusual)</span>
    </mark>
  );
}
