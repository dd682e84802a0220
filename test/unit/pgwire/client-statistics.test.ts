/** Tests the counts of errors by class, and the list of recent errors. */
import { expect, it } from 'vitest';
import { ClientStatistics } from '../../../src/app/pgwire/client-statistics.ts';
import { Counters } from '../../../base/counters.ts';

const ANN = { user: 'ann', database: 'shop' };

function start() {
  const time = { ms: 0 };
  const clock = { wallMs: () => 0, bootMs: () => 0, monotonicMs: () => time.ms };
  return { time, statistics: new ClientStatistics({ clock, counters: new Counters() }) };
}

it('counts an error under its own code or its class', () => {
  const { statistics } = start();
  for (const code of ['40001', '40P01', '57014', '57P01', '23505', '23503', 'ZZ123'])
    statistics.countError(code, ANN, false);
  expect(statistics.errorCounts).toEqual({
    '40001': 1,
    '40P01': 1,
    '57014': 1,
    '57': 1,
    '23': 2,
    other: 1,
  });
});

it('combines equal errors for a minute', () => {
  const { time, statistics } = start();
  for (time.ms of [0, 30_000, 70_000]) statistics.countError('40001', ANN, false);
  expect(statistics.recentErrors()).toMatchObject([
    { ...ANN, sqlState: '40001', count: 1, ageMs: 0 },
    { count: 2, ageMs: 40_000 },
  ]);
});

it('is bounded, and keeps other errors during a flood of failed logins', () => {
  const { statistics } = start();
  statistics.countError('40001', ANN, false);
  for (let i = 0; i < 600; i++) statistics.countError('28P01', { ...ANN, user: `u${i}` }, true);
  expect(statistics.recentErrors()).toHaveLength(500);
  expect(statistics.recentErrors()).toContainEqual(expect.objectContaining(ANN));
});
