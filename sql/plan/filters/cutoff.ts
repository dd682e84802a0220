/**
 * The cutoff of `ORDER BY ... LIMIT`: the sort keys of the last row that the limit admits. Rows that sort after it
 * cannot enter the result, so the read filters of the scans below the sort exclude them (TXN-20). There is no cutoff
 * until the limit is reached.
 *
 * A cutoff passes only through nodes that turn each input row into at most one output row, without side effects.
 */
import type { Cutoff, Frame } from '../frame.ts';
import type { Steps } from '../../../base/steps.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { ProjectItem, SortKeyRel } from '../../algebra/rel.ts';
import { mayBeObserved, mayWait } from '../../algebra/walk.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { Batch, Operator } from '../../exec/operator.ts';
import type { Row } from '../../types/datum.ts';
import type { PlanNode } from '../plan-node.ts';
import { isDefaultCollation } from '../../types/text/collation.ts';
import { uncollated, withCollationAs } from '../../algebra/collated.ts';

/** Offers a sort's cutoff to the scans below it while they are planned. */
export interface CutoffRequest {
  /** Identifies the sort. A scan that can use the cutoff sets `isUsed`. */
  readonly sort: {
    isUsed: boolean;
    /** Below SKIP LOCKED, the number of sort keys. Rows that tie in all of them are then excluded too. */
    readonly keysToTie?: number | undefined;
  };
  /** Some leading sort keys, as expressions over the rows of the node that is being planned. */
  readonly keys: readonly SortKeyRel[];
}

export function requestCutoff(
  keys: readonly SortKeyRel[],
  excludesTies = false,
): CutoffRequest | undefined {
  if (keys.some(({ expr }) => mayBeObserved(expr))) return undefined;
  const isPlain = ({ expr }: SortKeyRel): boolean =>
    !mayWait(expr) &&
    !mayOffload([expr]) &&
    (expr.type.collation === undefined || isDefaultCollation(expr.type.collation));
  return withKeys(
    { isUsed: false, keysToTie: excludesTies ? keys.length : undefined },
    keys.map((key) => (isPlain(key) ? key : undefined)),
  );
}

/** Translates a request to the input of a projection. */
export function cutoffBelow(
  items: readonly ProjectItem[],
  request: CutoffRequest | undefined,
): CutoffRequest | undefined {
  if (request === undefined || items.some(({ expr }) => mayBeObserved(expr))) return undefined;
  const keys = request.keys.map((key) => {
    const expr = uncollated(key.expr);
    const item = items.find(({ column }) => expr.kind === 'column' && column.id === expr.id);
    return item && { ...key, expr: withCollationAs(key.expr, item.expr) };
  });
  return withKeys(request.sort, keys);
}

/** Returns a request for the keys before the first undefined one. */
function withKeys(
  sort: CutoffRequest['sort'],
  all: readonly (SortKeyRel | undefined)[],
): CutoffRequest | undefined {
  const keys: SortKeyRel[] = [];
  for (const key of all) {
    if (key === undefined) break;
    keys.push(key);
  }
  return keys.length === 0 ? undefined : { sort, keys };
}

/** Makes a node with sorted rows record its cutoff. `limitOf` returns the most rows that its consumer reads. */
export function withCutoff(
  node: PlanNode,
  { sort, keys }: CutoffRequest,
  env: RowEnv,
  limitOf: (frame: Frame) => number,
): PlanNode {
  const values = keys.map(({ expr }) => env.compile(expr));
  return {
    ...node,
    open: (frame, sieve) => {
      if (frame.execution.txn === undefined) return node.open(frame, sieve);
      const cutoff: Cutoff = { sort, last: undefined };
      return new CutoffOperator(
        node.open({ ...frame, cutoff }, sieve),
        () => limitOf(frame),
        (row) => (cutoff.last = attempt(() => values.map((value) => value(row, frame)))),
      );
    },
  };
}

/** Returns the first rows of its input, and reports the row that reaches the limit. No row follows that one. */
class CutoffOperator implements Operator {
  readonly #input: Operator;
  readonly #limit: () => number;
  readonly #onLast: (row: Row) => void;
  #left: number | undefined;

  constructor(input: Operator, limit: () => number, onLast: (row: Row) => void) {
    this.#input = input;
    this.#limit = limit;
    this.#onLast = onLast;
  }

  get atLeaders(): string | undefined {
    return this.#input.atLeaders;
  }

  *next(): Steps<Batch | undefined> {
    const left = (this.#left ??= this.#limit());
    const batch = left > 0 ? yield* this.#input.next() : undefined;
    if (batch === undefined) return undefined;
    this.#left = left - batch.length;
    const last = batch[left - 1];
    if (last === undefined) return batch;
    this.#onLast(last);
    return batch.slice(0, left);
  }

  close(): void {
    this.#input.close();
  }
}
