/** The usual ways to write two concurrent transactions with an ORM. The guide to `findRaces` has a row for each. */
export interface Row {
  readonly id: number;
  readonly credits: number;
  readonly version: number;
}

type Values = Readonly<Record<string, unknown>>;
type Table = 'accounts' | 'payments' | 'users' | 'jobs';
type Strength = 'update' | 'no key update' | 'share' | 'key share';

/** Implemented for each library in libraries.mjs. */
export interface Operations {
  find(
    table: Table,
    where: Values,
    options?: { lock?: Strength | undefined; skipLocked?: true | undefined },
  ): Promise<Row | null | undefined>;
  /** Loads the payments of an account, each with that account. */
  findPayments(accountId: number): Promise<unknown>;
  /** Loads an account again, and throws if its version has changed. */
  findVersion(account: Row): Promise<Row>;
  count(table: Table, where: Values): Promise<number>;
  insert(table: Table, values: Values): Promise<unknown>;
  save(table: Table, row: Row, changes: Values): Promise<unknown>;
  /** Returns the number of changed rows, as `decrement` does if it has a `min`. */
  update(table: Table, where: Values, changes: Values): Promise<number>;
  decrement(account: { id: number }, by: number, min?: number): Promise<number>;
  /** Loads and saves an account with the library's version check. Returns undefined if the check fails. */
  saveVersioned(id: number, change: (account: Row) => Values): Promise<unknown>;
  upsert(user: Values): Promise<unknown>;
  insertOrIgnore(user: Values): Promise<unknown>;
  findOrCreate(user: Values): Promise<unknown>;
  raw(statement: string): Promise<unknown>;
}

type Client = (tx: Operations, index: number) => Promise<unknown>;

export interface Idiom {
  readonly name: string;
  /** Both clients run `first`, unless there is a `second`. Without it, their roles must be symmetric. */
  readonly first: Client;
  readonly second?: Client;
  /** A condition that every serial order keeps, also if one transaction is rolled back. */
  readonly invariant: string;
  readonly level?: 'repeatable read' | 'serializable';
  /** An operation that only some libraries have. */
  readonly needs?: keyof Operations;
}

export const SCHEMA = `
  CREATE TABLE accounts (id serial PRIMARY KEY, credits int, name text, version int, "updatedAt" timestamptz);
  CREATE TABLE payments (id serial PRIMARY KEY, "accountId" int REFERENCES accounts, amount int);
  CREATE TABLE users (id serial PRIMARY KEY, email text UNIQUE, visits int);
  CREATE TABLE jobs (id serial PRIMARY KEY, state text)`;

export const ROWS = `
  DELETE FROM payments; DELETE FROM accounts; DELETE FROM users; DELETE FROM jobs;
  INSERT INTO accounts VALUES (1, 100, 'a', 1, '2020-01-01'), (2, 100, 'b', 1, '2020-01-01');
  INSERT INTO payments ("accountId", amount) VALUES (1, 0);
  INSERT INTO jobs VALUES (1, 'new'), (2, 'new')`;

const CREDITS = '(SELECT credits FROM accounts WHERE id = 1)';
const PAID = '(SELECT sum(amount) FROM payments)';
const BALANCED = `${CREDITS} >= 0 AND ${CREDITS} + ${PAID} = 100`;
const DISTINCT_AMOUNTS = '(SELECT count(*) = count(DISTINCT amount) FROM payments)';
const ONE_USER = '(SELECT count(*) = 1 FROM users)';
const JOB_LEFT = "EXISTS (SELECT FROM jobs WHERE state = 'new')";
const USER = { email: 'a@example.com', visits: 1 };

async function load(tx: Operations, lock?: Strength, id = 1): Promise<Row> {
  const row = await tx.find('accounts', { id }, { lock });
  if (!row) throw new Error(`there is no account ${id}`);
  return row;
}

const record = (tx: Operations, amount: number): Promise<unknown> =>
  tx.insert('payments', { accountId: 1, amount });

