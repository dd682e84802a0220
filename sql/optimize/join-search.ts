/**
 * Join order search. It sees only the estimates in a join graph, and returns a join tree. A part is a node of the
 * graph, or several nodes that are already joined.
 *
 * For up to `EXHAUSTIVE_PARTS_MAX` parts, dynamic programming considers all trees whose joins follow the edges of the graph.
 * The cheapest plan for each subset is built from the cheapest plans for its two halves. With more parts, a greedy
 * phase first joins the pair that gives the fewest rows until `EXHAUSTIVE_PARTS_MAX` parts remain. Disconnected components are
 * combined last, by cross joins.
 *
 * The work is bounded by the number of parts alone. `steps` counts the pairs that were costed.
 */
import { must } from '../../base/assert.ts';
import { OUTPUT_COST, matchingCost } from './cost.ts';
import { threshold } from '../../base/thresholds.ts';

export interface JoinGraph {
  readonly nodes: readonly JoinNode[];
  /** One map for each equivalence class, from a node to the number of distinct values in its column. */
  readonly equalities: readonly ReadonlyMap<number, number>[];
  readonly ties: readonly JoinPredicate[];
}

export interface JoinNode {
  /** Estimated rows of the relation before any join. */
  readonly rows: number;
  /**
   * Factor by which joining this node multiplies the row count, before equalities and predicates apply. It equals
   * `rows` for an inner join. For a left, semi or anti join it is the number of output rows per left row.
   */
  readonly factor: number;
  /** Cost of reading the whole relation, in units of one row read. */
  readonly cost: number;
  /**
   * Nodes that must be joined before this one. The graph must have a predicate that connects all of them to this node.
   */
  readonly needs: readonly number[];
  readonly lookUps: readonly NodeLookUp[];
  /** True if the relation provably has at most one row. */
  readonly isSingle?: boolean;
  /** For a semi join that needs one node, the whole cost of looking that node up by this node's distinct values. */
  readonly reversedCost?: number | undefined;
  /** For a semi or anti join, the cost of the filters that need to run only for rows with a match. */
  readonly filterCost?: ((leftRows: number) => number) | undefined;
}

/** A join predicate, or a correction of the estimate, that applies once all of its nodes are joined. */
export interface JoinPredicate {
  readonly nodes: readonly number[];
  /** Selectivity: the factor applied to the row count. A correction can be greater than 1. */
  readonly fraction: number;
  readonly isEquality: boolean;
}

/** An index lookup into a node. It can be used when the listed equalities and predicates supply the search key. */
export interface NodeLookUp {
  readonly equalities: readonly number[];
  readonly ties: readonly number[];
  /** Cost per outer row. */
  readonly cost: number;
}

/** The index of a node, or a join of two trees. */
export type JoinTree = number | JoinedTrees;
export interface JoinedTrees {
  readonly left: JoinTree;
  readonly right: JoinTree;
  /** Estimated result rows. */
  readonly rows: number;
}

/**
 * Maximum number of join inputs for the exhaustive search. Each additional input triples the number of subset pairs.
 */
export const EXHAUSTIVE_PARTS_MAX = threshold('join-search.EXHAUSTIVE_PARTS_MAX', 9, 2);

/** `partsMax` is the number of parts at which the greedy phase ends. */
export function searchOrder(
  graph: JoinGraph,
  partsMax = EXHAUSTIVE_PARTS_MAX.value,
): {
  readonly tree: JoinTree;
  readonly steps: number;
} {
  const search = new Search(graph);
  const tree = search.run(partsMax);
  return { tree, steps: search.steps };
}

/**
 * Builds a left-deep tree for reading only the first rows of node `first`. Returns undefined if `first` depends on other
 * nodes.
 */
export function leftDeepTreeFrom(first: number, graph: JoinGraph): JoinTree | undefined {
  return new Search(graph).pipelineFrom(first);
}

interface IndexedPredicate extends JoinPredicate {
  readonly id: number;
  readonly bits: bigint;
}

interface Part {
  readonly tree: JoinTree;
  /** Bit set of the nodes in this part. */
  readonly bits: bigint;
  readonly rows: number;
  readonly cost: number;
  /** Set only if the part is a single node. */
  readonly node?: JoinNode | undefined;
  /** For each equivalence class, the smallest number of distinct values among the nodes of this part. */
  readonly distinct: ReadonlyMap<number, number>;
  /** Predicates on this part that also need nodes outside it. */
  readonly open: readonly IndexedPredicate[];
  readonly needs: bigint;
  readonly isSingle: boolean;
}

/** Two parts, with the estimated rows and cost of their join. */
interface Pair {
  readonly a: Part;
  readonly b: Part;
  readonly rows: number;
  readonly cost: number;
}

class Search {
  steps = 0;
  readonly #parts: readonly Part[];

