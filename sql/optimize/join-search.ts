/**
 * The search for the order of joins, over numbers only: which two parts to join first, and so on, until there is one.
 *
 * Up to `SEARCHED_MAX` parts all orders are looked at that join what is tied together: for each set of parts the cheapest
 * way to join them is found from those of its halves, and kept. Of more parts, the two that give the fewest rows are joined
 * until so many are left. What nothing ties to the others comes last, in all its combinations with them.
 *
 * The work is bounded by the number of parts alone. `steps` counts the pairs that were looked at.
 */
import { must } from '../../src/base/assert.ts';

export interface JoinGraph {
  readonly nodes: readonly JoinNode[];
  /** Columns that are to be equal: by node, how many different values there are. */
  readonly equalities: readonly ReadonlyMap<number, number>[];
  readonly ties: readonly JoinTie[];
}

export interface JoinNode {
  /** Rows it has by itself. */
  readonly rows: number;
  /** What comes of each of the rows so far, before equalities and ties: `rows`, but for what only tests them. */
  readonly factor: number;
  /** To read it, in rows. */
  readonly cost: number;
  /** Nodes that have to be there before it. A tie binds them to it, and so to each other. */
  readonly needs: readonly number[];
  readonly lookUps: readonly NodeLookUp[];
}

/** A condition that holds when all its nodes are there; or something known of them together. */
export interface JoinTie {
  readonly nodes: readonly number[];
  /** Of the pairs, how many are left. */
  readonly fraction: number;
  readonly isEquality: boolean;
}

/** An index by which rows are found, when these equalities and ties give their values. */
export interface NodeLookUp {
  readonly equalities: readonly number[];
  readonly ties: readonly number[];
  /** For one row so far. */
  readonly cost: number;
  /** Not for more of them than these. */
  readonly forRowsMax: number;
}

/** A node, or two trees that are joined. */
export type JoinTree = number | JoinedTrees;
export interface JoinedTrees {
  readonly left: JoinTree;
  readonly right: JoinTree;
  /** Missing: nobody has asked. */
  readonly rows?: number | undefined;
}

/** More than these are not searched through: the pairs of their sets grow threefold with each. */
export const SEARCHED_MAX = 9;

/** In rows read: to keep one in a hash table, to look for one there, to make one, and to compare a pair. */
export const BUILD_COST = 1;
export const PROBE_COST = 0.5;
export const MADE_COST = 0.3;
export const PAIR_COST = 0.3;

export function searchOrder(graph: JoinGraph): {
  readonly tree: JoinTree;
  readonly steps: number;
} {
  const search = new Search(graph);
  const tree = search.run();
  return { tree, steps: search.steps };
}

/** One after the other, as they are tied to what is there; undefined: they are not all. */
export function treeFrom(
  first: number,
  { nodes, equalities, ties }: JoinGraph,
): JoinTree | undefined {
  const there = new Set([first]);
  const isThere = (node: number): boolean => there.has(node);
  const isTied = (node: number): boolean =>
    equalities.some((values) => values.has(node) && [...values.keys()].some(isThere)) ||
    ties.some((tie) => tie.nodes.includes(node) && tie.nodes.some(isThere));
  let tree: JoinTree = first;
  while (there.size < nodes.length) {
    const next = nodes.findIndex(
      (node, i) => !there.has(i) && node.needs.every(isThere) && isTied(i),
    );
    if (next < 0) return undefined;
    tree = { left: tree, right: next };
    there.add(next);
  }
  return must(nodes[first]).needs.length === 0 ? tree : undefined;
}

interface Tie extends JoinTie {
  readonly id: number;
  readonly bits: bigint;
}

interface Part {
  readonly tree: JoinTree;
  /** Its nodes. */
  readonly bits: bigint;
  readonly rows: number;
  readonly cost: number;
  /** If it is one that was not joined yet. */
  readonly node?: JoinNode | undefined;
  /** By equality: the fewest different values that one of its nodes has. */
  readonly distinct: ReadonlyMap<number, number>;
  /** That wait for others. */
  readonly open: readonly Tie[];
  readonly needs: bigint;
}

