/**
 * A model of etcd's keys. It takes the values and leases from the commits of `coord.kv`, and derives the revisions and
 * versions by etcd's rules. Keys and values are strings here, so that a difference is readable.
 */
import type * as etcd from '../../../../../sql/coord/keys/key-requests.ts';
import { must } from '../../../../../base/assert.ts';
import { asBuffer } from '../../../../../base/bytes.ts';
import type { TableHistory } from './table-history.ts';

export interface KeyRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly lease: bigint | null;
}

export interface ModelKey extends Omit<etcd.KeyValue, 'key' | 'value'> {
  readonly key: string;
  readonly value: string;
}

export interface ModelEvent {
  readonly type: etcd.KeyEvent['type'];
  readonly kv: ModelKey;
  readonly prevKv: ModelKey | undefined;
}

export type Keys = ReadonlyMap<string, ModelKey>;

const ABSENT = { value: '', createRevision: 0, modRevision: 0, version: 0, lease: 0n };

export function textOf(bytes: Uint8Array): string {
  return asBuffer(bytes).toString();
}

/** Copies a response with its bytes as text, and without its headers and undefined fields. */
export function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return textOf(value);
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(
    ([name, each]) => name !== 'header' && each !== undefined,
  );
  return Object.fromEntries(fields.map(([name, each]) => [name, plain(each)]));
}

export function isInRange({ key: start, rangeEnd }: etcd.KeyRange, key: string): boolean {
  if (rangeEnd.length === 0) return key === textOf(start);
  return key >= textOf(start) && (textOf(rangeEnd) === '\0' || key < textOf(rangeEnd));
}

export function keysIn(keys: Keys, range: etcd.KeyRange): ModelKey[] {
  const found = [...keys.values()].filter(({ key }) => isInRange(range, key));
  return found.sort((a, b) => (a.key < b.key ? -1 : 1));
}

function afterPut(keys: Keys, put: KeyRow, modRevision: number): ModelKey {
  const key = textOf(put.key);
  const { createRevision = modRevision, version = 0 } = keys.get(key) ?? {};
  const [value, lease] = [textOf(put.value), put.lease ?? 0n];
  return { key, value, lease, createRevision, modRevision, version: version + 1 };
}

export class KeyModel {
  events: ModelEvent[] = [];
  #states: { readonly revision: number; readonly keys: Keys }[] = [];

  load({ changes }: TableHistory<KeyRow>): void {
    const keys = new Map<string, ModelKey>();
    this.events = [];
    this.#states = [];
    for (const { ts, row, old } of changes) {
      const key = textOf(must(row ?? old).key);
      const kv = row === undefined ? { ...ABSENT, key, modRevision: ts } : afterPut(keys, row, ts);
      this.events.push({ type: row === undefined ? 'DELETE' : 'PUT', kv, prevKv: keys.get(key) });
      if (row === undefined) keys.delete(key);
      else keys.set(key, kv);
      this.#states.push({ revision: ts, keys: new Map(keys) });
    }
  }

  keysAt(revision: number): Keys {
    return this.#states.findLast((state) => state.revision <= revision)?.keys ?? new Map();
  }

  /** Runs a transaction on the keys of revision `base`. Its writes get `revision`. */
  apply(
    request: etcd.TxnRequest,
    base: number,
    revision: number,
  ): { response: unknown; keys: Keys } {
    const before = this.keysAt(base);
    const keys = new Map(before);
    const run = ({ compare, success, failure }: etcd.TxnRequest): unknown => {
      const succeeded = compare.every((each) => isSatisfied(before, each));
      return { succeeded, responses: (succeeded ? success : failure).map(runOp) };
    };
    const runOp = (op: etcd.RequestOp): unknown => {
      const { requestRange: range, requestPut: put, requestDeleteRange: deletion } = op;
      if (range !== undefined)
        return {
          responseRange: read(range.revision > 0 ? this.keysAt(range.revision) : keys, range),
        };
      if (put !== undefined) {
        const kv = afterPut(keys, put, revision);
        const prevKv = put.prevKv ? keys.get(kv.key) : undefined;
        keys.set(kv.key, kv);
        return { responsePut: { prevKv } };
      }
      if (deletion === undefined) return { responseTxn: run(must(op.requestTxn)) };
      const gone = keysIn(keys, deletion);
      for (const { key } of gone) keys.delete(key);
      return {
        responseDeleteRange: { deleted: gone.length, prevKvs: deletion.prevKv ? gone : [] },
      };
    };
    return { response: plain(run(request)), keys };
  }
}

function read(keys: Keys, request: etcd.RangeRequest): unknown {
  const all = keysIn(keys, request);
  if (request.sortOrder === 'DESCEND') all.reverse();
  const kvs = all.slice(0, request.limit || Infinity);
  return { kvs, more: kvs.length < all.length, count: all.length };
}

function isSatisfied(keys: Keys, compare: etcd.Compare): boolean {
  const found = keysIn(keys, compare);
  return (found.length === 0 ? [ABSENT] : found).every((kv) => {
    const order = {
      VERSION: kv.version - (compare.version ?? 0),
      CREATE: kv.createRevision - (compare.createRevision ?? 0),
      MOD: kv.modRevision - (compare.modRevision ?? 0),
      LEASE: Number(kv.lease - (compare.lease ?? 0n)),
      VALUE: Buffer.compare(Buffer.from(kv.value), compare.value ?? Buffer.alloc(0)),
    }[compare.target];
    if (kv === ABSENT && compare.target === 'VALUE') return false;
    const results = {
      EQUAL: order === 0,
      NOT_EQUAL: order !== 0,
      GREATER: order > 0,
      LESS: order < 0,
    };
    return results[compare.result];
  });
}
