/**
 * Prepares a transaction with a locking scan for a backdated commit (TXN-24), by asking the leaders of its ranges to
 * record reads. These messages are not answered. If one is lost, the commit may abort with a serialization conflict.
 */
import type { TxnId } from '../../../base/ids.ts';
import { TABLES_SPAN } from '../../../base/kv/keyspace.ts';
import type { Key, Span } from '../../../base/span.ts';
import { intersectSpans, isPoint, spanContains } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The most ranges that one transaction asks, and the most spans that it names to each. */
const RANGES_MAX = threshold('backdating.RANGES_MAX', 16, 1);
const SPANS_MAX = threshold('backdating.SPANS_MAX', 16, 1);

export class Backdating {
  readonly #router: RangeRouter;
  readonly #txnId: TxnId;
  readonly #asked = new Set<number>();
  /** The number of reads that `noteReads` has handled, and the last of them. */
  #noted: { readonly count: number; readonly last: Span | undefined } | undefined;

  constructor(router: RangeRouter, txnId: TxnId) {
    this.#router = router;
    this.#txnId = txnId;
  }

  /** Asks the ranges that the transaction has scanned, and those with the rows that it found through an index. */
  noteReads(reads: readonly Span[], readTs: Timestamp): void {
    const { count = 0, last } = this.#noted ?? {};
    // Every locking scan gets here. Unless the read set has dropped or merged reads, only its end is new.
    const from = reads[count - 1] === last ? count : 0;
    if (from === 0 && !reads.some(isTableScan)) return;
    this.#noted = { count: reads.length, last: reads.at(-1) };
    for (let i = from; i < reads.length && this.#asked.size < RANGES_MAX.value; i++) {
      const read = reads[i] as Span;
      if (!spanContains(TABLES_SPAN, read.start)) continue;
      const first = this.#router.find(read.start);
      if (read.end <= first.end || !isTableScan(read)) this.#askForScans(first, reads, readTs);
      else for (const range of this.#router.covering(read)) this.#askForScans(range, reads, readTs);
    }
  }

  #askForScans(range: RangeDescriptor, reads: readonly Span[], readTs: Timestamp): void {
    if (this.#asked.has(range.rangeId) || this.#asked.size >= RANGES_MAX.value) return;
    this.#ask(range, scansIn(range, reads).slice(-SPANS_MAX.value), readTs);
  }

  noteWrite(key: Key, readTs: Timestamp): void {
    if (this.#asked.size > 0) this.#ask(this.#router.find(key), [], readTs);
  }

  /** The transaction has ended in this range, whose leader knows that. */
  noteReleased(rangeId: number): void {
    this.#asked.delete(rangeId);
    this.#noted = undefined;
  }

  end(): void {
    for (const rangeId of this.#asked) this.#router.castRelease(rangeId, this.#txnId);
  }

  #ask({ rangeId }: RangeDescriptor, spans: readonly Span[], readTs: Timestamp): void {
    if (this.#asked.has(rangeId) || this.#asked.size >= RANGES_MAX.value) return;
    this.#asked.add(rangeId);
    const txnId = this.#txnId;
    this.#router.cast({ kind: 'recordReads', rangeId, generation: 0, txnId, spans, readTs });
  }
}

function scansIn(range: Span, reads: readonly Span[]): Span[] {
  return reads.filter(isTableScan).flatMap((scan) => intersectSpans(scan, range) ?? []);
}

/** Returns whether a read is a scan of a table or index, and neither a point read nor an existence check. */
export function isTableScan(read: Span): boolean {
  return !isPoint(read) && read.start < read.end && spanContains(TABLES_SPAN, read.start);
}
