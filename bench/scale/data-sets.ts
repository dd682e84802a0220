/** The two databases of `quorate bench scale` and their workloads. One has scattered rows, and one groups them by tenant. */
import { must } from '../../base/assert.ts';
import type { Sql } from '../driver/database.ts';
import { sqlOf } from '../driver/database.ts';
import { SeededRandom } from '../driver/random.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { rangesOf } from '../layouts/layouts.ts';
import { loadSchema } from '../layouts/schema.ts';
import { SHOP_INVARIANTS, shopOf } from '../layouts/shop.ts';
import type { Client, Random, Session } from '../workload.ts';
import { checkApplication } from '../workloads/applications/application.ts';
import { partitionOf } from '../workloads/partitions.ts';
import { checkConsistency } from '../workloads/tpcc/consistency.ts';
import { TEST_SCALE } from '../workloads/tpcc/scale.ts';
import { FIRST_PARTITIONED_TABLE } from '../workloads/tpcc/schema.ts';
import { Tpcc } from '../workloads/tpcc/tpcc.ts';
import { TENANT_SHOP_INVARIANTS, runTenantShop, tenantShopSetUp } from './tenant-shop.ts';

export interface Scenario {
  readonly name: string;
  readonly title: string;
  /** The scenario that is measured in its place on one range. */
  readonly baseline?: Scenario;
  /** If true, client `i` works for tenant `1 + i % TENANTS`, and connects to that tenant's leader. */
  readonly isAtLeader?: boolean;
  client(index: number, random: Random): Client;
}

export interface DataSet {
  readonly scenarios: readonly Scenario[];
  /** Creates and fills the tables. With `isSplit`, it also divides them into ranges. */
  load(session: Session, isSplit: boolean): Promise<void>;
  /** Returns the range of each tenant, or nothing if the data has no tenants. */
  tenantRanges(sql: Sql): Promise<readonly RangePlace[]>;
  check(session: Session): Promise<readonly string[]>;
}

/** The number of tenants and of warehouses. It is a multiple of the usual node counts. */
const TENANTS = 12;

const SHOP = shopOf(2000);
/** Small enough to load within seconds. The size of a warehouse hardly affects the work of a transaction. */
const WAREHOUSES = { ...TEST_SCALE, items: 1000, warehouses: TENANTS };
const TENANT_IDS = Array.from({ length: TENANTS }, (_, i) => i + 1);

/** The prepared statements of each session, which several clients may use in turn. */
const prepared = new WeakMap<Session, Sql>();

function sqlFor(session: Session): Sql {
  if (!prepared.has(session)) prepared.set(session, sqlOf(session));
  return must(prepared.get(session));
}

function scatteredScenario(name: string): Scenario {
  const transaction = must(SHOP.transactions.find((each) => each.name === name));
  let lastUnique = SHOP.rows;
  return {
    name,
    title: `shop with scattered rows: ${transaction.title}`,
    client: (_index, random) => {
      const draw = { row: () => random.between(1, SHOP.rows), unique: () => ++lastUnique };
      return { run: (session) => transaction.run(sqlFor(session), draw).then(() => name) };
    },
  };
}

const SCATTERED: DataSet = {
  scenarios: ['transfer', 'join', 'order'].map(scatteredScenario),
  load: (session, isSplit) => loadSchema(sqlFor(session), SHOP, isSplit),
  tenantRanges: () => Promise.resolve([]),
  check: (session) => checkApplication(session, { invariants: SHOP_INVARIANTS }, new Map()),
};

function tpccOf(options: { isPartitioned?: boolean; hasItemCopies?: boolean }): Tpcc {
  const random = new SeededRandom(1);
  return new Tpcc({ scale: WAREHOUSES, random, isPipelined: true, isSplit: false, ...options });
}

/** Returns a scenario in which each transaction is for a random tenant, and one with a fixed tenant for each client. */
function tenantScenarios(name: string, title: string, ofTenant: Scenario['client']): Scenario[] {
  const anywhere: Scenario = {
    name,
    title: `${title}, through any node`,
    client: (index, random) => {
      const clients = TENANT_IDS.map((_, i) => ofTenant(index * TENANTS + i, random));
      return { run: (session) => must(clients[random.between(0, TENANTS - 1)]).run(session) };
    },
  };
  const atLeader = { name: `${name}-near`, title: `${title}, through the leader` };
  return [anywhere, { ...atLeader, baseline: anywhere, isAtLeader: true, client: ofTenant }];
}

const TPCC_SCENARIOS = tenantScenarios('tpcc', 'TPC-C by warehouse', (index, random) =>
  tpccOf({}).client(index, 0, random),
);

const BY_TENANT: DataSet = {
  scenarios: [
    ...tenantScenarios('tenants', 'shop by tenant', (index, random) => ({
      run: (session) => runTenantShop(sqlFor(session), 1 + (index % TENANTS), random),
    })),
    ...TPCC_SCENARIOS,
    {
      name: 'tpcc-copies',
      title: 'TPC-C with a copy of the items in each warehouse, through the leader',
      baseline: must(TPCC_SCENARIOS[0]),
      isAtLeader: true,
      client: (index, random) => tpccOf({ hasItemCopies: true }).client(index, 0, random),
    },
  ],
  load: async (session, isSplit) => {
    await tpccOf({ isPartitioned: isSplit, hasItemCopies: isSplit }).load(session);
    for (const text of tenantShopSetUp(TENANTS, isSplit)) await session.query(text);
    // Placement would make these splits too, but only after minutes of load.
    for (const tenant of isSplit ? TENANT_IDS : []) {
      const first = partitionOf(FIRST_PARTITIONED_TABLE, tenant);
      await session.query(`ALTER TABLE ${first} SPLIT AT VALUES (-2147483648)`);
    }
  },
  tenantRanges: async (sql) => {
    const ranges: RangePlace[] = [];
    for (const tenant of TENANT_IDS)
      ranges.push(must((await rangesOf(sql, partitionOf('district', tenant)))[0]));
    return ranges;
  },
  check: async (session) => [
    ...(await checkConsistency(session, WAREHOUSES)),
    ...(await checkApplication(session, { invariants: TENANT_SHOP_INVARIANTS }, new Map())),
  ],
};

export const DATA_SETS: readonly DataSet[] = [SCATTERED, BY_TENANT];
