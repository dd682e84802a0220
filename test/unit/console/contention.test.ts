import { expect, it } from 'vitest';
import { withLook } from '../../../src/console/page/operate/contention.ts';

const wait = (row: string, ...waiters: number[]) => ({ table: 't', row, holders: [1], waiters });

it('adds up the waiters of all looks, and keeps a row for which nobody waits now', () => {
  const first = withLook([], [wait('a', 2, 3), wait('b', 4)]);
  expect(withLook(first, [wait('b', 5)])).toEqual([
    { ...wait('b', 5), seen: 2 },
    { ...wait('a'), holders: [], seen: 2 },
  ]);
});

it('has one line for the rows of a table whose keys are not shown', () => {
  expect(withLook([], [wait('', 2), wait('', 3)])).toEqual([{ ...wait('', 2, 3), seen: 2 }]);
});

it('makes room for a new row by the one that was seen least', () => {
  const many = Array.from({ length: 49 }, (_, i) => wait(`${i}`, 2, 3));
  const rows = withLook(withLook([], [wait('rare', 2), ...many]), [wait('new', 2)]);
  expect(rows.map(({ row }) => row)).toEqual(['new', ...many.map(({ row }) => row)]);
});
