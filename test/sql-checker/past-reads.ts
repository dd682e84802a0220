/**
 * Models the copies whose queries read an older snapshot than the rest of their transaction. The snapshot is an entry
 * of its own in the serial order, after the transaction's beginning and before the transaction. There the oracle notes
 * the rows of the sources. When it reaches the transaction, it puts those rows back for the duration of each such copy.
 *
 * So the snapshot must be a state of the serial order, and every other read of the transaction is checked as usual.
 */
import type { Allowed } from './exceptions.ts';
import { EXCEPTION } from './exceptions.ts';
import type { Step, Txn } from './history.ts';
import { isInterrupted, keptSteps } from './history.ts';
import type { Round } from './script.ts';

export const HISTORICAL_COPIES = 'SET historical_copies = on';

/** What a copy of `txn` reads: the rows of each source, as JSON. */
export interface Sources {
  readonly txn: Txn;
  readonly rows: readonly (string | null)[];
}

/** The copies that have taken their snapshots. The oldest snapshot is first. */
export type Snapshots = ReadonlyMap<Step, Sources>;

const REFRESH = /REFRESH MATERIALIZED VIEW (CONCURRENTLY )?(\w+)/;

/**
 * Returns the copies that may read the past, grouped by the snapshot that they must share. Below REPEATABLE READ, an
 * advisory lock, another write or a concurrent refresh can move the snapshot.
 */
export function pastReadsOf(
  txn: Txn,
  steps: readonly Step[],
  round: Round,
  allowed: Allowed,
): Step[][] {
  const groups: Step[][] = [[]];
  for (const step of steps) {
    const { effect, lock } = step.statement;
    const isPast = readsThePast(step, txn, round, allowed);
    const mayMove = isPast ? !isHistorical(txn, round) : effect !== 'none' || lock !== undefined;
    if (mayMove && txn.level === 'READ COMMITTED') groups.push([]);
    if (isPast) groups.at(-1)?.push(step);
  }
  return groups.filter((group) => group.length > 0);
}

function readsThePast(
  { statement, response }: Step,
  txn: Txn,
  round: Round,
  allowed: Allowed,
): boolean {
  if (statement.isCopy !== true || isInterrupted(response)) return false;
  const isConcurrent = REFRESH.exec(statement.sql)?.[1] !== undefined;
  if (isConcurrent && txn.level !== 'SERIALIZABLE' && allowed.has(EXCEPTION.concurrentRefresh))
    return true;
  return isHistorical(txn, round) && allowed.has(EXCEPTION.pastReads);
}

function isHistorical({ session }: Txn, { sessions }: Round): boolean {
  return sessions[session]?.tuning.includes(HISTORICAL_COPIES) === true;
}

/** Returns the snapshots that remain usable after `txn`. A refresh never replaces a newer snapshot with an older one. */
export function snapshotsAfter(txn: Txn, snapshots: Snapshots): Snapshots {
  const steps = [...snapshots.keys()];
  const isOutdated = (step: Step, other: Txn): boolean =>
    [...lastRefreshes(txn)].some(
      ([view, own]) =>
        lastRefreshes(other).get(view) === step &&
        (!snapshots.has(own) || steps.indexOf(step) < steps.indexOf(own)),
    );
  return new Map(
    [...snapshots].filter(([step, each]) => each.txn !== txn && !isOutdated(step, each.txn)),
  );
}

/** Returns, for each view, the refresh whose rows the transaction stores if it commits. */
function lastRefreshes(txn: Txn): Map<string, Step> {
  const refreshes = new Map<string, Step>();
  for (const step of txn.hasEffect ? keptSteps(txn) : []) {
    const view = REFRESH.exec(step.statement.sql)?.[2];
    if (view !== undefined) refreshes.set(view, step);
  }
  return refreshes;
}

const rowsOf = (table: string): string =>
  `(SELECT coalesce(json_agg(t ORDER BY t), '[]')::text FROM ${table} t)`;

/** Returns a query for the present rows of the sources. */
export function sourceRows(sources: readonly string[]): string {
  return `SELECT ${sources.map(rowsOf).join(', ')}`;
}

/** Returns a statement that replaces the rows of the sources, and one that undoes it. */
export function exchangeRows(
  sources: readonly string[],
  past: readonly (string | null)[],
): [string, string] {
  const fill = (table: string, rows: string): string =>
    `DELETE FROM ${table}; INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, ${rows}::json);`;
  const replace = sources.map(
    (table, i) =>
      `PERFORM set_config('app.${table}', ${rowsOf(table)}, true); ${fill(table, `'${past[i]}'`)}`,
  );
  const undo = sources.map((table) => fill(table, `current_setting('app.${table}')`));
  return [`DO $$ BEGIN ${replace.join(' ')} END $$`, `DO $$ BEGIN ${undo.join(' ')} END $$`];
}
