/** TXN-19: tests when a leader may advance the closed timestamp of its range. */
import { describe, expect, it } from 'vitest';
import type { Published } from '../../../../cluster/leader/reads/close-timestamp.ts';
import { tryCloseTimestamp } from '../../../../cluster/leader/reads/close-timestamp.ts';
import type { AttemptId, TxnId } from '../../../../base/ids.ts';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import { KEY_MAX, KEY_MIN, key } from '../../../../base/span.ts';
import { ReplicaBench } from '../../../support/replica-bench.ts';

const SPAN = { start: KEY_MIN, end: KEY_MAX };
const KEY = key('\x10\x01\x05a');

/** Returns a timestamp that counts as published one millisecond ago. */
function published(bench: ReplicaBench): Published {
  const now = { ts: bench.hlc.read(), atMs: bench.nowMs };
  bench.advance(1);
  return now;
}

async function prepare(bench: ReplicaBench): Promise<AttemptId> {
  const attemptId = makeAttemptId(bench.hlc.read(), nodeId(1), 1);
  void bench.ask({
    kind: 'prepare',
    attemptId,
    txnId: 'one' as TxnId,
    onePhase: false,
    readTs: bench.hlc.read(),
    reads: [],
    fences: [],
    planned: [],
    writes: [{ key: KEY, value: Buffer.from('1') }],
    fenceWrites: [],
    deferred: [],
    lockedKeys: [],
    grants: [],
    stagedParts: 0,
    anchor: KEY,
    participants: undefined,
    span: SPAN,
  });
  await bench.settle();
  return attemptId;
}

describe("a range's timestamp is closed", () => {
  it("at the leader's applied index, and the clock is advanced past it", async () => {
    const bench = await ReplicaBench.open();
    expect(tryCloseTimestamp(bench.replica, published(bench))).toBeUndefined();
    await bench.lead();
    const { ts, atMs } = published(bench);
    const { appliedIndex: index, appliedTerm: term } = bench.replica.state;
    const later = { ts: (ts + 5000) as typeof ts, atMs };
    expect(tryCloseTimestamp(bench.replica, later)).toEqual({ index, term });
    expect(bench.hlc.read()).toBeGreaterThanOrEqual(later.ts);
  });

  it('only after a majority has acknowledged the leader since it was published', async () => {
    const bench = await ReplicaBench.open();
    await bench.lead();
    const now = { ts: bench.hlc.read(), atMs: bench.nowMs };
    expect(tryCloseTimestamp(bench.replica, now)).toBeUndefined();
    bench.advance(1);
    expect(tryCloseTimestamp(bench.replica, now)).toBeDefined();
    bench.hasLease = false;
    expect(tryCloseTimestamp(bench.replica, now)).toBeUndefined();
  });

  it('only if no transaction at or below it is undecided or in flight', async () => {
    const bench = await ReplicaBench.open();
    await bench.lead();
    const before = published(bench);
    const attemptId = await prepare(bench);
    const after = published(bench);
    expect(tryCloseTimestamp(bench.replica, before)).toBeDefined();
    expect(tryCloseTimestamp(bench.replica, after)).toBeUndefined();
    await bench.commit();
    expect(tryCloseTimestamp(bench.replica, after)).toBeUndefined();
    const commitTs = bench.hlc.next();
    void bench.ask({ kind: 'resolve', attemptId, anchor: KEY, span: SPAN, commitTs });
    bench.advance(10);
    await bench.commit();
    expect(tryCloseTimestamp(bench.replica, after)).toBeDefined();
  });

  it('not during a split, because the right half may already have another leader', async () => {
    const bench = await ReplicaBench.open();
    await bench.lead();
    const now = published(bench);
    void bench.ask({ kind: 'split', at: KEY, rightId: 2 });
    await bench.settle();
    expect(tryCloseTimestamp(bench.replica, now)).toBeUndefined();
    await bench.commit();
    expect(tryCloseTimestamp(bench.replica, now)).toBeDefined();
  });
});
