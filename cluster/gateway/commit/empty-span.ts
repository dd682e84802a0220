/**
 * The assumption that a span stays empty until the commit (`SessionTxn.assumeEmpty`). The span is an ordinary read, so
 * the prepare needs no further condition. If that read may have caused a refusal, it is replaced by other work.
 */
import { type Span, spanContains } from '../../../base/span.ts';
import type { ReadSet } from '../reads/read-set.ts';
import type { Assumptions } from './assumptions.ts';
import type { Refusal } from './vote.ts';

interface AssumingFootprint {
  readonly reads: ReadSet;
}

export class EmptySpan implements Assumptions {
  readonly #footprint: AssumingFootprint;
  readonly #span: Span;
  /** The size of the read set before the span was read. */
  readonly #readCount: number;
  #otherwise: (() => Promise<void>) | undefined;

  constructor(
    footprint: AssumingFootprint,
    { span, readCount }: { readonly span: Span; readonly readCount: number },
    otherwise: () => Promise<void>,
  ) {
    this.#footprint = footprint;
    this.#span = span;
    this.#readCount = readCount;
    this.#otherwise = otherwise;
  }

  addTo(): void {
    // The read set already has the span.
  }

  /** A leader does not always know which key has changed. */
  mayHaveCaused({ reason, error, key }: Refusal): boolean {
    if (this.#otherwise === undefined || reason !== 'conflict' || error !== undefined) return false;
    return key === undefined || spanContains(this.#span, key);
  }

  async confirm(): Promise<void> {
    const otherwise = this.#otherwise;
    this.#otherwise = undefined;
    this.#footprint.reads.dropSince(this.#readCount, this.#span);
    await otherwise?.();
  }

  /** It is made just before the commit, so every rollback undoes it. */
  rollbackTo(): void {
    this.#otherwise = undefined;
  }
}
