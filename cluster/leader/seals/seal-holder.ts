/** The seals that one transaction has in a range, and their memory. */
import type { TxnId } from '../../../base/ids.ts';
import type { FilteredRead } from '../../../base/kv/read-filter.ts';
import type { Key, Span } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { UnsealRequest } from '../../protocol/requests.ts';
import type { HeldSeal, SealedWork } from '../../protocol/seals.ts';
import { NO_CLAIMS, NO_INTENTS, isEmptyWork, workWithin } from '../../protocol/seals.ts';
import type { ClaimMemory } from '../reservations/granted-claims.ts';
import type { ClaimRow } from './seal-conflicts.ts';
import { SealSet } from './seal-set.ts';

/** The rows that a transaction claims because index entries were judged by them. Further entries conflict. */
const JUDGED_ROWS_MAX = threshold('seal-holder.JUDGED_ROWS_MAX', 10_000, 1);
/** The memory of a seal and of each of its items, apart from keys and values. */
const SEAL_BYTES = 512;
const ITEM_BYTES = 160;

export class SealHolder {
  readonly txnId: TxnId;
  /** Only the last one with spans has any. */
  seals: HeldSeal[] = [];
  set = new SealSet();
  bytes = 0;
  isCommitting = false;
  /** The counters whose row locks the transaction has requested, in order to run its updates before its commit. */
  upgrading: Set<Key> | undefined;
  /** True once the transaction has been here for a whole interval of the lock census. */
  isOld = false;
  readonly #memory: ClaimMemory;
  #judgedRows: FilteredRead[] = [];
  #spansAt = -1;

  constructor(txnId: TxnId, memory: ClaimMemory) {
    this.txnId = txnId;
    this.#memory = memory;
  }

  add(seal: HeldSeal): void {
    const earlier = seal.work.spans.length > 0 ? this.seals[this.#spansAt] : undefined;
    if (earlier !== undefined) {
      const work = { ...earlier.work, spans: [] };
      const isLeft = !isEmptyWork(work);
      this.#charge((isLeft ? bytesOf(work) : 0) - bytesOf(earlier.work));
      this.seals.splice(this.#spansAt, 1, ...(isLeft ? [{ ...earlier, work }] : []));
    }
    if (seal.work.spans.length > 0) this.#spansAt = this.seals.length;
    this.seals.push(seal);
    this.set.add(seal.work);
    this.isCommitting ||= seal.isCommit;
    this.#charge(bytesOf(seal.work));
  }

  readonly claimRow: ClaimRow = (read) => {
    if (this.hasClaimed(read)) return true;
    if (this.#judgedRows.length >= JUDGED_ROWS_MAX.value) return false;
    this.#judgedRows.push(read);
    this.set.addRead(read);
    this.#charge(ITEM_BYTES + 2 * read.start.length);
    return true;
  };

  hasClaimed({ start, filter }: FilteredRead): boolean {
    return this.set.points.get(start)?.some((read) => read.filter === filter) === true;
  }

  release({ claimsFrom, intentsFrom, until }: UnsealRequest): void {
    if (claimsFrom === 0 && this.seals.every(({ step }) => step < until)) this.#judgedRows = [];
    this.#rebuild(({ step, work }) => {
      if (step >= until) return work;
      return {
        ...work,
        ...(step >= claimsFrom && NO_CLAIMS),
        ...(step >= intentsFrom && NO_INTENTS),
      };
    });
  }

  /** Keeps what lies in the range, after a split. */
  narrowTo(range: Span): void {
    this.#rebuild(({ work }) => workWithin(work, range));
  }

  /** Returns the seals for the leader of `range`. */
  sealsIn(range: Span): HeldSeal[] {
    const last = this.seals.at(-1);
    const judged = last && {
      ...last,
      work: { ...NO_INTENTS, ...NO_CLAIMS, reads: this.#judgedRows },
    };
    return [...this.seals, ...(judged ? [judged] : [])]
      .map((seal) => ({ ...seal, work: workWithin(seal.work, range) }))
      .filter(({ work }) => !isEmptyWork(work));
  }

  close(): void {
    this.#charge(-this.bytes);
  }

  #rebuild(workOf: (seal: HeldSeal) => SealedWork): void {
    const [seals, judgedRows] = [this.seals, this.#judgedRows];
    this.close();
    [this.seals, this.#judgedRows, this.set] = [[], [], new SealSet()];
    [this.#spansAt, this.isCommitting] = [-1, false];
    for (const seal of seals) {
      const work = workOf(seal);
      if (!isEmptyWork(work)) this.add({ ...seal, work });
    }
    judgedRows.forEach(this.claimRow);
  }

  #charge(bytes: number): void {
    this.bytes += bytes;
    this.#memory.charge(bytes);
  }
}

export function bytesOf(work: SealedWork): number {
  const { reads, fences, wholeRows, planned, writes, keys, spans, increments, fenceWrites } = work;
  let bytes = SEAL_BYTES + ITEM_BYTES * (fences.length + wholeRows.length + planned.length);
  let lastFilter: FilteredRead['filter'];
  for (const { start, end, filter } of reads) {
    bytes += ITEM_BYTES + start.length + end.length;
    if (filter !== lastFilter) bytes += filter?.encode()?.length ?? 0;
    lastFilter = filter;
  }
  for (const { key, value } of writes) bytes += ITEM_BYTES + key.length + (value?.length ?? 0);
  for (const key of keys) bytes += ITEM_BYTES + key.length;
  for (const { start, end } of spans) bytes += ITEM_BYTES + start.length + end.length;
  for (const { key, after } of increments) bytes += 2 * (ITEM_BYTES + key.length + after.length);
  return bytes + ITEM_BYTES * fenceWrites.length;
}
