/**
 * Protects repeated lookups from an underestimate: those of a lookup join, a correlated subquery or a recursion. The
 * indexes are used until they have cost as much as reading the whole relation into a hash table (build-keyed.ts). After
 * that the hash table answers, if it fits in `work_mem`. The outer rows keep their order.
 */
import type { Steps } from '../../../base/steps.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { Rel, ScanRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import { mayWait } from '../../algebra/walk.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../../exec/operator.ts';
import { Yielder, visitRows } from '../../exec/operator.ts';
import type { KeyedRows } from '../../exec/operators/keyed-rows.ts';
import { ProjectOperator } from '../../exec/operators/row-operators.ts';
import { chooseAccess } from '../../optimize/access-path.ts';
import { DeferredOperator } from '../../exec/operators/deferred-operator.ts';
import { BUILD_COST, SEEK_COST } from '../../optimize/cost.ts';
import { tableRows } from '../../optimize/estimate.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { CONFLICT_COST } from '../../optimize/scan-cost.ts';
import type { Frame } from '../frame.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { BudgetOf, CachedInput, Needs } from './build-keyed.ts';
import {
  cachedLookUps,
  canCache,
  isNarrowed,
  usesOuterValues,
  isWithin,
  buildCachedInput,
} from './build-keyed.ts';
import { statementMemo } from './build-recursion.ts';
import { RUN_COST, batchedRuns, breakEvenRuns, hashCost } from './hashed-subquery.ts';
import { cannotFail, outerKeysIn } from './outer-keys.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { Answer, LookUpBatch, LookUps } from '../lookups/batch.ts';

/** Cost of caching one row, in units of one row read. */
const KEEP_COST = 2;
/** A point read opens no cursor, and costs this fraction of a run. */
const POINT_RUNS = 0.3;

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
  if (conjuncts.some(mayWait) || !isRewriteOn('adaptive cache')) return indexed;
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
  const isAsGood = keys.ways.length > 0 && [...covered].every(isFound);
  const isOrderPlain = order.every(({ expr }) => cannotFail(expr) && isWithin(expr, own));
  if (!(isLoose || isAsGood) || !isOrderPlain || !canCache(scan, builder)) return indexed;

  const columns = new Set(indexed.columns);
  const kept = builder.fallback(() => buildCachedInput(builder, scan, sought, { columns }));
  if (kept === undefined) return indexed;
  const cost = tableRows(scan) + kept.input.rows * (KEEP_COST + hashCost(keys.ways.flat()));
  const least = isPoint && scan.isOfChange === true ? CONFLICT_COST : 0;
  return adaptive(indexed, kept, {
    afterRuns: breakEvenRuns(Math.max(least, cost), 0),
    runsOfOpen: isPoint ? POINT_RUNS : 1,
    runsOfLookUp: SEEK_COST / RUN_COST,
    runsOfAll: covered.size === 0 ? 0 : (path.rows * path.rowCost) / RUN_COST,
    // If many rows share one key, the index range finds the first match sooner than the cache does.
    perKeyMax: isLoose ? Math.sqrt(tableRows(scan)) : Infinity,
  });
}

/** Wraps `indexed`, which finds the rows of the subquery `rel` that satisfy `ties` at a cost of `each`. */
export function withAdaptiveLookUps(
  builder: PlanBuilder,
  indexed: PlanNode,
  {
    rel,
    ties,
    each,
  }: { readonly rel: Rel; readonly ties: readonly Scalar[]; readonly each: number },
  columns: ReadonlySet<ColumnId>,
): PlanNode {
  const keys = outerKeysIn(ties, outputIds(rel));
  if (keys.ways.length === 0 || !canCache(rel, builder) || !isRewriteOn('adaptive cache'))
    return indexed;
  const kept = builder.fallback(() =>
    buildCachedInput(builder, rel, { conjuncts: ties, keys }, { columns }),
  );
  if (kept === undefined) return indexed;
  const { total, rows } = builder.search.best(rel, { columns, goal: Infinity });
  const afterRuns = breakEvenRuns(total + rows * BUILD_COST, each);
  return adaptive(indexed, kept, {
    afterRuns,
    runsOfOpen: 1,
    runsOfLookUp: batchedRuns(each),
    runsOfAll: 0,
    perKeyMax: Infinity,
  });
}

interface Limits {
  readonly afterRuns: number;
  readonly runsOfOpen: number;
  /** The cost of one frame in a batch. */
  readonly runsOfLookUp: number;
  /** The additional cost, in runs, of reading an index scan to its end. */
  readonly runsOfAll: number;
  /** The cache is not used if its keys have more rows on average. */
  readonly perKeyMax: number;
}

