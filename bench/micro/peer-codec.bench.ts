/**
 * Measures the cost of encoding and decoding the requests of a remote statement: a point read, a lock and a one-phase
 * commit.
 */
import { bench, describe } from 'vitest';
import type { RangeReply, RangeRequest } from '../../cluster/protocol/requests.ts';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { TxnId } from '../../base/ids.ts';
import { makeAttemptId, nodeId } from '../../base/ids.ts';
import { pointSpan } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { codecOf } from '../../sql/exec/tables/table-codec.ts';
import { ACCOUNTS_TABLE, accountRow } from './accounts.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';

const codec = codecOf(ACCOUNTS_TABLE);
const row = accountRow(654_321);
const key = codec.primaryKey(row);
const value = codec.encodeValue(row);
const ts = 200_000_000_000_000 as Timestamp;
const attemptId = makeAttemptId(ts, nodeId(2), 77);
const txnId = attemptId as string as TxnId;
const route = { rangeId: 4, generation: 2 };
const grant = { ...route, term: 3, epoch: 12_345 };

const requests: Readonly<Record<string, RangeRequest>> = {
  'point read': { kind: 'get', ...route, keys: [key], ts, fences: [codec.fence] },
  lock: {
    kind: 'lock',
    ...route,
    txnId,
    keys: [key],
    strength: 'update',
    wait: 'block',
    limitRows: 0,
    timeoutMs: 0,
    readTs: ts,
    isOpening: false,
    revalidate: [],
    fences: [codec.fence],
    fenceLocks: [],
    alsoRead: [],
  },
  commit: {
    kind: 'prepare',
    ...route,
    attemptId,
    txnId,
    onePhase: true,
    readTs: ts,
    grants: [grant],
    reads: [pointSpan(key)],
    fences: [],
    planned: [codec.fence],
    fenceWrites: [],
    writes: [{ key, value }],
    deferred: [],
    lockedKeys: [],
    stagedParts: 0,
    anchor: key,
    participants: undefined,
    span: pointSpan(key),
  },
};

describe('requests between nodes', () => {
  const out = new ByteWriter(4096);
  for (const [name, request] of Object.entries(requests)) {
    bench(`${name}: encode`, () => {
      out.reset();
      MESSAGES.range.request.write(out, request);
    });
    out.reset();
    MESSAGES.range.request.write(out, request);
    const bytes = out.copy();
    bench(`${name}: decode`, () => {
      MESSAGES.range.request.read(new ByteReader(bytes));
    });
  }
  const reply: RangeReply = {
    kind: 'values',
    values: [value],
    closedBehind: { index: 7, term: 2 },
  };
  bench('values: encode', () => {
    out.reset();
    MESSAGES.range.reply.write(out, reply);
  });
});
