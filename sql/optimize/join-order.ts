/**
 * The order of joins: by estimates of the rows that each of them would make (cardinality.ts), the cheapest that the search
 * finds (join-search.ts). Inner joins may come in any order, and so may left, semi and anti joins among them, once the rows
 * have what they compare. Right and full joins stay where they are; they are leaves of the order around them.
 *
 * Columns that equalities make equal to each other form a class: whichever relations with columns of it are joined first,
 * they are joined by an equality, also where none was written.
 */
import { must } from '../../src/base/assert.ts';
import type { BinaryScalar, ColumnId, ColumnScalar, Scalar } from '../algebra/scalar.ts';
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { columnsIn, freeColumns, isVolatile, mapInputs, mayWait } from '../algebra/walk.ts';
import { and } from '../binder/predicates.ts';
import type { OrderWish } from './access-path.ts';
import { chooseAccess } from './access-path.ts';
import { distinctOf, distinctTogether, partnersOf, rowsOf } from './cardinality.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { FILTER_FRACTION } from './estimate.ts';
import type { JoinGraph, JoinNode, JoinTie, JoinTree, NodeLookUp } from './join-search.ts';
import { searchOrder, treeFrom } from './join-search.ts';
import { lookUpCost, pathByKey, scanOf } from './join-look-ups.ts';
import { keepsOrder } from './order-kept.ts';
import { filtered } from './push-filters.ts';

interface Leaf {
  readonly rel: Rel;
  /** What joins it to the rows so far, if that is no inner join. */
  readonly join?: JoinRel | undefined;
}

/** Joins of relations with each other, in no order. */
interface Joined {
  readonly leaves: Leaf[];
  readonly conditions: Scalar[];
  /** Semi and anti joins that are slow to evaluate: they come last. */
  readonly late: JoinRel[];
}

export function orderJoins(rel: Rel): Rel {
  return ordered(rel, undefined);
}

/** `wish`: how the first rows are to come, of which only some will be taken. */
function ordered(rel: Rel, wish: OrderWish | undefined): Rel {
  const joined: Joined = { leaves: [], conditions: [], late: [] };
  flatten(rel, joined);
  if (joined.leaves.length + joined.late.length <= 2) {
    const below = wishBelow(rel, wish);
    return mapInputs(rel, (input) => ordered(input, below));
  }
  const leaves = joined.leaves.map((leaf) => ({ ...leaf, rel: orderJoins(leaf.rel) }));
  const [only] = leaves;
  const inner =
    leaves.length === 1 && only !== undefined ? only.rel : inOrder(leaves, joined.conditions, wish);
  return joined.late.reduce((left, join) => {
    return { ...join, left, right: orderJoins(join.right), rows: undefined };
  }, inner);
}

function wishBelow(rel: Rel, wish: OrderWish | undefined): OrderWish | undefined {
  switch (rel.kind) {
    case 'limit':
      return rel.limit === undefined ? undefined : { keys: [], limit: 1 };
    case 'sort':
      return wish && { ...wish, keys: rel.keys };
    case 'project':
      return wish?.keys.length === 0 ? wish : undefined;
    default:
      return undefined;
  }
}

function flatten(rel: Rel, into: Joined): void {
  const kind = rel.kind === 'join' ? rel.joinKind : undefined;
  if (rel.kind !== 'join' || kind === 'right' || kind === 'full') into.leaves.push({ rel });
  else if (kind === 'inner') {
    flatten(rel.left, into);
    flatten(rel.right, into);
    into.conditions.push(...conjunctsOf(rel.condition));
  } else {
    const isSlow = rel.condition !== undefined && mayWait(rel.condition);
    if (kind === 'left' && (isSlow || conjunctsOf(rel.condition).some(isVolatile))) {
      into.leaves.push({ rel });
      return;
    }
    flatten(rel.left, into);
    if (isSlow) into.late.push(rel);
    else into.leaves.push({ rel: rel.right, join: rel });
  }
}

// -- what ties them ---------------------------------------------------------------------------------------------------

interface Tie {
  readonly condition: Scalar;
  readonly leaves: ReadonlySet<number>;
}

/** Columns that are equal to each other. */
interface EqualColumns {
  readonly members: readonly { readonly leaf: number; readonly column: ColumnScalar }[];
  /** What makes them so. */
  readonly written: readonly BinaryScalar[];
}