/** Two parts, and what joining them would give. */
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
    const open = nodes.map((): Tie[] => []);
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
    }));
  }

  run(): JoinTree {
    const tied = componentsOf(this.#parts).map((parts) => this.#cheapest(this.#fewer(parts)));
    tied.sort((a, b) => a.rows - b.rows);
    return tied.reduce((all, next) => this.#joined(all, next)).tree;
  }

  /**
   * Joins those that give the fewest rows, until there are few parts. There always are two that can be joined: the first one
   * that lacks something lacks it of parts that lack nothing, which are tied to each other.
   */
  #fewer(parts: readonly Part[]): readonly Part[] {
    if (parts.length <= SEARCHED_MAX) return parts;
    const left: Part[] = [];
    let pairs: Pair[] = [];
    const add = (part: Part): void => {
      for (const other of left) if (canJoin(other, part)) pairs.push(this.#pairOf(other, part));
      left.push(part);
    };
    parts.forEach(add);
    while (left.length > SEARCHED_MAX) {
      const { a, b } = pairs.reduce((one, other) => (isFewer(other, one) ? other : one));
      for (const part of [a, b]) left.splice(left.indexOf(part), 1);
      pairs = pairs.filter((pair) => {
        return pair.a !== a && pair.a !== b && pair.b !== a && pair.b !== b;
      });
      add(this.#joined(a, b));
    }
    return left;
  }

  /** Of all ways to join them. */
  #cheapest(parts: readonly Part[]): Part {
    const near = parts.map((part) =>
      parts.reduce((set, other, i) => (areNear(part, other) ? set | (1 << i) : set), 0),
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
      // Each pair of halves once: the left one has the first part.
      for (let right = rest; right > 0; right = (right - 1) & rest) {
        const [a, b] = [best[set ^ right], best[right]];
        if (a === undefined || b === undefined || (must(neighbours[right]) & (set ^ right)) === 0) {
          continue;
        }
        if (!canFollow(a, b) && !canFollow(b, a)) continue;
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
    return { tree: treeOf(a, b, rows), bits, rows, cost, distinct, open, needs: 0n };
  }

  #costOf(a: Part, b: Part, rows: number): number {
    this.steps++;
    const isHashed = areEqual(a, b);
    const [less, more] = [a, b].map(ownRows).sort((x, y) => x - y) as [number, number];
    const stored = isHashed ? less * BUILD_COST + more * PROBE_COST : less * more * PAIR_COST;
    const joined = a.cost + b.cost + stored;
    return rows * MADE_COST + Math.min(joined, foundCost(a, b), foundCost(b, a));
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

/** What is read of it, where it only tests the rows of others. */
function ownRows({ node, rows }: Part): number {
  return node?.rows ?? rows;
}

/** When rows of `b` are looked up for each row of `a`. */
function foundCost(a: Part, b: Part): number {
  let least = Infinity;
  if (!canFollow(a, b)) return least;
  for (const { equalities, ties, cost, forRowsMax } of b.node?.lookUps ?? []) {
    if (a.rows > forRowsMax || a.cost + a.rows * cost >= least) continue;
    const isGiven =
      equalities.every((id) => a.distinct.has(id)) &&
      ties.every((id) =>
        b.open.some((tie) => tie.id === id && isWithin(tie.bits, a.bits | b.bits)),
      );
    if (isGiven) least = a.cost + a.rows * cost;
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

/** Whether `b` has what it needs when it comes behind `a`, which needs nothing. */
function canFollow(a: Part, b: Part): boolean {
  return a.needs === 0n && isWithin(b.needs, a.bits);
}

function canJoin(a: Part, b: Part): boolean {
  return areNear(a, b) && (canFollow(a, b) || canFollow(b, a));
}

/** Something ties them; or each is one row, so that both together are no more. */
function areNear(a: Part, b: Part): boolean {
  if (a.rows <= 1 && b.rows <= 1 && a.needs === 0n && b.needs === 0n) return true;
  return areEqual(a, b) || a.open.some((tie) => (tie.bits & b.bits) !== 0n);
}

function areEqual(a: Part, b: Part): boolean {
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

/** Parts that are tied to each other, also by way of others. */
function componentsOf(parts: readonly Part[]): readonly (readonly Part[])[] {
  const rest = new Set(parts);
  const components: (readonly Part[])[] = [];
  for (const first of parts) {
    if (!rest.delete(first)) continue;
    const component = [first];
    // NB: the list grows while it is gone through.
    for (const part of component) {
      for (const other of rest) {
        if (!areNear(part, other)) continue;
        rest.delete(other);
        component.push(other);
      }
    }
    components.push(component);
  }
  return components;
}