function adaptive(indexed: PlanNode, kept: CachedInput, limits: Limits): PlanNode {
  const cache = new AdaptiveCache(indexed, kept, limits);
  const { lookUps } = indexed;
  return {
    ...indexed,
    details: [...indexed.details, 'When Read Often: Keyed Rows'],
    open: (frame, sieve) => cache.open(frame, () => indexed.open(frame, sieve)),
    lookUps: lookUps && ((frames, batch, most) => cache.lookUp(lookUps, frames, batch, most)),
  };
}

const withinWorkMem: BudgetOf = (name, ports) => new MemoryBudget(name, ports);

/** Shared by all executions. The state of one execution is in its memo. */
class AdaptiveCache {
  readonly #kept: CachedInput;
  readonly #limits: Limits;
  /** Convert a cached row to the columns of the indexed plan. */
  readonly #picks: readonly ((row: Row) => Datum)[];

  constructor({ columns }: PlanNode, kept: CachedInput, limits: Limits) {
    this.#kept = kept;
    this.#limits = limits;
    this.#picks = columns.map((id) => {
      const slot = kept.input.columns.indexOf(id);
      return (row) => row[slot] ?? null;
    });
  }

  open(frame: Frame, byIndex: () => Operator): Operator {
    if (frame.execution.speculation !== undefined) return byIndex();
    const { afterRuns, runsOfOpen, runsOfAll } = this.#limits;
    const spent = this.#spentIn(frame);
    if (spent.runs < afterRuns) {
      spent.runs += runsOfOpen;
      return new Charged(byIndex(), { spent, runsOfAll }, frame.execution);
    }
    const rows = this.#rowsIn(frame);
    const open = (): Operator =>
      this.#isUsable(rows)
        ? new ProjectOperator(this.#kept.read(rows, frame), this.#picks, 'never')
        : byIndex();
    return rows.isWhole === undefined
      ? new DeferredOperator(() => onceFilled(rows, open), frame.execution)
      : open();
  }

  *lookUp(
    byIndex: LookUps,
    frames: readonly Frame[],
    batch: LookUpBatch,
    most: number,
  ): Steps<Answer[]> {
    const first = frames[0];
    if (first === undefined || first.execution.speculation !== undefined)
      return yield* byIndex(frames, batch, most);
    const { afterRuns, runsOfAll, runsOfLookUp } = this.#limits;
    const spent = this.#spentIn(first);
    // The lookups that are certain to follow count in advance, which saves them if the cache is due anyway.
    const coming = frames.length * batch.scale * (runsOfLookUp + (most < Infinity ? 0 : runsOfAll));
    if (spent.runs > 0 && spent.runs + coming >= afterRuns) {
      spent.runs = Infinity;
      const rows = this.#rowsIn(first);
      yield* rows.fill();
      if (this.#isUsable(rows)) {
        const found = yield* cachedLookUps(this.#kept, withinWorkMem)(frames, batch, most);
        return yield* batch.map(
          frames,
          found,
          (row) => batch.keep(this.#picks.map((pick) => pick(row))),
          most,
        );
      }
    }
    const answers = yield* byIndex(frames, batch, most);
    for (const rows of answers) {
      if (rows === undefined) continue;
      spent.runs += runsOfLookUp + rows.length / RUN_COST + (rows.length < most ? runsOfAll : 0);
    }
    return answers;
  }

  #spentIn(frame: Frame): Spent {
    const memo = statementMemo(frame);
    let spent = memo.get(this) as Spent | undefined;
    if (spent === undefined) memo.set(this, (spent = { runs: 0 }));
    return spent;
  }

  #rowsIn(frame: Frame): KeyedRows {
    return this.#kept.rowsIn(frame, withinWorkMem);
  }

  #isUsable(rows: KeyedRows): boolean {
    const { perKeyMax } = this.#limits;
    return rows.isWhole === true && (perKeyMax === Infinity || rows.rowsPerKey <= perKeyMax);
  }
}

function* onceFilled(rows: KeyedRows, open: () => Operator): Steps<Operator> {
  yield* rows.fill();
  return open();
}

interface Charge extends Pick<Limits, 'runsOfAll'> {
  readonly spent: Spent;
}

/** Charges a run with its estimated cost, and with the rows that it really returns, which a frequent key increases. */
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
    this.#charge.spent.runs +=
      batch === undefined ? this.#charge.runsOfAll : batch.length / RUN_COST;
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
