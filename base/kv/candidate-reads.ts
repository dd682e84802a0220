/**
 * The reads with which one execution of `SKIP LOCKED` finds its candidates (TXN-23). They belong to the transaction's
 * read set, except for the rows that were skipped. If the client has asked for SERIALIZABLE, the scan depends on all
 * columns of those rows instead, because it has seen that another transaction was using them.
 *
 * The reads of a queue claim are exempt from validation. The rows that it returns are validated as locked rows, so all
 * that it can miss are rows that concurrent transactions put into its condition or ahead in its order. The exemption
 * ends if the claim finds nothing, or if its transaction writes other rows of the table. Such writes do not end it for
 * a claim that reached its limit without a cutoff, as in a join (`staysClaim`). Its reads do not show where it stopped,
 * so it would conflict with every other worker.
 */
import { isBroken } from '../sim-hooks/mutant.ts';
import type { Key, Span } from '../span.ts';
import { keyAfter, prefixSpan, spanContains } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';
import { indexPrefixOf } from './keyspace.ts';
import type { FilteredRead, ReadFilter } from './read-filter.ts';
import { threshold } from '../thresholds.ts';

/** Beyond this many reads, those of each index become one span without a filter. */
const READS_MAX = threshold('candidate-reads.READS_MAX', 5000, 2);
/** The limit on the remembered keys. Forgetting a key can cause a false conflict, but never hides a real one. */
const KEY_BYTES_MAX = threshold('candidate-reads.KEY_BYTES_MAX', 8 << 20, 200);
const KEY_OVERHEAD_BYTES = 48;

/** `changed` is a candidate that no longer qualified when it was tried. */
export type CandidateOutcome = 'taken' | 'skipped' | 'changed';

export class CandidateReads {
  /** True while the reads are exempt from validation. */
  isClaim = false;
  /** True if the exemption outlasts writes of other rows, because no cutoff says where the claim stopped. */
  staysClaim = false;
  /** The snapshot at which the scan began. */
  firstTs: Timestamp | undefined;
  /** The candidates of the lock request in progress. They are rechecked, so a change to them is no conflict. */
  asked: readonly Key[] = [];
  #reads: FilteredRead[] = [];
  #mergeAbove = READS_MAX.value;
  readonly #outcomes = new Map<Key, CandidateOutcome>();
  /** The secondary index entry through which each row was found. */
  readonly #entries = new Map<Key, Key>();
  /** The key prefixes of the rows of the scanned tables. */
  readonly #tables = new Set<Key>();
  #bytesLeft = KEY_BYTES_MAX.value;
  #hasTaken = false;
  /**
   * Set if the skipped rows are validated. It excludes no row or column, and only marks their reads as those of this
   * scan, which a rerun does not reserve.
   */
  readonly skippedFilter: ReadFilter | undefined;

  constructor(isStrict: boolean) {
    if (isStrict && !isBroken('TXN-23 skipped'))
      this.skippedFilter = { forReservation: noFilter, encode: noFilter, candidates: this };
  }

  get hasTaken(): boolean {
    return this.#hasTaken;
  }

  get size(): number {
    return this.#reads.length;
  }

  addTable(rowPrefix: Key): void {
    this.#tables.add(rowPrefix);
  }

  add({ start, end }: Span, filter: FilteredRead['filter']): void {
    this.#reads.push({ start, end, filter });
    if (this.#reads.length <= this.#mergeAbove) return;
    this.#reads = coversOf(this.#reads);
    this.#mergeAbove = Math.max(READS_MAX.value, 2 * this.#reads.length);
  }

  dropFilters(): void {
    this.#reads = this.#reads.map(({ start, end }) => ({ start, end }));
  }

  noteEntry(row: Key, entry: Key): void {
    // Half of the room is kept for the outcomes, which matter more.
    if (this.#bytesLeft < KEY_BYTES_MAX.value / 2) return;
    this.#bytesLeft -= row.length + entry.length + 2 * KEY_OVERHEAD_BYTES;
    this.#entries.set(row, entry);
  }

  noteOutcome(row: Key, outcome: CandidateOutcome): void {
    this.#hasTaken ||= outcome === 'taken';
    if (this.#bytesLeft <= 0 || (!this.isClaim && outcome !== 'skipped')) return;
    this.#bytesLeft -= row.length + KEY_OVERHEAD_BYTES;
    if (this.#outcomes.get(row) !== 'taken') this.#outcomes.set(row, outcome);
  }

  /** Returns the reads that must stay valid from the transaction's current snapshot on. */
  toValidate(): readonly FilteredRead[] {
    if (this.isClaim || isBroken('TXN-23')) return [];
    if (this.skippedFilter !== undefined) return this.#without(this.asked);
    const skipped = [...this.#outcomes].flatMap(([row, how]) => (how === 'skipped' ? row : []));
    return this.#without([...skipped, ...this.asked]);
  }

  /**
   * Returns the reads that must be unchanged between `firstTs` and the current snapshot before the exemption ends,
   * because the snapshot may have moved without validating them.
   */
  unvalidated(): readonly FilteredRead[] {
    return this.#without([...this.#outcomes.keys()]);
  }

  /** Returns the claims whose exemption must end before the commit. `writtenIn` lists the transaction's writes. */
  static voidClaims(
    all: readonly CandidateReads[],
    writtenIn: (span: Span) => Iterable<Key>,
  ): CandidateReads[] {
    const claims = all.filter(({ isClaim }) => isClaim);
    const taken = new Set<Key>();
    for (const claim of claims) {
      for (const [row, how] of claim.#outcomes) if (how === 'taken') taken.add(row);
    }
    const answers = new Map<Key, boolean>();
    const hasOtherWrites = (prefix: Key): boolean => {
      const answer = answers.get(prefix) ?? !isSubset(writtenIn(prefixSpan(prefix)), taken);
      answers.set(prefix, answer);
      return answer;
    };
    return claims.filter(
      (claim) => !claim.#hasTaken || (!claim.staysClaim && [...claim.#tables].some(hasOtherWrites)),
    );
  }

  /** Returns the reads without these rows and their index entries. */
  #without(rows: readonly Key[]): readonly FilteredRead[] {
    if (rows.length === 0) return this.#reads;
    const holes = [...rows, ...rows.flatMap((row) => this.#entries.get(row) ?? [])].sort();
    const parts: FilteredRead[] = [];
    for (const read of this.#reads) {
      const { end, filter } = read;
      let { start } = read;
      for (let at = firstFrom(holes, start); ; at++) {
        const hole = holes[at];
        if (hole === undefined || !spanContains(read, hole)) break;
        if (start < hole) parts.push({ start, end: hole, filter });
        start = keyAfter(hole);
      }
      if (start < end) parts.push({ start, end, filter });
    }
    return parts;
  }
}

function noFilter(): undefined {
  return undefined;
}

function isSubset(keys: Iterable<Key>, of: ReadonlySet<Key>): boolean {
  for (const key of keys) if (!of.has(key)) return false;
  return true;
}

/** Returns the position of the first of the sorted keys that is at or after `key`. */
function firstFrom(keys: readonly Key[], key: Key): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((keys[middle] as Key) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns one span for each index, which covers all reads of that index. */
export function coversOf(reads: readonly Span[]): Span[] {
  const covers = new Map<Key | undefined, Span>();
  for (const read of reads) {
    const index = indexPrefixOf(read.start);
    const { start, end } = covers.get(index) ?? read;
    covers.set(index, {
      start: read.start < start ? read.start : start,
      end: read.end > end ? read.end : end,
    });
  }
  return [...covers.values()];
}
