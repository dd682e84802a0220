/**
 * Guesses what a change will do with its later rows, so that their reads and locks share round trips. A guess runs
 * without the session, and ignores triggers and the columns that it cannot compute.
 */
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Compiled } from '../../compile/frame.ts';
import { EvaluationWait, evaluating } from '../../exec/evaluation-wait.ts';
import type { Items } from '../../exec/runahead.ts';
import { isAbandonment } from '../../exec/speculation.ts';
import { RowStore } from '../../exec/spill/row-store.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Claim } from '../../exec/tables/upcoming-keys.ts';
import { UpcomingKeys } from '../../exec/tables/upcoming-keys.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import { txnOf } from '../frame.ts';
import { mayReadRemotely, runaheadIn } from '../speculative-frames.ts';
import type { CompiledPolicy } from './policy-checks.ts';

export interface SetWork {
  readonly ordinal: number;
  readonly value: Compiled;
  readonly hasSubquery: boolean;
}

/** The runahead of a loop over the rows of a change. */
export interface RowRunahead {
  during<T>(steps: Steps<T>, at: number): Steps<T>;
  close(): void;
}

export const NO_RUNAHEAD: RowRunahead = { during: (steps) => steps, close: () => undefined };

export function rowRunahead<Item>(
  frame: Frame,
  items: Items<Item>,
  task: (item: Item, copy: Frame) => Steps<unknown>,
): RowRunahead {
  if (items.length < 2) return NO_RUNAHEAD;
  const runahead = runaheadIn(frame, task);
  return {
    during: (steps, at) => runahead.during(steps, items, at),
    close: () => runahead.close(),
  };
}

/** Prefetches for the subqueries that `evaluate` reaches. Rows that have been spilled are skipped. */
export function subqueriesAhead(
  frame: Frame,
  rows: RowStore | readonly Row[],
  evaluate: (row: Row, copy: Frame) => unknown,
): RowRunahead {
  const items = rows instanceof RowStore ? itemsOf(rows) : rows;
  return rowRunahead(frame, items, (row, copy) => evaluating(() => row && evaluate(row, copy)));
}

function itemsOf(store: RowStore): Items<Row | undefined> {
  const slice = (from: number, to: number): (Row | undefined)[] =>
    Array.from({ length: Math.min(to, store.count) - from }, (_, i) => store.peek(from + i));
  return { length: store.count, slice };
}

function guess(value: Compiled, seen: Row, copy: Frame, otherwise: Datum = null): Datum {
  try {
    return value(seen, copy);
  } catch (error) {
    if (error instanceof EvaluationWait || isAbandonment(error)) throw error;
    return otherwise;
  }
}

export function guessValues(
  values: readonly (Compiled | undefined)[],
  seen: Row,
  copy: Frame,
): Row {
  return values.map((value) => (value === undefined ? null : guess(value, seen, copy)));
}

/** Only a runahead task may run the subqueries, because their reads must not join the read set. */
export function guessAssigned(before: Row, set: readonly SetWork[], seen: Row, copy: Frame): Row {
  const after = [...before];
  for (const { ordinal, value, hasSubquery } of set) {
    if (!hasSubquery || copy.execution.speculation !== undefined)
      after[ordinal] = guess(value, seen, copy, before[ordinal]);
  }
  return after;
}

export function passesPolicies(
  policies: readonly CompiledPolicy[],
  row: Row,
  copy: Frame,
): boolean {
  return policies.every(({ condition }) => condition(row, copy) === true);
}

export interface NewKeys {
  before(at: number): Steps<void>;
  readonly locks: LockOptions['upcoming'];
}

interface Updates {
  readonly rowCount: number;
  /** True if the rows have yet to pass policies. A key must not be locked for a row that the user may not write. */
  readonly hasPolicies: boolean;
  readonly claimAt: (at: number, copy: Frame) => Claim | undefined;
}

/** Returns the announcer of the unique keys that updates will claim, if that can save round trips. */
export function* newKeysOf(
  writer: RowWriter,
  frame: Frame,
  { rowCount, hasPolicies, claimAt }: Updates,
): Steps<NewKeys | undefined> {
  const ctx = rowCount > 2 && mayReadRemotely(frame) ? frame.ctx.forSpeculation?.() : undefined;
  if (ctx === undefined) return undefined;
  const copy = { ...frame, ctx, memo: new Map() };
  const { strength } = frame.execution.lock;
  const keys = new UpcomingKeys(txnOf(frame), {
    strength,
    rowCount,
    claimAt: (at) => claimAt(at, copy),
  });
  // Any other trigger could wait, while the statement holds the locks of later rows.
  const mayLock =
    !hasPolicies && (writer.approver === undefined || (yield* writer.approver.isPure()));
  return mayLock ? keys : { before: (at) => keys.before(at), locks: undefined };
}
