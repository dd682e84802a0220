/** Checks that a role that fills the SQL budget cannot make the small statements of other roles fail. */
import { expect, it } from 'vitest';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { harnessOver, linesOf, makeHarness } from '../../../support/sql-harness.ts';

const MIB = 2 ** 20;
const BUDGET = 32 * MIB;
const SMALL = [
  "SELECT length(x) FROM (SELECT repeat('x', 1100000 + i) AS x FROM generate_series(1, 1) i OFFSET 0) s",
  "SELECT length(string_agg(repeat('x', 100), '')) FROM generate_series(1, 2000)",
  "DO $$ DECLARE v text := repeat('x', 500000); BEGIN END $$",
  `PREPARE p AS SELECT '${'x'.repeat(100_000)}'; DEALLOCATE p`,
];

async function start(): Promise<{ memory: NodeMemory; as: (setup: string) => Promise<Session> }> {
  const { kv, time } = makeHarness();
  const memory = new NodeMemory(BUDGET);
  const harness = harnessOver(kv, time, memory);
  const as = async (setup: string): Promise<Session> => {
    const session = await harness.open();
    await linesOf(session, setup);
    return session;
  };
  await as(
    'CREATE ROLE a; CREATE ROLE b; CREATE ROLE c; CREATE ROLE hog IN ROLE a, b, c; CREATE ROLE app',
  );
  return { memory, as };
}

function outcomeOf(session: Session, sql: string): Promise<string> {
  return linesOf(session, sql).then(
    () => 'ok',
    (error: unknown) => (error as { sqlState: string }).sqlState,
  );
}

/** Statements after which a session keeps about `bytes` of memory. */
const HOLDINGS = {
  results: (bytes: number) => `BEGIN; DECLARE c CURSOR FOR
    SELECT repeat('x', ${bytes} + i) FROM generate_series(1, 2) i; FETCH 1 FROM c`,
  sorts: (bytes: number) => `BEGIN; DECLARE c CURSOR FOR
    SELECT repeat('x', ${bytes >> 3} + i) FROM generate_series(1, 8) i ORDER BY 1; FETCH 1 FROM c`,
  settings: (bytes: number) => `SELECT FROM set_config('app.v', repeat('x', ${bytes}), false)`,
};

/** Opens sessions that hold memory in every way, down to small amounts, until no more is granted. */
async function fill(open: (n: number) => Promise<Session>): Promise<Session[]> {
  const sessions: Session[] = [];
  for (const bytes of [4 * MIB, MIB / 2, MIB / 16]) {
    for (const hold of [HOLDINGS.settings, HOLDINGS.sorts, HOLDINGS.results]) {
      for (let count = 0; count < 20; count++) {
        const session = await open(sessions.length);
        sessions.push(session);
        if ((await outcomeOf(session, hold(bytes))) !== 'ok') break;
      }
    }
  }
  return sessions;
}

it.each<[who: string, setup: (n: number) => string, others: string[]]>([
  ['one role', () => 'SET ROLE hog', ['SET ROLE app', '']],
  [
    'one user under several roles',
    (n) => `SET SESSION AUTHORIZATION hog; SET ROLE ${'abc'.charAt(n % 3)}`,
    ['SET ROLE app', ''],
  ],
  ['several roles', (n) => `SET ROLE ${'abc'.charAt(n % 3)}`, ['']],
  ['a superuser', () => '', ['SET ROLE app']],
])('runs the small statements of others while %s fills the node', async (_who, setup, others) => {
  const { memory, as } = await start();
  const hogs = await fill((n) => as(setup(n)));
  expect(memory.heldBytes + memory.sessionBytes + memory.cacheBytes).toBeGreaterThan(
    BUDGET - MIB / 2,
  );
  expect(await outcomeOf(await as(setup(0)), SMALL[0]!)).toBe('53200');
  for (const other of others) {
    const session = await as(other);
    for (const sql of SMALL) expect(await outcomeOf(session, sql)).toBe('ok');
    expect(
      await outcomeOf(session, "SELECT repeat('x', 3000000 + i) FROM generate_series(1, 1) i"),
    ).toBe('53200');
  }
  for (const session of hogs) session.close();
  expect([memory.heldBytes, memory.sessionBytes, memory.reserve.borrowedBytes]).toEqual([0, 0, 0]);
});

it('lets one statement of an ordinary role use the whole budget, and no more', async () => {
  const session = await (await start()).as('SET ROLE app');
  const hold = (bytes: number): string =>
    `DO $$ DECLARE v text := repeat('x', ${bytes}); BEGIN END $$`;
  expect(await outcomeOf(session, hold(BUDGET - MIB))).toBe('ok');
  expect(await outcomeOf(session, hold(BUDGET + MIB / 2))).toBe('53200');
});

it('charges two bytes per character for a variable with text beyond Latin-1', async () => {
  const session = await (await start()).as('SET ROLE app');
  const assign = (...characters: string[]): string =>
    `DO $$ DECLARE v text; BEGIN ${characters.map((each) => `v := repeat('${each}', ${20 * MIB});`).join(' ')} END $$`;
  expect(await outcomeOf(session, assign('é'))).toBe('ok');
  expect(await outcomeOf(session, assign('語'))).toBe('53200');
  expect(await outcomeOf(session, assign('e', '語'))).toBe('53200');
});
