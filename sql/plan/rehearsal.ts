/** Runs a statement's reads as a speculative task, to prefetch them and to predict its row locks. */
import type { KvReads, LockedRow, UpcomingLock } from '../../base/kv/kv-txn.ts';
import { thenMaybe } from '../../base/maybe-promise.ts';
import type { Steps } from '../../base/steps.ts';
import { threshold } from '../../base/thresholds.ts';
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { isVolatileRel, relsIn, someInRel, someScalar, waitsItself } from '../algebra/walk.ts';
import type { RowLocker } from '../exec/operators/lock-operators.ts';
import { abandonTask, type Speculation } from '../exec/speculation.ts';
import { closeCachedRows } from './build/build-shared.ts';
import type { Execution } from './execution.ts';
import { rootFrame, type Frame } from './frame.ts';
import type { PlanNode } from './plan-node.ts';
import { skipRows, speculativeExecution } from './speculative-frames.ts';

/** A statement with more rows or locks than this spends its time on them, and not on round trips. */
const ROWS_MAX = threshold('rehearsal.ROWS_MAX', 1000, 2);
const LOCKS_MAX = threshold('rehearsal.LOCKS_MAX', 256, 2);

export interface Rehearsal {
  /** The query, or the source of the change. */
  readonly source: PlanNode;
  /** True if the statement waits for nothing but the row locks that `source` takes. */
  readonly hasAllLocks: boolean;
}

/** `writesLock` is true for a change that may lock other keys than those of its source's rows. */
export function rehearsalOf(
  rel: Rel,
  source: PlanNode,
  writesLock: boolean,
): Rehearsal | undefined {
  const parts = relsIn(rel);
  const isUnusual = parts.some((part) => {
    if (part.kind === 'lock')
      return part.targets.some((each) => each.isSkipping || each.wait !== 'block');
    return part.kind === 'scan' ? part.asOf !== undefined : part.kind === 'change' && part !== rel;
  });
  if (isUnusual) return undefined;
  const callsFunctions = parts.some(({ kind }) => kind === 'function' || kind === 'project set');
  return {
    source,
    hasAllLocks:
      !writesLock && !(callsFunctions && isVolatileRel(rel)) && !someInRel(rel, mayCallWait),
  };
}

function mayCallWait(scalar: Scalar): boolean {
  return someScalar(scalar, (part) => part.kind === 'call' && waitsItself(part));
}

/** Resolves to the locks in their order, or to undefined if the task did not get to its end. Never rejects. */
export async function rehearse(
  { source }: Rehearsal,
  real: Execution,
  speculation: Speculation,
): Promise<readonly UpcomingLock[] | undefined> {
  const locks: UpcomingLock[] = [];
  const isDone = await speculation.run(() => {
    const locker = recordingLocker(speculation.prefetch.reads, locks);
    return readSource(
      source,
      rootFrame(speculativeExecution(rootFrame(real), speculation, locker)),
    );
  });
  return isDone ? locks : undefined;
}

function* readSource(source: PlanNode, frame: Frame): Steps<void> {
  try {
    yield* skipRows(source.open(frame), ROWS_MAX.value);
  } finally {
    closeCachedRows(frame);
  }
}

function recordingLocker(reads: KvReads, locks: UpcomingLock[]): RowLocker {
  let count = 0;
  const nothing = (): undefined => undefined;
  return {
    lock: (keys, table, { strength, ignoresValues }) => {
      count += keys.length;
      if (table === undefined || count > LOCKS_MAX.value) abandonTask();
      locks.push({ keys, table, strength });
      return thenMaybe(ignoresValues === true ? [] : reads.getMany(keys, table), (values) =>
        keys.map((key, i): LockedRow => ({ key, value: values[i] })),
      );
    },
    spareLocks: { lockCount: 0, releaseCount: 0, add: nothing, keep: nothing },
    wrote: () => false,
    getMany: abandonTask,
    haveRows: abandonTask,
    largeValues: abandonTask,
  };
}
