/**
 * Defines what `quorate bench pipeline` varies. A cell is one combination of all settings. A sweep varies one setting
 * and becomes one section of the report. A cell is an ordinary measurement that is identified by its parameters, so a
 * cell that several sweeps share is measured only once.
 */
import { chosen } from '../chosen.ts';
import type { Settings } from '../driver/result.ts';

/** One combination of settings. The string values are node flags: `off`, `on` or a number. */
export interface Cell {
  readonly 'raft-batch': string;
  readonly 'raft-pipeline': string;
  readonly 'group-commit': string;
  /** Number of ranges that the table is split into. */
  readonly ranges: number;
  /** Number of statements per Sync. */
  readonly pipeline: number;
  readonly clients: number;
  /** The default is upserts. */
  readonly transaction?: 'scans';
}

type Axis = Exclude<keyof Cell, 'transaction'>;

export interface Line {
  readonly label: string;
  readonly cell: Partial<Cell>;
}

export interface Sweep {
  /** The name for `--only`. */
  readonly name: string;
  readonly title: string;
  /** Report text that explains what the setting does and what to look for. */
  readonly what: string;
  readonly axis: Axis;
  readonly axisLabel: string;
  readonly values: readonly (string | number)[];
  readonly quickValues: readonly (string | number)[];
  readonly lines: readonly Line[];
  /** Set if the lines are the four `SETTINGS`. It is the title of the README's chart. */
  readonly layout?: string;
}

export const DEFAULT_CELL: Cell = {
  'raft-batch': 'on',
  'raft-pipeline': 'on',
  'group-commit': 'on',
  ranges: 1,
  pipeline: 1,
  clients: 64,
};

const BATCH_ONLY = { 'raft-pipeline': 'off' };
const PIPELINE_ONLY = { 'raft-batch': 'off' };

export const SETTINGS = {
  both: { label: 'both on', cell: {} },
  batching: { label: 'batching only', cell: BATCH_ONLY },
  pipelining: { label: 'pipelining only', cell: PIPELINE_ONLY },
  neither: { label: 'both off', cell: { ...BATCH_ONLY, ...PIPELINE_ONLY } },
} as const satisfies Record<string, Line>;

const BY_CLIENTS = {
  axis: 'clients',
  axisLabel: 'clients',
  values: [1, 4, 16, 64, 256],
  quickValues: [1, 16, 64],
} as const;

export const SWEEPS: readonly Sweep[] = [
  {
    name: 'clients',
    title: 'Raft batching and pipelining in one range',
    what:
      'Batching puts all pending entries into one append and one disk sync. Pipelining sends the next append ' +
      'before the previous one is acknowledged. With both off, entries are replicated one at a time.',
    ...BY_CLIENTS,
    lines: Object.values(SETTINGS),
    layout: 'One range',
  },
  {
    name: 'across-ranges',
    title: 'Raft batching and pipelining across ranges',
    what:
      'The table has six ranges, and each node leads two. A transaction writes two rows. ' +
      'Each range batches and pipelines its own entries.',
    ...BY_CLIENTS,
    lines: Object.values(SETTINGS).map(({ label, cell }) => ({
      label,
      cell: { ...cell, ranges: 6, pipeline: 2 },
    })),
    layout: 'Across ranges',
  },
  {
    name: 'raft-batch',
    title: 'Raft batching: entries per append',
    what:
      '--raft-batch limits the entries in one append to a follower, and the entries of one range in one log sync. ' +
      'A node never waits for a batch to fill, so the limit matters only when more entries are pending.',
    axis: 'raft-batch',
    axisLabel: 'maximum entries per append',
    values: ['off', '4', '16', '64', 'on'],
    quickValues: ['off', '16', 'on'],
    lines: [
      { label: 'pipelining on', cell: {} },
      { label: 'pipelining off', cell: BATCH_ONLY },
    ],
  },
  {
    name: 'raft-pipeline',
    title: 'Raft pipelining: appends in flight',
    what:
      '--raft-pipeline limits the unacknowledged appends to one follower. If a single append ' +
      'can carry all pending entries, a deeper pipeline gains little.',
    axis: 'raft-pipeline',
    axisLabel: 'maximum appends in flight',
    values: ['off', '2', '4', '8', '16', 'on'],
    quickValues: ['off', '4', 'on'],
    lines: [
      { label: 'batching on', cell: {} },
      { label: 'batching off', cell: PIPELINE_ONLY },
    ],
  },
  {
    name: 'group-commit',
    title: 'Group commit across ranges',
    what:
      'A node keeps one log for all its ranges. With --group-commit on, their pending entries share one ' +
      'write and one sync. With it off, each range writes and syncs separately.',
    axis: 'ranges',
    axisLabel: 'ranges in the table',
    values: [1, 4, 8],
    quickValues: [1, 4],
    lines: [
      { label: 'group commit on', cell: {} },
      { label: 'group commit off', cell: { 'group-commit': 'off' } },
    ],
  },
  {
    name: 'client-pipelining',
    title: 'Client pipelining: statements per Sync',
    what:
      'A client that sends several statements before one Sync needs only one round trip and one commit, ' +
      'because the statements form one transaction.',
    axis: 'pipeline',
    axisLabel: 'statements per Sync',
    values: [1, 2, 4, 8, 16, 32, 64],
    quickValues: [1, 8, 64],
    lines: [
      { label: '16 clients', cell: { clients: 16 } },
      { label: '1 client', cell: { clients: 1 } },
    ],
  },
  {
    name: 'scans',
    title: 'Client pipelining in a transaction that scans and locks',
    what:
      'A transaction locks 16 rows with ORDER BY ... LIMIT 1 FOR UPDATE, and then updates 16 key ranges. Another ' +
      'node leads the rows. The statements that the client sends together get their locks in one round trip.',
    axis: 'pipeline',
    axisLabel: 'statements per Sync',
    values: [1, 2, 4, 8, 16, 32],
    quickValues: [1, 8, 32],
    lines: [{ label: '3 clients', cell: { clients: 3, ranges: 3, transaction: 'scans' } }],
  },
];

