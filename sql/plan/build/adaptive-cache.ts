/**
 * Adaptive caching for a table that is read repeatedly through an index, by outer values. The number of reads is not
 * known in advance. The index is used until it has cost as much as caching the rows by key (build-keyed.ts). After that
 * the cache is used, if it fits in `work_mem`.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { mayWait } from '../../algebra/walk.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../../exec/operator.ts';
import { Yielder, visitRows } from '../../exec/operator.ts';
import type { KeyedRows } from '../../exec/operators/keyed-rows.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import { chooseAccess } from '../../optimize/access-path.ts';
import { isAnalyzed, tableRows } from '../../optimize/estimate.ts';
import type { Row } from '../../types/datum.ts';
import type { Needs } from './build-keyed.ts';
import {
  canCache,
  isNarrowed,
  usesOuterValues,
  isWithin,
  buildCachedInput,
} from './build-keyed.ts';
import { statementMemo } from './build-recursion.ts';
import { RUN_COST, breakEvenRuns } from './hashed-subquery.ts';
import { cannotFail, outerKeysIn } from './outer-keys.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';

/** Cost of caching one row, in units of one row read. */
const KEEP_COST = 2;

/** The cost that an execution has spent on index reads, in multiples of `RUN_COST`. */
interface Spent {
  runs: number;
}

/**
 * Wraps `indexed`, the index scan for these conditions, so that it switches to a cache when it is read often. Returns
 * it unchanged if a cache would not help.
 */
export function withAdaptiveCache(
  builder: PlanBuilder,
  indexed: PlanNode,
  { scan, conjuncts }: { readonly scan: ScanRel; readonly conjuncts: readonly Scalar[] },
  needs: Needs,
): PlanNode {
  const own = outputIds(scan);
  // Skip conditions with subqueries, which would be planned twice at each nesting level.
  if (indexed.lookUps !== undefined || conjuncts.some(mayWait)) return indexed;
  const keys = outerKeysIn(conjuncts, own);
  const order = indexed.isOrdered ? (needs.order?.keys ?? []) : [];
  const sought = { conjuncts, keys, order };
  if (conjuncts.every((c) => isWithin(c, own)) || !isNarrowed(sought, own)) return indexed;
  const path = chooseAccess(scan, conjuncts, needs.order);
  const { equal, low, high, covered, isPoint } = path;
  /** The path is loose if the index uses the outer row only for a one-sided range bound. */
  const isLoose =
    usesOuterValues(path, own) && !usesOuterValues({ equal }, own) && (low && high) === undefined;
  const isFound = (c: Scalar): boolean =>
    isWithin(c, own) ? cannotFail(c) : outerKeysIn([c], own).ways.length > 0;
  const isAsGood =
    isAnalyzed(scan) && !isPoint && keys.ways.length > 0 && [...covered].every(isFound);
  const isOrderPlain = order.every(({ expr }) => cannotFail(expr) && isWithin(expr, own));
  if (!(isLoose || isAsGood) || !isOrderPlain || !canCache(scan, builder)) return indexed;

  const { scans } = builder.found;
  const known = scans.length;
  const kept = buildCachedInput(builder, scan, sought, { columns: new Set(indexed.columns) });
  // The cache may never be filled, so its scans are removed from the statement's list of scans.
  scans.length = known;
  const picks = indexed.columns.map((id) => {
    const slot = kept.input.columns.indexOf(id);
    return (row: Row) => row[slot] ?? null;
  });
  const afterRuns = breakEvenRuns(tableRows(scan) * KEEP_COST, 0);
  const runsOfAll = covered.size === 0 ? 0 : (path.rows * path.rowCost) / RUN_COST;
  // If many rows share one key, the index range finds the first match sooner than the cache does.
  const perKeyMax = isLoose ? Math.sqrt(tableRows(scan)) : Infinity;
  return {
    ...indexed,
    details: [...indexed.details, 'When Read Often: Keyed Rows'],
    open: (frame, sieve) => {
      const memo = statementMemo(frame);
      let spent = memo.get(picks) as Spent | undefined;
      if (spent === undefined) memo.set(picks, (spent = { runs: 0 }));
      if (spent.runs++ < afterRuns) {
        return new Charged(indexed.open(frame, sieve), { spent, runsOfAll }, frame.execution);
      }
      const rows = kept.rowsIn(frame, (name, ports) => new MemoryBudget(name, ports));
      const open = (): Operator =>
        rows.isWhole === true && rows.rowsPerKey <= perKeyMax
          ? new ProjectOperator(kept.read(rows, frame), picks, 'never')
          : indexed.open(frame, sieve);
      return rows.isWhole === undefined ? new OnceFilled(rows, open) : open();
    },
  };
}

interface Charge {
  readonly spent: Spent;
  /** The additional cost, in runs, of reading an index scan to its end. */
  readonly runsOfAll: number;
}

class Charged implements Operator {
  readonly #input: Operator;
  readonly #charge: Charge;
  readonly #ports: ExecPorts;

  constructor(input: Operator, charge: Charge, ports: ExecPorts) {
    this.#input = input;
    this.#charge = charge;
    this.#ports = ports;
  }

  *next(): Steps<Batch | undefined> {
    const batch = yield* this.#input.next();
    if (batch === undefined) this.#charge.spent.runs += this.#charge.runsOfAll;
    return batch;
  }

  visit(visit: Visit): Steps<void> {
    this.#charge.spent.runs += this.#charge.runsOfAll;
    return visitRows(this.#input, visit, new Yielder(this.#ports));
  }

  close(): void {
    this.#input.close();
  }
}

class OnceFilled implements Operator {
  readonly #rows: KeyedRows;
  readonly #open: () => Operator;
  #input: Operator | undefined;

  constructor(rows: KeyedRows, open: () => Operator) {
    this.#rows = rows;
    this.#open = open;
  }

  *next(): Steps<Batch | undefined> {
    yield* this.#rows.fill();
    return yield* (this.#input ??= this.#open()).next();
  }

  close(): void {
    this.#input?.close();
  }
}
