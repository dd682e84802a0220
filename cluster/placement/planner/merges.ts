/**
 * Plans range merges. Two adjacent ranges are merged if both have been cold for a long time and their combined size is
 * far below the split size. The boundary between them must come from an automatic split, or have no table on either
 * side. The right range is first moved to the left range's nodes, and then its leadership is transferred to the left
 * range's leader. Rebalancing skips both ranges in the meantime.
 *
 * A cold and almost empty range that a dropped table has left behind is merged whatever the size and load of its left
 * neighbor. Otherwise it would stay forever beside a large or busy range.
 */
import type { RangeView, Step } from './cluster-view.ts';
import type { Plan } from './plan.ts';
import { mayLead } from './leader-balance.ts';
import { canAddRebalanceMove } from './replica-balance.ts';

/** Two ranges are merged only if their combined size is below this fraction of the split size. */
export const MERGE_SIZE_FRACTION = 0.25;
/** A range counts as almost empty below this fraction of the split size. */
const LEFTOVER_SIZE_FRACTION = 1 / 64;

export function planMerges(plan: Plan): void {
  if (!plan.view.mayMerge) return;
  let left: RangeView | undefined;
  for (const right of plan.view.ranges) {
    if (left === undefined || !shouldMerge(plan, left, right)) {
      left = right;
      continue;
    }
    const step =
      plan.isHealthy(left) && plan.isHealthy(right) ? stepOf(plan, left, right) : undefined;
    const merging = isLeftover(plan, left, right) ? [right] : [left, right];
    if (step !== undefined) plan.add({ ...step, merging });
    plan.reserve(left);
    plan.reserve(right);
    left = undefined;
  }
}

function shouldMerge(plan: Plan, left: RangeView, right: RangeView): boolean {
  return (
    left.descriptor.end === right.descriptor.start &&
    (areSmallAndCold(plan, left, right) || isLeftover(plan, left, right)) &&
    left.copies === right.copies &&
    left.descriptor.replicas.length === right.descriptor.replicas.length &&
    left.preference.join(' ') === right.preference.join(' ')
  );
}

function areSmallAndCold({ view }: Plan, left: RangeView, right: RangeView): boolean {
  if (!left.isCold || !right.isCold || !left.facts || !right.facts) return false;
  return (
    (right.isAutomatic || isBoundaryUnused(left, right)) &&
    left.facts.bytes + right.facts.bytes < view.limits.rangeBytes * MERGE_SIZE_FRACTION
  );
}

function isLeftover({ view }: Plan, left: RangeView, right: RangeView): boolean {
  const bytesMax = view.limits.rangeBytes * LEFTOVER_SIZE_FRACTION;
  return right.isCold && isBoundaryUnused(left, right) && (right.facts?.bytes ?? 0) < bytesMax;
}

function isBoundaryUnused(left: RangeView, right: RangeView): boolean {
  return left.facts?.isEndUnused === true && right.facts?.isStartUnused === true;
}

function stepOf(plan: Plan, left: RangeView, right: RangeView): Step | undefined {
  const { rangeId, replicas: voters } = left.descriptor;
  const aim = `to prepare a merge with range ${rangeId}`;
  const lacking = voters.filter((id) => !right.descriptor.replicas.includes(id));
  if (lacking.length > 0) {
    const targets = plan.replicaTargets(right).map(({ id }) => id);
    const isPossible = lacking.every((id) => targets.includes(id) && !plan.isAtArrivalLimit(id));
    if (!isPossible || !canAddRebalanceMove(plan)) return undefined;
    return { kind: 'move', range: right, voters, why: `moving replicas, ${aim}` };
  }
  const { leader: to } = left;
  if (right.leader !== to) {
    if (!plan.canAdd('lead') || !mayLead(plan, right, to)) return undefined;
    return { kind: 'lead', range: right, to, why: `transferring leadership to node ${to}, ${aim}` };
  }
  const reason = areSmallAndCold(plan, left, right)
    ? 'which are small and have little load'
    : 'because the table at their boundary was dropped';
  const why = `merging ranges ${rangeId} and ${right.descriptor.rangeId}, ${reason}`;
  return plan.canAdd('merge') ? { kind: 'merge', range: left, right, why } : undefined;
}
