import { expect, it } from 'vitest';
import { stepsOf } from '../../../src/app/console/page/act/trace-steps.ts';

/** Takes rows as `start|duration|event|sent_by|node_id|range_id|detail`, and returns one line for each step. */
function drawn(...rows: readonly string[]): string[] {
  return stepsOf(rows.map((row) => ['1', ...row.split('|').map((cell) => cell || null)])).map(
    ({ kind, startMs, from, to, label }) =>
      kind === 'idle' ? label : `${startMs ?? '-'} ${from} > ${to}: ${label}`,
  );
}

it('draws each reply at its time, so that COMMIT returns after the vote and before the decision', () => {
  expect(
    drawn(
      '0|3.3|statement||1||COMMIT',
      '1.1|2.2|prepare|1|2|7|prepared',
      '3.3||vote||2|7|yes',
      '3.5|1|resolve|1|2|7|ok',
    ),
  ).toEqual([
    '0 client > node 1: COMMIT',
    '1.1 node 1 > node 2: prepare, range 7',
    '3.3 node 2 > node 2: vote, range 7: yes',
    '3.3 node 2 > node 1: prepare: prepared',
    '3.3 node 1 > client: COMMIT returns',
    '3.5 node 1 > node 2: resolve, range 7',
    '4.5 node 2 > node 1: resolve: ok',
  ]);
});

it('takes idle time out of the start times, but not the time in which a request is in flight', () => {
  expect(
    drawn(
      '0|1|statement||1||BEGIN',
      '2501|2|statement||1||update t set n = $1',
      '2502|50|optimistic lock|1|2|7|ok',
      '2540|0|statement||1||ROLLBACK',
    ),
  ).toEqual([
    '0 client > node 1: BEGIN',
    '1 node 1 > client: BEGIN returns',
    'idle for 2.5 s',
    '1 client > node 1: update t set n = $1',
    '2 node 1 > node 2: optimistic lock, range 7',
    '3 node 1 > client: UPDATE returns',
    '40 client > node 1: ROLLBACK',
    '40 node 1 > client: ROLLBACK returns',
    '52 node 2 > node 1: optimistic lock: ok',
  ]);
});

it('draws no reply for a retried run or an unanswered request', () => {
  expect(
    drawn(
      '0|2|statement||1||DELETE FROM t',
      '1||retry||1||another transaction changed data',
      '2|3|statement||1||DELETE FROM t',
      '2|1|lock|1|2|7|no reply',
      '3||release|1|2|7|one-way',
      '4||error||1||57014',
      '||truncated||1||the trace is full',
    ),
  ).toEqual([
    '0 client > node 1: DELETE FROM t',
    '1 node 1 > node 1: retry: another transaction changed data',
    '2 client > node 1: DELETE FROM t',
    '2 node 1 > node 2: lock, range 7: no reply',
    '3 node 1 > node 2: release, range 7: one-way',
    '4 node 1 > node 1: error: 57014',
    '5 node 1 > client: DELETE fails',
    '- node 1 > node 1: truncated: the trace is full',
  ]);
});
