/**
 * A table that is read again and again through an index, by values from outside. Nobody knows beforehand how often: so the
 * index is read until that has cost as much as keeping the rows by key does (build-keyed.ts), and from then on those, if
 * they fit into `work_mem`.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { mayWait } from '../algebra/walk.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../exec/operator.ts';
import { Breather, visitRows } from '../exec/operator.ts';
import type { KeyedRows } from '../exec/operators/keyed-rows.ts';
import { ProjectOperator } from '../exec/operators/row-operators.ts';
import { chooseAccess } from '../optimize/access-path.ts';
import { isAnalyzed, tableRows } from '../optimize/estimate.ts';
import type { Row } from '../types/datum.ts';
import type { Needs } from './build-keyed.ts';
import { canKeep, isNarrowed, isTied, isWithin, keptOf } from './build-keyed.ts';
import { statementMemo } from './build-recursion.ts';
import { RUN_COST, runsWorth } from './hashed-subquery.ts';
import { isPlain, outerKeysIn } from './outer-keys.ts';
import type { PlanBuilder } from './plan-builder.ts';
import type { PlanNode } from './plan-node.ts';

/** To keep a row, in rows read. */
const KEEP_COST = 2;

/** What an execution has spent on the index, in runs. */
interface Spent {
  runs: number;
}

/** `indexed` reads the table with these conditions. */
export function keyedLater(
  builder: PlanBuilder,
  indexed: PlanNode,
  { scan, conjuncts }: { readonly scan: ScanRel; readonly conjuncts: readonly Scalar[] },
  needs: Needs,
): PlanNode {
  const own = outputIds(scan);
  // NB: subqueries in conditions would be planned twice at each level.
  if (indexed.lookUps !== undefined || conjuncts.some(mayWait)) return indexed;
  const keys = outerKeysIn(conjuncts, own);
  const order = indexed.isOrdered ? (needs.order?.keys ?? []) : [];
  const sought = { conjuncts, keys, order };
  if (conjuncts.every((c) => isWithin(c, own)) || !isNarrowed(sought, own)) return indexed;
  const path = chooseAccess(scan, conjuncts, needs.order);
  const { equal, low, high, covered, isPoint } = path;
  /** Of the row outside the index takes one bound only. */
  const isLoose = isTied(path, own) && !isTied({ equal }, own) && (low && high) === undefined;
  const isFound = (c: Scalar): boolean =>
    isWithin(c, own) ? isPlain(c) : outerKeysIn([c], own).ways.length > 0;
  const isAsGood =
    isAnalyzed(scan) && !isPoint && keys.ways.length > 0 && [...covered].every(isFound);
  const isOrderPlain = order.every(({ expr }) => isPlain(expr) && isWithin(expr, own));
  if (!(isLoose || isAsGood) || !isOrderPlain || !canKeep(scan, builder)) return indexed;

  const { scans } = builder.found;
  const known = scans.length;
  const kept = keptOf(builder, scan, sought, { columns: new Set(indexed.columns) });
  // What it reads says nothing of the statement, which may never come to it.
  scans.length = known;
  const picks = indexed.columns.map((id) => {
    const slot = kept.input.columns.indexOf(id);
    return (row: Row) => row[slot] ?? null;
  });
  const afterRuns = runsWorth(tableRows(scan) * KEEP_COST, 0);
  const runsOfAll = covered.size === 0 ? 0 : (path.rows * path.rowCost) / RUN_COST;
  // Where many rows have one key, a range comes to the first of them sooner.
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
  /** What it costs besides to read all rows of a run. */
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
    return visitRows(this.#input, visit, new Breather(this.#ports));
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
