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
import type { SpillOptions } from '../writes/page-store.ts';
import { reservedRowsOf } from './reserved-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The keys and claims in one index that are reserved exactly. Beyond either, one span covers them all. */
export const EXACT_KEYS_MAX = threshold('firm-claims.EXACT_KEYS_MAX', 1000, 1);
const EXACT_CLAIMS_MAX = threshold('firm-claims.EXACT_CLAIMS_MAX', 128, 1);
/** The span may grow until there are this many claims. The next one covers the whole index. */
const CLAIMS_MAX = threshold('firm-claims.CLAIMS_MAX', 160, 2);
/** The limit on the exact claims of a run in all indexes, and on the reads that a session keeps for its next run. */
const EXACT_BYTES_MAX = threshold('firm-claims.EXACT_BYTES_MAX', 2 << 20, 200);
/** The limit while the node's memory for transactions is exhausted. */
const EXACT_BYTES_MIN = threshold('firm-claims.EXACT_BYTES_MIN', 64 << 10, 100);
/** The memory for a key or a span, apart from its text. */
const ENTRY_BYTES = 48;

/** How the rows of one table are reserved. */
export interface ClaimRule {
  readonly mode: ReservationMode;
  readonly policyRole: number | undefined;
  readonly usesFilters: boolean;
  /** True if the claims must cover all that validation checks. */
  readonly isStrict?: boolean;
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
  /** The node's memory for transactions, to which `#bytes` are charged until `close`. */
  #room: SpillOptions['shared'];
  #bytes = 0;

  /** An only run has had no conflict. It reserves the keys between its reads only once validation covers them too. */
  constructor(room: SpillOptions['shared'], isOnlyRun: boolean) {
    this.#room = room;
    this.#isOnlyRun = isOnlyRun;
  }

  close(): void {
    this.#charge(-this.#bytes);
    this.#room = undefined;
  }

  #charge(bytes: number): void {
    this.#bytes += bytes;
    if (this.#room !== undefined) this.#room.freeBytes -= bytes;
  }

  #fits(bytes: number): boolean {
    const hasRoom = bytes <= (this.#room?.freeBytes ?? Infinity);
    return this.#bytes + bytes <= (hasRoom ? EXACT_BYTES_MAX.value : EXACT_BYTES_MIN.value);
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
    const fits = this.#fits(bytesOfKeys(keys) + bytesOfSpans(claims));
    const hasFewKeys =
      fits &&
      index.keys.size + keys.length <= (this.#isOnlyRun ? SPANS_MAX.value : EXACT_KEYS_MAX.value);
    const isExact =
      hasFewKeys && (areLocked || index.count + claims.length <= EXACT_CLAIMS_MAX.value);
    const isSkipped = !isExact && hasFewKeys && this.#isOnlyRun;
    if (isExact || isSkipped) {
      for (const key of keys) index.keys.add(key);
      this.#charge(bytesOfKeys(keys));
    }
    if (claims.length === 0 || isSkipped || (isExact && areLocked)) return [];
    if (!isExact) {
      // A wider span could contain hidden rows.
      if (rule.policyRole !== undefined) return [];
      const span = index.count < CLAIMS_MAX.value ? index.hull : prefixSpan(prefix);
      this.#charge(-bytesOfSpans(index.spans.splice(0)));
      claims = [{ mode: rule.mode, span, keys: [], filter: undefined }];
    }
    index.count += claims.length;
    this.#charge(bytesOfSpans(claims));
    index.spans.push(...claims.filter((claim) => claim.keys.length === 0));
    return claims;
  }
}

/** Replaces the reads of each index by one span if there are too many, and leaves out those outside tables. */
export function compacted(reads: readonly FailedRead[]): FailedRead[] {
  let bytesLeft = EXACT_BYTES_MAX.value;
  const tryKeep = (some: readonly FailedRead[]): boolean => {
    const bytes = some.reduce((sum, read) => sum + bytesOf(read, read.rows), 0);
    if (bytes > bytesLeft) return false;
    bytesLeft -= bytes;
    return true;
  };
  return [...groupBy(reads, indexOf).values()].flatMap((all) => {
    const here = distinct(all);
    if (here.length <= EXACT_KEYS_MAX.value && tryKeep(here)) return here;
    const scans = here.filter((read) => read.rows !== undefined && !isPoint(read));
    const kept = scans.slice(0, EXACT_CLAIMS_MAX.value).filter((scan) => tryKeep([scan]));
    return [{ ...hullOf(here), rows: undefined }, ...kept];
  });
}

function bytesOfKeys(keys: readonly Key[]): number {
  return keys.reduce((sum, key) => sum + ENTRY_BYTES + key.length, 0);
}

function bytesOfSpans(claims: readonly FirmClaim[]): number {
  const spans = claims.filter(({ keys }) => keys.length === 0);
  return spans.reduce((sum, { span, filter }) => sum + bytesOf(span, filter), 0);
}

function bytesOf({ start, end }: Span, filter: FirmClaim['filter'] | FailedRead['rows']): number {
  const ofFilter = filter === undefined ? 0 : filter.id.length + filter.bytes.length;
  return ENTRY_BYTES + start.length + end.length + ofFilter;
}

/** Each failed run reads the same rows, and may lock them too. It stops looking once there are too many. */
function distinct(reads: FailedRead[]): FailedRead[] {
  const byStart = new Map<Key, FailedRead[]>();
  let count = 0;
  for (const read of reads) {
    const known = byStart.get(read.start) ?? [];
    if (known.some(({ end, rows }) => end === read.end && rows?.id === read.rows?.id)) continue;
    if (++count > EXACT_KEYS_MAX.value) return reads;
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
  { mode, policyRole, usesFilters, isStrict }: ClaimRule,
): FirmClaim[] {
  const claims: FirmClaim[] = [];
  const points = new Map<string | undefined, Pick<FirmClaim, 'filter'> & { keys: Set<Key> }>();
  for (const { start, end, rows } of reads) {
    const span = { start, end };
    const isReliable = isStrict !== true || rows?.mayGrow !== true;
    const isFiltered = policyRole !== undefined || (usesFilters && isReliable && !isPoint(span));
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