interface Ties {
  readonly equal: readonly EqualColumns[];
  readonly others: readonly Tie[];
  /** Conditions that use no column of the leaves. */
  readonly loose: readonly Scalar[];
  leavesOf(ids: Iterable<ColumnId>): Set<number>;
}

function tiesOf(leaves: readonly Leaf[], conditions: readonly Scalar[]): Ties {
  const leafOf = new Map<ColumnId, number>();
  leaves.forEach(({ rel, join }, i) => {
    if (join === undefined || join.joinKind === 'left') {
      for (const id of outputIds(rel)) leafOf.set(id, i);
    }
  });
  const leavesOf = (ids: Iterable<ColumnId>): Set<number> =>
    new Set([...ids].map((id) => leafOf.get(id)).filter((leaf) => leaf !== undefined));
  const classes = new Map<ColumnId, BinaryScalar[]>();
  const others: Tie[] = [];
  const loose: Scalar[] = [];
  for (const condition of conditions) {
    const used = leavesOf(columnsIn(condition));
    // NB: columns of a left join may be NULL by it, and are equal to nothing before.
    const isInner = [...used].every((leaf) => must(leaves[leaf]).join === undefined);
    const columns = isInner && used.size === 2 ? equalColumns(condition) : undefined;
    if (used.size === 0) loose.push(condition);
    else if (columns === undefined) others.push({ condition, leaves: used });
    else {
      const [all = [], more = []] = columns.map(({ id }) => classes.get(id));
      const added = [...(all === more ? [] : more), condition as BinaryScalar];
      all.push(...added);
      for (const each of added) for (const id of columnsIn(each)) classes.set(id, all);
    }
  }
  const equal = [...new Set(classes.values())].map((written): EqualColumns => {
    const columns = new Map(
      written.flatMap(({ left, right }) =>
        [left as ColumnScalar, right as ColumnScalar].map((column) => [column.id, column] as const),
      ),
    );
    const members = [...columns.values()].map((column) => {
      return { leaf: must(leafOf.get(column.id)), column };
    });
    return { members, written };
  });
  return { equal, others, loose, leavesOf };
}

/** Of one type, so that any two that are equal to a third are compared in the same way. */
function equalColumns(condition: Scalar): readonly ColumnScalar[] | undefined {
  if (!isEquality(condition)) return undefined;
  const { left, right } = condition;
  if (left.kind !== 'column' || right.kind !== 'column') return undefined;
  return left.type.oid === right.type.oid ? [left, right] : undefined;
}

/** An equality of the class between the two sides, as it was written if it was. */
function equalityOf(
  { members, written }: EqualColumns,
  onLeft: (leaf: number) => boolean,
  onRight: (leaf: number) => boolean,
): Scalar | undefined {
  const left = members.filter(({ leaf }) => onLeft(leaf)).map(({ column }) => column);
  const right = members.filter(({ leaf }) => onRight(leaf)).map(({ column }) => column);
  const [one, other] = [left[0], right[0]];
  if (one === undefined || other === undefined) return undefined;
  const [onOne, onOther] = [left, right].map((side) => new Set(side.map(({ id }) => id)));
  const found = written.find((equality) => {
    const [a, b] = [equality.left as ColumnScalar, equality.right as ColumnScalar];
    return onOne?.has(a.id) === true
      ? onOther?.has(b.id) === true
      : onOther?.has(a.id) === true && onOne?.has(b.id) === true;
  });
  return found ?? { ...must(written[0]), left: one, right: other };
}

// -- what the search goes by --------------------------------------------------------------------------------------------

function graphOf(leaves: readonly Leaf[], ties: Ties): JoinGraph {
  const equalities = ties.equal.map(({ members }) => {
    const distinct = new Map<number, number>();
    for (const { leaf, column } of members) {
      distinct.set(leaf, distinctOf(must(leaves[leaf]).rel, column.id));
    }
    return distinct;
  });
  const written = ties.others.map((tie) => tieOf(leaves, tie));
  const needs = leaves.map((leaf, i) => needsOf(leaf, i, leaves, ties));
  const bound = needs.flatMap((others, i): JoinTie[] => {
    if (others.length === 0) return [];
    const isHashed = conjunctsOf(must(leaves[i]).join?.condition).some(isEquality);
    return [{ nodes: [i, ...others], fraction: 1, isEquality: isHashed }];
  });
  return {
    nodes: leaves.map((leaf, i) => nodeOf(leaf, i, must(needs[i]), ties)),
    equalities,
    ties: [...written, ...bound, ...referring(leaves, ties, equalities)],
  };
}

