/** Compares the history checker with a brute-force oracle that tries every serial order. */
import { describe, expect, it } from 'vitest';
import { checkHistory } from '../../../src/app/check/check-history.ts';
import type { HistoryEvent, Scalar, Transaction } from '../../../src/app/check/history.ts';
import { TransactionCollector } from '../../../src/app/check/history.ts';
import type { Shape } from '../../support/history-generator.ts';
import { makeHistory, makeCorruptedHistory } from '../../support/history-generator.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { scaledRuns, scaledSeeds } from '../../support/property-runs.ts';

const TINY: Shape = {
  kind: 'list',
  transactions: 5,
  keys: 2,
  opsMax: 3,
  processes: 3,
  spread: 2,
  infoRate: 0.15,
  failRate: 0.1,
  listMax: 100,
};

/**
 * Returns true if some serial order of all acknowledged transactions, plus any subset of those with unknown outcome,
 * explains the history.
 */
function isExplained(events: readonly HistoryEvent[]): boolean {
  const collector = new TransactionCollector();
  for (const event of events) collector.add(event);
  const candidates = collector.transactions.filter(({ outcome }) => outcome !== 'fail');
  return place(candidates, new Map());
}

/**
 * Searches for a serial order by backtracking. Tries each transaction that no remaining one precedes in real time.
 * Transactions with unknown outcome may be left out.
 */
function place(
  rest: readonly Transaction[],
  state: ReadonlyMap<string, readonly Scalar[]>,
): boolean {
  if (rest.every(({ outcome }) => outcome === 'info')) return true;
  for (const txn of rest) {
    if (rest.some((other) => other.completedAt < txn.invokedAt)) continue;
    const after = execute(txn, state);
    const others = rest.filter((other) => other !== txn);
    if (after !== undefined && place(others, after)) return true;
  }
  return false;
}

function execute(
  txn: Transaction,
  before: ReadonlyMap<string, readonly Scalar[]>,
): Map<string, readonly Scalar[]> | undefined {
  const state = new Map(before);
  for (const [kind, key, value] of txn.ops) {
    const values = state.get(key) ?? [];
    if (kind === 'append') state.set(key, [...values, value]);
    else if (kind === 'w') state.set(key, [value]);
    else if (txn.outcome === 'ok') {
      const isSeen = Array.isArray(value)
        ? JSON.stringify(value) === JSON.stringify(values)
        : value === (values.at(-1) ?? null);
      if (!isSeen) return undefined;
    }
  }
  return state;
}

describe('a history', () => {
  it('of lists gets the same verdict as a brute-force search of all orders', () => {
    const counts = { right: 0, wrong: 0 };
    for (const seed of scaledSeeds(30_000)) {
      const random = seededRandom(seed);
      const shape = { ...TINY, transactions: random.int(2, 6), keys: random.int(1, 3) };
      const events = makeCorruptedHistory(random, shape);
      const isRight = isExplained(events);
      counts[isRight ? 'right' : 'wrong']++;
      const verdict = checkHistory(events);
      if (verdict.isStrictlySerializable !== isRight) {
        expect({ seed, events, verdict }, `should be ${isRight ? 'right' : 'wrong'}`).toBe(0);
      }
    }
    expect(Math.min(counts.right, counts.wrong)).toBeGreaterThan(scaledRuns(3000));
  });

  it('of lists has a lost update even if the first transaction has read the list twice', () => {
    const overlapping = (process: number, reads: number): HistoryEvent[] =>
      (['invoke', 'ok'] as const).map((type, time) => {
        const read = ['r', 'x', type === 'ok' ? [] : null] as const;
        const ops = [
          ...Array.from({ length: reads }, () => read),
          ['append', 'x', process] as const,
        ];
        return { process, type, time, ops };
      });
    const events = [...overlapping(1, 2), ...overlapping(2, 1)].sort((a, b) => a.time - b.time);
    expect(checkHistory(events).isStrictlySerializable).toBe(false);
  });

  it('of registers is never rejected if valid, and is usually rejected if invalid', () => {
    const counts = { right: 0, wrong: 0, found: 0 };
    for (const seed of scaledSeeds(30_000)) {
      const random = seededRandom(seed);
      const events = makeCorruptedHistory(random, {
        ...TINY,
        kind: 'register',
        transactions: random.int(2, 6),
      });
      const isRight = isExplained(events);
      counts[isRight ? 'right' : 'wrong']++;
      const verdict = checkHistory(events);
      if (!verdict.isStrictlySerializable) {
        if (isRight) expect({ seed, events, verdict }, 'should be right').toBe(0);
        counts.found++;
      }
    }
    expect(Math.min(counts.right, counts.wrong)).toBeGreaterThan(scaledRuns(3000));
    expect(counts.found / counts.wrong).toBeGreaterThan(0.9);
  });

  it.each(['list', 'register'] as const)(
    'of %ss that is long and valid shows no anomalies',
    (kind) => {
      for (const seed of scaledSeeds(20)) {
        const shape: Shape = {
          kind,
          transactions: 2000,
          keys: 20,
          opsMax: 5,
          processes: 10,
          spread: 10,
          infoRate: 0.05,
          failRate: 0.05,
          listMax: 30,
        };
        const verdict = checkHistory(makeHistory(seededRandom(seed), shape));
        expect(verdict.anomalies, `seed ${seed}`).toEqual([]);
        expect(verdict.transactionCount).toBe(2000);
      }
    },
  );
});
