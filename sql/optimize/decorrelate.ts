/**
 * A query that is tied to the row outside by equalities only, as one query for all such rows: the equalities are taken out,
 * and what they compare becomes part of its rows and of what it groups by. The rows with one key are then those that the
 * query would give for that key, in their order.
 *
 * But for a key that no row has: there an aggregate without groups gives a row all the same. That is the same for all such
 * keys, and left to the query as it was written.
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
import { and } from '../binder/predicates.ts';
import { conjunctsOf, isEquality, isHashable } from './conditions.ts';
import { orderJoins } from './join-order.ts';
import { filtered } from './push-filters.ts';

/** `outer = inner`; the latter is over the columns of the relation. */
interface Tie {
  readonly outer: Scalar;
  readonly inner: Scalar;
}

export interface Decorrelated {
  readonly rel: Rel;
  readonly ties: readonly Tie[];
  /** Of each key only the first row counts: LIMIT 1. */
  readonly isFirstOnly?: boolean;
}

/** Undefined: it is tied in another way, or not at all. */
export function decorrelate(query: Rel, newId: () => ColumnId): Decorrelated | undefined {
  const outside = freeColumns(query);
  if (outside.size === 0 || someInRel(query, hasDearSubquery) || !canRepeat(query))
    return undefined;
  const found = new Untier(outside, newId).untie(query, true);
  return freeColumns(found.rel).size > 0 ? undefined : { ...found, rel: orderJoins(found.rel) };
}

/** One that would run for rows that nobody asks for, or be planned twice at each level. */
function hasDearSubquery(scalar: Scalar): boolean {
  return someScalar(scalar, (part) => {
    if (part.kind !== 'subquery') return part.kind === 'call' && mayWait({ ...part, args: [] });
    return freeColumns(part.query).size > 0 || someInRel(part.query, mayWait);
  });
}

/** Leaves as it is what it cannot take out. */
class Untier {
  readonly #outside: ReadonlySet<ColumnId>;
  readonly #newId: () => ColumnId;

  constructor(outside: ReadonlySet<ColumnId>, newId: () => ColumnId) {
    this.#outside = outside;
    this.#newId = newId;
  }

  /** `isTop`: each of its rows is one of the result. */
  untie(rel: Rel, isTop = false): Decorrelated {
    const same = { rel, ties: [] };
    if (freeColumns(rel).size === 0) return same;
    switch (rel.kind) {
      case 'filter': {
        const input = this.untie(rel.input);
        const { ties, rest } = this.#tiesIn(rel.condition);
        return { rel: filtered(input.rel, rest), ties: [...input.ties, ...ties] };
      }
      case 'project': {
        const input = this.untie(rel.input, isTop);
        const { items, ties } = this.#asColumns(input.ties);
        return {
          ...input,
          rel: { ...rel, input: input.rel, items: [...rel.items, ...items] },
          ties,
        };
      }
      case 'aggregate': {
        if (rel.sets !== undefined || (rel.groupBy.length === 0 && !isTop)) return same;
        const input = this.untie(rel.input);
        const { items, ties } = this.#asColumns(input.ties);
        return { rel: { ...rel, input: input.rel, groupBy: [...rel.groupBy, ...items] }, ties };
      }
      case 'sort':
      case 'distinct': {
        // NB: a DISTINCT that spills gives up the order, which a limit above it rests on.
        if (rel.kind === 'distinct' && (rel.on !== undefined || !isTop)) return same;
        const input = this.untie(rel.input);
        return { rel: { ...rel, input: input.rel }, ties: input.ties };
      }
      case 'limit': {
        const isOne = rel.limit?.kind === 'constant' && Number(rel.limit.value) === 1;
        if (!isTop || !isOne || (rel.offset ?? rel.ties) !== undefined) return same;
        return { ...this.untie(rel.input), isFirstOnly: true };
      }
      case 'join':
        return rel.joinKind === 'full' || rel.joinKind === 'right' ? same : this.#join(rel);
      default:
        return same;
    }
  }

  #join(join: JoinRel): Decorrelated {
    const left = this.untie(join.left);
    const rel = { ...join, left: left.rel, rows: undefined };
    if (join.joinKind !== 'inner') return { rel, ties: left.ties };
    const right = this.untie(join.right);
    const { ties, rest } = this.#tiesIn(join.condition);
    // Sides that only the row outside ties together would be joined in all their pairs.
    if (!rest.some(isHashable)) return { rel: join, ties: [] };
    return {
      rel: { ...rel, right: right.rel, condition: and(rest) },
      ties: [...left.ties, ...right.ties, ...ties],
    };
  }

  #tiesIn(condition: Scalar | undefined): { ties: Tie[]; rest: Scalar[] } {
    const ties: Tie[] = [];
    const rest: Scalar[] = [];
    for (const conjunct of conjunctsOf(condition)) {
      const tie = isEquality(conjunct) && !mayWait(conjunct) ? this.#tieOf(conjunct) : undefined;
      if (tie === undefined) rest.push(conjunct);
      else ties.push(tie);
    }
    return { ties, rest };
  }

  #tieOf({ left, right }: BinaryScalar): Tie | undefined {
    const places = (scalar: Scalar): boolean[] =>
      [...columnsIn(scalar)].map((id) => this.#outside.has(id));
    const [outer, inner] = places(left).includes(true) ? [left, right] : [right, left];
    const isOuter = places(outer).includes(true) && !places(outer).includes(false);
    return isOuter && !places(inner).includes(true) ? { outer, inner } : undefined;
  }

  #asColumns(given: readonly Tie[]): { items: ProjectItem[]; ties: Tie[] } {
    const items: ProjectItem[] = [];
    const ties = given.map(({ outer, inner }) => {
      const column = { id: this.#newId(), name: 'key', type: inner.type };
      items.push({ column, expr: inner });
      return { outer, inner: columnScalar(column) };
    });
    return { items, ties };
  }
}
