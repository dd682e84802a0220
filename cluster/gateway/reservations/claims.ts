/**
 * Turns a transaction's reads into the claims that it still needs, and remembers them. It performs no I/O.
 *
 * The claims of a run that must not fail are *complete*: they cover at least what the commit validates (TXN-43). A large
 * read set merges neighboring reads (read-set.ts), so many reads of one index are then reserved as one span too, and
 * sooner. Any other transaction stops reserving at that point.
 */
import { must } from '../../../base/assert.ts';
import { indexPrefixOf, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import type { ReservationMode, ReservedRead } from '../../../base/kv/reservations.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  coveringSpan,
  isPoint,
  pointSpan,
  prefixSpan,
  spanCovers,
  spanHull,
} from '../../../base/span.ts';
import type { RowClaim } from '../../protocol/reservations.ts';
import { SPANS_MAX } from '../reads/read-set.ts';
import type { SpillOptions } from '../writes/page-store.ts';
import { reservedRowsOf } from './reserved-rows.ts';
import { threshold } from '../../../base/thresholds.ts';
import { appended, filtered } from '../../../base/short-list.ts';

/** A run with more reads or locks is large. Its failed reads in one index are then kept as one span. */
export const EXACT_KEYS_MAX = threshold('claims.EXACT_KEYS_MAX', 1000, 1);
/** The claims in one index that are exact. Of complete ones, only the spans count. */
const EXACT_CLAIMS_MAX = threshold('claims.EXACT_CLAIMS_MAX', 128, 1);
/** The span may grow until there are this many claims. The next one covers the whole index. */
const CLAIMS_MAX = threshold('claims.CLAIMS_MAX', 160, 2);
/** The limit on the exact claims of a run in all indexes, and on the reads that a session keeps for its next run. */
const EXACT_BYTES_MAX = threshold('claims.EXACT_BYTES_MAX', 2 << 20, 200);
/** The limit while the node's memory for transactions is exhausted. */
const EXACT_BYTES_MIN = threshold('claims.EXACT_BYTES_MIN', 64 << 10, 100);
/** The memory for a key or a span, apart from its text. */
const ENTRY_BYTES = 48;

/** How the rows of one table are reserved. */
export interface ClaimRule {
  readonly mode: ReservationMode;
  readonly policyRole: number | undefined;
  readonly usesFilters: boolean;
  readonly isComplete: boolean;
}

interface IndexClaims {
  /** The keys that are reserved or locked. */
  readonly keys: Map<Key, ReservationMode>;
  readonly spans: RowClaim[];
  hull: Span;
  count: number;
}

export class Claims {
  readonly #byIndex = new Map<Key, IndexClaims>();
  /** The node's memory for transactions, to which `#bytes` are charged until `close`. */
  #room: SpillOptions['shared'];
  #bytes = 0;
  #keyCount = 0;

  constructor(room: SpillOptions['shared']) {
    this.#room = room;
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
    reads: readonly ReservedRead[],
    ruleOf: (tableId: number) => ClaimRule | undefined,
    areLocked = false,
  ): RowClaim[] {
    const only = reads.length === 1 ? indexOf(reads[0] as ReservedRead) : undefined;
    if (only !== undefined) return this.#addInIndex(only, reads, ruleOf, areLocked);
    return [...Map.groupBy(reads, indexOf)]
      .flatMap(([prefix, here]) =>
        prefix === undefined ? [] : this.#addInIndex(prefix, here, ruleOf, areLocked),
      )
      .sort((a, b) => (a.span.start < b.span.start ? -1 : 1));
  }

  /** Records that a leader has reserved only a part of a claim's span. */
  narrow(claim: RowClaim, span: Span): void {
    const spans: RowClaim[] = this.#byIndex.get(must(indexOf(claim.span)))?.spans ?? [];
    const at = spans.indexOf(claim);
    if (at < 0) return;
    spans[at] = { ...claim, span };
    this.#charge(bytesOf(span, undefined) - bytesOf(claim.span, undefined));
  }

  hasExclusive(key: Key): boolean {
    return this.#byIndex.get(indexPrefixOf(key) ?? key)?.keys.get(key) === 'exclusive';
  }

