/**
 * Learns which sequences a transaction block uses, by the fingerprint of its first data statement. A later block that
 * begins in the same way borrows them at once (sequence-borrower.ts), so the request travels beside its first read. A
 * wrong forecast costs four messages, and changes no value.
 */
import { LruCache } from '../../base/lru-cache.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import type { SequenceBorrower, WantedSequence } from './sequence-borrower.ts';

const FORECASTS_MAX = 512;
const SEQUENCES_MAX = 16;
/** A sequence leaves a forecast when this many blocks in a row have not used it, or sooner if it was seldom used. */
const CONFIDENCE_MAX = 3;

interface Expected extends WantedSequence {
  readonly confidence: number;
}

const NONE: readonly never[] = [];

/** The forecasts for one database. */
export class SequenceForecasts {
  readonly #borrower: SequenceBorrower;
  readonly #keys: DatabaseKeys;
  readonly #known = new LruCache<string, readonly Expected[]>(FORECASTS_MAX);

  constructor(borrower: SequenceBorrower, keys: DatabaseKeys) {
    this.#borrower = borrower;
    this.#keys = keys;
  }

  /** Borrows what the block is expected to use. */
  begin(fingerprint: string): readonly Expected[] {
    const expected = this.#known.get(fingerprint) ?? NONE;
    if (expected.length > 0) this.#borrower.borrow(expected);
    return expected;
  }

  get isEmpty(): boolean {
    return this.#known.size === 0;
  }

  release(borrowed: readonly Expected[]): void {
    this.#borrower.release(borrowed);
  }

  learn(fingerprint: string, used: readonly SequenceDescriptor[]): void {
    const before = this.#known.get(fingerprint) ?? NONE;
    const confirmed = used.map((descriptor): Expected => {
      const confidence = before.find((each) => each.descriptor.id === descriptor.id)?.confidence;
      const key = this.#keys.sequence(descriptor.stateId);
      return { key, descriptor, confidence: Math.min((confidence ?? 0) + 1, CONFIDENCE_MAX) };
    });
    const doubted = before
      .filter(
        ({ descriptor, confidence }) =>
          confidence > 1 && !used.some(({ id }) => id === descriptor.id),
      )
      .map((each) => ({ ...each, confidence: each.confidence - 1 }));
    const expected = [...confirmed, ...doubted].slice(0, SEQUENCES_MAX);
    if (expected.length > 0) this.#known.set(fingerprint, expected);
    else this.#known.delete(fingerprint);
  }
}

/** The sequences that one block has borrowed and used. */
export class BlockSequences {
  readonly #forecasts: SequenceForecasts;
  /** Lazy, because most applications have no forecast. */
  readonly #fingerprint: () => string;
  #borrowed: readonly Expected[];
  readonly #used: SequenceDescriptor[] = [];
  /** The number of allocations that a loan could have saved. One in the first statement would wait for the loan. */
  #savings = 0;
  #isInFirstStatement = true;

  constructor(forecasts: SequenceForecasts, fingerprint: () => string) {
    this.#forecasts = forecasts;
    this.#fingerprint = fingerprint;
    this.#borrowed = forecasts.isEmpty ? NONE : forecasts.begin(fingerprint());
  }

  noteNextStatement(): void {
    this.#isInFirstStatement = false;
  }

  /** `isAfterRound` says that a loan would have arrived by now, even in the first statement. */
  noteAllocation(sequence: SequenceDescriptor, isAfterRound: boolean): void {
    if (isAfterRound || !this.#isInFirstStatement || this.#used.length > 0) this.#savings++;
    const known = this.#used.findIndex(({ id }) => id === sequence.id);
    if (known >= 0) this.#used[known] = sequence;
    else if (this.#used.length < SEQUENCES_MAX) this.#used.push(sequence);
  }

  /** Learns from the block, and returns its loans. `mayBorrow` is asked only if a loan would have paid. */
  beforeCommit(mayBorrow: () => boolean): void {
    const used = this.#savings > 0 && mayBorrow() ? this.#used : NONE;
    if (used.length + this.#borrowed.length === 0) return;
    this.#forecasts.learn(this.#fingerprint(), used);
    this.release();
  }

  release(): void {
    if (this.#borrowed.length > 0) this.#forecasts.release(this.#borrowed);
    this.#borrowed = NONE;
  }
}
