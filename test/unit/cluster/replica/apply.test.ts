/** Checkpoints and snapshots take a range's state between two turns: an entry that takes several changes it in the last. */
import { expect, it } from 'vitest';
import { firstReplicas } from '../../../../cluster/protocol/range-descriptor.ts';
import { applyCommand } from '../../../../cluster/replica/apply.ts';
import { RangeState } from '../../../../cluster/replica/range-state.ts';
import type { TxnId } from '../../../../src/base/ids.ts';
import { makeAttemptId, nodeId, rangeId } from '../../../../src/base/ids.ts';
import type { Key } from '../../../../src/base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../../src/base/span.ts';
import type { Timestamp } from '../../../../src/base/timestamp.ts';
import { nodeScheduler } from '../../../../src/env/node/node-scheduler.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';

it('leaves the state as it was while the parts of a large transaction are applied', async () => {
  const engine = new MemEngine();
  await engine.open();
  const mvcc = await MvccStore.open(nodeScheduler, engine);
  const span = { start: KEY_MIN, end: KEY_MAX };
  const replicas = firstReplicas([nodeId(1)]);
  const state = new RangeState({ ...span, ...replicas, rangeId: rangeId(1), generation: 0 });
  const [ts, commitTs] = [10 as Timestamp, 20 as Timestamp];
  const attemptId = makeAttemptId(ts, nodeId(1), 1);
  const key = 'k' as Key;
  const chunk = encodeChunk([{ key, value: Buffer.from('v') }]);
  await applyCommand(state, mvcc, { kind: 'stage', ts, attemptId, part: 0, chunk });
  await applyCommand(state, mvcc, {
    kind: 'prepare',
    ts,
    attemptId,
    txnId: attemptId as string as TxnId,
    writes: [],
    stagedParts: 1,
    reads: [],
    lockedKeys: [],
    anchor: key,
    span,
    participants: undefined,
  });
  const before = state.encode();
  const applying = applyCommand(state, mvcc, { kind: 'resolve', ts, attemptId, commitTs });
  expect(state.encode()).toEqual(before);
  await applying;
  expect(state.maxTs).toBe(commitTs);
});