  #addInIndex(
    prefix: Key,
    reads: readonly ReservedRead[],
    ruleOf: (tableId: number) => ClaimRule | undefined,
    areLocked: boolean,
  ): RowClaim[] {
    const rule = ruleOf(tableIdOf(prefix) ?? 0);
    if (rule === undefined) return [];
    const hull = hullOf(reads);
    const index: IndexClaims = this.#byIndex.get(prefix) ?? {
      keys: new Map(),
      spans: [],
      hull,
      count: 0,
    };
    this.#byIndex.set(prefix, index);
    if (isCovered(index, hull, undefined, rule.mode)) return [];
    index.hull = spanHull(index.hull, hull);
    let claims = exactClaims(index, reads, rule);
    const keys = claims.length === 1 ? must(claims[0]).keys : claims.flatMap((claim) => claim.keys);
    const keyBytes = bytesOfKeys(keys);
    let spans = filtered(claims, isOfSpan);
    const counted = rule.isComplete ? spans.length : claims.length;
    const isExact =
      this.#fits(keyBytes + bytesOfSpans(spans)) &&
      this.#keyCount + keys.length <= SPANS_MAX.value / 2 &&
      index.count + counted <= EXACT_CLAIMS_MAX.value;
    if (isExact) {
      this.#keyCount += keys.length;
      for (let i = 0; i < keys.length; i++) {
        const key = keys[i] as Key;
        index.keys.set(key, rule.mode);
      }
      this.#charge(keyBytes);
    }
    if (claims.length === 0 || (isExact && areLocked)) return [];
    if (!isExact) {
      // A wider span could contain hidden rows.
      if (!rule.isComplete || rule.policyRole !== undefined) return [];
      const span = index.count < CLAIMS_MAX.value ? index.hull : prefixSpan(prefix);
      this.#charge(-bytesOfSpans(index.spans.splice(0)));
      spans = claims = [{ mode: rule.mode, span, keys: [], filter: undefined }];
    }
    index.count += isExact ? counted : 1;
    this.#charge(bytesOfSpans(spans));
    index.spans.push(...spans);
    return claims;
  }
}

/** Replaces the reads of each index by one span if there are too many, and leaves out those outside tables. */
export function compacted(reads: readonly ReservedRead[]): ReservedRead[] {
  let bytesLeft = EXACT_BYTES_MAX.value;
  const tryKeep = (some: readonly ReservedRead[]): boolean => {
    const bytes = some.reduce((sum, read) => sum + bytesOf(read, read.rows), 0);
    if (bytes > bytesLeft) return false;
    bytesLeft -= bytes;
    return true;
  };
  return [...Map.groupBy(reads, indexOf)].flatMap(([prefix, all]) => {
    if (prefix === undefined) return [];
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

function isOfSpan({ keys }: RowClaim): boolean {
  return keys.length === 0;
}

function bytesOfSpans(spans: readonly RowClaim[]): number {
  return spans.reduce((sum, { span, filter }) => sum + bytesOf(span, filter), 0);
}

function bytesOf({ start, end }: Span, filter: RowClaim['filter'] | ReservedRead['rows']): number {
  const ofFilter = filter === undefined ? 0 : filter.id.length + filter.bytes.length;
  return ENTRY_BYTES + start.length + end.length + ofFilter;
}

/** Each failed run reads the same rows, and may lock them too. It stops looking once there are too many. */
function distinct(reads: ReservedRead[]): ReservedRead[] {
  const byStart = new Map<Key, ReservedRead[]>();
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

function isCovered(
  { spans }: IndexClaims,
  read: Span,
  filterId: string | undefined,
  wanted: ReservationMode,
): boolean {
  return spans.some(
    ({ span, filter, mode }) =>
      includes(mode, wanted) &&
      (filter === undefined || filter.id === filterId) &&
      spanCovers(span, read),
  );
}

function includes(held: RowClaim['mode'] | undefined, wanted: ReservationMode): boolean {
  return held === 'exclusive' || held === wanted;
}

export function pointRead(key: Key, rows?: ReservedRead['rows']): ReservedRead {
  const { start, end } = pointSpan(key);
  return { start, end, rows };
}

/** A row that was read by its key needs a filter only for row security. */
function exactClaims(
  index: IndexClaims,
  reads: readonly ReservedRead[],
  { mode, policyRole, usesFilters, isComplete }: ClaimRule,
): RowClaim[] {
  let claims: RowClaim[] = [];
  let points: Map<string | undefined, Pick<RowClaim, 'filter'> & { keys: Set<Key> }> | undefined;
  for (let i = 0; i < reads.length; i++) {
    const { start, end, rows } = reads[i] as ReservedRead;
    const span = { start, end };
    const isReliable = !isComplete || rows?.mayGrow !== true;
    const isFiltered = policyRole !== undefined || (usesFilters && isReliable && !isPoint(span));
    const wanted = reservedRowsOf(
      isFiltered ? { forReservation: () => rows } : undefined,
      policyRole,
    );
    if (wanted === undefined || isCovered(index, span, wanted.filter?.id, mode)) continue;
    const { filter } = wanted;
    if (!isPoint(span)) claims = appended(claims, { mode, span, keys: [], filter });
    else if (includes(index.keys.get(start), mode)) continue;
    else if (reads.length === 1) return [{ mode, span, keys: [start], filter }];
    else {
      points ??= new Map();
      const group = points.get(filter?.id) ?? { filter, keys: new Set() };
      points.set(filter?.id, group);
      group.keys.add(start);
    }
  }
  for (const { filter, keys } of points?.values() ?? [])
    claims.push({ mode, span: coveringSpan(keys), keys: [...keys].sort(), filter });
  return claims;
}
