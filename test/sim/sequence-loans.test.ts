/** A block borrows its sequences beside its first read, and no client can tell from the values (TXN-37). */
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId, rangeId } from '../../base/ids.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const OPEN = ['BEGIN', 'SELECT id FROM t WHERE id = 1'];
const NEXT = "SELECT nextval('s')";

/** Returns a cluster in which the node of `borrower` has seen one block that uses `s`, whose last value is 402. */
async function start(settings: Partial<NodeSettings> = {}) {
  const at = await Setting.start(1, { usesLeases: true, ...settings });
  const { leader, others } = at;
  const connect = (id: number): Promise<Client> => at.world.settle(at.connect(id));
  const [lender, borrower, third] = [
    await connect(leader),
    await connect(others[0]),
    await connect(others[1]),
  ];
  const next = async (client: Client): Promise<string> =>
    must((await at.all(client, [NEXT]))[0]).replace('SELECT 1 ', '');
  /** Returns the sequence questions that the borrower's node has asked during `work`. */
  const asked = async (work: () => Promise<unknown>): Promise<string[]> => {
    const spy = vi.spyOn(must(at.cluster.kv(others[0])).peers, 'askPeer');
    await work();
    const kinds = spy.mock.calls.map(([, { kind }]) => kind);
    spy.mockRestore();
    return kinds.filter((kind) => /numbers|sequence/.test(kind));
  };
  await at.all(lender, [
    'CREATE TABLE t (id int PRIMARY KEY); CREATE SEQUENCE s',
    ...Array.from({ length: 40 }, () => `${NEXT} FROM generate_series(1, 10)`),
  ]);
  await at.all(borrower, [...OPEN, NEXT, NEXT, 'COMMIT']);
  const open = async (): Promise<void> => {
    await at.all(borrower, OPEN);
    await at.world.run(10);
  };
  return { at, leader, others, lender, borrower, third, next, asked, open };
}

describe('a block that has borrowed a sequence', () => {
  let started: Awaited<ReturnType<typeof start>>;
  beforeAll(async () => {
    started = await start();
  });

  it('asks once for any number of calls, and leaves no gap', async () => {
    const { at, borrower, third, next, asked } = started;
    let responses: string[] = [];
    const questions = await asked(async () => {
      responses = await at.all(borrower, [...OPEN, NEXT, NEXT, 'SELECT lastval()', 'COMMIT']);
    });
    expect(questions).toEqual(['borrow sequences', 'return sequences']);
    expect(responses.slice(2, 5)).toEqual(['SELECT 1 403', 'SELECT 1 404', 'SELECT 1 404']);
    await at.world.run(10);
    expect(await next(third)).toBe('405');
  });

  it('leaves no gap after a wrong forecast, a rollback, or a statement that takes too many values', async () => {
    const { at, borrower, next } = started;
    await at.all(borrower, [...OPEN, 'COMMIT', ...OPEN, 'ROLLBACK', ...OPEN]);
    await at.all(borrower, [
      "SELECT CASE WHEN g <= 2 THEN nextval('s') END FROM generate_series(1, 8) g",
    ]);
    expect(await next(borrower)).toBe('408');
    await at.all(borrower, ['COMMIT']);
  });

  it('borrows again after a pause', async () => {
    const { at, borrower, next, asked, open } = started;
    await open();
    await at.world.run(2000);
    const values: string[] = [];
    const questions = await asked(async () =>
      values.push(await next(borrower), await next(borrower)),
    );
    expect([values, questions]).toEqual([['409', '410'], ['borrow sequences']]);
    await at.all(borrower, ['COMMIT']);
  });

  it('takes turns with other nodes in order, and then stops borrowing for a while', async () => {
    const { at, lender, borrower, third, next, asked, open } = started;
    await open();
    const values: string[] = [];
    for (const client of [borrower, third, borrower, lender, borrower])
      values.push(await next(client));
    expect(values).toEqual(['411', '412', '413', '414', '415']);
    const again = () => at.all(borrower, ['COMMIT', ...OPEN, NEXT, 'COMMIT']);
    expect(await asked(again)).toEqual(['numbers']);
  });

  it.each([
    ['SELECT last_value FROM s', 'SELECT 1 417', '418'],
    ["SELECT setval('s', 1000)", 'SELECT 1 1000', '1001'],
    ['ALTER SEQUENCE s RESTART 5000', 'ALTER SEQUENCE', '5000'],
  ])('agrees at once with %s', async (text, response, value) => {
    const { at, borrower, third, next, asked, open } = started;
    await at.world.run(6000);
    await open();
    expect(await asked(() => next(borrower))).toEqual([]);
    expect([...(await at.all(third, [text])), await next(borrower)]).toEqual([response, value]);
    await at.all(borrower, ['COMMIT']);
  });

  it('does not delay DROP SEQUENCE, and then gets no value', async () => {
    const { at, lender, borrower, third, next, asked, open } = started;
    await at.all(lender, [NEXT, NEXT]);
    await at.world.run(6000);
    await open();
    expect(await asked(() => next(borrower))).toEqual([]);
    const startMs = at.world.nowMs;
    expect(await at.all(third, ['DROP SEQUENCE s'])).toEqual(['DROP SEQUENCE']);
    expect([await next(borrower), at.world.nowMs - startMs < 100]).toEqual(['42P01', true]);
  });
});

