/**
 * Runs the compares and writes of an etcd transaction, either in a row program or in an ordinary transaction. As in
 * etcd, all compares see the state before the transaction, including those of nested transactions. Range reads are
 * evaluated afterwards (txn-response.ts).
 */
import type { KvCursor } from '../../../base/kv/kv-txn.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { liveLease } from '../leases/lease-rows.ts';
import { KeyError } from './key-errors.ts';
import type {
  Compare,
  DeleteRangeRequest,
  KeyValue,
  PutRequest,
  RequestOp,
  TxnRequest,
} from './key-requests.ts';
import { NO_BYTES, UNCOMMITTED } from './key-tables.ts';
import type { KeyView } from './key-view.ts';
import { withoutValue } from './range-reader.ts';
import type { ResponseSize } from './response-memory.ts';
import { writeRevisionRow } from './revision-row.ts';
import type { RowTxn } from '../../../base/kv/row-programs.ts';

export interface WriteResult {
  /** The number of keys that were put or deleted. */
  readonly count: number;
  /** The replaced or deleted keys, as far as the response depends on them. */
  readonly previous: readonly KeyValue[];
}

export interface TxnOutcome {
  /** The revision of the store before the transaction. */
  readonly base: number;
  /** Whether the compares succeeded, for each transaction that ran, in preorder. */
  readonly branches: readonly boolean[];
  /** The results of the puts and deletes that ran, in order. */
  readonly writes: readonly WriteResult[];
}

/** A Put or DeleteRange call is a transaction with one operation. */
export interface KeyTxn extends TxnRequest {
  readonly isSingleCall?: boolean;
}

const ABSENT: KeyValue = {
  key: NO_BYTES,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  value: NO_BYTES,
  lease: 0n,
};
const NONE: readonly never[] = [];

export function hasChanges({ writes }: TxnOutcome): boolean {
  return writes.some(({ count }) => count > 0);
}

/** `size` counts the previous values that the outcome keeps. */
export function* evaluateTxn(
  view: KeyView<RowTxn>,
  request: KeyTxn,
  base: number,
  size: ResponseSize,
): Steps<TxnOutcome> {
  const branches: boolean[] = [];
  const ops: RequestOp[] = [];
  yield* chooseBranches(view, request, branches, ops);
  for (const { requestPut: put } of ops) {
    if (put === undefined) continue;
    // etcd checks a Put call's lease first, and in a transaction the key.
    const needsKey = put.ignoreValue || put.ignoreLease;
    if (needsKey && request.isSingleCall === true) yield* requireLease(view, put.lease);
    if (needsKey && (yield* view.get(view.tables.rowKey(put.key))) === undefined)
      throw new KeyError('key_not_found');
    if (put.lease !== 0n) yield* requireLease(view, put.lease);
  }
  const writes: WriteResult[] = [];
  let change: 'put' | 'delete' = 'delete';
  for (const { requestPut, requestDeleteRange } of ops) {
    if (requestPut !== undefined) {
      writes.push(yield* applyPut(view, requestPut, size));
      change = 'put';
    } else if (requestDeleteRange !== undefined) {
      writes.push(yield* applyDelete(view, requestDeleteRange, size));
    }
  }
  const outcome = { base, branches, writes };
  if (hasChanges(outcome)) yield* wait(writeRevisionRow(view.txn, view.tables, change));
  return outcome;
}

/** Returns the key as the put leaves it. */
export function afterPut(put: PutRequest, previous: KeyValue | undefined): KeyValue {
  return {
    key: put.key,
    createRevision: previous?.createRevision ?? UNCOMMITTED,
    modRevision: UNCOMMITTED,
    version: (previous?.version ?? 0) + 1,
    value: put.ignoreValue ? (previous?.value ?? NO_BYTES) : put.value,
    lease: put.ignoreLease ? (previous?.lease ?? 0n) : put.lease,
  };
}

/** Appends the chosen branches, and their operations apart from nested transactions. */
function* chooseBranches(
  view: KeyView<RowTxn>,
  request: TxnRequest,
  branches: boolean[],
  ops: RequestOp[],
): Steps<void> {
  let succeeded = true;
  for (const compare of request.compare) succeeded &&= yield* isSatisfied(view, compare);
  branches.push(succeeded);
  for (const op of succeeded ? request.success : request.failure) {
    if (op.requestTxn === undefined) ops.push(op);
    else yield* chooseBranches(view, op.requestTxn, branches, ops);
  }
}

