/**
 * Decorrelates a subquery whose only references to the outer row are equalities, so that it runs once for all outer
 * rows. The equalities are removed, and their inner sides become key columns in the output and in any GROUP BY. The
 * output rows with a given key are then exactly those that the original subquery returns for that key, in the same
 * order.
 *
 * The exception is a key that matches no rows, for which an aggregate without GROUP BY still returns one row (the
 * "count bug"). That row is the same for all such keys, and the caller gets it from the original subquery.
 */
import type { JoinRel, ProjectItem, Rel } from '../algebra/rel.ts';
import type { BinaryScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import {
  canRepeat,
  columnsIn,
  freeColumns,
  mayWait,
  someInRel,
  someScalar,
} from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { and } from '../binder/expressions/predicates.ts';
import { conjunctsOf, isEquality, isHashable, guardedKey } from './conditions.ts';
import { orderJoins } from './plan-search.ts';
import { filtered, isOuterGuard } from './push-filters.ts';

/**
 * A correlation predicate `outer = inner`. `outer` uses only outer columns, and `inner` only columns of the subquery.
 */
interface Correlation {
  readonly outer: Scalar;
  readonly inner: Scalar;
}

export interface Decorrelated {
  readonly rel: Rel;
  readonly ties: readonly Correlation[];
  /** True if the subquery had LIMIT 1, so only the first row of each key counts. */
  readonly isFirstOnly?: boolean;
}

/**
 * Decorrelates a subquery. Returns undefined if it is uncorrelated, or if its correlation cannot be removed safely and
 * cheaply.
 */
export function decorrelate(query: Rel, newId: () => ColumnId): Decorrelated | undefined {
  const outside = freeColumns(query);
  if (outside.size === 0 || someInRel(query, hasExpensiveSubquery) || !canRepeat(query))
    return undefined;
  const found = new Decorrelator(outside, newId).pullUp(query, true);
  return freeColumns(found.rel).size > 0 ? undefined : { ...found, rel: orderJoins(found.rel) };
}

/**
 * Returns true if the expression contains an expensive subquery or call. After decorrelation, it would run for rows
 * that no outer row needs, or be planned twice at each nesting level.
 */
function hasExpensiveSubquery(scalar: Scalar): boolean {
  return someScalar(scalar, (part) => {
    if (part.kind !== 'subquery') return part.kind === 'call' && mayWait({ ...part, args: [] });
    return freeColumns(part.query).size > 0 || someInRel(part.query, mayWait);
  });
}

/** Pulls correlation predicates up out of a relation tree. A subtree that it cannot handle is left unchanged. */
class Decorrelator {
  readonly #outside: ReadonlySet<ColumnId>;
  readonly #newId: () => ColumnId;

  constructor(outside: ReadonlySet<ColumnId>, newId: () => ColumnId) {
    this.#outside = outside;
    this.#newId = newId;
  }

  /**
   * Removes the correlation predicates from `rel`. `isTop` is true if each row of `rel` becomes a row of the subquery's
   * result.
   */
  pullUp(rel: Rel, isTop = false): Decorrelated {
    const same = { rel, ties: [] };
    if (freeColumns(rel).size === 0) return same;
    switch (rel.kind) {
      case 'filter': {
        const input = this.pullUp(rel.input);
        const { ties, rest } = this.#correlationsIn(rel.condition);
        const guards = conjunctsOf(rel.condition).filter((c) => isOuterGuard(c, rel.input));
        const guarded = [...input.ties, ...ties].map(({ outer, inner }) => ({
          outer: guardedKey(outer, guards),
          inner,
        }));
        return { rel: filtered(input.rel, rest), ties: guarded };
      }
      case 'project': {
        const input = this.pullUp(rel.input, isTop);
        const { items, ties } = this.#asColumns(input.ties);
        return {
          ...input,
          rel: { ...rel, input: input.rel, items: [...rel.items, ...items] },
          ties,
        };
      }
      case 'aggregate': {
        if (rel.sets !== undefined || (rel.groupBy.length === 0 && !isTop)) return same;
        const input = this.pullUp(rel.input);
        const { items, ties } = this.#asColumns(input.ties);
        return { rel: { ...rel, input: input.rel, groupBy: [...rel.groupBy, ...items] }, ties };
      }
      case 'sort':
      case 'distinct': {
        // A DISTINCT that spills loses its input order, which a LIMIT above it would depend on.
        if (rel.kind === 'distinct' && (rel.on !== undefined || !isTop)) return same;
        const input = this.pullUp(rel.input);
        return { rel: { ...rel, input: input.rel }, ties: input.ties };
      }
      case 'limit': {
        const isOne = rel.limit?.kind === 'constant' && Number(rel.limit.value) === 1;
        if (!isTop || !isOne || (rel.offset ?? rel.ties) !== undefined) return same;
        return { ...this.pullUp(rel.input), isFirstOnly: true };
      }
      case 'join':
        return rel.joinKind === 'full' || rel.joinKind === 'right' ? same : this.#join(rel);
      default:
        return same;
    }
  }

  #join(join: JoinRel): Decorrelated {
    const left = this.pullUp(join.left);
    const rel = { ...join, left: left.rel, rows: undefined };
    if (join.joinKind !== 'inner') return { rel, ties: left.ties };
    const right = this.pullUp(join.right);
    const { ties, rest } = this.#correlationsIn(join.condition);
    // If the two sides are linked only through the outer row, decorrelation would create a cross join.
    if (!rest.some(isHashable)) return { rel: join, ties: [] };
    return {
      rel: { ...rel, right: right.rel, condition: and(rest) },
      ties: [...left.ties, ...right.ties, ...ties],
    };
  }

  #correlationsIn(condition: Scalar | undefined): { ties: Correlation[]; rest: Scalar[] } {
    const ties: Correlation[] = [];
    const rest: Scalar[] = [];
    for (const conjunct of conjunctsOf(condition)) {
      const tie =
        isEquality(conjunct) && !mayWait(conjunct) ? this.#correlationOf(conjunct) : undefined;
      if (tie === undefined) rest.push(conjunct);
      else ties.push(tie);
    }
    return { ties, rest };
  }

  #correlationOf({ left, right }: BinaryScalar): Correlation | undefined {
    const places = (scalar: Scalar): boolean[] =>
      [...columnsIn(scalar)].map((id) => this.#outside.has(id));
    const [outer, inner] = places(left).includes(true) ? [left, right] : [right, left];
    const isOuter = places(outer).includes(true) && !places(outer).includes(false);
    return isOuter && !places(inner).includes(true) ? { outer, inner } : undefined;
  }

  #asColumns(given: readonly Correlation[]): { items: ProjectItem[]; ties: Correlation[] } {
    const items: ProjectItem[] = [];
    const ties = given.map(({ outer, inner }) => {
      const column = { id: this.#newId(), name: 'key', type: inner.type };
      items.push({ column, expr: inner });
      return { outer, inner: columnScalar(column) };
    });
    return { items, ties };
  }
}