function tieOf(leaves: readonly Leaf[], { condition, leaves: used }: Tie): JoinTie {
  const nodes = [...used];
  // One that is about one leaf only was counted with its rows.
  if (nodes.length === 1) return { nodes: [], fraction: 1, isEquality: false };
  if (!isEquality(condition)) return { nodes, fraction: FILTER_FRACTION, isEquality: false };
  const distinct = nodes.flatMap((leaf) => {
    const { rel } = must(leaves[leaf]);
    return [condition.left, condition.right].flatMap((side) => {
      return side.kind === 'column' && outputIds(rel).has(side.id) ? distinctOf(rel, side.id) : [];
    });
  });
  return {
    nodes,
    fraction: distinct.length === 0 ? 0.01 : 1 / Math.max(...distinct),
    isEquality: true,
  };
}

/** Leaves whose columns it takes from beside it, or compares. */
function needsOf({ rel, join }: Leaf, at: number, leaves: readonly Leaf[], ties: Ties): number[] {
  const used = freeColumns(rel);
  const compared = join?.condition === undefined ? new Set<ColumnId>() : columnsIn(join.condition);
  const needs = ties.leavesOf([...used, ...compared]);
  needs.delete(at);
  if (needs.size > 0 || join === undefined) return [...needs];
  return [leaves.findIndex((leaf) => leaf.join === undefined)];
}

function nodeOf({ rel, join }: Leaf, at: number, needs: readonly number[], ties: Ties): JoinNode {
  const rows = rowsOf(rel);
  const cost = readCost(rel);
  const factor = join === undefined ? rows : partnersOf(join);
  const outside = ties.leavesOf(freeColumns(rel));
  outside.delete(at);
  if (outside.size > 0) {
    // It is read again for each row.
    const each = { equalities: [], ties: [], cost, forRowsMax: Infinity };
    return { rows, factor, cost: Infinity, needs, lookUps: [each] };
  }
  if (join !== undefined) {
    const found = scanOf(rel);
    const path = found && pathByKey(found, conjunctsOf(join.condition));
    const isFound = found !== undefined && path !== undefined;
    const lookUps = isFound ? [{ equalities: [], ties: [], ...lookUpCost(found.scan, path) }] : [];
    return { rows, factor, cost, needs, lookUps };
  }
  return { rows, factor, cost, needs, lookUps: lookUpsOf(rel, at, ties) };
}

function readCost(rel: Rel): number {
  const found = scanOf(rel);
  if (found === undefined) return rowsOf(rel);
  const { rows, rowCost } = chooseAccess(found.scan, found.conjuncts);
  return rows * rowCost;
}

/** Sets of more equalities than these are not looked at one by one. */
const KEYS_MAX = 3;

/** By each equality that ties it to others, and by several of them. */
function lookUpsOf(rel: Rel, at: number, { equal, others }: Ties): readonly NodeLookUp[] {
  const found = scanOf(rel);
  if (found === undefined) return [];
  const keys = [
    ...equal.flatMap((each, id) => {
      const condition = equalityOf(
        each,
        (leaf) => leaf !== at,
        (leaf) => leaf === at,
      );
      return condition === undefined ? [] : { condition, equalities: [id], ties: [] };
    }),
    ...others.flatMap(({ condition, leaves }, id) => {
      const isKey = leaves.size > 1 && leaves.has(at) && isEquality(condition);
      return isKey ? { condition, equalities: [], ties: [id] } : [];
    }),
  ];
  return setsOf(keys).flatMap((some): NodeLookUp[] => {
    const path = pathByKey(
      found,
      some.map(({ condition }) => condition),
    );
    // What the index has no use for makes the set no better than the one without.
    if (path === undefined || !some.every(({ condition }) => path.covered.has(condition)))
      return [];
    return [
      {
        equalities: some.flatMap((key) => key.equalities),
        ties: some.flatMap((key) => key.ties),
        ...lookUpCost(found.scan, path),
      },
    ];
  });
}

/** All sets of a few; of many, each by itself, and all. */
function setsOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  if (items.length > KEYS_MAX) return [...items.map((item) => [item]), items];
  return items.reduce<readonly (readonly T[])[]>(
    (sets, item) => [...sets, ...sets.map((set) => [...set, item]), [item]],
    [],
  );
}

/**
 * Equal in several columns, one of two relations most often refers to the other by them: then all of its rows have partners,
 * more than each of the equalities by itself would leave.
 */
