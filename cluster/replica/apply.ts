/**
 * The replicated state machine of a range. It applies one committed command to the range's state and MVCC versions.
 * Applying is deterministic and does no conflict checks, so replicas that apply the same log prefix have the same
 * state. A command for an attempt that is already decided does nothing, because an abort marker can precede the
 * attempt's own entry in the log.
 *
 * Applying is synchronous, except for splits and for commits of large transactions, which read from the store.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type { AttemptId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import { pointSpan, spanContains } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../base/timestamp.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { chunkSpan } from '../../storage/codec/write-chunk.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import { stagedKey } from '../../storage/mvcc/mvcc-key.ts';
import type { Write } from '../protocol/requests.ts';
import type { Command, CommitCommand, PrepareCommand, SplitCommand } from './command.ts';
import { NO_LOCKS } from './transferred-locks.ts';
import { afterStep } from './merge-marks.ts';
import type { Outcome } from './outcome-table.ts';
import type { SplitFence } from './range-state.ts';
import { RangeState } from './range-state.ts';
import { hasPatches } from './row-patches.ts';
import { assert } from '../../base/assert.ts';

export interface Applied {
  /** The new right half, if the command was a split. */
  readonly right: RangeState | undefined;
}

const NOTHING: Applied = { right: undefined };

export function applyCommand(
  state: RangeState,
  mvcc: Mvcc,
  command: Command,
): MaybePromise<Applied> {
  assert(!hasPatches(command), 'a command must get its whole rows before it is applied');
  const result = applyByKind(state, mvcc, command);
  if (result instanceof Promise)
    return result.then(finishEntry.bind(undefined, state, mvcc, command));
  return finishEntry(state, mvcc, command, result);
}

function applyByKind(state: RangeState, mvcc: Mvcc, command: Command): MaybePromise<Applied> {
  switch (command.kind) {
    case 'noop':
      return NOTHING;
    case 'ceiling':
      state.ceiling = maxTimestamp(state.ceiling, command.ts);
      return NOTHING;
    case 'handover':
      state.ceiling = command.ts;
      return NOTHING;
    case 'commit':
      return applyCommit(state, mvcc, command);
    case 'prepare':
      if (command.stagedParts > 0) abortIfPartsAreGone(state, command);
      if (!state.outcomes.has(command.attemptId)) state.prepared.set(command.attemptId, command);
      return NOTHING;
    case 'resolve':
      return applyResolve(state, mvcc, command.attemptId, command.commitTs);
    case 'stage': {
      const what = { span: chunkSpan(command.chunk), sizeBytes: command.chunk.length };
      if (state.outcomes.has(command.attemptId)) return NOTHING;
      if (!state.stage(command.attemptId, command.part, what)) return NOTHING;
      mvcc.stage(stagedKey(state.rangeId, command.attemptId, command.part), command.chunk);
      return NOTHING;
    }
    case 'forget':
      for (const attemptId of command.attemptIds) state.outcomes.free(attemptId);
      return NOTHING;
    case 'collect':
      state.threshold = maxTimestamp(state.threshold, command.threshold);
      return NOTHING;
    case 'split':
      return applySplit(state, mvcc, command);
    case 'replicas':
      state.descriptor = { ...state.descriptor, ...command.set };
      return NOTHING;
    case 'mergeStep':
      state.merges = afterStep(state.merges, command);
      return NOTHING;
    case 'merge':
      state.merge(RangeState.decode(command.right));
      return NOTHING;
  }
}

function finishEntry(state: RangeState, mvcc: Mvcc, command: Command, applied: Applied): Applied {
  const { splitFence } = state;
  if (splitFence !== undefined && mayWrite(command, splitFence.key)) state.splitFence = undefined;
  if (command.kind !== 'noop') {
    state.handedLocks = command.kind === 'handover' ? command.locks : NO_LOCKS;
  }
  // A ceiling's timestamp is a bound in the future, not the time of an event. It must not advance `maxTs` or the
  // outcome horizon.
  if (command.kind !== 'ceiling') state.noteEntry(command.ts);
  if (state.dropped.length === 0) return applied;
  for (const { attemptId, count } of state.dropped) {
    for (let part = 0; part < count; part++)
      mvcc.unstage(stagedKey(state.rangeId, attemptId, part));
  }
  state.dropped = [];
  return applied;
}

function mayWrite(command: Command, key: Key): boolean {
  if (command.kind === 'resolve') return true;
  if (command.kind !== 'commit') return false;
  return command.stagedParts > 0 || command.writes.some((write) => write.key === key);
}

/**
 * Aborts an attempt whose staged parts were already dropped. The log of an older release can hold such a commit,
 * proposed while an earlier in-flight entry moved the outcome horizon past the parts.
 */
function abortIfPartsAreGone(
  state: RangeState,
  { attemptId, stagedParts }: CommitCommand | PrepareCommand,
): void {
  if (state.outcomes.has(attemptId)) return;
  if (state.staged.get(attemptId)?.spans.length === stagedParts) return;
  state.decide(attemptId, { commitTs: TS_ZERO, isFree: true, participants: undefined });
}

