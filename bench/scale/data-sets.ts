/** The databases of `npm run bench -- scale` and their workloads. Most have two ranges for each node. */
import { must } from '../../base/assert.ts';
import type { Sql } from '../driver/database.ts';
import { sqlOf } from '../driver/database.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { rangesOf } from '../layouts/layouts.ts';
import type { Transaction } from '../layouts/schema.ts';
import { autocommit, block, found, loadSchema } from '../layouts/schema.ts';
import { SHOP_INVARIANTS, ZERO_BALANCE, shopOf } from '../layouts/shop.ts';
import type { Client, Random, Session } from '../workload.ts';
import type { Application } from '../workloads/applications/application.ts';
import { checkApplication } from '../workloads/applications/application.ts';
import { partitionOf } from '../workloads/partitions.ts';
import { checkConsistency } from '../workloads/tpcc/consistency.ts';
import { TEST_SCALE } from '../workloads/tpcc/scale.ts';
import { FIRST_PARTITIONED_TABLE, TABLES_BY_WAREHOUSE } from '../workloads/tpcc/schema.ts';
import { Tpcc } from '../workloads/tpcc/tpcc.ts';
import * as tenantShop from './tenant-shop.ts';

export const PARTS_PER_NODE = 2;

export interface Scenario {
  readonly name: string;
  readonly title: string;
  /** The scenario that is measured in its place on one range. */
  readonly baseline?: Scenario;
  /** If true, client `i` works for tenant `1 + i % parts`, and connects to that tenant's leader. */
  readonly isAtLeader?: boolean;
  /** `parts` is the number of tenants, warehouses or ranges of accounts. */
  client(index: number, random: Random, parts: number): Client;
}

/** `partitioned` gives each tenant its partitions, if the data has tenants. `split` also gives each part a range. */
type Layout = 'plain' | 'partitioned' | 'split';

export interface DataSet {
  readonly title: string;
  readonly scenarios: readonly Scenario[];
  /** Creates and fills the tables. */
  load(session: Session, parts: number, layout: Layout): Promise<void>;
  /** Returns the range of each part, or nothing if the data has no parts. */
  partRanges(sql: Sql, parts: number): Promise<readonly RangePlace[]>;
  check(session: Session, parts: number): Promise<readonly string[]>;
}

/** The prepared statements of each session, which several clients may use in turn. */
const prepared = new WeakMap<Session, Sql>();

function sqlFor(session: Session): Sql {
  if (!prepared.has(session)) prepared.set(session, sqlOf(session));
  return must(prepared.get(session));
}

/** `rowOf` draws the row numbers. These transactions need no unique numbers. */
function scenarioOf(
  transaction: Transaction,
  rowOf: (random: Random, parts: number) => number,
): Scenario {
  const { name, title } = transaction;
  const client: Scenario['client'] = (_index, random, parts) => {
    const draw = { row: () => rowOf(random, parts), unique: () => NaN };
    return { run: (session) => transaction.run(sqlFor(session), draw).then(() => name) };
  };
  return { name, title, client };
}

function checking(invariants: Application['invariants']): DataSet['check'] {
  return (session) => checkApplication(session, { invariants }, new Map());
}

function numbersUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

/* ---------- accounts ---------- */

const ACCOUNTS_PER_PART = 2000;
const READ = 'SELECT balance FROM accounts WHERE id = $1';
const VISIT = 'UPDATE accounts SET visits = visits + 1 WHERE id = $1';
const ADD = 'UPDATE accounts SET balance = balance + $2 WHERE id = $1';

const ACCOUNTS: DataSet = {
  title: 'Accounts',
  scenarios: [
    autocommit('read', 'read by key', (sql, draw) => found(sql(READ, draw.row()))),
    autocommit('update', 'update by key', (sql, draw) => sql(VISIT, draw.row())),
    block('transfer', 'transfer between random accounts', async (sql, draw) => {
      const [from, to] = [draw.row(), draw.row()].sort((a, b) => a - b);
      await sql(ADD, from, -1);
      await sql(ADD, to, 1);
    }),
  ].map((each) => scenarioOf(each, (random, n) => random.between(0, n * ACCOUNTS_PER_PART - 1))),
  load: async (session, parts, layout) => {
    await session.query('CREATE TABLE accounts (id int PRIMARY KEY, balance bigint, visits int)');
    const starts = numbersUpTo(parts).map((part) => `(${(part - 1) * ACCOUNTS_PER_PART})`);
    if (layout === 'split')
      await session.query(`ALTER TABLE accounts SPLIT AT VALUES ${starts.join()}`);
    const last = parts * ACCOUNTS_PER_PART - 1;
    await session.query(`INSERT INTO accounts SELECT n, 0, 0 FROM generate_series(0, ${last}) n`);
  },
  partRanges: async (sql, parts) => (await rangesOf(sql)).slice(-parts),
  check: checking([ZERO_BALANCE]),
};

/* ---------- a shop with scattered rows, which always has 11 ranges ---------- */

const SHOP = shopOf(2000);

const SCATTERED: DataSet = {
  title: 'A shop with scattered rows',
  scenarios: SHOP.transactions
    .filter(({ name }) => name === 'join' || name === 'order')
    .map((each) => ({ ...each, title: `shop with scattered rows: ${each.title}` }))
    .map((each) => scenarioOf(each, (random) => random.between(1, SHOP.rows))),
  load: (session, _parts, layout) => loadSchema(sqlFor(session), SHOP, layout === 'split'),
  partRanges: () => Promise.resolve([]),
  check: checking(SHOP_INVARIANTS),
};

