/** The call sweep (calls/call-sweep.ts). Its limit is on CPU time, and is several times what the slowest call needs. */
import process from 'node:process';
import { expect, it } from 'vitest';
import { allCalls } from './calls/all-calls.ts';
import { CallSweep } from './calls/call-sweep.ts';

const IS_FULL = process.env['CALL_SWEEP'] === 'full';
/** These share their code with `=` and `<`. */
const OTHER_COMPARISONS = / (<>|<=|>=|>) |_(ne|le|ge|gt)"/;
const COUNTS = IS_FULL
  ? { extremeCount: Infinity, smallCount: 100, largeCount: 50 }
  : { extremeCount: 1, smallCount: 0, largeCount: 1 };

it('no function, operator or cast fails internally or blocks its node', async () => {
  const sweep = await CallSweep.open({ ...COUNTS, cpuMsMax: 1000 });
  const calls = [...allCalls()].filter(({ sql }) => IS_FULL || !OTHER_COMPARISONS.test(sql));
  const failures: string[] = [];
  for (const call of calls) {
    const failure = await sweep.failureOf(call);
    if (failure !== undefined) failures.push(failure);
  }
  expect(failures).toEqual([]);
  expect(sweep.resultCount).toBeGreaterThan(calls.length);
});
