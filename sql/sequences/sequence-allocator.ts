/**
 * Allocates sequence values for a node's sessions in one database.
 *
 * As in PostgreSQL, allocation is not transactional: it runs in its own small transactions, and a rollback does not
 * return values. One node serves an ordered sequence from its reserve (sequence-reserves.ts), and the other nodes ask
 * it (sequence-requests.ts). Any node can allocate with a transaction instead,
 * so correctness does not depend on knowing that node. Every node serves an unordered sequence (sequence-stocks.ts).
 *
 * Each allocation also reads the sequence's descriptor, because the cached one may be stale. Values must not be handed
 * out for a sequence that was dropped, restarted or altered on another node (`SequenceChanged`).
 */
import { must } from '../../base/assert.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type { NonTransactionalRead } from '../../base/kv/confirmation.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { LockOptions } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { DatabaseKeys } from '../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import type { SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { SequenceBatches } from './sequence-batches.ts';
import type { KnownSequence, State, TakenNumbers } from './sequence-numbers.ts';
import {
  SequenceChanged,
  decodeState,
  encodeState,
  exhausted,
  numbersAfter,
  stateOf,
  withoutUnused,
} from './sequence-numbers.ts';
import { SequenceAnswers } from './sequence-answers.ts';
import { SequenceRequests } from './sequence-requests.ts';
import { setvalKey } from './sequence-claims.ts';
import type { SequenceLeases } from './sequence-leases.ts';
import { SequenceStocks } from './sequence-stocks.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { SequenceReserves } from './sequence-reserves.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import { delegatedWait } from '../../base/waits.ts';
import { cancellationOf } from '../../base/cancellation.ts';
import { pointSpan } from '../../base/span.ts';

interface Parts {
  readonly kv: KvClient;
  readonly env: SessionEnv;
  /** OID of the database. */
  readonly database: number;
  readonly keys: DatabaseKeys;
  readonly reserves: SequenceReserves;
  readonly leases: SequenceLeases;
}

const TXN_BYTES = 1 << 20;
const TRIES_MAX = 50;
/** On a fast network a node has one request for a sequence in flight. On a slow one, a call waits this long at most. */
const OVERLAP_MS = 1;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10000 };

export class SequenceAllocator {
  readonly answers: SequenceAnswers;
  readonly #parts: Parts;
  readonly #requests: SequenceRequests;
  readonly #stocks: SequenceStocks;
  /** Requests that this node serves. They never wait for `#forwarded`, so two nodes cannot wait for each other. */
  readonly #local: SequenceBatches;
  /** Requests for the leader. */
  readonly #forwarded: SequenceBatches;
  readonly #signal = new AbortController().signal;

  /** States of temporary sequences by `stateId`. Undefined if the states are stored in the cluster. */
  readonly #states: Map<string, Uint8Array> | undefined;

