/**
 * Cost-based join ordering. Builds a join graph with cardinality estimates (cardinality.ts) and uses the cheapest order
 * that the search finds (join-search.ts). Inner joins can be reordered freely. Left, semi and anti joins can move among
 * them, as long as the columns that they compare are available. Right and full joins are not reordered: each is a leaf
 * of the surrounding graph.
 *
 * Columns that are linked by equalities form an equivalence class. Any two relations with columns in one class can be
 * joined by an equality, even if the query does not state that equality.
 */
import { must } from '../../base/assert.ts';
import type { BinaryScalar, ColumnId, ColumnScalar, Scalar } from '../algebra/scalar.ts';
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { columnsIn, freeColumns, isVolatile, mapInputs, mayWait } from '../algebra/walk.ts';
import { and } from '../binder/expressions/predicates.ts';
import type { RequestedOrder } from './access-path.ts';
import { chooseAccess } from './access-path.ts';
import { distinctOf, distinctTogether, rowsPerLeftRow, rowsOf } from './cardinality.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { FILTER_FRACTION } from './estimate.ts';
import type { JoinGraph, JoinNode, JoinPredicate, JoinTree, NodeLookUp } from './join-search.ts';
import { searchOrder, leftDeepTreeFrom } from './join-search.ts';
import { lookUpCost, pathByKey, scanOf } from './join-look-ups.ts';
import { expectedRows, keepsOrder, approximateOrder } from './order-preservation.ts';
import { filtered } from './push-filters.ts';

interface Leaf {
  readonly rel: Rel;
  /** The left, semi or anti join whose right side is this leaf. Undefined for an input of an inner join. */
  readonly join?: JoinRel | undefined;
}

/** A flattened join tree: its inputs and inner join conditions, in no particular order. */
interface FlattenedJoins {
  readonly leaves: Leaf[];
  readonly conditions: Scalar[];
  /**
   * Semi and anti joins whose conditions may have to wait, for example for a subquery. They run after all other joins.
   */
  readonly late: JoinRel[];
}

export function orderJoins(rel: Rel): Rel {
  return ordered(rel, undefined);
}

/** Orders the joins in `rel`. `requested` is set below a LIMIT, and gives the order in which the first rows are needed. */
function ordered(rel: Rel, requested: RequestedOrder | undefined): Rel {
  const joined: FlattenedJoins = { leaves: [], conditions: [], late: [] };
  flatten(rel, joined);
  if (joined.leaves.length + joined.late.length <= 2) {
    const below = requestedInputOrder(rel, requested);
    return mapInputs(rel, (input) => ordered(input, below));
  }
  const leaves = joined.leaves.map((leaf) => ({ ...leaf, rel: orderJoins(leaf.rel) }));
  const [only] = leaves;
  const inner =
    leaves.length === 1 && only !== undefined
      ? only.rel
      : joinInBestOrder(leaves, joined.conditions, requested);
  return joined.late.reduce((left, join) => {
    return { ...join, left, right: orderJoins(join.right), rows: undefined };
  }, inner);
}

function requestedInputOrder(
  rel: Rel,
  requested: RequestedOrder | undefined,
): RequestedOrder | undefined {
  switch (rel.kind) {
    case 'limit':
      return rel.limit === undefined ? undefined : { keys: [], limit: expectedRows(rel) };
    case 'sort':
      return requested && { ...requested, keys: rel.keys };
    case 'project':
      return requested?.keys.length === 0 ? requested : undefined;
    default:
      return undefined;
  }
}

