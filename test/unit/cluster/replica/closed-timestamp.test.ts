/**
 * Tests a replica's closed timestamp. A leader's announcement takes effect only once the replica has applied the log
 * index that it names.
 */
import { expect, it } from 'vitest';
import { ClosedTimestamp } from '../../../../cluster/replica/closed-timestamp.ts';
import { RangeState } from '../../../../cluster/replica/range-state.ts';
import { nodeId, rangeId } from '../../../../base/ids.ts';
import { KEY_MAX, KEY_MIN, key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { firstReplicas } from '../../../../cluster/protocol/range-descriptor.ts';

const at = (n: number): Timestamp => n as Timestamp;

it('advances with the applied index, even if announcements stay ahead of it', () => {
  const closed = new ClosedTimestamp();
  expect(closed.at(100)).toBe(0);
  closed.note(at(10), 5);
  expect(closed.at(4)).toBe(0);
  // A replica that always lags slightly behind must still advance.
  for (let n = 1; n <= 9; n++) {
    closed.note(at(10 + n), 5 + n);
    expect(closed.at(4)).toBe(0);
  }
  expect(closed.at(5)).toBe(10);
  expect(closed.at(13)).toBe(10);
  expect(closed.at(14)).toBe(19);
  // An announcement of an earlier leader may arrive late.
  closed.note(at(12), 6);
  expect(closed.at(14)).toBe(19);
});

it('is inherited by both halves of a split', () => {
  const descriptor = { rangeId: rangeId(1), generation: 0, start: KEY_MIN, end: KEY_MAX };
  const state = new RangeState({ ...descriptor, ...firstReplicas([nodeId(1)]) });
  state.appliedIndex = 7;
  state.closed.note(at(10), 7);
  state.closed.note(at(20), 8);
  const right = state.splitOff(key('m'), rangeId(2));
  expect(right.closed.at(0)).toBe(10);
  expect(state.closed.at(8)).toBe(20);
  expect(right.closed.at(8)).toBe(10);
});
