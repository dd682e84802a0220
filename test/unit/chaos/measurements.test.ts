/** Tests how the chaos test measures and judges a fault. */
import { expect, it } from 'vitest';
import { failoversOf, problemsOf } from '../../chaos/report.ts';
import type { Route } from '../../chaos/probe-log.ts';
import { ProbeLog } from '../../chaos/probe-log.ts';
import type { Measured } from '../../chaos/rounds.ts';
import { UsageLog } from '../../chaos/usage-log.ts';

const FAST: Route = { node: 1, range: 0 };
const SLOW: Route = { node: 2, range: 0 };

function logOf(...writes: [Route, startMs: number, endMs: number, error?: string][]): ProbeLog {
  const log = new ProbeLog();
  for (const [route, startMs, endMs, error] of writes)
    log.wrote({ ...route, startMs, endMs, error });
  return log;
}

it('ends a recovery when the slowest route commits a write that began after the fault', () => {
  const log = logOf([FAST, 100, 110], [SLOW, 90, 120], [SLOW, 100, 130, '58000'], [SLOW, 140, 170]);
  expect(log.resumedMs([FAST, SLOW], 100)).toBe(70);
  expect(log.resumedMs([FAST, SLOW], 120)).toBe(Infinity);
  expect(log.stalled([FAST, SLOW], 120)).toEqual([FAST]);
});

it('measures the pause of each route, up to the end of the fault', () => {
  const log = logOf([FAST, 0, 30], [SLOW, 0, 10], [FAST, 50, 60], [SLOW, 50, 60, '40003']);
  expect(log.longestPauseMs([FAST], 0, 100)).toBe(40);
  expect(log.longestPauseMs([FAST, SLOW], 0, 100)).toBe(90);
});

it('judges times only in the full run, and service always', () => {
  const slow = (kind: Measured['injection']['kind']): Measured => ({
    injection: { name: 'cut', words: '', kind, lost: [], holdMs: 1, begin() {}, end() {} },
    pauseMs: 0,
    unserved: [],
    servingFailures: [],
    lostFailures: [],
    unreadyMs: undefined,
    recoveryMs: 5100,
    relapseMs: 0,
  });
  expect(problemsOf(slow('network'), false)).toEqual(['cut: the recovery took 5.1 s']);
  expect(problemsOf(slow('pause'), false)).toEqual(['cut: the recovery took 5.1 s']);
  expect(problemsOf({ ...slow('restart'), pauseMs: 5200 }, false)).toEqual([
    'cut: the other nodes paused for 5.2 s',
  ]);
  expect(problemsOf({ ...slow('network'), unserved: [SLOW], unreadyMs: Infinity }, true)).toEqual([
    'cut: no write during the fault through node 2 on ranges 0',
    'cut: a node without a majority stayed ready',
  ]);
});

it('judges failovers by their quantiles, once there are enough rounds', () => {
  const verdicts = (...pauses: number[]): boolean[] =>
    failoversOf(
      pauses.map((pauseMs) => ({ injection: { name: 'leader killed' }, pauseMs }) as Measured),
    ).map(({ isMet }) => isMet);
  const quick = Array<number>(98).fill(900);
  expect(verdicts(3000)).toEqual([]);
  expect(verdicts(...quick, 1900, 3000)).toEqual([true, true]);
  expect(verdicts(...quick, 2100, 3000)).toEqual([true, false]);
  expect(verdicts(...quick.map(() => 1100))).toEqual([false, true]);
});

it('notices usage that keeps growing', () => {
  const log = new UsageLog();
  for (let i = 0; i < 90; i++) {
    log.add('memory of a leak', 300 + 2 * i);
    log.add('memory of a warm node', 300);
    log.add('memory of a restarted node', i < 60 ? 200 : 320);
    log.add('cache', Math.min(10 * i, 400) + (i % 7));
    log.add('disk', (100 + 10 * i) << 10);
    log.add('small tables', (20 + i / 4) << 10);
    log.add('backup', (100 + 10 * (i % 11) + i / 4) << 10);
    log.add('log that fills', 10 * i, 890);
    log.add('log with a peak', i === 5 ? 891 : 100, 890);
  }
  expect(log.problems('memory of a warm node')).toEqual([
    'the memory of a leak did not level off',
    'the disk did not level off',
    'the log with a peak exceeded its limit',
  ]);
});
