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
import { columnUnder } from '../algebra/lossless-casts.ts';
import type { BinaryScalar, ColumnId, Scalar } from '../algebra/scalar.ts';
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { columnsIn, freeColumns, isVolatile, mapInputs, mayWait } from '../algebra/walk.ts';
import { and } from '../binder/expressions/predicates.ts';
import { distinctOf, distinctTogether, fractionIn, rowsPerLeftRow, rowsOf } from './cardinality.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import type { PlanRequest } from './cost.ts';
import type { JoinGraph, JoinNode, JoinPredicate, JoinTree, NodeLookUp } from './join-search.ts';
import { searchOrder, leftDeepTreeFrom } from './join-search.ts';
import type { JoinContext } from './join-look-ups.ts';
import { planLookUp } from './join-look-ups.ts';
import { lookUpConditions, reversedSemiJoin } from './join-sides.ts';
import { filtered } from './push-filters.ts';
import { subqueryFilterCost } from './semi-joins.ts';
import { matchesAtMostOne } from './unique-keys.ts';
import { threshold } from '../../base/thresholds.ts';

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

/** The number of pairs that the join search costs in the time of one step of the plan search. */
const PAIRS_PER_STEP = 50;
/** The size of the exhaustive search once the plan search has used up its budget. */
const CHEAP_PARTS_MAX = threshold('join-order.CHEAP_PARTS_MAX', 4, 2);
/** Limits on the search for the first rows: the size of the join, and the number of first relations to try. */
const PIPELINE_LEAVES_MAX = threshold('join-order.PIPELINE_LEAVES_MAX', 32, 3);
const PIPELINES_MAX = threshold('join-order.PIPELINES_MAX', 4, 1);

/** Orders all joins in `rel` for the lowest total cost. */
export function withJoinsOrdered(search: JoinContext, rel: Rel): Rel {
  const ordered = (input: Rel): Rel => withJoinsOrdered(search, input);
  if (rel.kind !== 'join') return mapInputs(rel, ordered);
  const joined = flattened(rel);
  // The estimate of an earlier search does not reflect the conditions that have been pushed down since.
  if (joined.leaves.length + joined.late.length <= 2)
    return mapInputs({ ...rel, rows: undefined, isPart: false }, ordered);
  const leaves = joined.leaves.map(({ rel: leaf, join }): Leaf => {
    const right = ordered(leaf);
    return { rel: right, join: join && { ...join, right } };
  });
  const inner =
    leaves.length === 1 ? must(leaves[0]).rel : joinInBestOrder(search, leaves, joined.conditions);
  return joined.late.reduce((left, join) => {
    return { ...join, left, right: ordered(join.right), rows: undefined };
  }, inner);
}

/**
 * Returns other orders of a tree of joins, which may give its first rows sooner. Each is left-deep, and starts with one of
 * the smallest relations that have the columns `sortedBy`, or columns equal to them.
 */
export function pipelinesOf(
  search: JoinContext,
  rel: JoinRel,
  sortedBy: ReadonlySet<ColumnId>,
): JoinRel[] {
  const { leaves, conditions, late } = flattened(rel);
  if (late.length > 0 || leaves.length <= 2 || leaves.length > PIPELINE_LEAVES_MAX.value) return [];
  const ties = classifyConditions(leaves, conditions);
  const owners = [...sortedBy].map((id) => {
    const equal = ties.equal.find(({ members }) => members.some((member) => member.id === id));
    return ties.leavesOf(equal?.members.map((member) => member.id) ?? [id]);
  });
  const firsts = [...leaves.keys()]
    .filter((at) => owners.every((some) => some.size === 0 || some.has(at)))
    .filter((at) => must(leaves[at]).join === undefined)
    .sort((a, b) => rowsOf(must(leaves[a]).rel) - rowsOf(must(leaves[b]).rel))
    .slice(0, PIPELINES_MAX.value);
  if (firsts.length === 0) return [];
  const graph = graphOf(search, leaves, ties);
  return firsts.flatMap((first) => {
    const tree = leftDeepTreeFrom(first, graph);
    const joined = tree === undefined ? undefined : buildJoins(tree, leaves, ties);
    // All orders must have the same estimate, or their costs for the first rows could not be compared.
    return joined?.kind === 'join' ? { ...joined, rows: rowsOf(rel) } : [];
  });
}

