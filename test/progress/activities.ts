/**
 * The parts from which an application is generated. Team 0 has the hot accounts, team 1 belongs to the bystanders, team
 * 2 is guarded by advisory locks, and teams 5 to 9 are changed in bulk.
 */
import { must } from '../../base/assert.ts';
import type { Response } from '../sql-checker/connection.ts';
import type { Dice } from '../sql-checker/themes/theme.ts';
import type { Resource, Steps, Totals, Transaction } from './history.ts';
import { EVENTS, teamOf } from './schema.ts';

/** With `small`, a few dozen rows take the code paths of millions. With `spans`, they also take span locks. */
export type Bulk = 'default' | 'small' | 'spans';

/** The behavior of one client. */
export interface Role {
  /** The longest time between two transactions. */
  readonly thinkMs: number;
  /** The longest pause in a block. */
  readonly pauseMs: number;
  readonly next: (dice: Dice, bulk: Bulk) => Transaction;
}

const HOT = [0, 50, 110];
const BULK = teamOf(5, 6, 7, 8, 9);
const WORK_MS = 100;
/** A zero that takes time. In a `WHERE` clause, it makes the statement depend on all rows, because it is volatile. */
const WORK = `(SELECT length(pg_sleep(${WORK_MS / 1000})::text))`;

const rows = (...ids: readonly number[]): Resource[] => ids.map((id) => `account:${id}` as const);
const valueOf = (response: Response): number => Number(response.rows[0]?.[0]);
const countOf = ({ tag }: Response): number => Number(tag?.split(' ').at(-1));
const bump = (id: number): string => `UPDATE account SET score = score + 1 WHERE id = ${id}`;

function block(name: string, uses: readonly Resource[], run: Transaction['run']): Transaction {
  return { name, uses, run, isBlock: true };
}

function scanning(transaction: Transaction): Transaction {
  return { ...transaction, scans: 'account' };
}

/** `effect` gets the number of rows that the statement has changed. */
function single(
  name: string,
  uses: readonly Resource[],
  text: string,
  effect: (count: number) => Totals = () => ({}),
): Transaction {
  const workMs = text.includes(WORK) ? WORK_MS : 0;
  return {
    name,
    uses,
    workMs,
    isBlock: false,
    run: async ({ sql }) => effect(countOf(await sql(text))),
  };
}

function twoOf(dice: Dice, ids: readonly number[]): [number, number] {
  const first = dice.pick(...ids);
  return [first, dice.pick(...ids.filter((id) => id !== first))];
}

/** Reads in the given order, but writes in the order of the keys, so that row locks alone cannot deadlock. */
function transfer(name: string, from: number, to: number): Transaction {
  return block(name, rows(from, to), async ({ sql }) => {
    const payer = valueOf(await sql(`SELECT balance FROM account WHERE id = ${from}`));
    const payee = valueOf(await sql(`SELECT balance FROM account WHERE id = ${to}`));
    for (const id of from < to ? [from, to] : [to, from])
      await sql(
        `UPDATE account SET balance = ${id === from ? payer - 1 : payee + 1} WHERE id = ${id}`,
      );
  });
}

async function readThenWrite({ sql }: Steps, id: number, locking = ''): Promise<Totals> {
  const score = valueOf(await sql(`SELECT score FROM account WHERE id = ${id}${locking}`));
  await sql(`UPDATE account SET score = ${score + 1} WHERE id = ${id}`);
  return { score: 1 };
}

const increment = (name: string, id: number): Transaction =>
  single(name, rows(id), bump(id), (score) => ({ score }));
const AUDIT = single('audit', [], 'INSERT INTO audit (n) VALUES (0)', (audits) => ({ audits }));

/** They send the same statements as the other clients, so whatever a node learns about a statement reaches them. */
export const BYSTANDERS: readonly Role[] = [1, 11, 21, 31].map((id) => ({
  thinkMs: 200,
  pauseMs: 20,
  next: (dice) =>
    dice.pick(
      transfer('bystander', id, id + 80),
      block('bystander', rows(id), (steps) => readThenWrite(steps, id)),
      increment('bystander', id + 80),
    ),
}));

function pausing(clients: number, next: Role['next']): Role[] {
  return Array.from({ length: clients }, (_, i) => ({
    thinkMs: 400,
    pauseMs: i === 0 ? 400 : 60,
    next,
  }));
}

const WRITERS: readonly Role[] = [
  { thinkMs: 80, pauseMs: 0, next: (dice) => increment('writer', dice.pick(...BULK)) },
  { thinkMs: 200, pauseMs: 30, next: (dice) => transfer('writer', ...twoOf(dice, BULK)) },
];

