/**
 * Numbers of sequences, for a node's sessions in one database. Not transactional: numbers are taken by small transactions of
 * their own, and what is taken is gone, as in Postgres. Requests for one sequence that arrive while an increment is
 * under way, or in the same turn, share the next one. One queue per sequence; bounded by the number of sessions.
 *
 * Each of these transactions also reads the sequence's descriptor: what the node knows of it may be old, and numbers of
 * a sequence that was dropped, restarted or altered elsewhere must not be given out (`SequenceChanged`).
 */
import type { KvClient, LockOptions } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import type { DatabaseKeys } from '../catalog/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/descriptor-codec.ts';
import type { SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SessionEnv } from './session-env.ts';

export interface KnownSequence {
  readonly descriptor: SequenceDescriptor;
  /** Made or changed by the session's own transaction: the catalog does not say so yet. */
  readonly isOwn: boolean;
}

/** The sequence is no more what it was taken for: it is to be looked up again. */
export class SequenceChanged extends Error {
  override readonly name = 'SequenceChanged';
  readonly id: number;

  constructor(id: number) {
    super(`sequence ${id} has changed`);
    this.id = id;
  }
}

interface State extends SequenceValue {
  /** Of the taking that left it so; undefined: it was set. */
  readonly takeId: string | undefined;
}

/** Numbers in the order in which they are to be used. */
export interface TakenNumbers {
  readonly values: readonly bigint[];
  readonly takeId: string;
}

interface Request {
  readonly sequence: KnownSequence;
  readonly count: number;
  readonly resolve: (taken: TakenNumbers) => void;
  readonly reject: (error: unknown) => void;
}

const TXN_BYTES = 1 << 20;
const TRIES_MAX = 50;
const LOCK: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 10000 };

export class SequenceAllocator {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  readonly #keys: DatabaseKeys;
  readonly #queues = new Map<string, Request[]>();

  /** By `stateId`, where they are not in the cluster. */
  readonly #states: Map<string, Uint8Array> | undefined;

  constructor(kv: KvClient, env: SessionEnv, keys: DatabaseKeys, states?: Map<string, Uint8Array>) {
    this.#states = states;
    this.#keys = keys;
    this.#kv = kv;
    this.#env = env;
  }

  /** One for a session's temporary sequences. */
  keptIn(states: Map<string, Uint8Array>): SequenceAllocator {
    return new SequenceAllocator(this.#kv, this.#env, this.#keys, states);
  }

  /** Up to `count` numbers, at least one. Rejects with 2200H at the end of the sequence. */
  allocate(sequence: KnownSequence, count: number): Promise<TakenNumbers> {
    return new Promise((resolve, reject) => {
      const request = { sequence, count, resolve, reject };
      const { stateId, version } = sequence.descriptor;
      // NB: of two versions each gives out its own numbers, and one of them will be found to be old.
      const key = `${stateId} ${version}`;
      const queue = this.#queues.get(key);
      if (queue !== undefined) {
        queue.push(request);
        return;
      }
      this.#queues.set(key, [request]);
      this.#env.scheduler.defer(() => void this.#pump(key));
    });
  }

  async setValue(sequence: KnownSequence, value: bigint, isCalled: boolean): Promise<void> {
    const { name, min, max } = sequence.descriptor;
    if (value < min || value > max) {
      throw new SqlError(
        SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE,
        `setval: value ${value} is out of bounds for sequence "${name}" (${min}..${max})`,
      );
    }
    const next = { last: value, isCalled, takeId: undefined };
    await this.#change(sequence, () => ({ next, result: undefined }));
  }

  /** The last number taken or set, as it is now. */
  async read(sequence: SequenceDescriptor): Promise<SequenceValue> {
    if (this.#states !== undefined)
      return decodeState(sequence, this.#states.get(sequence.stateId));
    const { signal } = new AbortController();
    const txn = this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal });
    try {
      return decodeState(sequence, await txn.get(this.#keys.sequence(sequence.stateId), undefined));
    } finally {
      txn.rollback();
    }
  }

  /**
   * Gives back the end of what was taken, if nobody has taken or set anything since: a statement that has used fewer
   * numbers than it took leaves no gap.
   */
  async giveBack(sequence: KnownSequence, taken: TakenNumbers, lastUsed: bigint): Promise<void> {
    await this.#change(sequence, (state) => {
      const isUntouched = state.takeId === taken.takeId && state.last === taken.values.at(-1);
      const next = { ...state, last: lastUsed };
      return { next: isUntouched ? next : state, result: undefined };
    });
  }

  async #pump(key: string): Promise<void> {
    for (;;) {
      const requests = this.#queues.get(key) ?? [];
      const first = requests[0];
      if (first === undefined) break;
      this.#queues.set(key, []);
      try {
        await this.#serve(first.sequence, requests);
      } catch (error) {
        for (const request of requests) request.reject(error);
      }
    }
    this.#queues.delete(key);
  }

