/** Finds the missing and the orphaned large values in the replicas of this node, for `quorate doctor`. */
import type { LargeValueFault } from '../../base/kv/space-admin.ts';
import { LongWork } from '../../base/long-work.ts';
import type { Key } from '../../base/span.ts';
import { type Steps, wait } from '../../base/steps.ts';
import { faultOf, faultyPieces } from '../../storage/mvcc/large/check-values.ts';
import { rowKeyOf } from '../../storage/mvcc/large/piece-keys.ts';
import type { ReclaimerPorts } from './space-reclaimer.ts';

const FAULTS_MAX = 100;
/** A replica that replays its log has pieces that are newer than their rows. It gets this long to catch up. */
const SETTLE_MS = 1000;

export function* largeValueFaults({
  env,
  store,
  mvcc,
}: Pick<ReclaimerPorts, 'env' | 'store' | 'mvcc'>): Steps<LargeValueFault[]> {
  const work = new LongWork(env);
  const suspects: Key[] = [];
  for (const { descriptor } of Array.from(store.groups(), ({ state }) => state)) {
    const left = FAULTS_MAX - suspects.length;
    suspects.push(...(yield* faultyPieces(mvcc, descriptor, left, () => work.yieldNow())));
  }
  if (suspects.length > 0) yield* wait(env.scheduler.sleep(SETTLE_MS));
  return suspects.flatMap((piece) => {
    const key = rowKeyOf(piece);
    const group = store.groupAt(key);
    if (group?.hasData !== true || group.state.staged.size > 0) return [];
    const isApplied = (mvcc.newest(piece)?.ts ?? 0) <= group.state.maxTs;
    const fault = isApplied ? faultOf(mvcc, piece) : undefined;
    return fault === undefined ? [] : { rangeId: group.rangeId, key, fault };
  });
}
