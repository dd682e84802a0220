/**
 * Generates random requests for etcd's API, in the form that protobufjs takes. A revision is an ordinal: 1 is the empty
 * store, and each write adds one, as in etcd.
 */
import type { Random } from '../../base/env/env.ts';

export type Message = Record<string, unknown>;

/** Go's sort keeps the order of ties for up to 12 elements, so there are no more keys than that. */
const KEYS = ['a', 'a\0', 'a/1', 'a/2', 'b', 'b\x01', 'c', '\0', '\xff\xff'];
const VALUES = ['', 'x', 'y', 'x\0', '\xfe'];
const LEASES = [1, 2, -3];
const TTL_SECONDS = 3600;

export class EtcdOperations {
  /** The ordinal of the current revision. */
  revision = 1;
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  next(): [method: string, request: Message] {
    const ID = this.#pick(LEASES);
    const roll = this.#random.int(0, 99);
    if (roll < 22) return ['KV/Put', this.#put()];
    if (roll < 44) return ['KV/Range', this.#range()];
    if (roll < 49) return ['KV/DeleteRange', this.#deleteRange()];
    if (roll < 89) return ['KV/Txn', this.#txn(2)];
    if (roll < 93) return ['Lease/LeaseGrant', { ID, TTL: this.chance(0.1) ? 1e10 : TTL_SECONDS }];
    if (roll < 95) return ['Lease/LeaseRevoke', { ID }];
    if (roll < 98) return ['Lease/LeaseTimeToLive', { ID, keys: this.chance(0.8) }];
    return roll < 99 ? ['Lease/LeaseKeepAlive', { ID }] : ['Lease/LeaseLeases', {}];
  }

  compaction(): Message {
    return { revision: this.#someRevision() };
  }

  /** Returns a watch whose range includes the key `z`. */
  watch(): Message {
    return {
      key: bytesOf(this.#pick(['', 'a', 'a/2', 'b', 'c'])),
      rangeEnd: bytesOf(this.#pick(['\0', 'zz'])),
      startRevision: this.chance(0.2) ? 0 : Math.min(this.#someRevision(), this.revision + 1),
      prevKv: this.chance(0.5),
      filters: this.#pick([[], [], [0], [1]]),
    };
  }

  chance(share: number): boolean {
    return this.#random.next() < share;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.int(0, items.length - 1)]!;
  }

  /** Only etcd's revisions are consecutive, so the next ordinal cannot name that of a transaction's own puts. */
  #reachedRevision(): number {
    return Math.min(this.#someRevision(), this.revision);
  }

  #someRevision(): number {
    return Math.max(1, this.revision + this.#random.int(-12, 1));
  }

  #sometimes(share: number, value: number): number {
    return this.chance(share) ? value : 0;
  }

  #keys(rangeShare: number): Message {
    const key = this.chance(0.005) ? '' : this.#pick(KEYS);
    const end = this.chance(rangeShare) ? this.#pick([...KEYS, '\0', '\0', 'd', 'd']) : '';
    return { key: bytesOf(key), rangeEnd: bytesOf(end) };
  }

  #put(): Message {
    const [ignoresValue, ignoresLease] = [this.chance(0.08), this.chance(0.08)];
    return {
      key: this.#keys(0).key,
      value: bytesOf(ignoresValue && this.chance(0.9) ? '' : this.#pick(VALUES)),
      lease: this.#sometimes(0.2, this.#pick(LEASES)),
      prevKv: this.chance(0.4),
      ignoreValue: ignoresValue,
      ignoreLease: ignoresLease,
    };
  }

  #deleteRange(): Message {
    return { ...this.#keys(0.3), prevKv: this.chance(0.5) };
  }

  #range(): Message {
    return {
      ...this.#keys(0.75),
      limit: this.#sometimes(0.5, this.#random.int(-1, 4)),
      revision: this.#sometimes(0.15, this.#someRevision()),
      sortOrder: this.#random.int(0, 2),
      sortTarget: this.#sometimes(0.6, this.#random.int(0, 4)),
      serializable: this.chance(0.1),
      keysOnly: this.chance(0.2),
      countOnly: this.chance(0.1),
      minModRevision: this.#sometimes(0.1, this.#someRevision()),
      maxModRevision: this.#sometimes(0.1, this.#reachedRevision()),
      minCreateRevision: this.#sometimes(0.1, this.#someRevision()),
      maxCreateRevision: this.#sometimes(0.1, this.#reachedRevision()),
    };
  }

  #compare(): Message {
    const operands = [
      { version: this.#random.int(0, 3) },
      { createRevision: this.#sometimes(0.7, this.#someRevision()) },
      { modRevision: this.#sometimes(0.7, this.#someRevision()) },
      { value: bytesOf(this.#pick(VALUES)) },
      { lease: this.#sometimes(0.5, this.#pick(LEASES)) },
    ];
    const target = this.#random.int(0, 4);
    const operand = this.chance(0.95) ? operands[target] : this.#pick(operands);
    return { ...this.#keys(0.15), result: this.#random.int(0, 3), target, ...operand };
  }

  #txn(depth: number): Message {
    const list = (max: number, make: () => Message): Message[] =>
      Array.from({ length: this.#random.int(0, max) }, make);
    const operation = (): Message => {
      const roll = this.#random.int(0, 199);
      if (roll === 0) return {};
      if (roll < 75) return { requestPut: this.#put() };
      if (roll < 105) return { requestDeleteRange: this.#deleteRange() };
      if (roll < 175 || depth === 0) return { requestRange: this.#range() };
      return { requestTxn: this.#txn(depth - 1) };
    };
    const compare = list(2, () => this.#compare());
    return { compare, success: list(4, operation), failure: list(2, operation) };
  }
}

export function bytesOf(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}
