/**
 * The queue behind a lock or an election, in the layout of etcd's own recipes. Each candidate has the key `NAME/LEASE`,
 * with the lease id in hexadecimal. The key with the lowest create revision wins.
 */
import type { KeyChange } from '../../../../sql/coord/keys/key-feed.ts';
import { Compacted } from '../../../../sql/coord/keys/key-errors.ts';
import { isTooOld } from '../../../../sql/coord/keys/key-history.ts';
import type {
  Compare,
  KeyRange,
  KeyValue,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../../sql/coord/keys/key-requests.ts';
import { copyOf, NO_BYTES } from '../../../../sql/coord/keys/key-tables.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import type { Subscription } from '../../../../base/kv/shared-feed/subscription.ts';
import type { MaybePromise } from '../../../../base/maybe-promise.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { EtcdError } from '../etcd-error.ts';
import type { Caller, KeyStore, StoreHost } from './store-host.ts';

export interface Snapshot {
  readonly store: KeyStore;
  readonly revision: number;
  readonly ts: Timestamp;
}

/** The candidates at one snapshot, the winner first. */
interface Queue {
  readonly snapshot: Snapshot;
  readonly kvs: readonly KeyValue[];
}

/** What a call keeps of a candidate while it waits. */
export type Candidate = Pick<KeyValue, 'key' | 'createRevision'>;

interface Place {
  readonly snapshot: Snapshot;
  /** 0 for the winner. */
  readonly place: number;
  readonly own: Candidate;
  /** The second candidate ahead, or else the winner. */
  readonly ahead: Candidate;
}

type Visit = (changes: readonly KeyChange[]) => MaybePromise<boolean>;

export interface Turn {
  readonly revision: number;
  readonly createRevision: number;
}

export function candidateKey(name: Uint8Array, lease: bigint): Uint8Array {
  return Buffer.concat([name, Buffer.from(`/${lease.toString(16)}`)]);
}

export function isCreatedAt(key: Uint8Array, createRevision: number): Compare {
  return { key, rangeEnd: NO_BYTES, target: 'CREATE', result: 'EQUAL', createRevision };
}

/** Without a value, the key keeps the one that it has. */
export function putOf(key: Uint8Array, value: Uint8Array | undefined, lease: bigint): RequestOp {
  const flags = { prevKv: false, ignoreValue: value === undefined, ignoreLease: false };
  return { requestPut: { key, value: value ?? NO_BYTES, lease, ...flags } };
}

/** Reads one key without its value. */
export function keyRequest(key: Uint8Array): RangeRequest {
  return {
    key,
    rangeEnd: NO_BYTES,
    limit: 0,
    revision: 0,
    sortOrder: 'NONE',
    sortTarget: 'KEY',
    serializable: false,
    keysOnly: true,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
}

export class Candidates {
  readonly #host: StoreHost;
  readonly #caller: Caller;
  /** The keys with the prefix `NAME/`. The byte after `/` is `0`. */
  readonly #range: KeyRange;

  constructor(host: StoreHost, caller: Caller, name: Uint8Array) {
    this.#host = host;
    this.#caller = caller;
    const withSuffix = (suffix: string): Uint8Array => Buffer.concat([name, Buffer.from(suffix)]);
    this.#range = { key: withSuffix('/'), rangeEnd: withSuffix('0') };
  }

  /** `asOf` is a revision that was reached during this call. A read there needs no clock round. */
  read(what: 'winner' | 'all keys', asOf?: number): Promise<Queue> {
    const request: RangeRequest = {
      ...keyRequest(NO_BYTES),
      ...this.#range,
      limit: what === 'winner' ? 1 : 0,
      sortOrder: 'ASCEND',
      sortTarget: 'CREATE',
      keysOnly: what === 'all keys',
    };
    return this.#host.call(this.#caller, 'r', async (store) => {
      const [{ kvs, header }, ts] = await store.reads.rangeAt(
        request,
        this.#caller,
        asOf as Timestamp | undefined,
      );
      return { snapshot: { store, revision: header.revision, ts }, kvs };
    });
  }

  /**
   * Waits until `key` wins. A candidate further back waits for the second candidate ahead of it to leave, and then
   * reads the queue again. So the next in line already knows that it is, and the hand-over needs no read.
   */
  async waitForTurn(key: Uint8Array, joinedAt: number): Promise<Turn> {
    for (let asOf: number | undefined = joinedAt; ;) {
      const { snapshot, place, own, ahead } = await this.#findPlace(key, asOf);
      const { createRevision } = own;
      if (place === 0) return { revision: snapshot.revision, createRevision };
      let revision: number | undefined;
      await this.follow(snapshot, place === 1 ? undefined : ahead.key, (changes) => {
        if (changes.some((change) => ends(change, own))) return false;
        revision = changes.find((change) => ends(change, ahead))?.ts;
        return revision === undefined;
      });
      if (place === 1 && revision !== undefined) return { revision, createRevision };
      asOf = revision;
    }
  }

  /**
   * Returns the transaction that removes the entry of a call that has given up. It can run arbitrarily late, so it
   * spares an entry that was written after `writtenAt`. `inherited` is the create revision of an entry that the call
   * took over. That entry stays if it is the winner, because another call may have reported it as such.
   */
  withdrawal(key: Uint8Array, writtenAt: number, inherited: number | undefined): TxnRequest {
    const entry = { key, rangeEnd: NO_BYTES };
    let removal: RequestOp = { requestDeleteRange: { ...entry, prevKv: false } };
    if (inherited !== undefined) {
      const isWinner: Compare = {
        ...this.#range,
        target: 'CREATE',
        result: 'GREATER',
        createRevision: inherited - 1,
      };
      removal = { requestTxn: { compare: [isWinner], success: [], failure: [removal] } };
    }
    const isOwn: Compare = { ...entry, target: 'MOD', result: 'EQUAL', modRevision: writtenAt };
    return { compare: [isOwn], success: [removal], failure: [] };
  }

  /** The queue is not kept, because the waiters together would need memory that is quadratic in their number. */
  async #findPlace(key: Uint8Array, asOf: number | undefined): Promise<Place> {
    const { snapshot, kvs } = await this.read('all keys', asOf);
    this.#caller.memory?.clear();
    const place = kvs.findIndex((kv) => isSame(kv.key, key));
    const [own, ahead] = [kvs[place], kvs[Math.max(place - 2, 0)]];
    if (own === undefined || ahead === undefined)
      throw new EtcdError('UNKNOWN', 'mutex: session is expired');
    return { snapshot, place, own: candidateOf(own), ahead: candidateOf(ahead) };
  }

  /**
   * Passes the changes of `key`, or of all candidates, to `visit` until it returns false. It also returns if it cannot
   * go on from the snapshot. The caller must then read the queue again.
   */
  async follow({ store, ts }: Snapshot, key: Uint8Array | undefined, visit: Visit): Promise<void> {
    const { signal } = this.#caller;
    const range = key === undefined ? this.#range : { key, rangeEnd: NO_BYTES };
    if (store !== this.#host.lastStore) return;
    const subscription = store.feed.subscribe(store.reads.tables.spanOf(range), ts);
    const close = (): void => subscription.close();
    signal.addEventListener('abort', close);
    try {
      while (!signal.aborted) if (!(await this.#visitNext(subscription, visit))) return;
    } catch (error) {
      const isClosed = error instanceof KvError && error.code === 'cancelled';
      if (!isClosed && !isTooOld(error) && !(error instanceof Compacted)) throw error;
    } finally {
      signal.removeEventListener('abort', close);
      close();
    }
    if (signal.aborted) throw new KvError('cancelled', 'the call was canceled');
  }

  /** A method of its own lets go of the changes before the next wait. */
  async #visitNext(subscription: Subscription<KeyChange>, visit: Visit): Promise<boolean> {
    const { changes, resolved } = await subscription.next();
    // A part of a large revision could show that the winner has left, but not that the caller has too.
    if (changes.some((change) => change.ts > resolved)) return false;
    await this.#host.recheck(this.#caller, 'r');
    for (const { ts } of changes) {
      const checking = this.#host.requireChangeRead(this.#caller, ts);
      if (checking !== undefined) await checking;
    }
    return visit(changes);
  }
}

export function candidateOf({ key, createRevision }: KeyValue): Candidate {
  return { key: copyOf(key), createRevision };
}

/** Whether the change removes the candidate from the queue. */
export function ends({ event }: KeyChange, candidate: Candidate): boolean {
  const { key, createRevision } = event.kv;
  return createRevision !== candidate.createRevision && isSame(key, candidate.key);
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}
