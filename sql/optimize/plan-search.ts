/**
 * The plan search. It answers one question from the top down: what does the best plan for this relation cost, in this
 * order and for this row goal? Each kind of relation compares its alternatives, and asks the same question of its
 * inputs. The search builds nothing. The plan builder asks it for each relation's winner, and builds only that.
 *
 * Answers are memoized. Time and memory are bounded by `STEPS_MAX`, plus an amount that is linear in the size of the
 * statement.
 */
import { must, unreachable } from '../../base/assert.ts';
import type {
  FilterRel,
  JoinRel,
  LimitRel,
  ProjectRel,
  ProjectSetRel,
  Rel,
  SortKeyRel,
} from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId } from '../algebra/scalar.ts';
import { inputsOf, isVolatile, scalarsOf } from '../algebra/walk.ts';
import { rowsOf } from './cardinality.ts';
import { conjunctsOf } from './conditions.ts';
import type { Costed, PlanRequest } from './cost.ts';
import { OUTPUT_COST, costUntil, streaming, withColumnsOf } from './cost.ts';
import type { JoinContext, ScanFound } from './join-look-ups.ts';
import type { JoinChoice } from './join-methods.ts';
import { chooseJoin } from './join-methods.ts';
import { withJoinsOrdered } from './join-order.ts';
import { expectedRows } from './expected-values.ts';
import { orderBelow } from './order-preservation.ts';
import { isOneTime } from './push-filters.ts';
import { costScan, evaluationCost } from './scan-cost.ts';
import { chooseAggregate, chooseDistinct } from './order/choose-grouping.ts';
import { chooseSetOperation } from './order/choose-set-operation.ts';
import { chooseSort } from './order/choose-sort.ts';
import { chooseWindow } from './order/choose-window.ts';
import { areColumnsOf, hasOwnOrder, hasSharedOrder } from './order/sort-orders.ts';
import { skippedRows } from './order/place-limits.ts';
import { projectsSideEffects } from './order/side-effects.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * The budget of one search. Beyond it, joins are ordered greedily, ignore row goals and orders, and look up only
 * tables.
 */
const STEPS_MAX = threshold('plan-search.STEPS_MAX', 4000, 2);

type Keys = readonly SortKeyRel[];

interface Answer extends PlanRequest {
  readonly keys: Keys;
  readonly plan: Costed | undefined;
}

/** The optimizer's pass that orders joins for their total cost. */
export function orderJoins(rel: Rel): Rel {
  return new Search().orderJoins(rel);
}

export class Search implements JoinContext {
  #answers: Map<Rel, Answer[]> | undefined;
  #steps = 0;

  get isExhausted(): boolean {
    return this.#steps > STEPS_MAX.value;
  }

  spend(steps: number): void {
    this.#steps += steps;
  }

  /** Frees the memo. A cached plan still refers to its builder, and through it to the search. */
  forget(): void {
    this.#answers = undefined;
  }

  orderJoins(rel: Rel): Rel {
    return withJoinsOrdered(this, rel);
  }

  best(rel: Rel, request: PlanRequest): Costed {
    return must(this.ordered(rel, [], request));
  }

  ordered(rel: JoinRel, keys: Keys, request: PlanRequest): JoinChoice | undefined;
  ordered(rel: Rel, keys: Keys, request: PlanRequest): Costed | undefined;
  ordered(rel: Rel, keys: Keys, { columns: wanted, goal }: PlanRequest): Costed | undefined {
    const own = outputIds(rel);
    const columns = new Set<ColumnId>();
    for (const id of wanted) if (own.has(id)) columns.add(id);
    this.#answers ??= new Map();
    const answers = this.#answers.getOrInsert(rel, []);
    const known = answers.find(
      (each) =>
        each.goal === goal && areSameKeys(each.keys, keys) && areSame(each.columns, columns),
    );
    if (known !== undefined) return known.plan;
    this.#steps++;
    const plan = this.#choose(rel, keys, { columns, goal });
    answers.push({ keys, columns, goal, plan });
    return plan;
  }