  constructor({ nodes, equalities, ties }: JoinGraph) {
    const waiting = ties.map((tie, id) => ({ ...tie, id, bits: bitsOf(tie.nodes) }));
    const open = nodes.map((): IndexedPredicate[] => []);
    for (const tie of waiting) for (const node of tie.nodes) must(open[node]).push(tie);
    const distinct = nodes.map(() => new Map<number, number>());
    equalities.forEach((values, id) => {
      for (const [node, count] of values) must(distinct[node]).set(id, count);
    });
    this.#parts = nodes.map((node, i) => ({
      tree: i,
      node,
      bits: 1n << BigInt(i),
      rows: node.factor,
      cost: node.cost,
      distinct: must(distinct[i]),
      open: must(open[i]),
      needs: bitsOf(node.needs),
      isSingle: node.isSingle === true && node.needs.length === 0,
    }));
  }

  /** Adds the nodes one at a time: first those that can be looked up, and among them the most selective. */
  pipelineFrom(first: number): JoinTree | undefined {
    let joined = must(this.#parts[first]);
    const rest = new Set(this.#parts);
    rest.delete(joined);
    while (rest.size > 0) {
      let best: { part: Part; rank: number; rows: number } | undefined;
      for (const part of rest) {
        if (!canFollow(joined, part)) continue;
        const rank = lookupCost(joined, part) < Infinity ? 0 : areNeighbors(joined, part) ? 1 : 2;
        const rows = rowsOfBoth(joined, part);
        if (best === undefined || (rank - best.rank || rows - best.rows) < 0)
          best = { part, rank, rows };
      }
      if (best === undefined) return undefined;
      rest.delete(best.part);
      joined = this.#joined(joined, best.part);
    }
    return joined.tree;
  }

  run(partsMax: number): JoinTree {
    const tied = componentsOf(this.#parts).map((parts) =>
      this.#cheapest(this.#reduceGreedily(parts, partsMax)),
    );
    tied.sort((a, b) => a.rows - b.rows);
    return tied.reduce((all, next) => this.#joined(all, next)).tree;
  }

  /**
   * Greedily joins the pair that gives the fewest rows until `partsMax` parts remain. A joinable pair always
   * exists: the first part with unmet dependencies depends only on parts that have none, and those parts are connected
   * to each other.
   */
  #reduceGreedily(parts: readonly Part[], partsMax: number): readonly Part[] {
    if (parts.length <= partsMax) return parts;
    const left: Part[] = [];
    let pairs: Pair[] = [];
    const add = (part: Part): void => {
      for (const other of left) if (canJoin(other, part)) pairs.push(this.#pairOf(other, part));
      left.push(part);
    };
    parts.forEach(add);
    while (left.length > partsMax) {
      const { a, b } = pairs.reduce((one, other) => (isFewer(other, one) ? other : one));
      for (const part of [a, b]) left.splice(left.indexOf(part), 1);
      pairs = pairs.filter((pair) => {
        return pair.a !== a && pair.a !== b && pair.b !== a && pair.b !== b;
      });
      add(this.#joined(a, b));
    }
    return left;
  }

  /** Finds the cheapest way to join `parts`, by dynamic programming over their subsets. */
  #cheapest(parts: readonly Part[]): Part {
    const near = parts.map((part) =>
      parts.reduce((set, other, i) => (areNeighbors(part, other) ? set | (1 << i) : set), 0),
    );
    const neighbours = [0];
    const best: (Part | undefined)[] = [undefined];
    const all = 2 ** parts.length - 1;
    for (let set = 1; set <= all; set++) {
      const least = set & -set;
      const rest = set ^ least;
      const first = 31 - Math.clz32(least);
      neighbours[set] = must(neighbours[rest]) | must(near[first]);
      best[set] = rest === 0 ? parts[first] : undefined;
      // Visit each split of the set once, by keeping its first part in the left half.
      for (let right = rest; right > 0; right = (right - 1) & rest) {
        const [a, b] = [best[set ^ right], best[right]];
        if (a === undefined || b === undefined || (must(neighbours[right]) & (set ^ right)) === 0) {
          continue;
        }
        if (!canJoin(a, b)) continue;
        const known = best[set];
        if (known === undefined) best[set] = this.#joined(a, b);
        else {
          const cost = this.#costOf(a, b, known.rows);
          if (cost < known.cost) best[set] = { ...known, cost, tree: treeOf(a, b, known.rows) };
        }
      }
    }
    return must(best[all]);
  }

  #pairOf(a: Part, b: Part): Pair {
    const rows = rowsOfBoth(a, b);
    return { a, b, rows, cost: this.#costOf(a, b, rows) };
  }

  #joined(a: Part, b: Part): Part {
    const { rows, cost } = this.#pairOf(a, b);
    const bits = a.bits | b.bits;
    const distinct = new Map(a.distinct);
    for (const [id, count] of b.distinct) {
      distinct.set(id, Math.min(count, distinct.get(id) ?? count));
    }
    const open = a.open.filter((tie) => !isWithin(tie.bits, bits));
    for (const tie of b.open) {
      if (!isWithin(tie.bits, bits) && (tie.bits & a.bits) === 0n) open.push(tie);
    }
    return {
      tree: treeOf(a, b, rows),
      bits,
      rows,
      cost,
      distinct,
      open,
      needs: 0n,
      isSingle: a.isSingle && b.isSingle,
    };
  }

  #costOf(a: Part, b: Part, rows: number): number {
    this.steps++;
    const isHashed = haveEquiJoinKey(a, b);
    const less = Math.min(nodeRows(a), nodeRows(b));
    const more = Math.max(nodeRows(a), nodeRows(b));
    const joined = a.cost + b.cost + matchingCost(more, less, isHashed);
    const filters = b.node?.filterCost?.(a.rows) ?? a.node?.filterCost?.(b.rows) ?? 0;
    return (
      rows * OUTPUT_COST + filters + Math.min(joined, lookupJoinCost(a, b), lookupJoinCost(b, a))
    );
  }
}