export function cellAt(sweep: Sweep, line: Line, value: string | number): Cell {
  return { ...DEFAULT_CELL, ...line.cell, [sweep.axis]: value };
}

export function isCell(parameters: Settings, cell: Cell): boolean {
  if (parameters['transaction'] !== cell.transaction) return false;
  return (Object.keys(cell) as Axis[]).every((name) => parameters[name] === cell[name]);
}

/** Cells that can run on the same cluster. */
export interface CellGroup {
  readonly flags: readonly string[];
  readonly ranges: number;
  /** The cells in measurement order. Cells with the same number of statements per Sync are adjacent. */
  readonly cells: readonly Cell[];
}

/** Returns the distinct cells of the named sweeps, grouped by cluster configuration. Throws for an unknown sweep. */
export function planCells(names: readonly string[] | undefined, isQuick: boolean): CellGroup[] {
  const all = chosen('--only', names?.join(), SWEEPS).flatMap((sweep) => {
    const values = isQuick ? sweep.quickValues : sweep.values;
    return values.flatMap((value) => sweep.lines.map((line) => cellAt(sweep, line, value)));
  });
  const distinct = new Map(all.map((cell) => [JSON.stringify(cell), cell]));
  const groups = Map.groupBy([...distinct.values()], (cell) =>
    [...flagsOf(cell), cell.ranges, cell.transaction].join(),
  );
  return Array.from(groups.values(), (cells) => {
    const [first = DEFAULT_CELL] = cells.sort((a, b) => a.pipeline - b.pipeline);
    return { flags: flagsOf(first), ranges: first.ranges, cells };
  });
}

function flagsOf(cell: Cell): string[] {
  const names = ['raft-batch', 'raft-pipeline', 'group-commit'] as const;
  return names.flatMap((name) => [`--${name}`, cell[name]]);
}

const WARM_UP_S = 1.5;
/** A cell in which an operation may take longer than this is not measured. */
const OPERATION_MAX_S = 5;

/**
 * Returns the warm-up of a cell, or undefined if the cell should be skipped. The warm-up must outlast one operation, or
 * the window would miss the queue of a saturated setting. `before` is the previous measurement on the same table.
 */
export function warmUpSecondsOf(
  cell: Cell,
  before: { readonly clients: number; readonly throughput: number } | undefined,
): number | undefined {
  if (before === undefined || before.clients >= cell.clients) return WARM_UP_S;
  // By Little's law, this is the latency if the additional clients add no throughput.
  const longestS = cell.clients / before.throughput;
  return longestS > OPERATION_MAX_S ? undefined : Math.max(WARM_UP_S, longestS);
}