function flatten(rel: Rel, into: FlattenedJoins): void {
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

// ---------- equivalence classes and join predicates ----------

interface LeafPredicate {
  readonly condition: Scalar;
  readonly leaves: ReadonlySet<number>;
}

/** An equivalence class: columns that the join conditions make equal to each other. */
interface EquivalenceClass {
  readonly members: readonly { readonly leaf: number; readonly column: ColumnScalar }[];
  /** The equalities in the query that define this class. */
  readonly written: readonly BinaryScalar[];
}

interface JoinPredicates {
  readonly equal: readonly EquivalenceClass[];
  readonly others: readonly LeafPredicate[];
  /** Conditions that reference no column of any leaf. */
  readonly loose: readonly Scalar[];
  leavesOf(ids: Iterable<ColumnId>): Set<number>;
}

function classifyConditions(
  leaves: readonly Leaf[],
  conditions: readonly Scalar[],
): JoinPredicates {
  const leafOf = new Map<ColumnId, number>();
  leaves.forEach(({ rel, join }, i) => {
    if (join === undefined || join.joinKind === 'left') {
      for (const id of outputIds(rel)) leafOf.set(id, i);
    }
  });
  const leavesOf = (ids: Iterable<ColumnId>): Set<number> =>
    new Set([...ids].map((id) => leafOf.get(id)).filter((leaf) => leaf !== undefined));
  const classes = new Map<ColumnId, BinaryScalar[]>();
  const others: LeafPredicate[] = [];
  const loose: Scalar[] = [];
  for (const condition of conditions) {
    const used = leavesOf(columnsIn(condition));
    // Columns from the nullable side of a left join stay out of equivalence classes. The join may set them to NULL, so
    // an equality on them can only be tested after the join.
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
  const equal = [...new Set(classes.values())].map((written): EquivalenceClass => {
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

/**
 * Returns the two columns of a `column = column` condition. Both must have the same type, so that equality within a
 * class is transitive.
 */
function equalColumns(condition: Scalar): readonly ColumnScalar[] | undefined {
  if (!isEquality(condition)) return undefined;
  const { left, right } = condition;
  if (left.kind !== 'column' || right.kind !== 'column') return undefined;
  return left.type.oid === right.type.oid ? [left, right] : undefined;
}

/**
 * Returns an equality of the class that links the two sides. Prefers one from the query, and otherwise derives one.
 * Returns undefined if a side has no column in the class.
 */
function equalityOf(
  { members, written }: EquivalenceClass,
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

// ---------- building the join graph ----------

function graphOf(leaves: readonly Leaf[], ties: JoinPredicates): JoinGraph {
  const equalities = ties.equal.map(({ members }) => {
    const distinct = new Map<number, number>();
    for (const { leaf, column } of members) {
      distinct.set(leaf, distinctOf(must(leaves[leaf]).rel, column.id));
    }
    return distinct;
  });
  const written = ties.others.map((tie) => estimatePredicate(leaves, tie));
  const needs = leaves.map((leaf, i) => dependenciesOf(leaf, i, leaves, ties));
  const bound = needs.flatMap((others, i): JoinPredicate[] => {
    if (others.length === 0) return [];
    const isHashed = conjunctsOf(must(leaves[i]).join?.condition).some(isEquality);
    return [{ nodes: [i, ...others], fraction: 1, isEquality: isHashed }];
  });
  return {
    nodes: leaves.map((leaf, i) => nodeOf(leaf, i, must(needs[i]), ties)),
    equalities,
    ties: [...written, ...bound, ...compositeKeyCorrections(leaves, ties, equalities)],
  };
}

function estimatePredicate(
  leaves: readonly Leaf[],
  { condition, leaves: used }: LeafPredicate,
): JoinPredicate {
  const nodes = [...used];
  // A condition on a single leaf links nothing, so it does not affect the estimate of any join.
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

/**
 * Returns the leaves that must be joined before this one, because it references them laterally or in its join
 * condition.
 */
function dependenciesOf(
  { rel, join }: Leaf,
  at: number,
  leaves: readonly Leaf[],
  ties: JoinPredicates,
): number[] {
  const used = freeColumns(rel);
  const compared = join?.condition === undefined ? new Set<ColumnId>() : columnsIn(join.condition);
  const needs = ties.leavesOf([...used, ...compared]);
  needs.delete(at);
  if (needs.size > 0 || join === undefined) return [...needs];
  return [leaves.findIndex((leaf) => leaf.join === undefined)];
}

function nodeOf(
  { rel, join }: Leaf,
  at: number,
  needs: readonly number[],
  ties: JoinPredicates,
): JoinNode {
  const rows = rowsOf(rel);
  const cost = readCost(rel);
  const factor = join === undefined ? rows : rowsPerLeftRow(join);
  const outside = ties.leavesOf(freeColumns(rel));
  outside.delete(at);
  if (outside.size > 0) {
    // A lateral relation is evaluated again for each outer row, so it is costed as a lookup.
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

/** Maximum number of equalities for which every subset is tried as a lookup key. */
const KEYS_MAX = 3;

/** Returns the index lookups that can find this leaf's rows from its join equalities, used singly or in combination. */
function lookUpsOf(rel: Rel, at: number, { equal, others }: JoinPredicates): readonly NodeLookUp[] {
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
  return candidateSubsets(keys).flatMap((some): NodeLookUp[] => {
    const path = pathByKey(
      found,
      some.map(({ condition }) => condition),
    );
    // If the index cannot use every equality in the set, a smaller set gives the same lookup.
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

/** Returns all non-empty subsets of `items`. Above `KEYS_MAX` items, returns only the single items and the full set. */
function candidateSubsets<T>(items: readonly T[]): readonly (readonly T[])[] {
  if (items.length > KEYS_MAX) return [...items.map((item) => [item]), items];
  return items.reduce<readonly (readonly T[])[]>(
    (sets, item) => [...sets, ...sets.map((set) => [...set, item]), [item]],
    [],
  );
}

/**
 * Corrects the estimate for two relations that are joined on several columns. Such columns are usually a composite
 * foreign key, so every referencing row has a match. Treating the equalities as independent would underestimate the
 * result.
 */
function compositeKeyCorrections(
  leaves: readonly Leaf[],
  { equal }: JoinPredicates,
  distinct: readonly ReadonlyMap<number, number>[],
): readonly JoinPredicate[] {
  const columns = leaves.map(() => new Map<number, ColumnId>());
  equal.forEach(({ members }, id) => {
    for (const { leaf, column } of members) must(columns[leaf]).set(id, column.id);
  });
  const several = leaves.flatMap((_, leaf) => (must(columns[leaf]).size > 1 ? [leaf] : []));
  return several.flatMap((a, i) =>
    several.slice(i + 1).flatMap((b): JoinPredicate[] => {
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

// ---------- building the joins ----------

interface Built {
  readonly rel: Rel;
  readonly leaves: ReadonlySet<number>;
}

function joinInBestOrder(
  leaves: readonly Leaf[],
  conditions: readonly Scalar[],
  requested: RequestedOrder | undefined,
): Rel {
  const ties = classifyConditions(leaves, conditions);
  const graph = graphOf(leaves, ties);
  if (requested !== undefined && requested.keys.length > 0) {
    const [first] = ties.leavesOf(requested.keys.flatMap(({ expr }) => [...columnsIn(expr)]));
    const tree = first === undefined ? undefined : leftDeepTreeFrom(first, graph);
    const joined = tree === undefined ? undefined : buildJoins(tree, leaves, ties);
    if (
      joined !== undefined &&
      keepsOrder(joined, approximateOrder(joined, requested) ?? requested)
    )
      return joined;
  }
  return buildJoins(searchOrder(graph).tree, leaves, ties);
}

function buildJoins(tree: JoinTree, leaves: readonly Leaf[], ties: JoinPredicates): Rel {
  const waiting = new Set(ties.others);
  const first = firstOf(tree);
  return build(tree).rel;

  function build(part: JoinTree): Built {
    if (typeof part === 'number') {
      const { rel } = must(leaves[part]);
      // Conditions that use no leaf have the same value for all rows, so they are tested at the first leaf.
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

/** Returns the implied equalities between columns of one leaf that are in the same equivalence class. */
function equalWithin(leaf: number, { equal }: JoinPredicates): Scalar[] {
  return equal.flatMap(({ members, written }) => {
    const [first, ...others] = members.filter((member) => member.leaf === leaf);
    return others.map(({ column }): Scalar => {
      return { ...must(written[0]), left: must(first).column, right: column };
    });
  });
}
