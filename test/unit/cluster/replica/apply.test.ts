import { expect, it } from 'vitest';
import { firstReplicas } from '../../../../cluster/protocol/range-descriptor.ts';
import { applyCommand } from '../../../../cluster/replica/apply.ts';
import type { Command } from '../../../../cluster/replica/command.ts';
import { HORIZON_MS, RangeState } from '../../../../cluster/replica/range-state.ts';
import type { TxnId } from '../../../../base/ids.ts';
import { makeAttemptId, nodeId, rangeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { addMs } from '../../../../base/timestamp.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';

const span = { start: KEY_MIN, end: KEY_MAX };
const key = 'k' as Key;
const ts = 10 as Timestamp;
const attemptId = makeAttemptId(ts, nodeId(1), 1);
const COMMIT: Command = { kind: 'commit', ts, attemptId, writes: [], stagedParts: 1 };
const PREPARE: Command = {
  ...COMMIT,
  kind: 'prepare',
  txnId: attemptId as string as TxnId,
  reads: [],
  lockedKeys: [],
  anchor: key,
  span,
  participants: undefined,
};

async function withStagedPart(): Promise<{ state: RangeState; mvcc: MvccStore }> {
  const engine = new MemEngine();
  await engine.open();
  const mvcc = await MvccStore.open(nodeScheduler, engine);
  const replicas = firstReplicas([nodeId(1)]);
  const state = new RangeState({ ...span, ...replicas, rangeId: rangeId(1), generation: 0 });
  const chunk = encodeChunk([{ key, value: Buffer.from('v') }]);
  await applyCommand(state, mvcc, { kind: 'stage', ts, attemptId, part: 0, chunk });
  return { state, mvcc };
}

// Checkpoints and snapshots capture a range's state between event-loop iterations. An entry that takes several
// iterations to apply must therefore change the state only in the last one.
it('leaves the state unchanged while the parts of a large transaction are applied', async () => {
  const { state, mvcc } = await withStagedPart();
  const commitTs = 20 as Timestamp;
  await applyCommand(state, mvcc, PREPARE);
  const before = state.encode();
  const applying = applyCommand(state, mvcc, { kind: 'resolve', ts, attemptId, commitTs });
  expect(state.encode()).toEqual(before);
  await applying;
  expect(state.maxTs).toBe(commitTs);
});

it.each([COMMIT, PREPARE])(
  'aborts a $kind whose staged parts were dropped at the outcome horizon',
  async (command) => {
    const { state, mvcc } = await withStagedPart();
    const later = addMs(ts, HORIZON_MS + 1000);
    await applyCommand(state, mvcc, { kind: 'forget', ts: later, attemptIds: [attemptId] });
    await applyCommand(state, mvcc, { ...command, ts: later });
    expect(state.outcomes.get(attemptId)?.commitTs).toBe(0);
    expect(state.prepared.size).toBe(0);
  },
);
