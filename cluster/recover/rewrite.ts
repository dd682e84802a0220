/**
 * Applies a disaster recovery plan to the replayed copy of a survivor's data. Afterward the node has exactly the ranges
 * assigned to it, as their only voter, and no rows outside them. Their Raft logs restart from that state.
 */
import { must } from '../../base/assert.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { makeAttemptId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import { applyCommand } from '../replica/apply.ts';
import { NO_LOCKS } from '../replica/transferred-locks.ts';
import { NO_MERGES } from '../replica/merge-marks.ts';
import { RangeState, stagedNames } from '../replica/range-state.ts';
import type { LocalRanges } from '../store/local-blobs.ts';
import { installingBlob, stateBlob, tombstoneBlob } from '../store/local-blobs.ts';
import type { PlannedRange, RecoveryPlan } from './plan.ts';
import type { Replayed } from './replay.ts';

/**
 * A row that allocates ids, stored as decimal text. Recovery may have lost its latest increments, so it is raised to
 * avoid reusing an id.
 */
export interface IdCounter {
  readonly key: Key;
  readonly raised: (value: number | undefined) => number;
}

export interface Survivor {
  readonly node: NodeId;
  readonly mvcc: Mvcc;
  /** The range states in the node's last checkpoint. */
  readonly local: LocalRanges;
  readonly replicas: readonly Replayed[];
}

/** Rewrites the survivor's data according to the plan. Nothing else may write checkpoints while this runs. */
export async function rewrite(
  { node, mvcc, local, replicas }: Survivor,
  plan: RecoveryPlan,
  counters: readonly IdCounter[],
): Promise<void> {
  // Collect these names first, because the code below changes the states, including their range ids.
  const stored = local.states.map(({ rangeId }) => rangeId);
  const staged = [...local.states, ...replicas.map(({ state }) => state)].flatMap(stagedNames);
  // For each source replica, the part that has not been assigned to a planned range yet.
  const rests = new Map(replicas.map(({ state }) => [state.rangeId, state]));
  const states: RangeState[] = [];
  for (const range of plan.ranges) {
    if (range.node !== node) continue;
    const { rangeId, start, end, source } = range;
    const { generation, edition } = plan;
    const set = { edition, replicas: [node], outgoing: [], learners: [] };
    const descriptor = { rangeId, generation, start, end, ...set };
    const state =
      source === undefined
        ? new RangeState(descriptor)
        : await cutOut(mvcc, rests, source.descriptor.rangeId, range);
    state.descriptor = descriptor;
    state.merges = NO_MERGES;
    // Use an applied index of at least 1, so that a new replica needs a snapshot and does not assume that the log has
    // all the data.
    state.appliedIndex = Math.max(1, state.appliedIndex);
    state.appliedTerm = plan.term;
    states.push(state);
  }
  const kept = new Set(states.flatMap(stagedNames));
  for (const name of staged) if (!kept.has(name)) mvcc.unstage(name);
  for (const range of plan.ranges) {
    if (range.node !== node || range.source === undefined) await mvcc.clear(range, [], []);
  }
  for (const state of states) {
    for (const counter of counters) raise(mvcc, state, counter, plan);
  }
  await mvcc.checkpoint(() => []);
  await mvcc.writeLocal([
    ...stored.map((range) => stateBlob(range, null)),
    ...[...local.installing.keys()].map((range) => installingBlob(range, null)),
    ...[...local.tombstones].map(([range, by]) => ({ ...tombstoneBlob(range, by), value: null })),
  ]);
  await mvcc.writeLocal(states.map((state) => stateBlob(state.rangeId, state.encode())));
}

/**
 * Cuts a planned range out of its source replica by applying splits, which also copy the schema fences. The ranges of
 * one source must be cut in key order.
 */
async function cutOut(
  mvcc: Mvcc,
  rests: Map<RangeId, RangeState>,
  source: RangeId,
  { rangeId, start, end }: PlannedRange,
): Promise<RangeState> {
  const rest = must(rests.get(source));
  rests.delete(source);
  if (rangeId === source) return rest;
  // Abort staged transactions. Their parts are stored under the range id, which is about to change.
  for (const attemptId of [...rest.staged.keys()]) {
    await applyCommand(rest, mvcc, {
      kind: 'resolve',
      ts: rest.maxTs,
      attemptId,
      commitTs: TS_ZERO,
    });
  }
  const splitOff = async (state: RangeState, at: Key): Promise<RangeState> => {
    const split = {
      kind: 'split',
      ts: state.maxTs,
      at,
      rightId: rangeId,
      locks: NO_LOCKS,
    } as const;
    return must((await applyCommand(state, mvcc, split)).right);
  };
  const state = start > rest.descriptor.start ? await splitOff(rest, start) : rest;
  if (end < state.descriptor.end) rests.set(source, await splitOff(state, end));
  return state;
}

function raise(
  mvcc: Mvcc,
  state: RangeState,
  { key, raised }: IdCounter,
  { ts }: RecoveryPlan,
): void {
  if (!spanContains(state.descriptor, key)) return;
  // Remove prepared writes to the counter. They would be applied after the new value, but with a lower timestamp.
  for (const [attemptId, record] of [...state.prepared]) {
    const writes = record.writes.filter((write) => write.key !== key);
    state.prepared.set(attemptId, { ...record, writes });
  }
  const before = mvcc.newest(key)?.value;
  const value = raised(before === undefined ? undefined : Number(Buffer.from(before).toString()));
  const attemptId = makeAttemptId(ts, must(state.descriptor.replicas[0]), 0);
  mvcc.apply([{ key, value: Buffer.from(String(value)) }], ts, attemptId);
  state.maxTs = ts;
}
