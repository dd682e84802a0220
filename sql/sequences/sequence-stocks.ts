/**
 * Serves the unordered sequences of one database. Each node allocates a *stock* of values from the sequence's row, hands
 * them out without a message, and refills the stock in the background. Values never go back to the row.
 *
 * A value is handed out only while the stock's claim is true (TXN-51), so `setval` and schema changes take effect on all
 * nodes at once.
 */
import { must } from '../../base/assert.ts';
import type { NonTransactionalRead } from '../../base/kv/confirmation.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { LruCache } from '../../base/lru-cache.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { abandon, isPromise } from '../../base/maybe-promise.ts';
import type { SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import { SequenceBatches, versionKey } from './sequence-batches.ts';
import type { Claim } from './sequence-claims.ts';
import { checkClaim } from './sequence-claims.ts';
import type { SequenceLeases } from './sequence-leases.ts';
import type { KnownSequence, State, TakenNumbers } from './sequence-numbers.ts';
import { countAfter, exhausted, numbersAfter } from './sequence-numbers.ts';
import { threshold } from '../../base/thresholds.ts';

const REFILL_MIN = threshold('sequence-stocks.REFILL_MIN', 64, 1);
const REFILL_MAX = threshold('sequence-stocks.REFILL_MAX', 16_384, 4);
/** A refill is this many times as large as the previous one, if it follows within `GROWTH_MS`. Otherwise it is half. */
const GROWTH = 4;
const GROWTH_MS = 10_000;
/** A refill takes at most one in this many of the remaining values, so that it leaves some for the other nodes. */
const SHARES = 64;
const STOCKS_MAX = threshold('sequence-stocks.STOCKS_MAX', 1024, 1);

/** The `count` values that follow `after`. */
interface Run {
  after: SequenceValue;
  count: number;
}

interface Stock {
  claim: Claim | undefined;
  runs: Run[];
  lastTaken: bigint | undefined;
  refilled: { readonly count: number; readonly atMs: number } | undefined;
  /** The refill in the background. It never rejects. */
  refilling: Promise<unknown> | undefined;
}

interface Parts {
  readonly kv: KvClient;
  readonly env: SessionEnv;
  readonly keys: DatabaseKeys;
  readonly leases: SequenceLeases;
}

/** Changes a sequence's row in a transaction, which may call `next` several times. */
type Change = (
  sequence: KnownSequence,
  next: (state: State, encodedDescriptor?: Uint8Array) => State,
) => Promise<void>;

export class SequenceStocks {
  readonly #parts: Parts;
  readonly #change: Change;
  readonly #stocks = new LruCache<string, Stock>(STOCKS_MAX.value);
  /** The requests that need a read or a refill. While there are any, no other request takes from their stock. */
  readonly #waiting: SequenceBatches;
  readonly #signal = new AbortController().signal;

  constructor(parts: Parts, change: Change) {
    this.#parts = parts;
    this.#change = change;
    this.#waiting = new SequenceBatches(parts.env, (sequence, count) =>
      this.#takeAfterWait(sequence, count),
    );
  }

  take(
    sequence: KnownSequence,
    count: number,
    read?: NonTransactionalRead,
  ): MaybePromise<TakenNumbers> {
    const stock = this.#stockOf(sequence);
    const isReady =
      !this.#waiting.isServing(sequence) &&
      sizeOf(stock) >= count &&
      this.#isKnownValid(must(stock.claim), read);
    return isReady ? this.#takeFrom(stock, sequence, count) : this.#waiting.add(sequence, count);
  }

  /** Puts the values after `lastUsed` back, unless later ones have been handed out. */
  takeBack(sequence: KnownSequence, { values, takeId }: TakenNumbers, lastUsed: bigint): void {
    const stock = this.#stockOf(sequence);
    if (stock.claim?.takeId !== takeId || stock.lastTaken !== values.at(-1)) return;
    stock.lastTaken = lastUsed;
    const runs: Run[] = [];
    for (const value of values.slice(values.lastIndexOf(lastUsed) + 1)) {
      const run = runs.at(-1);
      if (run && run.after.last + BigInt(run.count) * sequence.descriptor.increment === value)
        run.count++;
      else runs.push({ after: { last: value, isCalled: false }, count: 1 });
    }
    stock.runs.unshift(...runs);
  }

  #stockOf(sequence: KnownSequence): Stock {
    const id = versionKey(sequence.descriptor);
    let stock = this.#stocks.get(id);
    if (stock === undefined) {
      const unused = { lastTaken: undefined, refilled: undefined, refilling: undefined };
      this.#stocks.set(id, (stock = { claim: undefined, runs: [], ...unused }));
    }
    return stock;
  }

  /** A single node reads without a wait, and so does a leader whose confirmation may follow later. */
  #isKnownValid(claim: Claim, read: NonTransactionalRead | undefined): boolean {
    const { kv, leases } = this.#parts;
    if (leases.covers(claim)) return true;
    const isImmediate =
      kv.replicasOf(claim.key).length === 1 ||
      (read?.onPending !== undefined && kv.leaderOf(claim.key) === kv.nodeId);
    const isValid = isImmediate && checkClaim(kv, claim, this.#signal, read);
    if (isPromise(isValid)) abandon(isValid);
    return isValid === true;
  }

  async #takeAfterWait(sequence: KnownSequence, count: number): Promise<TakenNumbers> {
    const { kv, leases } = this.#parts;
    const stock = this.#stockOf(sequence);
    if (sizeOf(stock) < count) await stock.refilling;
    const { claim } = stock;
    const isValid =
      claim !== undefined &&
      sizeOf(stock) >= count &&
      (leases.covers(claim) || (await checkClaim(kv, claim, this.#signal)));
    if (!isValid || stock.claim !== claim) {
      // This transaction begins after the requests have arrived, so it also checks the claim for them.
      await stock.refilling;
      await this.#refill(stock, sequence, count);
    }
    if (sizeOf(stock) === 0) throw exhausted(sequence.descriptor);
    return this.#takeFrom(stock, sequence, count);
  }

  #takeFrom(stock: Stock, sequence: KnownSequence, count: number): TakenNumbers {
    let values: bigint[] = [];
    for (let run = stock.runs[0]; run !== undefined && values.length < count; run = stock.runs[0]) {
      const share = Math.min(run.count, count - values.length);
      values = values.concat(numbersAfter(sequence.descriptor, run.after, share));
      run.after = { last: must(values.at(-1)), isCalled: true };
      if ((run.count -= share) === 0) stock.runs.shift();
    }
    stock.lastTaken = values.at(-1);
    if (sizeOf(stock) < Math.floor((stock.refilled?.count ?? 0) / 2)) {
      // After a failure, the request that finds the stock empty tries again, and reports the error.
      stock.refilling ??= this.#refill(stock, sequence, 0)
        .catch(() => (stock.refilled = undefined))
        .finally(() => (stock.refilling = undefined));
    }
    return { values, takeId: must(stock.claim).takeId, from: undefined };
  }

  /** Afterwards the stock has at least `needed` values, unless the sequence ends first. */
  async #refill(stock: Stock, sequence: KnownSequence, needed: number): Promise<void> {
    const { kv, env, keys, leases } = this.#parts;
    const { descriptor } = sequence;
    const atMs = env.clock.monotonicMs();
    let allocated: { readonly run: Run; readonly claim: Claim } | undefined;
    await this.#change(sequence, (before, encoded) => {
      const takeId = before.takeId ?? kv.uniqueInt().toString(36);
      const isKept = takeId === stock.claim?.takeId;
      const ahead = Math.min(
        isKept ? refillSize(stock, atMs) : REFILL_MIN.value,
        fairShare(descriptor, before),
      );
      const missing = needed - (isKept ? sizeOf(stock) : 0);
      const values = numbersAfter(descriptor, before, Math.max(ahead, missing));
      // Copy the descriptor, which may be a slice of a much larger buffer.
      const value = new Uint8Array(must(encoded));
      const descriptorRow = { key: keys.descriptor(descriptor.id), value };
      const claim = { key: keys.sequence(descriptor.stateId), descriptorRow, takeId };
      allocated = { run: { after: before, count: values.length }, claim };
      const last = values.at(-1);
      return last === undefined ? before : { last, isCalled: true, takeId };
    });
    const { run, claim } = must(allocated);
    if (stock.claim?.takeId !== claim.takeId) [stock.claim, stock.runs] = [claim, []];
    if (Buffer.compare(stock.claim.descriptorRow.value, claim.descriptorRow.value) !== 0)
      stock.claim = claim;
    if (run.count > 0) stock.runs.push(run);
    stock.refilled = { count: run.count, atMs };
    leases.covers(stock.claim);
  }
}

function sizeOf({ runs }: Stock): number {
  let size = 0;
  for (const { count } of runs) size += count;
  return size;
}

function refillSize({ refilled }: Stock, nowMs: number): number {
  if (refilled === undefined) return REFILL_MIN.value;
  const size = refilled.count * (nowMs - refilled.atMs < GROWTH_MS ? GROWTH : 0.5);
  return Math.min(Math.max(Math.floor(size), REFILL_MIN.value), REFILL_MAX.value);
}

function fairShare(sequence: SequenceDescriptor, { last }: SequenceValue): number {
  const { cycles, increment, min, max } = sequence;
  const first = increment > 0n ? min : max;
  return Math.floor(countAfter(sequence, cycles ? first : last) / SHARES);
}