it('is not lent without leases, or with the shortcut off', async () => {
  for (const settings of [{ usesLeases: false }, { shortcutsOff: ['sequence-loans'] }] as const) {
    const { borrower, next, asked, open } = await start(settings);
    await open();
    expect(await asked(() => next(borrower))).toEqual(['numbers']);
  }
});

type Started = Awaited<ReturnType<typeof start>>;

/** The third node cannot have the reserve closed, so only the key lease protects the loan from it. */
function loseReserveQuestions({ at, others }: Started): void {
  const { peers } = must(at.cluster.kv(others[1]));
  const askPeer = peers.askPeer.bind(peers);
  peers.askPeer = (node, question, request) =>
    question.kind === 'reserve' ? Promise.resolve(undefined) : askPeer(node, question, request);
}

/** Each case lets another client get a value while the borrower has a loan, and returns that value. */
const RIVALS: readonly (readonly [string, Rule, (started: Started) => Promise<string>])[] = [
  ['another node asks', 'TXN-37', ({ next, third }) => next(third)],
  [
    'the borrower is cut off',
    'TXN-37 expiry',
    async ({ at, others, next, third }) => {
      at.cluster.net.isolate(nodeId(others[0]));
      const value = await next(third);
      at.cluster.net.heal();
      return value;
    },
  ],
  [
    'the borrower is suspended',
    'TXN-37 expiry',
    async ({ at, others, next, third }) => {
      const { clock, process } = at.cluster.at(others[0]);
      clock.suspend();
      at.cluster.net.isolate(nodeId(others[0]));
      process?.pause();
      const value = await next(third);
      clock.wake();
      at.cluster.net.heal();
      return value;
    },
  ],
  [
    'another node sets the sequence',
    'TXN-37 write',
    async (started) => {
      loseReserveQuestions(started);
      await started.at.all(started.third, ["SELECT setval('s', 9000)"]);
      return '9000';
    },
  ],
  [
    'the leadership is transferred',
    'TXN-37 write',
    async (started) => {
      const { at, leader, others, next, third } = started;
      const { signal } = new AbortController();
      const kv = must(at.cluster.kv(leader));
      loseReserveQuestions(started);
      await at.world.settle(kv.transferLeader(rangeId(1), nodeId(others[1]), signal));
      await at.world.run(20);
      return next(third);
    },
  ],
];

it.each(RIVALS)('keeps the order if %s, unless %s is broken', async (_, rule, rival) => {
  const isInOrder = async (broken?: Rule): Promise<boolean> => {
    const started = await start();
    return withBroken(broken, async () => {
      await started.open();
      const earlier = await rival(started);
      const later = started.borrower.run(NEXT);
      started.at.cluster.at(started.others[0]).process?.resume();
      return Number((await started.at.world.settle(later)).split(' ')[2]) > Number(earlier);
    });
  };
  expect([await isInOrder(), await isInOrder(rule)]).toEqual([true, false]);
});

it('a long block borrows without a forecast, and again when the loan is used up', async () => {
  const { at, borrower, third, next, asked } = await start();
  let responses: string[] = [];
  const questions = await asked(async () => {
    responses = await at.all(borrower, ['BEGIN', ...Array.from({ length: 400 }, () => NEXT)]);
    await at.all(borrower, ['ROLLBACK']);
  });
  expect(responses.slice(1)).toEqual(Array.from({ length: 400 }, (_, i) => `SELECT 1 ${403 + i}`));
  expect(questions.length).toBeLessThan(40);
  expect(questions.at(-1)).toBe('return sequences');
  await at.world.run(10);
  expect(await next(third)).toBe('803');
});
