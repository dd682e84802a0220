/**
 * Learns which sequences a transaction block uses, by the fingerprint of its first data statement. A later block that
 * begins in the same way borrows them at once (sequence-borrower.ts), so the request travels beside its first read. A
 * wrong forecast costs four messages, and changes no value. A block that draws many values one by one borrows without a
 * forecast, and again whenever its loan is used up.
 */
import { LruCache } from '../../base/lru-cache.ts';
import { appended } from '../../base/short-list.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import type { SequenceBorrower, WantedSequence } from './sequence-borrower.ts';
import { threshold } from '../../base/thresholds.ts';

const FORECASTS_MAX = threshold('sequence-forecasts.FORECASTS_MAX', 512, 1);
const SEQUENCES_MAX = threshold('sequence-forecasts.SEQUENCES_MAX', 16, 1);
/** A sequence leaves a forecast when this many blocks in a row have not used it, or sooner if it was seldom used. */
const CONFIDENCE_MAX = threshold('sequence-forecasts.CONFIDENCE_MAX', 3, 1);
/** A block borrows a sequence each time that it has asked another node for this many single values. */
const REQUESTS_BEFORE_LOAN = threshold('sequence-forecasts.REQUESTS_BEFORE_LOAN', 8, 1);

interface Expected extends WantedSequence {
  readonly confidence: number;
}

const NONE: readonly never[] = [];

/** The forecasts for one database. */
export class SequenceForecasts {
  readonly #borrower: SequenceBorrower;
  readonly #keys: DatabaseKeys;
  readonly #known = new LruCache<string, readonly Expected[]>(FORECASTS_MAX.value);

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

  borrow(descriptor: SequenceDescriptor): WantedSequence {
    const wanted = { key: this.#keys.sequence(descriptor.stateId), descriptor };
    this.#borrower.borrow([wanted]);
    return wanted;
  }

  release(borrowed: readonly WantedSequence[]): void {
    this.#borrower.release(borrowed);
  }

  learn(fingerprint: string, used: readonly SequenceDescriptor[]): void {
    const before = this.#known.get(fingerprint) ?? NONE;
    let expected = used.map((descriptor): Expected => {
      const confidence = before.find((each) => each.descriptor.id === descriptor.id)?.confidence;
      const key = this.#keys.sequence(descriptor.stateId);
      return { key, descriptor, confidence: Math.min((confidence ?? 0) + 1, CONFIDENCE_MAX.value) };
    });
    for (let i = 0; i < before.length && expected.length < SEQUENCES_MAX.value; i++) {
      const { key, descriptor, confidence } = before[i] as Expected;
      if (confidence > 1 && !used.some(({ id }) => id === descriptor.id))
        expected = appended(expected, { key, descriptor, confidence: confidence - 1 });
    }
    if (expected.length > 0) this.#known.set(fingerprint, expected);
    else this.#known.delete(fingerprint);
  }
}

/** The sequences that one block has borrowed and used. */
export class BlockSequences {
  readonly #forecasts: SequenceForecasts;
  /** Lazy, because most applications have no forecast. */
  readonly #fingerprint: () => string;
  #borrowed: readonly WantedSequence[];
  /** For each sequence in `#used`, how many single values have cost a round trip. */
  #requests: number[] | undefined;
  #used: SequenceDescriptor[] = [];
  /** The number of allocations that a loan could have saved. One in the first statement would wait for the loan. */
  #savings = 0;
  #isInFirstStatement = true;
  /** Deferred triggers and replays can still draw values after `beforeCommit`, and nothing would return their loans. */
  #isEnded = false;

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
    else if (this.#used.length < SEQUENCES_MAX.value) this.#used = appended(this.#used, sequence);
  }

  /** Call this after `noteAllocation`, if a single value has not come from a loan. */
  noteRequest(sequence: SequenceDescriptor): void {
    const at = this.#used.indexOf(sequence);
    if (at < 0) return;
    const requests = (this.#requests ??= this.#used.map(() => 0));
    const count = (requests[at] = (requests[at] ?? 0) + 1);
    if (count % REQUESTS_BEFORE_LOAN.value !== 0 || this.#isEnded) return;
    const wanted = this.#forecasts.borrow(sequence);
    if (this.#borrowed.some(({ key }) => key === wanted.key)) this.#forecasts.release([wanted]);
    else this.#borrowed = [...this.#borrowed, wanted];
  }

  /** Learns from the block, and returns its loans. `mayBorrow` is asked only if a loan would have paid. */
  beforeCommit(mayBorrow: () => boolean): void {
    this.#isEnded = true;
    const used = this.#savings > 0 && mayBorrow() ? this.#used : NONE;
    if (used.length + this.#borrowed.length === 0) return;
    this.#forecasts.learn(this.#fingerprint(), used);
    this.release();
  }

  release(): void {
    this.#isEnded = true;
    if (this.#borrowed.length > 0) this.#forecasts.release(this.#borrowed);
    this.#borrowed = NONE;
  }
}
