/**
 * Suggests an index for one table of a plan. The planner notes what the plan does with the table's rows: it filters
 * them, sorts them for a LIMIT, or joins them by key. After an execution, the measured row counts show which of these
 * discarded most of the rows. An index is suggested only if the optimizer would choose it.
 *
 * Candidates are derived on first use, so a plan that never reads many rows pays nothing for them.
 */
import type { ScanRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { columnsIn } from '../../algebra/walk.ts';
import type { SuggestedIndex } from '../../catalog/tables/suggested-index.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { IndexAdvice, ScanCounts, ScanSite } from '../../exec/scan-tally.ts';
import { SAVED_SHARE_MIN, SCAN_ROWS_MIN } from '../../exec/scan-tally.ts';
import type { AccessPath, RequestedOrder } from '../../optimize/access-path.ts';
import { boundedPaths, chooseAccess, idOf } from '../../optimize/access-path.ts';
import { chooseBitmap, rowsIn } from '../../optimize/bitmap-path.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { isLarge } from '../../optimize/estimate.ts';
import {
  filterIndex,
  invertedIndex,
  orderIndex,
  restrictedKeys,
  withIndexes,
} from '../../optimize/index-candidates.ts';

/** Checks whether the nodes above would make use of `indexed`, the same scan of a table with one more index. */
type Accepts = (indexed: ScanRel) => boolean;

type Use = 'sort' | 'filter' | 'join';

interface Candidate {
  readonly indexes: readonly SuggestedIndex[];
  /** Estimates the rows that the measured execution would have read with these indexes. */
  readonly rowsNeeded: (counts: ScanCounts, runs: number) => number;
}

/** An index for the table's own conditions serves more plans, so a join's index must be this much better. */
const JOIN_HANDICAP = 10;
const ALTERNATIVES_MAX = 3;

export class IndexAdvisor implements ScanSite {
  readonly #scan: ScanRel;
  readonly #conjuncts: readonly Scalar[];
  /** Number of tables that one run scans. It exceeds 1 for a partitioned table. */
  tables = 0;
  /** Set if the plan sorts the rows. */
  sort: { readonly order: RequestedOrder; readonly accepts: Accepts } | undefined;
  /**
   * Set if the plan searches the rows by key. `ties` are the conditions that involve other relations. `accepts` is
   * absent for a correlated subquery, which uses any index that fits, and sorts the rows of each key separately.
   */
  join: { readonly ties: readonly Scalar[]; readonly accepts?: Accepts } | undefined;
  #candidates: Map<Use, Candidate | undefined> | undefined;

  constructor(scan: ScanRel, conjuncts: readonly Scalar[]) {
    this.#scan = scan;
    this.#conjuncts = conjuncts;
  }

  advise(counts: ScanCounts): IndexAdvice | undefined {
    const { table, asOf } = this.#scan;
    const runs = Math.max(1, counts.runs / this.tables);
    if (counts.read / runs < SCAN_ROWS_MIN) return undefined;
    if (isSystemRelation(table) || isTemporary(table) || asOf !== undefined) return undefined;
    const most = counts.read * (1 - SAVED_SHARE_MIN);
    const adviceOf = (use: Use): IndexAdvice | undefined => {
      const candidate = this.#candidate(use);
      const rowsNeeded = candidate?.rowsNeeded(counts, runs) ?? Infinity;
      return candidate && rowsNeeded <= most
        ? { indexes: candidate.indexes, rowsNeeded }
        : undefined;
    };
    const isFiltered = counts.passed <= most;
    const isSorted = this.sort !== undefined && (isFiltered || this.sort.order.limit !== undefined);
    const bySort = isSorted ? adviceOf('sort') : undefined;
    const own = better(bySort, isFiltered ? adviceOf('filter') : undefined, 1);
    const isJoined = this.join !== undefined && counts.joined <= most;
    return better(own, isJoined ? adviceOf('join') : undefined, JOIN_HANDICAP);
  }

  #candidate(use: Use): Candidate | undefined {
    const known = (this.#candidates ??= new Map<Use, Candidate | undefined>());
    if (known.has(use)) return known.get(use);
    if (use === 'sort') known.set(use, this.#forSort());
    else if (use === 'join') known.set(use, this.#forJoin());
    else known.set(use, this.#forFilter() ?? this.#forAlternatives() ?? this.#forSearch());
    return known.get(use);
  }

  get #isCorrelated(): boolean {
    return this.join !== undefined && this.join.accepts === undefined;
  }

  /** The conditions, including those of row security. */
  get #all(): readonly Scalar[] {
    return [...conjunctsOf(this.#scan.guard), ...this.#conjuncts];
  }

  /** Returns the path through the index, if the optimizer prefers it to all that exist. */
  #tryIndex(
    index: SuggestedIndex | undefined,
    conjuncts: readonly Scalar[],
    order?: RequestedOrder,
  ): { index: SuggestedIndex; indexed: ScanRel; path: AccessPath } | undefined {
    if (index === undefined) return undefined;
    const indexed = withIndexes(this.#scan, [index]);
    const path = chooseAccess(indexed, conjuncts, order);
    return path.index.id > index.lastIndexId ? { index, indexed, path } : undefined;
  }

  /** Checks whether the index decides all conditions, so that it finds about as many rows as pass them. */
  #isExact({ index, covered }: AccessPath): boolean {
    const last = index.columns.at(-1);
    // The bounds for a pattern with a fixed prefix are close to exact.
    const isPattern = (each: Scalar): boolean =>
      each.kind === 'binary' &&
      each.operator.symbol === '~~' &&
      each.operator.isCollated !== true &&
      last !== undefined &&
      columnsIn(each).has(idOf(this.#scan, last));
    return this.#all.every((each) => covered.has(each) || isPattern(each));
  }

  #forFilter(): Candidate | undefined {
    const scan = this.#scan;
    const keys = restrictedKeys(scan, this.#all);
    const tried = this.#tryIndex(filterIndex(scan, keys), this.#conjuncts);
    if (tried === undefined) return undefined;
    const isExact = this.#isExact(tried.path);
    const isLikelyNarrow = keys.equal.length + keys.listed.length > 0;
    const { rows } = tried.path;
    return {
      indexes: [tried.index],
      rowsNeeded({ passed, sieved }, runs) {
        if (isExact && sieved === 0) return passed;
        // Something that the index does not serve may have discarded the rows.
        if (isLarge(scan)) return Math.max(passed, rows * runs);
        return isLikelyNarrow && sieved === 0 ? passed : Infinity;
      },
    };
  }

  /** Serves `a = $1 OR b = $2` with an index for each branch that has none. */
  #forAlternatives(): Candidate | undefined {
    const scan = this.#scan;
    const all = this.#all;
    for (const conjunct of all) {
      if (conjunct.kind !== 'or' || conjunct.operands.length > ALTERNATIVES_MAX) continue;
      const indexes = conjunct.operands
        .map(conjunctsOf)
        .filter((branch) => boundedPaths(scan, branch).length === 0)
        .flatMap((branch) => filterIndex(scan, restrictedKeys(scan, branch)) ?? []);
      if (indexes.length === 0) continue;
      const indexed = withIndexes(scan, indexes);
      const single = chooseAccess(indexed, this.#conjuncts);
      const [union = []] = chooseBitmap(indexed, all, single, Infinity) ?? [];
      if (union.length < 2) continue;
      const rows = isLarge(scan) ? rowsIn(union) : 0;
      return { indexes, rowsNeeded: ({ passed }, runs) => Math.max(passed, rows * runs) };
    }
    return undefined;
  }

  #forSearch(): Candidate | undefined {
    const index = invertedIndex(this.#scan, this.#all);
    return index && { indexes: [index], rowsNeeded: ({ passed }) => passed };
  }

  #forSort(): Candidate | undefined {
    if (this.sort === undefined || this.#isCorrelated) return undefined;
    const { order, accepts } = this.sort;
    const index = orderIndex(this.#scan, restrictedKeys(this.#scan, this.#all), order.keys);
    const tried = this.#tryIndex(index, this.#conjuncts, order);
    if (tried?.path.isOrdered !== true || !accepts(tried.indexed)) return undefined;
    const isExact = this.#isExact(tried.path);
    const limit = order.limit ?? Infinity;
    return {
      indexes: [tried.index],
      rowsNeeded({ read, passed, sieved }, runs) {
        if (isExact) return Math.min(sieved === 0 ? passed : read, limit * runs);
        return (limit * runs * read) / Math.max(1, passed);
      },
    };
  }

  #forJoin(): Candidate | undefined {
    if (this.join === undefined) return undefined;
    const { ties, accepts } = this.join;
    const scan = this.#scan;
    const keys = restrictedKeys(scan, ties);
    const order = this.#isCorrelated ? this.sort?.order : undefined;
    const ordered = order && keys.equal.length > 0 ? orderIndex(scan, keys, order.keys) : undefined;
    const tried = this.#tryIndex(
      ordered ?? filterIndex(scan, keys),
      [...this.#conjuncts, ...ties],
      order,
    );
    if (tried === undefined) return undefined;
    // The optimizer may have copied a constant across the join, and the scan then needs no lookups.
    const needsLookUps = ties.some((each) => tried.path.covered.has(each));
    if (needsLookUps && accepts?.(tried.indexed) === false) return undefined;
    // The index also finds the rows that the table's own conditions discard.
    const rowsNeeded = ({ joined }: ScanCounts): number =>
      Math.max(joined, isLarge(this.#scan) ? tried.path.rows : 0);
    return { indexes: [tried.index], rowsNeeded };
  }
}

/** Returns `first`, unless `second` needs fewer rows by more than the factor `handicap`. */
function better(
  first: IndexAdvice | undefined,
  second: IndexAdvice | undefined,
  handicap: number,
): IndexAdvice | undefined {
  if (first === undefined || second === undefined) return first ?? second;
  return Math.max(1, second.rowsNeeded) * handicap < first.rowsNeeded ? second : first;
}