  #choose(rel: Rel, keys: Keys, request: PlanRequest): Costed | undefined {
    switch (rel.kind) {
      case 'scan':
        return scanned({ scan: rel, conjuncts: [] }, keys, request);
      case 'filter':
        return this.#filter(rel, keys, request);
      case 'project':
        return this.#project(rel, keys, request);
      case 'limit':
        return this.#limit(rel, keys, request);
      case 'lock': {
        const columns = new Set([
          ...request.columns,
          ...rel.targets.map(({ keyColumn }) => keyColumn.id),
        ]);
        return this.ordered(rel.input, keys, { columns, goal: request.goal });
      }
      case 'with':
        return this.ordered(rel.input, keys, request);
      case 'join':
        return chooseJoin(this, rel, keys, request);
      case 'sort':
        return chooseSort(this, rel, keys, request);
      case 'aggregate':
        return chooseAggregate(this, rel, keys, request);
      case 'distinct':
        return chooseDistinct(this, rel, keys, request);
      case 'window':
        return chooseWindow(this, rel, keys, request);
      case 'set operation':
        return chooseSetOperation(this, rel, keys, request);
      case 'project set':
        return this.#projectSet(rel, keys, request);
      case 'shared':
        return keys.length === 0 || (rel.source && hasSharedOrder(rel, rel.source, keys))
          ? this.#unordered(rel, request)
          : undefined;
      case 'values':
      case 'function':
      case 'recursion':
      case 'working':
      case 'change':
        return keys.length > 0 ? undefined : this.#unordered(rel, request);
      default:
        return unreachable(rel);
    }
  }

  #filter(rel: FilterRel, keys: Keys, request: PlanRequest): Costed | undefined {
    const conjuncts = conjunctsOf(rel.condition).filter((each) => !isOneTime(each));
    if (rel.input.kind === 'scan') return scanned({ scan: rel.input, conjuncts }, keys, request);
    if (conjuncts.length === 0) return this.ordered(rel.input, keys, request);
    const columns = withColumnsOf(request.columns, conjuncts);
    const input = this.ordered(rel.input, keys, {
      columns,
      goal: request.goal / passingFraction(rel),
    });
    return input && streaming(input, OUTPUT_COST + evaluationCost(conjuncts), rowsOf(rel));
  }

  #project(rel: ProjectRel, keys: Keys, { columns, goal }: PlanRequest): Costed | undefined {
    if (keys.length > 0 && !hasOwnOrder(rel.input) && projectsSideEffects(rel)) return undefined;
    const below = keys.length === 0 ? keys : orderBelow(rel, { keys, limit: undefined })?.keys;
    const used = rel.items
      .filter(({ column, expr }) => columns.has(column.id) || isVolatile(expr))
      .map(({ expr }) => expr);
    const input =
      below && this.ordered(rel.input, below, { columns: withColumnsOf([], used), goal });
    return input && streaming(input, evaluationCost(used));
  }

  #projectSet(rel: ProjectSetRel, keys: Keys, request: PlanRequest): Costed | undefined {
    if (!areColumnsOf(rel.input, keys)) return undefined;
    if (keys.length > 0 && projectsSideEffects(rel)) return undefined;
    const columns = withColumnsOf(request.columns, scalarsOf(rel));
    const input = this.ordered(rel.input, keys, { columns, goal: request.goal });
    return input && streaming(input, (OUTPUT_COST * rowsOf(rel)) / input.rows, rowsOf(rel));
  }

  #limit(rel: LimitRel, keys: Keys, request: PlanRequest): Costed | undefined {
    // An order from above must not decide which rows are within the limit.
    if (keys.length > 0 && !hasOwnOrder(rel.input)) return undefined;
    const most = expectedRows(rel);
    const goal = most ?? request.goal + skippedRows(rel);
    const columns = withColumnsOf(request.columns, scalarsOf(rel));
    const input = this.ordered(rel.input, keys, { columns, goal });
    return (
      input && {
        rows: rowsOf(rel),
        startup: input.startup,
        total: costUntil(input, most ?? Infinity),
      }
    );
  }

  /** Costs a relation that has only one plan, which reads all its inputs. */
  #unordered(rel: Rel, request: PlanRequest): Costed {
    const rows = rowsOf(rel);
    const inputs = inputsOf(rel).map((input) => {
      const columns =
        'input' in rel ? withColumnsOf(request.columns, scalarsOf(rel)) : outputIds(input);
      return this.best(input, { columns, goal: Infinity });
    });
    const total = inputs.reduce((sum, each) => sum + each.total, rows * OUTPUT_COST);
    return { rows, startup: inputs[0]?.startup ?? 0, total };
  }
}

export function passingFraction(rel: FilterRel): number {
  return Math.min(1, rowsOf(rel) / rowsOf(rel.input));
}

function scanned(found: ScanFound, keys: Keys, request: PlanRequest): Costed | undefined {
  const { isOrdered, rows, startup, total } = costScan(found, keys, request);
  return isOrdered ? { rows, startup, total } : undefined;
}

function areSameKeys(some: Keys, others: Keys): boolean {
  return (
    some.length === others.length &&
    some.every((key, i) => {
      const { expr, isDescending, isNullsFirst, isApproximate } = must(others[i]);
      return (
        key.expr === expr &&
        key.isDescending === isDescending &&
        key.isNullsFirst === isNullsFirst &&
        key.isApproximate === isApproximate
      );
    })
  );
}

function areSame(some: ReadonlySet<ColumnId>, others: ReadonlySet<ColumnId>): boolean {
  if (some.size !== others.size) return false;
  for (const id of some) if (!others.has(id)) return false;
  return true;
}
