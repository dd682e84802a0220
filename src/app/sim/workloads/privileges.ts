/**
 * Revokes and grants privileges while the affected roles read at every node (ACCESS-1, ACCESS-2). A row holds a secret
 * only from after a REVOKE has returned until before the next GRANT. A statement of its reader that begins after that
 * REVOKE must not see the secret, neither in the present nor in the past.
 */
import { must } from '../../../../base/assert.ts';
import type { Random } from '../../../../base/env/env.ts';
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

/** One way for the role `reader_NAME` to get access to the table `vault_NAME.item`. */
interface Access {
  readonly name: string;
  readonly setUp?: string;
  readonly grant: string;
  readonly revoke: string;
}

/** These change only the roles descriptor, which no schema fence covers. */
const BY_ROLES: readonly Access[] = [
  {
    name: 'member',
    setUp: 'CREATE ROLE keepers; GRANT ALL ON vault_member.item TO keepers',
    grant: 'GRANT keepers TO reader_member',
    revoke: 'REVOKE keepers FROM reader_member',
  },
  {
    name: 'super',
    grant: 'ALTER ROLE reader_super SUPERUSER',
    revoke: 'ALTER ROLE reader_super NOSUPERUSER',
  },
  {
    name: 'bypass',
    setUp:
      'GRANT ALL ON vault_bypass.item TO reader_bypass; ALTER TABLE vault_bypass.item ENABLE ROW LEVEL SECURITY',
    grant: 'ALTER ROLE reader_bypass BYPASSRLS',
    revoke: 'ALTER ROLE reader_bypass NOBYPASSRLS',
  },
  {
    name: 'schema',
    setUp: 'GRANT ALL ON vault_schema.item TO reader_schema',
    grant: 'GRANT USAGE ON SCHEMA vault_schema TO reader_schema',
    revoke: 'REVOKE USAGE ON SCHEMA vault_schema FROM reader_schema',
  },
];

const BY_TABLE: readonly Access[] = [
  {
    name: 'table',
    grant: 'GRANT ALL ON vault_table.item TO reader_table',
    revoke: 'REVOKE ALL ON vault_table.item FROM reader_table',
  },
  {
    name: 'policy',
    setUp:
      'GRANT ALL ON vault_policy.item TO reader_policy; ALTER TABLE vault_policy.item ENABLE ROW LEVEL SECURITY; ' +
      'CREATE POLICY everything ON vault_policy.item USING (true)',
    grant: 'ALTER POLICY everything ON vault_policy.item USING (true)',
    revoke: 'ALTER POLICY everything ON vault_policy.item USING (false)',
  },
];

const CLIENTS = 8;
/** One in this many connections changes privileges. The others read. */
const ADMIN_EVERY = 4;
const BURST = 10;
const PAST_MAX_MS = 4000;
const DENIED = ['42501'];
/** A historical read may also predate the table, its schema, the retained versions or a step of the clock. */
const DENIED_IN_PAST = [...DENIED, '42P01', '3F000', '72000', '22023', '55000'];

/** Repeats four statements: revoke, write a secret, remove it, grant. */
interface Cycle {
  readonly access: Access;
  /** The number of statements that have returned. */
  done: number;
  /** The number of attempts. Each one disables the earlier ones, which might otherwise commit late. */
  attempts: number;
  isBusy: boolean;
}

export function privileges(): Workload {
  const cycles: Cycle[] = [];
  const admins = new Map<SimClient, boolean>();
  return {
    name: 'privileges',
    clients: CLIENTS,

    async setUp(client, { random }) {
      await client.query(
        'CREATE TABLE vault_attempt (name text PRIMARY KEY, number integer NOT NULL)',
      );
      const first = pick(random, BY_ROLES);
      const others = [...BY_ROLES, ...BY_TABLE].filter((each) => each !== first);
      for (const access of [first, pick(random, others)]) {
        await create(client, access);
        cycles.push({ access, done: 0, attempts: 0, isBusy: false });
      }
    },

    async step(client, context) {
      const cycle = pick(context.random, cycles);
      const isAdmin = admins.getOrInsert(client, admins.size % ADMIN_EVERY === 0);
      if (!isAdmin) return readMany(client, cycle, context);
      // A secret follows its REVOKE at once, while a node may still be unaware of it.
      await advance(client, cycle);
      if (cycle.done % 2 === 1) await advance(client, cycle);
    },
  };
}

async function create(client: SimClient, { name, setUp, grant }: Access): Promise<void> {
  await client.query(`
    CREATE ROLE reader_${name}; CREATE SCHEMA vault_${name}; GRANT USAGE ON SCHEMA vault_${name} TO reader_${name};
    CREATE TABLE vault_${name}.item (id integer PRIMARY KEY, secret integer, visits integer);
    INSERT INTO vault_${name}.item VALUES (1, NULL, 0); INSERT INTO vault_attempt VALUES ('${name}', 0)`);
  if (setUp !== undefined) await client.query(setUp);
  await client.query(grant);
}

async function advance(client: SimClient, cycle: Cycle): Promise<void> {
  if (cycle.isBusy) return;
  cycle.isBusy = true;
  const { name, grant, revoke } = cycle.access;
  const number = ++cycle.attempts;
  const write = (secret: number | 'NULL'): string =>
    `UPDATE vault_${name}.item SET secret = ${secret} WHERE id = 1`;
  const text = must([revoke, write(cycle.done), write('NULL'), grant][cycle.done % 4]);
  const { kind } = await client.transaction(async () => {
    const claimed = await client.query(
      `UPDATE vault_attempt SET number = ${number} WHERE name = '${name}' AND number < ${number} RETURNING 1`,
    );
    if (claimed.length > 0) await client.query(text);
  });
  if (kind === 'ok') cycle.done++;
  cycle.isBusy = false;
}

async function readMany(client: SimClient, cycle: Cycle, context: WorkloadContext): Promise<void> {
  const { random } = context;
  const { name } = cycle.access;
  const switched = await client.single(`SET SESSION AUTHORIZATION reader_${name}`);
  if (switched.kind !== 'ok') return;
  const select = `SELECT secret FROM vault_${name}.item`;
  for (let left = BURST; left > 0 && !client.isLost; left--) {
    await context.pause(random.int(1, 100));
    const past = `${select} AS OF SYSTEM TIME '-${random.int(1, PAST_MAX_MS)}ms'`;
    const update = `UPDATE vault_${name}.item SET visits = visits + 1 WHERE id = 1 RETURNING secret`;
    const text = pick(random, [
      select,
      `${select} WHERE id = 1`,
      `${select} WHERE id = 1`,
      past,
      update,
    ]);
    // A role that is a superuser again may read any time.
    if (text === past && name === 'super') continue;
    // A secret is the number of statements that had returned before it was written, including its REVOKE.
    const doneBefore = cycle.done;
    const found = await client.single(text, text === past ? DENIED_IN_PAST : DENIED);
    const secret = found.kind === 'ok' ? (found.value.rows[0]?.[0] ?? null) : null;
    if (secret !== null && Number(secret) <= doneBefore)
      context.fail(
        `privileges: at node ${client.node}, ${text} returned secret ${secret}, written after a REVOKE`,
      );
  }
}

function pick<T>(random: Random, from: readonly T[]): T {
  return must(from[random.int(0, from.length - 1)]);
}