function rowsOfBoth(a: Part, b: Part): number {
  let rows = a.rows * b.rows;
  const [less, more] = a.distinct.size < b.distinct.size ? [a, b] : [b, a];
  for (const [id, count] of less.distinct) {
    const other = more.distinct.get(id);
    if (other !== undefined) rows /= Math.max(count, other);
  }
  const bits = a.bits | b.bits;
  for (const tie of a.open) if (isWithin(tie.bits, bits)) rows *= tie.fraction;
  return Math.max(1, rows);
}

/**
 * Returns the rows that the part brings into a join. For the right side of a left, semi or anti join, `rows` holds only
 * a factor, so the node's own count is used.
 */
function nodeRows({ node, rows }: Part): number {
  return node?.rows ?? rows;
}

/** Returns the cost of a lookup join that finds rows of `b` for each row of `a`, or Infinity if no lookup applies. */
function lookupJoinCost(a: Part, b: Part): number {
  if (!canFollow(a, b)) return Infinity;
  const reversed = a.bits === b.needs ? b.node?.reversedCost : undefined;
  return Math.min(a.cost + a.rows * lookupCost(a, b), reversed ?? Infinity);
}

/** Returns the cost of the cheapest lookup into `b` for one row of `a`. */
function lookupCost(a: Part, b: Part): number {
  let least = Infinity;
  for (const { equalities, ties, cost } of b.node?.lookUps ?? []) {
    if (cost >= least) continue;
    const isGiven =
      equalities.every((id) => a.distinct.has(id)) &&
      ties.every((id) =>
        b.open.some((tie) => tie.id === id && isWithin(tie.bits, a.bits | b.bits)),
      );
    if (isGiven) least = cost;
  }
  return least;
}

function treeOf(a: Part, b: Part, rows: number): JoinTree {
  const isTurned = a.needs !== 0n;
  return isTurned ? { left: b.tree, right: a.tree, rows } : { left: a.tree, right: b.tree, rows };
}

function isFewer(a: Pair, b: Pair): boolean {
  return a.rows === b.rows ? a.cost < b.cost : a.rows < b.rows;
}

/** Checks that `a` has no dependencies and contains all the nodes that `b` depends on. */
function canFollow(a: Part, b: Part): boolean {
  return a.needs === 0n && isWithin(b.needs, a.bits);
}

function canJoin(a: Part, b: Part): boolean {
  return areNeighbors(a, b) && (canFollow(a, b) || canFollow(b, a));
}

/**
 * Checks whether two parts are neighbors in the search. They are if a predicate links them, or if each provably has at
 * most one row, which makes a cross join harmless.
 */
function areNeighbors(a: Part, b: Part): boolean {
  return (a.isSingle && b.isSingle) || areLinked(a, b);
}

function areLinked(a: Part, b: Part): boolean {
  return haveEquiJoinKey(a, b) || a.open.some((tie) => (tie.bits & b.bits) !== 0n);
}

function haveEquiJoinKey(a: Part, b: Part): boolean {
  const [less, more] = a.distinct.size < b.distinct.size ? [a, b] : [b, a];
  for (const id of less.distinct.keys()) if (more.distinct.has(id)) return true;
  const bits = a.bits | b.bits;
  return a.open.some((tie) => tie.isEquality && isWithin(tie.bits, bits));
}

function isWithin(some: bigint, all: bigint): boolean {
  return (some & ~all) === 0n;
}

function bitsOf(nodes: readonly number[]): bigint {
  return nodes.reduce((bits, node) => bits | (1n << BigInt(node)), 0n);
}

/** Splits the parts into the connected components of the join graph. */
function componentsOf(parts: readonly Part[]): readonly (readonly Part[])[] {
  const rest = new Set(parts);
  const components: (readonly Part[])[] = [];
  for (const first of parts) {
    if (!rest.delete(first)) continue;
    const component = [first];
    // Breadth-first search: `component` grows during the iteration.
    for (const part of component) {
      for (const other of rest) {
        if (!areLinked(part, other)) continue;
        rest.delete(other);
        component.push(other);
      }
    }
    components.push(component);
  }
  return components;
}
