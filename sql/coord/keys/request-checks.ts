/** etcd's checks of a transaction that need no data. They cover all branches, including those that will not run. */
import { asBuffer } from '../../../base/bytes.ts';
import { KeyError } from './key-errors.ts';
import type { KeyRange, PutRequest, RequestOp, TxnRequest } from './key-requests.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The defaults of etcd's `--max-txn-ops` and `--max-request-bytes`. */
const OPERATIONS_MAX = 128;
const REQUEST_BYTES_MAX = 1.5 * 2 ** 20;
/** Bounds the checks and range reads that compare each operation with all others. */
const NESTED_OPERATIONS_MAX = 4096;
/** A row program runs in one synchronous step of the leader. */
const PROGRAM_OPERATIONS_MAX = threshold('request-checks.PROGRAM_OPERATIONS_MAX', 512, 0);
/** About what protobuf adds to the keys and values of an operation. */
const OPERATION_BYTES = 8;

/** What the branches of a transaction may do. */
export class TxnSummary {
  reads = false;
  puts = false;
  deletes = false;
  /** Whether it compares or deletes a range. */
  needsScans = false;
  readsPast = false;
  /** Whether its outcome contains the previous values of keys. */
  keepsValues = false;
  operations = 0;
  bytes = 0;

  get writes(): boolean {
    return this.puts || this.deletes;
  }

  get fitsProgram(): boolean {
    return !this.needsScans && !this.readsPast && this.operations <= PROGRAM_OPERATIONS_MAX.value;
  }
}

export function checkTxn(request: TxnRequest): TxnSummary {
  const summary = new TxnSummary();
  checkBranches(request, OPERATIONS_MAX, summary);
  if (summary.operations > NESTED_OPERATIONS_MAX) throw new KeyError('too_many_operations');
  if (!summary.writes) return summary;
  if (summary.operations > 1) {
    writesOf(request.success);
    writesOf(request.failure);
  }
  if (summary.bytes > REQUEST_BYTES_MAX) throw new KeyError('request_too_large');
  return summary;
}

export function requireKey({ key }: Pick<KeyRange, 'key'>): void {
  if (key.length === 0) throw new KeyError('empty_key');
}

function checkBranches(request: TxnRequest, allowed: number, summary: TxnSummary): void {
  const { compare, success, failure } = request;
  const count = Math.max(compare.length, success.length, failure.length);
  if (count > allowed) throw new KeyError('too_many_operations');
  for (const each of compare) {
    addOperation(summary, each, each.rangeEnd.length + (each.value?.length ?? 0));
    summary.reads = true;
    summary.needsScans ||= each.rangeEnd.length > 0;
  }
  for (const op of success) checkOperation(op, allowed - count, summary);
  for (const op of failure) checkOperation(op, allowed - count, summary);
}

function checkOperation(op: RequestOp, allowed: number, summary: TxnSummary): void {
  const { requestRange: range, requestPut: put, requestDeleteRange: deletion, requestTxn } = op;
  if (range !== undefined) {
    addOperation(summary, range, range.rangeEnd.length);
    summary.reads = true;
    summary.readsPast ||= range.revision > 0;
  } else if (put !== undefined) {
    addOperation(summary, put, put.value.length);
    checkPut(put);
    summary.puts = true;
    summary.reads ||= put.prevKv;
    summary.keepsValues ||= put.prevKv || put.ignoreValue;
  } else if (deletion !== undefined) {
    addOperation(summary, deletion, deletion.rangeEnd.length);
    summary.deletes = true;
    summary.reads ||= deletion.prevKv;
    summary.keepsValues ||= deletion.prevKv;
    summary.needsScans ||= deletion.rangeEnd.length > 0;
  } else if (requestTxn !== undefined) {
    summary.operations++;
    checkBranches(requestTxn, allowed, summary);
  } else throw new KeyError('key_not_found');
}

function addOperation(summary: TxnSummary, op: Pick<KeyRange, 'key'>, otherBytes: number): void {
  requireKey(op);
  summary.operations++;
  summary.bytes += OPERATION_BYTES + op.key.length + otherBytes;
}

function checkPut({ value, lease, ignoreValue, ignoreLease }: PutRequest): void {
  if (ignoreValue && value.length > 0) throw new KeyError('value_provided');
  if (ignoreLease && lease !== 0n) throw new KeyError('lease_provided');
}

interface Writes {
  readonly puts: Set<string>;
  readonly deletes: [start: string, end: string][];
}

/**
 * Refuses a branch that puts a key twice, or both puts and deletes it. Like etcd, it overlooks a deletion without an
 * upper bound, and one in a later nested transaction than the put.
 */
function writesOf(ops: readonly RequestOp[]): Writes {
  const { puts, deletes }: Writes = { puts: new Set(), deletes: [] };
  const addPut = (key: string): void => {
    if (puts.has(key) || deletes.some(([start, end]) => start <= key && key < end))
      throw new KeyError('duplicate_key');
    puts.add(key);
  };
  for (const { requestDeleteRange: range } of ops) {
    if (range === undefined) continue;
    const start = textOf(range.key);
    deletes.push([start, range.rangeEnd.length === 0 ? `${start}\0` : textOf(range.rangeEnd)]);
  }
  for (const { requestTxn } of ops) {
    if (requestTxn === undefined) continue;
    const [success, failure] = [writesOf(requestTxn.success), writesOf(requestTxn.failure)];
    for (const key of new Set([...success.puts, ...failure.puts])) addPut(key);
    for (const range of success.deletes.concat(failure.deletes)) deletes.push(range);
  }
  for (const { requestPut } of ops) if (requestPut !== undefined) addPut(textOf(requestPut.key));
  return { puts, deletes };
}

function textOf(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('latin1');
}
