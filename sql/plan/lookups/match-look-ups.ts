/** Batches the right side of a lookup join (batch.ts), also if the join is itself part of a batch. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { JoinShape } from '../../exec/operators/join-operators.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { IdentityKey } from '../../types/identity.ts';
import { identityKey } from '../../types/identity.ts';
import { LateralCache } from '../build/lateral-cache.ts';
import type { Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { Answer, LookUpBatch, LookUps } from './batch.ts';
import { NO_ROWS } from './batch.ts';
import { passing, staged } from './row-look-ups.ts';
import { datumBytes } from '../../exec/memory-budget.ts';

export interface RightSide {
  readonly node: PlanNode;
  /** Builds the right side's frame for a left row. */
  readonly frames: (row: Row, frame: Frame) => Frame;
  /** Selects the left rows that need a lookup. If undefined, all rows do. */
  readonly isAsked: Compiled | undefined;
  /** True if one match is enough, as in a semi-join. */
  readonly isFirstOnly: boolean;
  /** The estimated cost of one lookup. */
  readonly cost: number;
  /** True if the matches are kept for left rows with the same outer values. */
  readonly isCached: boolean;
}

/** Returns one answer for each left row of each frame, in that order. */
export function* matchesOf(
  right: RightSide,
  frames: readonly Frame[],
  lefts: readonly Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const { node, isAsked } = right;
  const cache = right.isCached && frames[0] ? LateralCache.of(node, frames[0]) : undefined;
  const places = right.isCached ? new Map<IdentityKey, number>() : undefined;
  const asked: Frame[] = [];
  /** Returns the matches if they are known, and otherwise their position in `asked`. */
  const ask = (row: Row, frame: Frame): readonly Row[] | number => {
    if (isAsked !== undefined && isAsked(row, frame) !== true) return NO_ROWS;
    const inner = right.frames(row, frame);
    if (places !== undefined) {
      const key = identityKey(inner.outer);
      const known = places.get(key) ?? cache?.get(key);
      if (known !== undefined) return known;
      batch.charge(datumBytes(key), 0);
      places.set(key, asked.length);
    }
    return asked.push(inner) - 1;
  };
  const matches: (readonly Row[] | number)[] = [];
  for (let i = 0; i < lefts.length; i++) {
    const rows = lefts[i] ?? NO_ROWS;
    for (const row of rows) matches.push(ask(row, must(frames[i])));
    if (batch.yielder.isDue(rows.length)) yield* batch.yielder.yieldNow();
  }
  const found = yield* must(node.lookUps)(asked, batch, right.isFirstOnly ? 1 : Infinity);
  frames[0]?.costBudget?.spend(found.filter((rows) => rows !== undefined).length * right.cost);
  places?.forEach((at, key) => found[at] && cache?.set(key, found[at]));
  return matches.map((each) => (typeof each === 'number' ? found[each] : each));
}

interface Join extends Pick<JoinShape, 'kind'> {
  readonly slots: Readonly<Record<'left' | 'right', readonly number[]>>;
  /** Has no correlated subquery. */
  readonly condition: Compiled | undefined;
}

export function joinLookUps(left: PlanNode, right: RightSide, join: Join): LookUps | undefined {
  if (left.lookUps === undefined || right.node.lookUps === undefined) return undefined;
  // A left join returns at least one row for each left row.
  return staged(
    left.lookUps,
    (frames, lefts, batch) => joinEach(join, right, frames, lefts, batch),
    join.kind === 'left',
  );
}

function* joinEach(
  { kind, slots, condition }: Join,
  right: RightSide,
  frames: readonly Frame[],
  lefts: readonly Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const matches = yield* matchesOf(right, frames, lefts, batch);
  const pair = (left: Row, match: Row): Row => {
    const row: Datum[] = [];
    for (const slot of slots.left) row.push(left[slot] ?? null);
    for (const slot of slots.right) row.push(match[slot] ?? null);
    return batch.keep(row);
  };
  const answers: Answer[] = [];
  for (let i = 0, at = 0; i < lefts.length; i++) {
    let rows: Row[] | undefined = lefts[i] && [];
    for (const left of lefts[i] ?? NO_ROWS) {
      let pairs = matches[at++]?.map((match) => pair(left, match));
      if (batch.yielder.isDue(1 + (pairs?.length ?? 0))) yield* batch.yielder.yieldNow();
      if (condition !== undefined)
        [pairs] = yield* batch.map([must(frames[i])], [pairs], passing(condition));
      if (pairs === undefined) rows = undefined;
      else if (kind === 'semi' || kind === 'anti') {
        if (pairs.length > 0 === (kind === 'semi')) rows?.push(left);
      } else if (pairs.length === 0 && kind === 'left') rows?.push(pair(left, []));
      else for (const row of pairs) rows?.push(row);
    }
    answers.push(rows);
  }
  return answers;
}