function referring(
  leaves: readonly Leaf[],
  { equal }: Ties,
  distinct: readonly ReadonlyMap<number, number>[],
): readonly JoinTie[] {
  const columns = leaves.map(() => new Map<number, ColumnId>());
  equal.forEach(({ members }, id) => {
    for (const { leaf, column } of members) must(columns[leaf]).set(id, column.id);
  });
  const several = leaves.flatMap((_, leaf) => (must(columns[leaf]).size > 1 ? [leaf] : []));
  return several.flatMap((a, i) =>
    several.slice(i + 1).flatMap((b): JoinTie[] => {
      const shared = [...must(columns[a]).keys()].filter((id) => must(columns[b]).has(id));
      if (shared.length < 2) return [];
      const [onA, onB] = [a, b].map((leaf) =>
        distinctTogether(
          must(leaves[leaf]).rel,
          shared.map((id) => must(must(columns[leaf]).get(id))),
        ),
      ) as [number, number];
      const apart = shared.reduce((product, id) => {
        const values = must(distinct[id]);
        return product * Math.max(must(values.get(a)), must(values.get(b)));
      }, 1);
      const fraction = Math.max(1, apart / Math.min(onA, onB));
      return [{ nodes: [a, b], fraction, isEquality: false }];
    }),
  );
}

// -- the joins ----------------------------------------------------------------------------------------------------------

interface Built {
  readonly rel: Rel;
  readonly leaves: ReadonlySet<number>;
}

function inOrder(
  leaves: readonly Leaf[],
  conditions: readonly Scalar[],
  wish: OrderWish | undefined,
): Rel {
  const ties = tiesOf(leaves, conditions);
  const graph = graphOf(leaves, ties);
  if (wish !== undefined && wish.keys.length > 0) {
    const [first] = ties.leavesOf(wish.keys.flatMap(({ expr }) => [...columnsIn(expr)]));
    const tree = first === undefined ? undefined : treeFrom(first, graph);
    const joined = tree === undefined ? undefined : joinedBy(tree, leaves, ties);
    if (joined !== undefined && keepsOrder(joined, wish)) return joined;
  }
  return joinedBy(searchOrder(graph).tree, leaves, ties);
}

function joinedBy(tree: JoinTree, leaves: readonly Leaf[], ties: Ties): Rel {
  const waiting = new Set(ties.others);
  const first = firstOf(tree);
  return build(tree).rel;

  function build(part: JoinTree): Built {
    if (typeof part === 'number') {
      const { rel } = must(leaves[part]);
      // What is the same for all rows is asked where the reading begins.
      const own = [...equalWithin(part, ties), ...(part === first ? ties.loose : [])];
      return { rel: filtered(rel, own), leaves: new Set([part]) };
    }
    const [left, right] = [build(part.left), build(part.right)];
    const both = new Set([...left.leaves, ...right.leaves]);
    const ready = [...waiting].filter((tie) => [...tie.leaves].every((leaf) => both.has(leaf)));
    for (const tie of ready) waiting.delete(tie);
    const held = ready.map(({ condition }) => condition);
    const { rows } = part;
    const join = typeof part.right === 'number' ? must(leaves[part.right]).join : undefined;
    if (join !== undefined) {
      const kept: JoinRel = { ...join, left: left.rel, right: right.rel, rows };
      return { rel: filtered(kept, held), leaves: both };
    }
    const equalities = ties.equal.flatMap((each) => {
      const [onLeft, onRight] = [left, right].map(
        (side) => (leaf: number) => side.leaves.has(leaf),
      );
      return equalityOf(each, must(onLeft), must(onRight)) ?? [];
    });
    const all = [...equalities, ...held];
    const condition = all.length === 0 ? undefined : and(all);
    const sides = { left: left.rel, right: right.rel };
    return { rel: { kind: 'join', joinKind: 'inner', ...sides, condition, rows }, leaves: both };
  }
}

function firstOf(tree: JoinTree): number {
  return typeof tree === 'number' ? tree : firstOf(tree.left);
}

/** Columns of one leaf that are equal by way of others. */
function equalWithin(leaf: number, { equal }: Ties): Scalar[] {
  return equal.flatMap(({ members, written }) => {
    const [first, ...others] = members.filter((member) => member.leaf === leaf);
    return others.map(({ column }): Scalar => {
      return { ...must(written[0]), left: must(first).column, right: column };
    });
  });
}