/* ---------- tenants ---------- */

/** Returns a scenario in which each transaction is for a random tenant, and one with a fixed tenant for each client. */
function tenantScenarios(name: string, title: string, ofTenant: Scenario['client']): Scenario[] {
  const client: Scenario['client'] = (index, random, parts) => {
    const clients: Client[] = [];
    const clientOf = (i: number) => (clients[i] ??= ofTenant(index * parts + i, random, parts));
    return { run: (session) => clientOf(random.between(0, parts - 1)).run(session) };
  };
  const anywhere = { name, title: `${title}, through any node`, client };
  const atLeader = { name: `${name}-near`, title: `${title}, through the leader` };
  return [anywhere, { ...atLeader, baseline: anywhere, isAtLeader: true, client: ofTenant }];
}

/** Placement would make these splits too, but only after minutes of load. `table` is the first one of each tenant. */
async function splitByTenant(session: Session, table: string, parts: number): Promise<void> {
  for (const tenant of numbersUpTo(parts))
    await session.query(`ALTER TABLE ${partitionOf(table, tenant)} SPLIT AT VALUES (-2147483648)`);
}

/** `table` must not be the first one of each tenant, which begins in the previous range. */
function rangesOfTenants(table: string): DataSet['partRanges'] {
  return async (sql, parts) => {
    const ranges: RangePlace[] = [];
    for (const tenant of numbersUpTo(parts))
      ranges.push(must((await rangesOf(sql, partitionOf(table, tenant)))[0]));
    return ranges;
  };
}

function shopClient(run: typeof tenantShop.runMix): Scenario['client'] {
  return (index, random, parts) => ({
    run: (session) => run(sqlFor(session), 1 + (index % parts), random),
  });
}

const TENANT_SHOP: DataSet = {
  title: 'A shop by tenant',
  scenarios: [
    ...tenantScenarios('tenant-order', "a tenant's order", shopClient(tenantShop.runOrder)),
    ...tenantScenarios('tenants', 'shop by tenant', shopClient(tenantShop.runMix)),
  ],
  load: async (session, parts, layout) => {
    for (const text of tenantShop.setUp(parts, layout !== 'plain')) await session.query(text);
    if (layout === 'split') await splitByTenant(session, 'shop_customers', parts);
  },
  partRanges: rangesOfTenants('shop_orders'),
  check: checking(tenantShop.INVARIANTS),
};

/** Small enough to load within seconds. The size of a warehouse hardly affects the work of a transaction. */
const SMALL_SCALE = { ...TEST_SCALE, items: 1000 };

export function smallTpcc(
  warehouses: number,
  layout: { isPartitioned?: boolean; hasItemCopies?: boolean },
): Tpcc {
  const scale = { ...SMALL_SCALE, warehouses };
  return new Tpcc({ scale, isPipelined: true, isSplit: false, ...layout });
}

const terminal: Scenario['client'] = (index, random, parts) =>
  smallTpcc(parts, {}).client(index, random);

const checkWarehouses: DataSet['check'] = (session, warehouses) =>
  checkConsistency(session, { ...SMALL_SCALE, warehouses });

const TPCC_SCENARIOS = tenantScenarios('tpcc', 'TPC-C by warehouse', terminal);

const WAREHOUSES: DataSet = {
  title: 'TPC-C',
  scenarios: [
    ...TPCC_SCENARIOS,
    {
      name: 'tpcc-copies',
      title: 'TPC-C with a copy of the items in each warehouse, through the leader',
      baseline: must(TPCC_SCENARIOS[0]),
      isAtLeader: true,
      client: (index, random, parts) =>
        smallTpcc(parts, { hasItemCopies: true }).client(index, random),
    },
  ],
  load: async (session, parts, layout) => {
    const isPartitioned = layout !== 'plain';
    await smallTpcc(parts, { isPartitioned, hasItemCopies: isPartitioned }).load(session);
    if (layout === 'split') await splitByTenant(session, FIRST_PARTITIONED_TABLE, parts);
  },
  partRanges: rangesOfTenants('district'),
  check: checkWarehouses,
};

/**
 * Each table has one range for each node, so the same node leads a warehouse's rows in all of them. `SPLIT AT` does not
 * divide a secondary index, which stays in the last range of its table.
 */
const PLAIN_WAREHOUSES: DataSet = {
  title: 'TPC-C without partitions',
  scenarios: tenantScenarios('tpcc-plain', 'TPC-C without partitions', terminal).slice(0, 1),
  load: async (session, parts, layout) => {
    await smallTpcc(parts, {}).load(session);
    const starts = numbersUpTo(parts / PARTS_PER_NODE).map((n) => 1 + (n - 1) * PARTS_PER_NODE);
    for (const table of layout === 'split' ? TABLES_BY_WAREHOUSE : [])
      await session.query(`ALTER TABLE ${table} SPLIT AT VALUES (${starts.join('), (')})`);
  },
  partRanges: () => Promise.resolve([]),
  check: checkWarehouses,
};

export const DATA_SETS: readonly DataSet[] = [
  ACCOUNTS,
  SCATTERED,
  TENANT_SHOP,
  PLAIN_WAREHOUSES,
  WAREHOUSES,
];
