/** Combines the ranges that the nodes report with the tables that the user may see, and formats them. */
import type { NodeStatus, RangeStatus } from '../../../app/admin/status.ts';
import type { WireClient } from '../../../app/client/wire-client.ts';
import { printable } from '../../../app/terminal/printable.ts';
import { KEY_MAX, KEY_MIN, formatKey } from '../../../../base/span.ts';
import { alignColumns } from '../../../app/terminal/output.ts';
import { queryWithin } from './sql-source.ts';

/** A table's part of a range. A bound is null if the range extends to that end of the table. */
interface TablePart {
  readonly database: string;
  readonly table: string;
  readonly start: string | null;
  readonly end: string | null;
}

export interface RangeNames {
  /** The tables of each range that the user owns. Both are in key order. */
  readonly byRange: ReadonlyMap<number, readonly TablePart[]>;
  readonly seesAll: boolean;
}

export interface ListedRange {
  /** The report of the leader, or else of any replica. */
  readonly status: RangeStatus;
  /** Undefined if none of the nodes that answered is the leader. */
  readonly leader: number | undefined;
  readonly why: string | undefined;
  readonly tables: readonly TablePart[];
}

const NAMES_MS = 10_000;

/** Returns undefined if the node cannot tell, as when the catalog is unavailable. */
export async function readRangeNames(client: WireClient): Promise<RangeNames | undefined> {
  const result = await queryWithin(client, 'SHOW RANGES BY TABLE', NAMES_MS).catch(() => undefined);
  if (result === undefined) return undefined;
  const byRange = new Map<number, TablePart[]>();
  for (const [database, table, id, start = null, end = null] of result.rows) {
    byRange
      .getOrInsert(Number(id), [])
      .push({ database: database ?? '', table: table ?? '', start, end });
  }
  return { byRange, seesAll: client.parameters.get('is_superuser') === 'on' };
}

/** Returns the ranges in key order as far as that is known, and otherwise by id. */
export function listRanges(
  nodes: readonly NodeStatus[],
  names: RangeNames | undefined,
): ListedRange[] {
  const ranges = new Map<number, ListedRange>();
  for (const { nodeId, ranges: replicas } of nodes) {
    for (const status of replicas) {
      const known = ranges.get(status.rangeId);
      const why = status.why ?? known?.why;
      const isNewer = known?.leader === undefined || status.term > known.status.term;
      const tables = names?.byRange.get(status.rangeId) ?? [];
      const isBetter = known === undefined || (status.isLeader && isNewer);
      const leader = status.isLeader ? nodeId : undefined;
      ranges.set(status.rangeId, isBetter ? { status, leader, why, tables } : { ...known, why });
    }
  }
  const places = new Map([...(names?.byRange.keys() ?? [])].map((id, i) => [id, i]));
  const placeOf = ({ status }: ListedRange): number => places.get(status.rangeId) ?? -1;
  return [...ranges.values()].sort(
    (a, b) => placeOf(a) - placeOf(b) || a.status.rangeId - b.status.rangeId,
  );
}

/** Returns one line for each table, those with the most ranges first. */
export function tableLines(ranges: readonly ListedRange[]): string[] {
  const tables = new Map<string, { count: number; leaders: Set<number> }>();
  for (const { leader, tables: parts } of ranges) {
    for (const { table } of parts) {
      const entry = tables.getOrInsertComputed(table, () => ({ count: 0, leaders: new Set() }));
      entry.count++;
      if (leader !== undefined) entry.leaders.add(leader);
    }
  }
  const rows = [...tables]
    .sort(([, a], [, b]) => b.count - a.count)
    .map(([table, { count, leaders }]) => [
      `table ${printable(table)}`,
      `ranges ${count}`,
      leaders.size === 0 ? '' : `led by ${[...leaders].sort((a, b) => a - b).join()}`,
    ]);
  return alignColumns(rows).map((cells) => cells.join('  ').trimEnd());
}

/** Scripts parse this line, so its fields and their order must stay. */
export function rangeLine(range: ListedRange, names: RangeNames | undefined): string {
  const { rangeId, term, appliedIndex, start, end } = range.status;
  const bounds = names === undefined ? [start, end] : readableBounds(range, names.seesAll);
  return `range ${rangeId}  leader ${range.leader}  term ${term}  applied ${appliedIndex}  [${bounds.join(', ')})`;
}

function readableBounds({ status, tables }: ListedRange, seesAll: boolean): readonly string[] {
  const label = (part: TablePart | undefined, side: 'start' | 'end'): string => {
    if (status[side] === formatKey(KEY_MIN)) return '<min>';
    if (status[side] === formatKey(KEY_MAX)) return '<max>';
    if (part === undefined) return seesAll ? '<no table>' : '<hidden>';
    const key = part[side] ?? `<${side}>`;
    return /^[(<]/.test(key) ? part.table + key : `${part.table}@${key}`;
  };
  return [label(tables[0], 'start'), label(tables.at(-1), 'end')];
}