function flattened(rel: JoinRel): FlattenedJoins {
  const joined: FlattenedJoins = { leaves: [], conditions: [], late: [] };
  flatten(rel, joined);
  return joined;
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

interface Member {
  readonly leaf: number;
  readonly id: ColumnId;
  /** The column, converted to the type in which its class is compared. */
  readonly column: Scalar;
}

/** An equivalence class: columns that the join conditions make equal to each other. */
interface EquivalenceClass {
  readonly members: readonly Member[];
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
  const classes = new Map<string, BinaryScalar[]>();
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
      const [all = [], more = []] = columns.map((column) => classes.get(memberKey(column)));
      const added = [...(all === more ? [] : more), condition as BinaryScalar];
      all.push(...added);
      for (const { left, right } of added)
        classes.set(memberKey(left), all).set(memberKey(right), all);
    }
  }
  const equal = [...new Set(classes.values())].map((written): EquivalenceClass => {
    const columns = new Map(
      written.flatMap(({ left, right }) =>
        [left, right].map((column) => [idUnder(column), column] as const),
      ),
    );
    const members = [...columns].map(([id, column]) => ({
      leaf: must(leafOf.get(id)),
      id,
      column,
    }));
    return { members, written };
  });
  return { equal, others, loose, leavesOf };
}

/**
 * Returns the two columns of a `column = column` condition. Both must have the same type, so that equality within a
 * class is transitive.
 */
function equalColumns(condition: Scalar): readonly Scalar[] | undefined {
  if (!isEquality(condition)) return undefined;
  const { left, right } = condition;
  const areColumns = [left, right].every((side) => {
    const inner = side.kind === 'cast' ? side.operand : side;
    return inner === columnUnder(side);
  });
  return areColumns && left.type.oid === right.type.oid ? [left, right] : undefined;
}

function idUnder(column: Scalar): ColumnId {
  return must(columnUnder(column)).id;
}

/** A column that is compared in two types belongs to two classes, because each class has one operator. */
function memberKey(column: Scalar): string {
  return `${idUnder(column)} ${column.type.oid}`;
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
  const [onOne, onOther] = [left, right].map((side) => new Set(side.map(idUnder)));
  const found = written.find((equality) => {
    const [a, b] = [idUnder(equality.left), idUnder(equality.right)];
    return onOne?.has(a) === true
      ? onOther?.has(b) === true
      : onOther?.has(a) === true && onOne?.has(b) === true;
  });
  return found ?? { ...must(written[0]), left: one, right: other };
}

// ---------- building the join graph ----------

function graphOf(search: JoinContext, leaves: readonly Leaf[], ties: JoinPredicates): JoinGraph {
  const equalities = ties.equal.map(({ members }) => {
    const distinct = new Map<number, number>();
    for (const { leaf, id } of members) {
      distinct.set(leaf, distinctOf(must(leaves[leaf]).rel, id));
    }
    return distinct;
  });
  const written = estimatePredicates(leaves, ties.others);
  const needs = leaves.map((leaf, i) => dependenciesOf(leaf, i, leaves, ties));
  const bound = needs.flatMap((others, i): JoinPredicate[] => {
    if (others.length === 0) return [];
    const isHashed = conjunctsOf(must(leaves[i]).join?.condition).some(isEquality);
    return [{ nodes: [i, ...others], fraction: 1, isEquality: isHashed }];
  });
  return {
    nodes: needs.map((needed, i) => nodeOf(search, leaves, { at: i, needs: needed }, ties)),
    equalities,
    ties: [...written, ...bound, ...compositeKeyCorrections(leaves, ties, equalities)],
  };
}

/**
 * Conditions on the same leaves are estimated together, such as the two bounds of a range. The first one carries their
 * selectivity.
 */