/** A large statement runs beside writers of its rows, alone or as the first of a block. `work` is a zero. */
function large(
  make: (dice: Dice, work: string, bulk: readonly Resource[]) => Transaction,
  writers = WRITERS,
): Role[] {
  const next: Role['next'] = (dice, bulk) => ({
    ...make(dice, dice.pick(WORK, WORK, '0'), bulk === 'spans' ? ['account'] : rows(...BULK)),
    isBlock: dice.chance(0.3),
    isUnordered: true,
    isLarge: bulk !== 'default',
  });
  return [...writers, { thinkMs: 1500, pauseMs: 400, next }];
}

function occasional(next: Role['next']): Role[] {
  return [...WRITERS, { thinkMs: 2000, pauseMs: 200, next }];
}

export const ACTIVITIES: Readonly<Record<string, readonly Role[]>> = {
  'hot-rows': pausing(3, (dice) => {
    const [id, locking] = [dice.pick(0, 0, 110), dice.pick('', '', ' FOR UPDATE')];
    return dice.pick(
      block('read, then write', rows(id), (steps) => readThenWrite(steps, id, locking)),
      { ...increment('counter', id), isBlock: dice.chance(0.5) },
    );
  }),
  'opposite-orders': pausing(2, (dice) => transfer('transfer', ...twoOf(dice, [0, 110]))),
  deadlocks: pausing(2, (dice) => {
    const ids = twoOf(dice, HOT);
    const updates = block('unordered updates', rows(...ids), async ({ sql }) => {
      for (const id of ids) await sql(bump(id));
      return { score: ids.length };
    });
    return { ...updates, isUnordered: true };
  }),
  scans: pausing(3, (dice) => {
    const id = dice.pick(...teamOf(0));
    return scanning(
      block('sum of a team', rows(...teamOf(0)), async ({ sql }) => {
        await sql('SELECT sum(score) FROM account WHERE team = 0');
        return { score: countOf(await sql(bump(id))) };
      }),
    );
  }),
  // As in sysbench, every try reads and writes other rows.
  'random-rows': pausing(3, (dice) => {
    // A repetition begins with the same statement, but may write another row.
    const ids = twoOf(dice, HOT).join(', ');
    return block('random rows', rows(...HOT), async ({ sql }) => {
      await sql(`SELECT score FROM account WHERE id IN (${ids})`);
      return { score: countOf(await sql(bump(dice.pick(...HOT)))) };
    });
  }),
  savepoints: pausing(2, (dice) => {
    const id = dice.pick(0, 0, 110);
    return block('savepoint', rows(id), async (steps) => {
      await steps.sql('SAVEPOINT s');
      await readThenWrite(steps, id);
      await steps.sql('ROLLBACK TO s');
      return readThenWrite(steps, id);
    });
  }),
  lists: pausing(3, (dice) => {
    const code = dice.int(1, 3);
    return block('append to a list', [`board:${code}`], async ({ sql }) => {
      let board = await sql(`SELECT id FROM board WHERE code = ${code}`);
      if (board.rows.length === 0)
        board = await sql(
          `INSERT INTO board (code) VALUES (${code}) ON CONFLICT (code) DO UPDATE SET code = excluded.code RETURNING id`,
        );
      const last = await sql(
        `SELECT coalesce(max(rank), 0) FROM card WHERE board = ${valueOf(board)}`,
      );
      await sql(
        `INSERT INTO card (board, rank) VALUES (${valueOf(board)}, ${valueOf(last) + 1}) RETURNING id`,
      );
    });
  }),
  // No client adds or removes an account, so the count conflicts with nothing.
  counts: pausing(1, () =>
    scanning(
      block('count', [], async (steps) => {
        await steps.sql('SELECT count(*) FROM account');
        return AUDIT.run(steps);
      }),
    ),
  ),
  readers: pausing(2, (dice) => {
    const ids = twoOf(dice, teamOf(3));
    return block('reader', rows(...ids), async ({ sql }) => {
      for (const id of ids) await sql(`SELECT team, balance FROM account WHERE id = ${id}`);
    });
  }),
  functions: pausing(3, (dice) => {
    const ids = twoOf(dice, HOT);
    return {
      ...single('function', rows(...ids), `SELECT pay(${ids.join(', ')})`),
      isBlock: dice.chance(0.4),
    };
  }),
  queue: pausing(3, (dice) =>
    dice.pick(
      single('producer', ['job'], 'INSERT INTO job DEFAULT VALUES', (jobs) => ({ jobs })),
      block('worker', ['job'], async ({ sql }) => {
        const claim = await sql('SELECT id FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED');
        if (claim.rows.length > 0) await sql(`DELETE FROM job WHERE id = ${valueOf(claim)}`);
        return { jobs: -claim.rows.length };
      }),
    ),
  ),
  'second-connections': pausing(2, (dice) => {
    const read = single('second connection', rows(0), 'SELECT score FROM account WHERE id = 0');
    const other = { ...dice.pick(AUDIT, read), isBlock: dice.chance(0.5) };
    return block('request', rows(0), async ({ sql, aside }) => {
      await sql(bump(0));
      await aside(other);
      return { score: 1 };
    });
  }),
  'advisory-locks': pausing(3, (dice) => {
    const id = dice.pick(2, 112);
    const isLockFirst = dice.chance(0.7);
    return block('advisory lock', [`advisory:${id}`, ...rows(id)], async (steps) => {
      if (!isLockFirst) await steps.sql(`SELECT score FROM account WHERE id = ${id}`);
      await steps.sql(`SELECT pg_advisory_xact_lock(${id})`);
      return readThenWrite(steps, id);
    });
  }),
  backfill: large((dice, work, bulk) => {
    const [uses, rest] = dice.chance(0.3)
      ? [['account' as const], `WHERE id >= ${work}`]
      : [bulk, `+ ${work} WHERE team >= 5`];
    return scanning(
      single('backfill', uses, `UPDATE account SET score = score + 1 ${rest}`, (score) => ({
        score,
      })),
    );
  }),
  upsert: large((_, work, bulk) => {
    const text =
      `INSERT INTO account (id, balance, score) SELECT id, ${work}, score FROM account WHERE team >= 5 ` +
      'ON CONFLICT (id) DO UPDATE SET score = excluded.score + 1';
    return scanning(single('upsert', bulk, text, (score) => ({ score })));
  }),
  joins: large((dice, work) => {
    const source = `(SELECT id, max(score) + ${work} AS score FROM account WHERE team >= 5 GROUP BY id) s`;
    const text = dice.pick(
      `UPDATE account a SET score = s.score + 1 FROM ${source} WHERE a.id = s.id RETURNING a.id`,
      `MERGE INTO account a USING ${source} ON a.id = s.id WHEN MATCHED THEN UPDATE SET score = s.score + 1`,
    );
    return single('join', ['account'], text, (score) => ({ score }));
  }),
  reports: occasional(() =>
    scanning(
      block('report', rows(...BULK), async ({ sql }) => {
        const score = valueOf(await sql('SELECT sum(score) FROM account WHERE team >= 5'));
        const money = valueOf(await sql('SELECT sum(balance) FROM account WHERE team IN (5, 6)'));
        return { audits: countOf(await sql(`INSERT INTO audit (n) VALUES (${score + money})`)) };
      }),
    ),
  ),
  'insert-select': large((dice, work) =>
    single(
      'archive',
      ['account'],
      `INSERT INTO archive SELECT ${dice.fresh()}, id, balance, score + ${work} FROM account`,
    ),
  ),
  delete: large(
    (dice, work) =>
      single(
        'purge',
        ['event'],
        `DELETE FROM event WHERE (id + n) % 2 = ${dice.int(0, 1)} + ${work}`,
        (count) => ({ events: -count }),
      ),
    [
      {
        thinkMs: 60,
        pauseMs: 0,
        next(dice) {
          const id = dice.int(1, EVENTS);
          const insert = `INSERT INTO event VALUES (${id}, 0) ON CONFLICT DO NOTHING`;
          return dice.pick(
            single('new event', [`event:${id}`], insert, (events) => ({ events })),
            single('changed event', [`event:${id}`], `UPDATE event SET n = n + 1 WHERE id = ${id}`),
          );
        },
      },
    ],
  ),
  copy: occasional((dice) => {
    const text = `CREATE TABLE copy${dice.fresh()} AS SELECT id, balance, score FROM account WHERE id >= ${dice.pick(WORK, '0')}`;
    return { ...single('copy', [], text), scans: 'account', reservesFromRun: 2 };
  }),
  refresh: occasional((dice) => {
    const how = dice.pick('', 'CONCURRENTLY ');
    const refresh = single('refresh', [], `REFRESH MATERIALIZED VIEW ${how}standing`);
    const isPlain = how === '';
    return {
      ...refresh,
      scans: 'account',
      reservesFromRun: isPlain ? 1 : 2,
      changesView: isPlain,
      workMs: WORK_MS,
    };
  }),
  migration: occasional((dice) => {
    const column = `c${dice.fresh()}`;
    const isCheckedFirst = dice.chance(0.3);
    const migration = block('migration', ['account'], async ({ sql }) => {
      if (isCheckedFirst) await sql('SELECT sum(score) FROM account');
      await sql(`ALTER TABLE account ADD COLUMN ${column} int`);
      await sql(`UPDATE account SET ${column} = balance + score`);
    });
    return { ...migration, locksTable: true };
  }),
  'schema-changes': occasional((dice) => {
    const text = dice.pick(
      `ALTER TABLE account ADD COLUMN c${dice.fresh()} int`,
      'ALTER TABLE account ADD CHECK (score >= 0)',
      'CREATE INDEX ON account (balance)',
      'LOCK TABLE account IN SHARE MODE',
    );
    const isBlock = text.startsWith('LOCK') || dice.chance(0.3);
    return { ...single('schema change', ['account'], text), isBlock, locksTable: true };
  }),
};

/** Activities that have the same writers share them. */
export function rolesOf(activities: readonly string[]): Role[] {
  return [...new Set(activities.flatMap((name) => must(ACTIVITIES[name])))];
}