  constructor(parts: Parts, states?: Map<string, Uint8Array>) {
    this.#parts = parts;
    this.#states = states;
    this.#requests = new SequenceRequests(parts);
    this.#stocks = new SequenceStocks(parts, (sequence, next) => this.#change(sequence, next));
    this.#local = new SequenceBatches(parts.env, (sequence, count) =>
      thenMaybe(
        this.#takeReserved(sequence, count),
        (taken) => taken ?? this.#take(sequence, count),
      ),
    );
    this.#forwarded = new SequenceBatches(
      parts.env,
      (sequence, count) => this.#forward(sequence, count),
      parts.kv.shortcuts['overlapping-rounds'] ? OVERLAP_MS : Infinity,
    );
    this.answers = new SequenceAnswers(parts, (sequence, count, read) =>
      this.#allocateHere(sequence, count, read),
    );
  }

  /** Returns an allocator that keeps its states in `states`, for a session's temporary sequences. */
  keptIn(states: Map<string, Uint8Array>): SequenceAllocator {
    return new SequenceAllocator(this.#parts, states);
  }

  /** Allocates between 1 and `count` values. Rejects with 2200H if the sequence is exhausted. */
  allocate(
    sequence: KnownSequence,
    count: number,
    read?: NonTransactionalRead,
  ): MaybePromise<TakenNumbers> {
    if (this.#states !== undefined) return this.#take(sequence, count);
    if (this.#isStocked(sequence)) return this.#stocks.take(sequence, count, read);
    return this.isRemote(sequence)
      ? this.#forwarded.add(sequence, count)
      : this.#allocateHere(sequence, count, read);
  }

  /** Shows a call of this allocator as a wait of the session that has `signal` (TXN-46), and returns `work`. */
  asWait<Work>({ id, stateId }: SequenceDescriptor, signal: AbortSignal, work: Work): Work {
    if (!(work instanceof Promise)) return work;
    return delegatedWait(cancellationOf(signal), 'sequence wait', work, () => [
      pointSpan(this.#parts.keys.descriptor(id)),
      pointSpan(this.#parts.keys.sequence(stateId)),
    ]);
  }

  /** Returns whether another node hands out the sequence's values. */
  isRemote({ descriptor, isOwn }: KnownSequence): boolean {
    if (this.#states !== undefined || isOwn || descriptor.isUnordered === true) return false;
    const { kv, keys } = this.#parts;
    return (kv.leaderOf(keys.sequence(descriptor.stateId)) ?? kv.nodeId) !== kv.nodeId;
  }

  async setValue(sequence: KnownSequence, value: bigint, isCalled: boolean): Promise<void> {
    const { name, min, max } = sequence.descriptor;
    if (value < min || value > max) {
      throw new SqlError(
        SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE,
        `setval: value ${value} is out of bounds for sequence "${name}" (${min}..${max})`,
      );
    }
    await this.#change(sequence, () => ({ last: value, isCalled, takeId: undefined }));
  }

  /**
   * Returns the last value that was allocated or set. With `closes`, the sequence's reserve, if any, hands out no more
   * values.
   */
  async read(sequence: SequenceDescriptor, { closes = false } = {}): Promise<SequenceValue> {
    if (this.#states !== undefined) return stateOf(sequence, this.#states.get(sequence.stateId));
    const { kv, keys, reserves } = this.#parts;
    const txn = kv.begin({ txnMaxBytes: TXN_BYTES, signal: new AbortController().signal });
    try {
      const row = await txn.get(keys.sequence(sequence.stateId), undefined);
      return await reserves.exact(stateOf(sequence, row), closes);
    } finally {
      txn.rollback();
    }
  }

  /**
   * Takes the state row of a sequence, and returns the row for an independent copy that continues from the same
   * position.
   */
  async copyOf(row: Uint8Array): Promise<Uint8Array> {
    return encodeState(await this.#parts.reserves.exact(decodeState(row), false));
  }

  /**
   * Gives the unused end of an allocation back to the sequence, unless the sequence has been advanced or set since. A
   * statement that used fewer values than it allocated then leaves no gap.
   */
  async giveBack(sequence: KnownSequence, taken: TakenNumbers, lastUsed: bigint): Promise<void> {
    if (this.#isStocked(sequence)) {
      this.#stocks.takeBack(sequence, taken, lastUsed);
      return;
    }
    const { keys, reserves } = this.#parts;
    const { stateId } = sequence.descriptor;
    const unused = { takeId: taken.takeId, lastUsed, lastTaken: must(taken.values.at(-1)) };
    const isDone =
      taken.from === undefined
        ? reserves.takeBack(keys.sequence(stateId), unused)
        : await this.#requests.giveBack(taken.from, stateId, unused);
    if (!isDone) await this.#change(sequence, (state) => withoutUnused(state, unused));
  }

  #isStocked({ descriptor, isOwn }: KnownSequence): boolean {
    return descriptor.isUnordered === true && !isOwn && this.#states === undefined;
  }

  async #forward(sequence: KnownSequence, count: number): Promise<TakenNumbers> {
    const taken = await this.#requests.take(sequence.descriptor, count);
    return taken ?? this.#allocateHere(sequence, count);
  }

  /** A request passes the batches if it can. They wait for confirmations, so their queue would otherwise never empty. */
  #allocateHere(
    sequence: KnownSequence,
    count: number,
    read?: NonTransactionalRead,
  ): MaybePromise<TakenNumbers> {
    const reserved = this.#takeReserved(sequence, count, read);
    return thenMaybe(reserved, (taken) => taken ?? this.#local.add(sequence, count));
  }

  #takeReserved(
    { descriptor, isOwn }: KnownSequence,
    count: number,
    read?: NonTransactionalRead,
  ): MaybePromise<TakenNumbers | undefined> {
    const { keys, reserves } = this.#parts;
    return isOwn
      ? undefined
      : reserves.take(keys.sequence(descriptor.stateId), descriptor, count, read);
  }

  async #take(sequence: KnownSequence, count: number): Promise<TakenNumbers> {
    const { kv, keys, reserves } = this.#parts;
    const { descriptor, isOwn } = sequence;
    const key = keys.sequence(descriptor.stateId);
    const release = (): Promise<void> => this.#release(descriptor);
    let taken: TakenNumbers | undefined;
    await this.#change(sequence, (before, encoded) => {
      const values = numbersAfter(descriptor, before, count);
      const last = values.at(-1);
      if (last === undefined) throw exhausted(descriptor);
      // Each attempt needs its own id, because the previous attempt may have committed.
      const takeId = kv.uniqueInt().toString(36);
      taken = { values, takeId, from: undefined };
      const after = { last, isCalled: true, takeId };
      // Unused values are recognized by their allocation id and their last value, so these must not repeat together.
      const hasWrapped =
        must(values[0]) + BigInt(values.length - 1) * descriptor.increment !== last;
      if (isOwn || hasWrapped || encoded === undefined || kv.leaderOf(key) !== kv.nodeId)
        return after;
      const descriptorRow = { key: keys.descriptor(descriptor.id), value: encoded };
      return reserves.toStore(key, { sequence: descriptor, descriptorRow, before, after, release });
    });
    return must(taken);
  }

  /** Rewrites the sequence's row without this node's reserve. Another node's reserve is left open. */
  async #release(descriptor: SequenceDescriptor): Promise<void> {
    const { kv, keys } = this.#parts;
    const [row] =
      (await kv.latestGets([{ key: keys.sequence(descriptor.stateId) }], this.#signal)) ?? [];
    if (row !== undefined && decodeState(row).keeper !== kv.nodeId) return;
    // `isOwn` skips the descriptor check, so the reserve is released even if the sequence has been altered.
    await this.#change({ descriptor, isOwn: true }, (state) => state);
  }

  async #change(
    { descriptor, isOwn }: KnownSequence,
    change: (state: State, encodedDescriptor?: Uint8Array) => State,
  ): Promise<void> {
    if (this.#states !== undefined) {
      const next = change(stateOf(descriptor, this.#states.get(descriptor.stateId)));
      this.#states.set(descriptor.stateId, encodeState(next));
      return;
    }
    const { kv, keys, reserves } = this.#parts;
    const key = keys.sequence(descriptor.stateId);
    for (let tries = 1; ; tries++) {
      const txn = kv.begin({ txnMaxBytes: TXN_BYTES, signal: new AbortController().signal });
      try {
        const [row] = await txn.lock([key], undefined, LOCK);
        const known = await txn.get(keys.descriptor(descriptor.id), undefined);
        // Reads are validated at commit, so a descriptor change after this check is detected too.
        if (!isOwn && !isCurrentVersion(descriptor, known))
          throw new SequenceChanged(descriptor.id);
        const stored = stateOf(descriptor, row?.value);
        const next = change(await reserves.exact(stored, true), known);
        if (next === stored) {
          txn.rollback();
          return;
        }
        await txn.put(key, encodeState(next), undefined);
        // TXN-51: the stocks of all nodes end with their allocation id.
        const endsStocks = descriptor.isUnordered === true && next.takeId !== stored.takeId;
        if (endsStocks && !isBroken('TXN-51 setval')) await txn.delete(setvalKey(key), undefined);
        await txn.commit();
        return;
      } catch (error) {
        txn.rollback();
        if (!canRepeat(error) || tries >= TRIES_MAX) throw error;
      }
    }
  }
}

function isCurrentVersion({ version }: SequenceDescriptor, bytes: Uint8Array | undefined): boolean {
  return bytes !== undefined && decodeDescriptor(bytes).version === version;
}

/** An increment with an ambiguous outcome is safe to repeat. At worst, some values are never used. */
function canRepeat(error: unknown): boolean {
  return error instanceof KvError && (error.retry === 'transaction' || error.code === 'ambiguous');
}