function estimatePredicates(
  leaves: readonly Leaf[],
  ties: readonly LeafPredicate[],
): JoinPredicate[] {
  const groups = new Map<string, Scalar[]>();
  return ties
    .map(({ condition, leaves: used }) => {
      const nodes = [...used].sort((a, b) => a - b);
      const group = groups.getOrInsert(nodes.join(), []);
      return { condition, nodes, group, isFirst: group.push(condition) === 1 };
    })
    .map(({ condition, nodes, group, isFirst }) => {
      // A condition on a single leaf links nothing, so it does not affect the estimate of any join.
      if (nodes.length === 1) return { nodes: [], fraction: 1, isEquality: false };
      const rels = nodes.map((leaf) => must(leaves[leaf]).rel);
      // Filters that the conditions imply have already reduced the leaves, so at least one combination is kept.
      const least = rels.reduce((share, rel) => share / rowsOf(rel), 1);
      return {
        nodes,
        fraction: isFirst ? Math.max(least, fractionIn(rels, group)) : 1,
        isEquality: isEquality(condition),
      };
    });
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
  search: JoinContext,
  leaves: readonly Leaf[],
  { at, needs }: { readonly at: number; readonly needs: readonly number[] },
  ties: JoinPredicates,
): JoinNode {
  const { rel, join } = must(leaves[at]);
  const rows = rowsOf(rel);
  const cost = search.best(rel, allOf(rel)).total;
  const factor = join === undefined ? rows : rowsPerLeftRow(join);
  const outside = ties.leavesOf(freeColumns(rel));
  outside.delete(at);
  if (outside.size > 0) {
    // A lateral relation is evaluated again for each outer row, so it is costed as a lookup.
    return { rows, factor, cost: Infinity, needs, lookUps: [{ equalities: [], ties: [], cost }] };
  }
  if (join === undefined) {
    const isSingle = rows <= 1 && matchesAtMostOne(rel, []);
    return { rows, factor, cost, needs, isSingle, lookUps: lookUpsOf(search, rel, at, ties) };
  }
  const { inside, goal } = lookUpConditions(join);
  const each = planLookUp(search, rel, inside, { columns: outputIds(rel), goal })?.each;
  const lookUps = each === undefined ? [] : [{ equalities: [], ties: [], cost: each }];
  const left = must(leaves[must(needs[0])]).rel;
  const canReverse = needs.length === 1 && reversedSemiJoin({ ...join, left }) !== undefined;
  const reversed = canReverse ? planLookUp(search, left, inside, allOf(left)) : undefined;
  return {
    rows,
    factor,
    cost,
    needs,
    lookUps,
    reversedCost: reversed && cost + rows * reversed.each,
    filterCost: subqueryFilterCost(join),
  };
}

function allOf(rel: Rel): PlanRequest {
  return { columns: outputIds(rel), goal: Infinity };
}

/** Maximum number of conditions for which every subset is tried as a lookup key. */
const KEYS_MAX = threshold('join-order.KEYS_MAX', 3, 1);

/** Returns the lookups that can find this leaf's rows from its join conditions, used singly or in combination. */
function lookUpsOf(
  search: JoinContext,
  rel: Rel,
  at: number,
  { equal, others }: JoinPredicates,
): readonly NodeLookUp[] {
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
      const isKey = leaves.size > 1 && leaves.has(at) && !mayWait(condition);
      return isKey ? { condition, equalities: [], ties: [id] } : [];
    }),
  ];
  return candidateSubsets(keys).flatMap((some): NodeLookUp[] => {
    const conditions = some.map(({ condition }) => condition);
    const plan = planLookUp(search, rel, conditions, allOf(rel));
    if (plan === undefined) return [];
    return [
      {
        equalities: some.flatMap((key) => key.equalities),
        ties: some.flatMap((key) => key.ties),
        cost: plan.each,
      },
    ];
  });
}

/**
 * Returns all non-empty subsets of `items`. Above `KEYS_MAX` items, returns only the single items, the adjacent pairs,
 * such as the bounds of a range, and the full set.
 */
function candidateSubsets<T>(items: readonly T[]): readonly (readonly T[])[] {
  if (items.length > KEYS_MAX.value) {
    const pairs = items.slice(1).map((_, i) => items.slice(i, i + 2));
    return [...items.map((item) => [item]), ...pairs, items];
  }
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
    for (const member of members) must(columns[member.leaf]).set(id, member.id);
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
  search: JoinContext,
  leaves: readonly Leaf[],
  conditions: readonly Scalar[],
): Rel {
  const ties = classifyConditions(leaves, conditions);
  const partsMax = search.isExhausted ? CHEAP_PARTS_MAX.value : undefined;
  const { tree, steps } = searchOrder(graphOf(search, leaves, ties), partsMax);
  search.spend(steps / PAIRS_PER_STEP);
  return buildJoins(tree, leaves, ties);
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
    const ready = [...waiting].filter((tie) => tie.leaves.isSubsetOf(both));
    for (const tie of ready) waiting.delete(tie);
    const held = ready.map(({ condition }) => condition);
    const { rows } = part;
    const isPart = part !== tree;
    const join = typeof part.right === 'number' ? must(leaves[part.right]).join : undefined;
    if (join !== undefined) {
      const kept: JoinRel = {
        ...join,
        left: left.rel,
        right: right.rel,
        rows,
        isPart: isPart && held.length === 0,
      };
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
    return {
      rel: { kind: 'join', joinKind: 'inner', ...sides, condition, rows, isPart },
      leaves: both,
    };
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
