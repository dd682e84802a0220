/** Tests when the young generation is collected early. */
import { expect, it } from 'vitest';
import { nurseryPolicy } from '../../../base/env/node/heap/nursery.ts';
import { VirtualTime } from '../../support/sql-harness.ts';

it('forces one collection for a series of statements that retain rows', () => {
  const time = new VirtualTime();
  const calls: (number | 'collect')[] = [];
  const retainRows = nurseryPolicy(time, {
    setTrigger: (percent) => void calls.push(percent),
    collect: () => void calls.push('collect'),
  });
  for (let statement = 0; statement < 5; statement++) {
    retainRows(true);
    time.advance(1000);
    retainRows(false);
    time.advance(10);
  }
  expect(calls).toEqual([10, 'collect']);
  time.advance(1000);
  retainRows(true);
  expect(calls).toEqual([10, 'collect', 80, 10, 'collect']);
});