function* isSatisfied(view: KeyView<RowTxn>, compare: Compare): Steps<boolean> {
  const span = view.tables.spanOf(compare);
  if (compare.rangeEnd.length === 0) return matches(compare, yield* view.get(span.start));
  if (span.start === span.end) return matches(compare, undefined);
  const ranges = view.forRanges();
  const cursor = ranges.scan(span);
  try {
    let isEmpty = true;
    for (
      let all;
      (all = yield* batchMatches(ranges, cursor, compare)) !== undefined;
      isEmpty = false
    )
      if (!all) return false;
    return !isEmpty || matches(compare, undefined);
  } finally {
    view.close(cursor);
  }
}

/** Returns undefined at the end of the scan. */
function* batchMatches(
  view: KeyView,
  cursor: KvCursor,
  compare: Compare,
): Steps<boolean | undefined> {
  const rows = yield* view.nextBatch(cursor);
  return rows && (yield* view.decode(rows)).every((kv) => matches(compare, kv));
}

function matches(compare: Compare, kv: KeyValue | undefined): boolean {
  if (kv === undefined && compare.target === 'VALUE') return false;
  const order = orderOf(compare, kv ?? ABSENT);
  switch (compare.result) {
    case 'EQUAL':
      return order === 0;
    case 'NOT_EQUAL':
      return order !== 0;
    case 'GREATER':
      return order > 0;
    case 'LESS':
      return order < 0;
  }
}

function orderOf(compare: Compare, kv: KeyValue): number {
  switch (compare.target) {
    case 'VERSION':
      return kv.version - (compare.version ?? 0);
    case 'CREATE':
      return kv.createRevision - (compare.createRevision ?? 0);
    case 'MOD':
      return kv.modRevision - (compare.modRevision ?? 0);
    case 'VALUE':
      return Buffer.compare(kv.value, compare.value ?? NO_BYTES);
    case 'LEASE':
      return Number(kv.lease - (compare.lease ?? 0n));
  }
}

function* requireLease({ txn, tables }: KeyView<RowTxn>, lease: bigint): Steps<void> {
  if (lease !== 0n && (yield* liveLease(txn, tables.leases, lease)) === undefined)
    throw new KeyError('lease_not_found');
}

function* applyPut(view: KeyView<RowTxn>, put: PutRequest, size: ResponseSize): Steps<WriteResult> {
  const key = view.tables.rowKey(put.key);
  const previous = yield* view.get(key);
  yield* view.tables.put(view.txn, key, afterPut(put, previous), previous?.lease ?? 0n);
  if (previous === undefined) return { count: 1, previous: NONE };
  if (!put.prevKv && !put.ignoreValue) return { count: 1, previous: [withoutValue(previous)] };
  size.add(previous);
  return { count: 1, previous: [previous] };
}

function* applyDelete(
  view: KeyView<RowTxn>,
  request: DeleteRangeRequest,
  size: ResponseSize,
): Steps<WriteResult> {
  const { txn, tables } = view;
  const span = tables.spanOf(request);
  if (span.start === span.end) return { count: 0, previous: NONE };
  if (request.rangeEnd.length === 0) {
    const kv = yield* view.get(span.start);
    if (kv === undefined) return { count: 0, previous: NONE };
    if (request.prevKv) size.add(kv);
    yield* tables.delete(txn, span.start, kv.lease);
    return { count: 1, previous: request.prevKv ? [kv] : NONE };
  }
  const deletion = { count: 0, previous: [] };
  const ranges = view.forRanges();
  const cursor = ranges.scan(span);
  try {
    while (yield* deleteBatch(ranges, cursor, deletion, request.prevKv ? size : undefined));
    return deletion;
  } finally {
    view.close(cursor);
  }
}

/** Returns false at the end of the scan. The previous values are kept only if there is a `size`. */
function* deleteBatch(
  view: KeyView,
  cursor: KvCursor,
  deletion: { count: number; previous: KeyValue[] },
  size: ResponseSize | undefined,
): Steps<boolean> {
  const { txn, tables } = view;
  const rows = yield* view.nextBatch(cursor);
  if (rows === undefined) return false;
  for (const kv of size === undefined ? NONE : yield* view.decode(rows)) {
    size?.add(kv);
    deletion.previous.push(kv);
  }
  for (const row of rows) yield* tables.delete(txn, row.key, tables.leaseOf(row));
  deletion.count += rows.length;
  return true;
}