  async #serve(sequence: KnownSequence, requests: readonly Request[]): Promise<void> {
    const { descriptor } = sequence;
    const count = requests.reduce((sum, request) => sum + request.count, 0);
    const takeId = this.#kv.uniqueInt().toString(36);
    const values = await this.#change(sequence, (state) => take(descriptor, state, count, takeId));
    let at = 0;
    for (const [i, request] of requests.entries()) {
      // Near the end of the sequence there may be fewer than asked: each gets one before anyone gets more.
      const others = requests.length - i - 1;
      const share = Math.min(request.count, values.length - at - others);
      if (share > 0) request.resolve({ values: values.slice(at, at + share), takeId });
      else request.reject(exhausted(descriptor));
      at += Math.max(share, 0);
    }
  }

  async #change<T>(
    { descriptor, isOwn }: KnownSequence,
    change: (state: State) => { readonly next: State; readonly result: T },
  ): Promise<T> {
    if (this.#states !== undefined) {
      const { next, result } = change(
        decodeState(descriptor, this.#states.get(descriptor.stateId)),
      );
      this.#states.set(descriptor.stateId, encodeState(next));
      return result;
    }
    for (let tries = 1; ; tries++) {
      const signal = new AbortController().signal;
      const txn = this.#kv.begin({ txnMaxBytes: TXN_BYTES, signal });
      try {
        const key = this.#keys.sequence(descriptor.stateId);
        const alsoRead = [this.#keys.descriptor(descriptor.id)];
        const [row, known] = await txn.lock([key], undefined, { ...LOCK, alsoRead });
        if (!isOwn) checkInForce(descriptor, known?.value);
        const { next, result } = change(decodeState(descriptor, row?.value));
        await txn.put(key, encodeState(next), undefined);
        await txn.commit();
        return result;
      } catch (error) {
        txn.rollback();
        if (!canRepeat(error) || tries >= TRIES_MAX) throw error;
      }
    }
  }
}

/** NB: what is read is validated when the transaction commits, so a change that comes meanwhile is found too. */
function checkInForce({ id, version }: SequenceDescriptor, bytes: Uint8Array | undefined): void {
  if (bytes === undefined || decodeDescriptor(bytes).version !== version) {
    throw new SequenceChanged(id);
  }
}

/** An ambiguous increment may be repeated: at worst some numbers are never used. */
function canRepeat(error: unknown): boolean {
  return error instanceof KvError && (error.retry === 'transaction' || error.code === 'ambiguous');
}

function take(
  sequence: SequenceDescriptor,
  state: State,
  count: number,
  takeId: string,
): { next: State; result: bigint[] } {
  const { increment, min, max, cycles } = sequence;
  const values: bigint[] = [];
  let { last, isCalled } = state;
  while (values.length < count) {
    let next = isCalled ? last + increment : last;
    if (next > max || next < min) {
      if (!cycles) break;
      next = increment > 0n ? min : max;
    }
    values.push(next);
    last = next;
    isCalled = true;
  }
  if (values.length === 0) throw exhausted(sequence);
  return { next: { last, isCalled, takeId }, result: values };
}

function exhausted({ name, increment, min, max }: SequenceDescriptor): SqlError {
  const [end, bound] = increment > 0n ? ['maximum', max] : ['minimum', min];
  return new SqlError(
    SQLSTATE.SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
    `nextval: reached ${end} value of sequence "${name}" (${bound})`,
  );
}

function encodeState({ last, isCalled, takeId }: State): Uint8Array {
  const text = `${isCalled ? '1' : '0'}${last}`;
  return Buffer.from(takeId === undefined ? text : `${text} ${takeId}`, 'latin1');
}

function decodeState({ start, first }: SequenceDescriptor, bytes: Uint8Array | undefined): State {
  if (bytes === undefined) return { last: first ?? start, isCalled: false, takeId: undefined };
  const [value = '', takeId] = Buffer.from(bytes).toString('latin1').split(' ');
  return { last: BigInt(value.slice(1)), isCalled: value.startsWith('1'), takeId };
}