/** Reads the balance, checks it, runs `between`, and saves the rest. */
const pay =
  (amount: number, lock?: Strength, between?: (tx: Operations, row: Row) => unknown): Client =>
  async (tx) => {
    const account = await load(tx, lock);
    if (account.credits < amount) return;
    await between?.(tx, account);
    await tx.save('accounts', account, { credits: account.credits - amount });
    await record(tx, amount);
  };
const subtract =
  (amount: number, min?: number): Client =>
  async (tx) => {
    if ((await tx.decrement({ id: 1 }, amount, min)) !== 0) await record(tx, amount);
  };
const checkAndSubtract =
  (amount: number, min?: number): Client =>
  async (tx) => {
    const account = await load(tx);
    if (account.credits < amount) return;
    if ((await tx.decrement(account, amount, min)) !== 0) await record(tx, amount);
  };
const signUp =
  (lock?: Strength): Client =>
  async (tx) => {
    if (!(await tx.find('users', { email: USER.email }, { lock }))) await tx.insert('users', USER);
  };
const payOnce: Client = async (tx) => {
  if ((await tx.count('payments', { amount: 5 })) === 0) await record(tx, 5);
};
const leaveOneJob: Client = async (tx, i) => {
  if ((await tx.count('jobs', { state: 'new' })) > 1)
    await tx.update('jobs', { id: i + 1 }, { state: 'done' });
};
/** The payment shows which job has run. */
const claim =
  (lock?: Strength): Client =>
  async (tx) => {
    const job = await tx.find('jobs', { state: 'new' }, { lock, skipLocked: lock && true });
    if (!job) return;
    await tx.save('jobs', job, { state: 'done' });
    await record(tx, job.id);
  };
const after =
  (before: Client, client: Client): Client =>
  async (tx, i) => {
    await before(tx, i);
    await client(tx, i);
  };
const transfer: Client = async (tx) => {
  await tx.decrement({ id: 1 }, 10);
  await tx.decrement({ id: 2 }, -10);
};

const idiom = (name: string, first: Client, invariant: string, more?: Partial<Idiom>): Idiom => ({
  name,
  first,
  invariant,
  ...more,
});

