/** Tests a surviving node's data after recovery: its whole Raft log is applied, and only its own ranges remain. */
import { expect, it } from 'vitest';
import { bootstrapMembership } from '../../../cluster/membership/membership-record.ts';
import { firstReplicas } from '../../../cluster/protocol/range-descriptor.ts';
import type { Survey } from '../../../cluster/recover/plan.ts';
import { planRecovery } from '../../../cluster/recover/plan.ts';
import { replayAll } from '../../../cluster/recover/replay.ts';
import { rewrite } from '../../../cluster/recover/rewrite.ts';
import type { Command } from '../../../cluster/replica/command.ts';
import { encodeCommand } from '../../../cluster/replica/command.ts';
import { NO_LOCKS } from '../../../cluster/replica/transferred-locks.ts';
import { RangeState } from '../../../cluster/replica/range-state.ts';
import { rangesIn, stateBlob } from '../../../cluster/store/local-blobs.ts';
import { makeAttemptId, nodeId, rangeId } from '../../../base/ids.ts';
import { KEY_MAX, KEY_MIN, key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { nodeScheduler } from '../../../base/env/node/node-scheduler.ts';
import { MemEngine } from '../../../storage/engine/mem-engine.ts';
import { MvccStore } from '../../../storage/mvcc/mvcc-store.ts';

const [SELF, OTHER] = [nodeId(1), nodeId(4)];
const ALL = { start: KEY_MIN, end: KEY_MAX };
const FIRST = {
  rangeId: rangeId(1),
  generation: 0,
  ...ALL,
  ...firstReplicas([1, 2, 3].map(nodeId)),
};
const ts = 1000 as Timestamp;

it('keeps only the rows and states of its own ranges, and advances the counters', async () => {
  const engine = new MemEngine();
  await engine.open();
  const mvcc = await MvccStore.open(nodeScheduler, engine);
  await mvcc.writeLocal([stateBlob(FIRST.rangeId, new RangeState(FIRST).encode())]);
  const writes = ['a', 'h', 'n', 'z'].map((name) => ({ key: key(name), value: Buffer.from('5') }));
  const commands: Command[] = [
    { kind: 'commit', ts, attemptId: makeAttemptId(ts, SELF, 1), writes, stagedParts: 0 },
    { kind: 'split', ts, at: key('t'), rightId: 2, locks: NO_LOCKS },
  ];
  const entries = commands.map((each, i) => ({ index: i + 1, term: 1, data: encodeCommand(each) }));
  const local = rangesIn(await mvcc.readLocal());
  const logs = new Map([[FIRST.rangeId, { hardState: { term: 1, vote: 0 }, entries }]]);
  const replicas = await replayAll(mvcc, local, logs);

  const membership = bootstrapMembership(
    [1, 2, 3, 4].map((id) => ({ id, host: 'h', peerPort: id })),
  );
  const survey = { takesPart: true, roster: membership, ceiling: ts };
  const log = { last: { term: 1, index: 2 }, lastTs: ts };
  const middle = { ...FIRST, rangeId: rangeId(3), generation: 3, start: key('g'), end: key('m') };
  const surveys: Survey[] = [
    {
      ...survey,
      node: SELF,
      replicas: replicas.map((each) => ({ ...each, ...log, descriptor: each.state.descriptor })),
    },
    {
      ...survey,
      node: OTHER,
      replicas: [{ ...log, descriptor: middle, sureGeneration: 3, madeBy: undefined }],
    },
  ];
  const counter = { key: key('n'), raised: (value = 0) => value + 10 };
  await rewrite({ node: SELF, mvcc, local, replicas }, planRecovery(surveys), [counter]);

  const after = await MvccStore.open(nodeScheduler, engine);
  const { states } = rangesIn(await after.readLocal());
  expect(states.map(({ appliedTerm }) => appliedTerm)).toEqual([1001, 1001, 1001]);
  const descriptors = states.map(({ descriptor }) => descriptor);
  expect(descriptors.sort((a, b) => a.rangeId - b.rangeId)).toMatchObject([
    { rangeId: 2, start: 't', end: KEY_MAX, generation: 4, edition: 1, replicas: [SELF] },
    { rangeId: 1003, start: KEY_MIN, end: 'g' },
    { rangeId: 1004, start: 'm', end: 't' },
  ]);
  const { rows } = await after.scan(ALL, TS_MAX);
  const texts = rows.map((row) => `${row.key}=${Buffer.from(row.value).toString()}`);
  expect(texts).toEqual(['a=5', 'n=15', 'z=5']);
});