function applyCommit(state: RangeState, mvcc: Mvcc, command: CommitCommand): MaybePromise<Applied> {
  const { attemptId, ts, participants } = command;
  if (command.stagedParts > 0) abortIfPartsAreGone(state, command);
  if (state.outcomes.has(attemptId)) return NOTHING;
  // TXN-12: other participants learn the outcome from here, so it is kept until all have confirmed it.
  const isFree = participants === undefined || isBroken('TXN-12 last vote');
  const outcome = { commitTs: ts, isFree, participants };
  mvcc.apply(command.writes, ts, attemptId, command);
  if (command.stagedParts === 0) return decide(state, attemptId, outcome);
  return applyStaged(state, mvcc, command, ts).then(
    decide.bind(undefined, state, attemptId, outcome),
  );
}

function decide(state: RangeState, attemptId: AttemptId, outcome: Outcome): Applied {
  state.decide(attemptId, outcome);
  return NOTHING;
}

function applyResolve(
  state: RangeState,
  mvcc: Mvcc,
  attemptId: AttemptId,
  commitTs: Timestamp,
): MaybePromise<Applied> {
  if (state.outcomes.has(attemptId)) return NOTHING;
  const record = state.prepared.get(attemptId);
  // TXN-12: an abort may be forgotten once it is old. A commit must be kept until all participants have confirmed it.
  const isFree = commitTs === 0 || record === undefined;
  const outcome = { commitTs, isFree, participants: record?.participants };
  if (commitTs === 0 || record === undefined) return decide(state, attemptId, outcome);
  // After a split both halves have the prepare record, so each applies only the writes in its own span.
  mvcc.apply(writesWithin(record.writes, state.descriptor), commitTs, attemptId, record);
  // Change the range state only in the last step, because a checkpoint or snapshot can be taken while staged parts are
  // being applied.
  const finish = (): Applied => {
    state.maxTs = maxTimestamp(state.maxTs, commitTs);
    return decide(state, attemptId, outcome);
  };
  if (record.stagedParts === 0) return finish();
  return applyStaged(state, mvcc, record, commitTs).then(finish);
}

function writesWithin(writes: readonly Write[], span: Span): readonly Write[] {
  return writes.every((write) => spanContains(span, write.key))
    ? writes
    : writes.filter((write) => spanContains(span, write.key));
}

function applyStaged(
  state: RangeState,
  mvcc: Mvcc,
  { attemptId, stagedParts, rowBytesMax }: CommitCommand | PrepareCommand,
  ts: Timestamp,
): Promise<void> {
  const names = Array.from({ length: stagedParts }, (_, part) => {
    return stagedKey(state.rangeId, attemptId, part);
  });
  return mvcc.applyStaged(names, ts, attemptId, rowBytesMax);
}

/**
 * Applies a split. RANGE-2: a split inside a table copies every version of the table's schema fence to the right half's
 * start key.
 */
function applySplit(state: RangeState, mvcc: Mvcc, command: SplitCommand): MaybePromise<Applied> {
  const { at } = command;
  const key = fenceBefore(at, state.descriptor.start);
  if (key === undefined || key === at) return { right: splitOff(state, command) };
  const known = state.splitFence?.key === key ? state.splitFence : readFence(mvcc, key);
  return thenMaybe(known, (fence) => {
    for (const { value, ts, attemptId } of fence.versions) {
      mvcc.apply([{ key: at, value: value ?? null }], ts, attemptId, { isHistorical: true });
    }
    const right = splitOff(state, command);
    state.splitFence = fence;
    right.splitFence = { key: at, versions: fence.versions };
    return { right };
  });
}

function splitOff(state: RangeState, { at, rightId, locks }: SplitCommand): RangeState {
  const right = state.splitOff(at, rangeId(rightId));
  right.handedLocks = locks;
  return right;
}

async function readFence(mvcc: Mvcc, key: Key): Promise<SplitFence> {
  const stream = mvcc.versions(pointSpan(key));
  try {
    const versions = [];
    for (let batch = await stream.next(); batch !== undefined; batch = await stream.next()) {
      versions.push(...batch);
    }
    return { key, versions: versions.reverse() };
  } finally {
    await stream.close();
  }
}

/**
 * Deletes the right range's schema fence before a merge. If that range starts inside a table, the merged range would
 * mistake the fence for a row.
 */
export async function clearFence(mvcc: Mvcc, { start }: Span): Promise<void> {
  const fence = fenceBefore(start, TABLES_SPAN.start);
  if (fence !== undefined && fence !== start) await mvcc.clear(pointSpan(start), [], []);
}

/**
 * Returns the key of the schema fence for the table that contains `at`, in a range that starts at `start`. Returns
 * undefined if `at` is not a table key.
 */
export function fenceBefore(at: Key, start: Key): Key | undefined {
  if (!spanContains(TABLES_SPAN, at)) return undefined;
  const prefix = at.slice(0, 2 + at.charCodeAt(1)) as Key;
  return start > prefix ? start : prefix;
}