export const IDIOMS: readonly Idiom[] = [
  idiom('read, modify, save', pay(10), BALANCED),
  idiom('read, check the balance, save', pay(80), BALANCED),
  idiom(
    'the same, and a relation reloads the row',
    pay(80, undefined, (tx) => tx.findPayments(1)),
    BALANCED,
  ),
  idiom('read, modify, save, beside a decrement', pay(10), BALANCED, { second: subtract(10) }),
  idiom('read with `FOR UPDATE`, save', pay(10, 'update'), BALANCED),
  idiom('read with `FOR NO KEY UPDATE`, save', pay(10, 'no key update'), BALANCED),
  idiom('read with `FOR SHARE`, save', pay(10, 'share'), BALANCED),
  idiom('read with `FOR KEY SHARE`, save', pay(10, 'key share'), BALANCED),
  idiom(
    'advisory lock, read, save',
    after((tx) => tx.raw('SELECT pg_advisory_xact_lock(1)'), pay(10)),
    BALANCED,
  ),
  idiom(
    'read, lock, save from the first value',
    pay(10, undefined, (tx) => load(tx, 'update')),
    BALANCED,
  ),
  idiom(
    'read, lock, save from the second value',
    after((tx) => load(tx), pay(10, 'update')),
    BALANCED,
  ),
  idiom('read, save, at `REPEATABLE READ`', pay(10), BALANCED, { level: 'repeatable read' }),
  idiom(
    'read, update if the version is the same',
    async (tx) => {
      const { id, credits, version } = await load(tx);
      const changes = { credits: credits - 10, version: version + 1 };
      if ((await tx.update('accounts', { id, version }, changes)) > 0) await record(tx, 10);
    },
    BALANCED,
  ),
  idiom(
    "Sequelize's `version: true`",
    async (tx) => {
      const saved = await tx.saveVersioned(1, ({ credits }) => ({ credits: credits - 10 }));
      if (saved !== undefined) await record(tx, 10);
    },
    BALANCED,
    { needs: 'saveVersioned' },
  ),
  idiom(
    "TypeORM's `lock: { mode: 'optimistic' }`",
    pay(80, undefined, (tx, row) => tx.findVersion(row)),
    BALANCED,
    { needs: 'findVersion' },
  ),
  idiom('decrement', subtract(10), BALANCED),
  idiom('decrement with `>=`', subtract(80, 80), BALANCED),
  idiom(
    'read, decrement',
    after(
      async (tx) => tx.decrement(await load(tx), 10),
      (tx) => record(tx, 10),
    ),
    BALANCED,
  ),
  idiom('read, check the balance, decrement', checkAndSubtract(80), BALANCED),
  idiom(
    'read, decrement, log the old balance',
    async (tx) => {
      const account = await load(tx);
      const { credits } = account;
      await tx.decrement(account, 10);
      await record(tx, credits);
    },
    DISTINCT_AMOUNTS,
  ),
  idiom('read, decrement with `>=`, enough for one', checkAndSubtract(80, 80), BALANCED),
  idiom('read, decrement with `>=`, enough for both', checkAndSubtract(10, 10), BALANCED),
  idiom(
    'read, save different columns',
    async (tx) => tx.save('accounts', await load(tx), { name: 'c' }),
    BALANCED,
    { second: pay(10) },
  ),
  idiom('look up a unique key, insert', signUp(), ONE_USER),
  idiom('the same, with `FOR UPDATE`', signUp('update'), ONE_USER),
  idiom('count, insert', payOnce, DISTINCT_AMOUNTS),
  idiom(
    'lock the parent row, count, insert',
    after((tx) => load(tx, 'update'), payOnce),
    DISTINCT_AMOUNTS,
  ),
  idiom('upsert', (tx) => tx.upsert(USER), ONE_USER),
  idiom('insert that ignores duplicates', (tx) => tx.insertOrIgnore(USER), ONE_USER),
  idiom('`findOrCreate`, or an empty `upsert`', (tx) => tx.findOrCreate(USER), ONE_USER, {
    needs: 'findOrCreate',
  }),
  idiom('count rows, change one of them', leaveOneJob, JOB_LEFT),
  idiom('the same, at `REPEATABLE READ`', leaveOneJob, JOB_LEFT, { level: 'repeatable read' }),
  idiom('the same, at `SERIALIZABLE`', leaveOneJob, JOB_LEFT, { level: 'serializable' }),
  idiom(
    'check the sum of two rows, decrement one',
    async (tx, i) => {
      const [one, other] = [await load(tx), await load(tx, undefined, 2)];
      if (one.credits + other.credits >= 150) await tx.decrement(i === 0 ? one : other, 150);
    },
    '(SELECT sum(credits) >= 0 FROM accounts)',
  ),
  idiom(
    'add up two reads, beside a transfer',
    async (tx) => record(tx, (await load(tx)).credits + (await load(tx, undefined, 2)).credits),
    `${PAID} IN (0, 200)`,
    { second: transfer },
  ),
  idiom('claim a job', claim(), DISTINCT_AMOUNTS),
  idiom('claim a job with `SKIP LOCKED`', claim('update'), DISTINCT_AMOUNTS),
  idiom(
    'claim a job with a conditional update',
    async (tx) => {
      const id = (await tx.find('jobs', { state: 'new' }))?.id ?? 0;
      if ((await tx.update('jobs', { id, state: 'new' }, { state: 'done' })) > 0)
        await record(tx, id);
    },
    DISTINCT_AMOUNTS,
  ),
  idiom(
    'finish or cancel a job, different checks',
    async (tx) => {
      const job = await tx.find('jobs', { id: 1, state: 'new' });
      if (!job) return;
      await tx.save('jobs', job, { state: 'done' });
      await record(tx, 1);
    },
    DISTINCT_AMOUNTS,
    {
      second: async (tx) => {
        if ((await tx.count('jobs', { id: 1, state: 'new' })) === 0) return;
        await tx.update('jobs', { id: 1 }, { state: 'canceled' });
        await record(tx, 1);
      },
    },
  ),
];
