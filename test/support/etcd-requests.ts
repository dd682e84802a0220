/** Builds the requests of `EtcdApi` from texts, with etcd's defaults. */
import type {
  Compare,
  DeleteRangeRequest,
  KeyRange,
  KeyValue,
  PutRequest,
  RangeRequest,
} from '../../sql/coord/keys/key-requests.ts';
import type { WatchCreateRequest } from '../../src/app/etcd/etcd-api.ts';

export function bytes(text: string): Uint8Array {
  return Buffer.from(text, 'latin1');
}

export function textOf(value: Uint8Array): string {
  return Buffer.from(value).toString('latin1');
}

export function pairOf({ key, value }: KeyValue): string {
  return `${textOf(key)}=${textOf(value)}`;
}

/** `a` is one key, `a..c` is a range, and `a..` has no upper bound. */
export function keys(text: string): KeyRange {
  const [key = '', end] = text.split('..');
  return { key: bytes(key), rangeEnd: bytes(end === '' ? '\0' : (end ?? '')) };
}

export function put(key: string, value: string, more: Partial<PutRequest> = {}): PutRequest {
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
  return { key: bytes(key), value: bytes(value), lease: 0n, ...flags, ...more };
}

export function remove(text: string, prevKv = false): DeleteRangeRequest {
  return { ...keys(text), prevKv };
}

export function range(text: string, more: Partial<RangeRequest> = {}): RangeRequest {
  return {
    ...keys(text),
    limit: 0,
    revision: 0,
    sortOrder: 'NONE',
    sortTarget: 'KEY',
    serializable: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
    ...more,
  };
}

export function modifiedAt(text: string, modRevision: number): Compare {
  return { ...keys(text), target: 'MOD', result: 'EQUAL', modRevision };
}

export function watching(text: string, more: Partial<WatchCreateRequest> = {}): WatchCreateRequest {
  const flags = { progressNotify: false, prevKv: false, fragment: false };
  return { ...keys(text), startRevision: 0, filters: [], watchId: 0n, ...flags, ...more };
}
