import { expect, it } from 'vitest';
import { withSample } from '../../../src/app/console/page/activity/contention.ts';

const wait = (row: string, ...waiters: number[]) => ({ table: 't', row, holders: [1], waiters });

it('accumulates waiters across samples, and keeps rows that have no current waiter', () => {
  const first = withSample([], [wait('a', 2, 3), wait('b', 4)]);
  expect(withSample(first, [wait('b', 5)])).toEqual([
    { ...wait('b', 5), seen: 2 },
    { ...wait('a'), holders: [], seen: 2 },
  ]);
});

it('has one line for the rows of a table whose keys are not shown', () => {
  expect(withSample([], [wait('', 2), wait('', 3)])).toEqual([{ ...wait('', 2, 3), seen: 2 }]);
});

it('evicts the least-seen row to make room for a new one', () => {
  const many = Array.from({ length: 49 }, (_, i) => wait(`${i}`, 2, 3));
  const rows = withSample(withSample([], [wait('rare', 2), ...many]), [wait('new', 2)]);
  expect(rows.map(({ row }) => row)).toEqual(['new', ...many.map(({ row }) => row)]);
});
