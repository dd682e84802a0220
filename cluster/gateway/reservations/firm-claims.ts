/**
 * Chooses the firm reservations that cover a rerun's reads (TXN-43), and remembers them. It performs no I/O.
 *
 * They must cover at least what the commit validates. A large read set merges neighboring reads (read-set.ts), so many
 * reads of one index are reserved as one span too, and sooner.
 */
import { groupBy } from '../../../base/collections/group-by.ts';
import { indexPrefixOf, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import type { ReservationMode } from '../../../base/kv/read-advisor.ts';
import type { FailedRead } from '../../../base/kv/reruns.ts';
import type { Key, Span } from '../../../base/span.ts';
import { coveringSpan, isPoint, prefixSpan, spanCovers, spanHull } from '../../../base/span.ts';
import type { FirmClaim } from '../../protocol/reservations.ts';
import { SPANS_MAX } from '../reads/read-set.ts';
import { reservedRowsOf } from './reserved-rows.ts';

/** The keys and claims in one index that are reserved exactly. Beyond either, one span covers them all. */
export const EXACT_KEYS_MAX = 1000;
const EXACT_CLAIMS_MAX = 128;
/** The span may grow until there are this many claims. The next one covers the whole index. */
const CLAIMS_MAX = 160;

/** How the rows of one table are reserved. */
export interface ClaimRule {
  readonly mode: ReservationMode;
  readonly policyRole: number | undefined;
  readonly usesFilters: boolean;
}

interface IndexClaims {
  /** The keys that are reserved or locked. */
  readonly keys: Set<Key>;
  readonly spans: FirmClaim[];
  hull: Span;
  count: number;
}

export class FirmClaims {
  readonly #byIndex = new Map<Key, IndexClaims>();
  readonly #isOnlyRun: boolean;

  /** An only run has had no conflict. It reserves the keys between its reads only once validation covers them too. */
  constructor(isOnlyRun = false) {
    this.#isOnlyRun = isOnlyRun;
  }

  /** Returns the claims that the reads still need, in key order. With `areLocked`, row locks protect the keys themselves. */
  add(
    reads: readonly FailedRead[],
    ruleOf: (tableId: number) => ClaimRule | undefined,
    areLocked = false,
  ): FirmClaim[] {
    const claims: FirmClaim[] = [];
    for (const [prefix, here] of groupBy(reads, indexOf)) {
      const rule = ruleOf(tableIdOf(prefix) ?? 0);
      if (rule !== undefined) claims.push(...this.#addInIndex(prefix, here, rule, areLocked));
    }
    return claims.sort((a, b) => (a.span.start < b.span.start ? -1 : 1));
  }

  #addInIndex(
    prefix: Key,
    reads: readonly FailedRead[],
    rule: ClaimRule,
    areLocked: boolean,
  ): FirmClaim[] {
    const hull = hullOf(reads);
    const index = this.#byIndex.get(prefix) ?? { keys: new Set(), spans: [], hull, count: 0 };
    this.#byIndex.set(prefix, index);
    if (isCovered(index, hull, undefined)) return [];
    index.hull = spanHull(index.hull, hull);
    let claims = exactClaims(index, reads, rule);
    const keys = claims.flatMap((claim) => claim.keys);
    const hasFewKeys =
      index.keys.size + keys.length <= (this.#isOnlyRun ? SPANS_MAX : EXACT_KEYS_MAX);
    const isExact = hasFewKeys && (areLocked || index.count + claims.length <= EXACT_CLAIMS_MAX);
    const isSkipped = !isExact && hasFewKeys && this.#isOnlyRun;
    if (isExact || isSkipped) for (const key of keys) index.keys.add(key);
    if (claims.length === 0 || isSkipped || (isExact && areLocked)) return [];
    if (!isExact) {
      // A wider span could contain hidden rows.
      if (rule.policyRole !== undefined) return [];
      const span = index.count < CLAIMS_MAX ? index.hull : prefixSpan(prefix);
      claims = [{ mode: rule.mode, span, keys: [], filter: undefined }];
    }
    index.count += claims.length;
    index.spans.push(...claims.filter((claim) => claim.keys.length === 0));
    return claims;
  }
}

/** Replaces the reads of each index by one span if there are too many, and leaves out those outside tables. */
export function compacted(reads: readonly FailedRead[]): FailedRead[] {
  return [...groupBy(reads, indexOf).values()].flatMap((all) => {
    const here = distinct(all);
    if (here.length <= EXACT_KEYS_MAX) return here;
    const scans = here.filter((read) => read.rows !== undefined && !isPoint(read));
    return [{ ...hullOf(here), rows: undefined }, ...scans.slice(0, EXACT_CLAIMS_MAX)];
  });
}

/** Each failed run reads the same rows, and may lock them too. It stops looking once there are too many. */
function distinct(reads: FailedRead[]): FailedRead[] {
  const byStart = new Map<Key, FailedRead[]>();
  let count = 0;
  for (const read of reads) {
    const known = byStart.get(read.start) ?? [];
    if (known.some(({ end, rows }) => end === read.end && rows?.id === read.rows?.id)) continue;
    if (++count > EXACT_KEYS_MAX) return reads;
    known.push(read);
    byStart.set(read.start, known);
  }
  return [...byStart.values()].flat();
}

/** A read of a whole table starts before its first index, and gets the table's prefix. */
function indexOf({ start }: Span): Key | undefined {
  const tableId = tableIdOf(start);
  return tableId === undefined ? undefined : indexPrefixOf(start) || tableSpan(tableId).start;
}

function hullOf(spans: readonly Span[]): Span {
  const { start, end } = spans.reduce(spanHull);
  return { start, end };
}

function isCovered({ spans }: IndexClaims, read: Span, filterId: string | undefined): boolean {
  return spans.some(
    ({ span, filter }) =>
      (filter === undefined || filter.id === filterId) && spanCovers(span, read),
  );
}

/** A row that was read by its key needs a filter only for row security. */
function exactClaims(
  index: IndexClaims,
  reads: readonly FailedRead[],
  { mode, policyRole, usesFilters }: ClaimRule,
): FirmClaim[] {
  const claims: FirmClaim[] = [];
  const points = new Map<string | undefined, Pick<FirmClaim, 'filter'> & { keys: Set<Key> }>();
  for (const { start, end, rows } of reads) {
    const span = { start, end };
    const isFiltered = policyRole !== undefined || (usesFilters && !isPoint(span));
    const wanted = reservedRowsOf(
      isFiltered ? { forReservation: () => rows } : undefined,
      policyRole,
    );
    if (wanted === undefined || isCovered(index, span, wanted.filter?.id)) continue;
    const { filter } = wanted;
    if (!isPoint(span)) claims.push({ mode, span, keys: [], filter });
    else if (!index.keys.has(start)) {
      const group = points.get(filter?.id) ?? { filter, keys: new Set() };
      points.set(filter?.id, group);
      group.keys.add(start);
    }
  }
  for (const { filter, keys } of points.values())
    claims.push({ mode, span: coveringSpan(keys), keys: [...keys].sort(), filter });
  return claims;
}
