/**
 * Tests the recovery plan after the loss of a majority: which surviving replica provides each key, and which ranges are
 * reported as complete.
 */
import { expect, it } from 'vitest';
import { bootstrapMembership } from '../../../cluster/membership/membership-record.ts';
import { firstReplicas } from '../../../cluster/protocol/range-descriptor.ts';
import type { Survey, SurveyedReplica } from '../../../cluster/recover/plan.ts';
import { planRecovery } from '../../../cluster/recover/plan.ts';
import { nodeId, rangeId } from '../../../base/ids.ts';
import type { Key } from '../../../base/span.ts';
import { KEY_MAX } from '../../../base/span.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';

const ROSTER = bootstrapMembership([1, 2, 3, 4, 5].map((id) => ({ id, host: 'h', peerPort: id })));

interface Details {
  readonly generation?: number;
  readonly sure?: number;
  readonly madeBy?: number;
  readonly voters?: readonly number[];
}

/** `keys` is a span such as `a-m`. An omitted bound means unbounded. */
function replica(
  id: number,
  keys: string,
  [term, index]: [number, number],
  details: Details = {},
): SurveyedReplica {
  const { generation = 1, sure = generation, madeBy, voters = [1, 2, 3] } = details;
  const [start = '', end = ''] = keys.split('-');
  const span = { start: start as Key, end: end === '' ? KEY_MAX : (end as Key) };
  return {
    descriptor: { rangeId: rangeId(id), generation, ...span, ...firstReplicas(voters.map(nodeId)) },
    last: { term, index },
    lastTs: TS_ZERO,
    sureGeneration: sure,
    madeBy: madeBy === undefined ? undefined : rangeId(madeBy),
  };
}

function survey(node: number, ...replicas: SurveyedReplica[]): Survey {
  return { node: nodeId(node), takesPart: true, roster: ROSTER, ceiling: TS_ZERO, replicas };
}

function planned(...surveys: Survey[]): readonly string[] {
  return planRecovery(surveys).ranges.map(
    ({ rangeId: id, start, end, node, source, isComplete }) => {
      const from = source === undefined ? 'empty' : `from ${source.descriptor.rangeId}`;
      const keys = `${start}-${end === KEY_MAX ? '' : end}`;
      return `${id} ${keys} at ${node} ${from}${isComplete ? ', complete' : ''}`;
    },
  );
}

it('picks the log with the latest term, and creates empty ranges where no replica survives', () => {
  const one = survey(1, replica(1, '-g', [2, 90]), replica(3, 't-', [1, 5], { voters: [1, 4, 5] }));
  const two = survey(2, replica(1, '-g', [3, 80]));
  expect(planned(one, two)).toEqual([
    '1 -g at 2 from 1, complete',
    '1003 g-t at 1 empty',
    '3 t- at 1 from 3',
  ]);
  const { lost, roster: membership, generation, nextRangeId, isStuck } = planRecovery([two, one]);
  expect([lost.map(({ id }) => id), generation, nextRangeId, isStuck]).toEqual([
    [3, 4, 5],
    2,
    1004,
    true,
  ]);
  expect(membership.nodes.map(({ id }) => id)).toEqual([1, 2]);
});

it("ignores a split that a later leader's log does not contain", () => {
  const unsure = { generation: 2, sure: 1 };
  const one = survey(
    1,
    replica(1, '-m', [2, 9], unsure),
    replica(2, 'm-', [0, 0], { ...unsure, madeBy: 1 }),
  );
  expect(planned(one, survey(2, replica(1, '-', [3, 9])))).toEqual(['1 - at 2 from 1, complete']);
  expect(planned(one, survey(2, replica(1, '-', [2, 8])))).toEqual([
    '1 -m at 1 from 1, complete',
    '2 m- at 1 from 2',
  ]);
});

it('takes the right half of a split from replicas that do not know that it was committed', () => {
  const unsure = { generation: 2, sure: 1 };
  const inDoubt = [
    replica(1, '-m', [2, 8], unsure),
    replica(2, 'm-', [0, 0], { ...unsure, madeBy: 1 }),
  ];
  const moved = replica(1, '-m', [3, 9], { generation: 2, voters: [3, 4, 5] });
  const surveys = [survey(2, ...inDoubt), ...[3, 4, 5].map((node) => survey(node, moved))];
  expect(planned(...surveys)).toEqual(['1 -m at 3 from 1, complete', '1002 m- at 2 from 2']);
  expect(planRecovery(surveys).isStuck).toBe(true);
});

it('salvages from a replica that missed splits the spans that no other replica has', () => {
  const behind = survey(1, replica(1, '-', [1, 4]));
  const other = survey(4, replica(2, 'g-m', [1, 7], { generation: 3, voters: [3, 4, 5] }));
  expect(planned(behind, other)).toEqual([
    '1002 -g at 1 from 1',
    '2 g-m at 4 from 2',
    '1003 m- at 1 from 1',
  ]);
});

it('omits a range that was merged away', () => {
  const merged = survey(1, replica(1, '-', [1, 9], { generation: 2 }));
  const before = survey(2, replica(1, '-m', [1, 8]), replica(2, 'm-', [4, 99]));
  expect(planned(merged, before)).toEqual(['1 - at 1 from 1, complete']);
});

it('does not treat a survivor that has lost data before as complete', () => {
  const [one, two] = [1, 2].map((node) => survey(node, replica(1, '-', [1, 9]))) as [
    Survey,
    Survey,
  ];
  expect(planned(one, { ...two, takesPart: false })).toEqual(['1 - at 1 from 1']);
});
