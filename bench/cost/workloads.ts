/** The transactions of `npm run bench -- cost`, with their databases. All run on three nodes. */
import { must } from '../../base/assert.ts';
import { smallTpcc } from '../scale/data-sets.ts';
import type { Client, Random, Session } from '../workload.ts';
import type { Application } from '../workloads/applications/application.ts';
import { shopOf } from '../workloads/applications/shop.ts';
import { webappOf } from '../workloads/applications/webapp.ts';
import type { Script } from '../workloads/pgbench.ts';
import { Pgbench } from '../workloads/pgbench.ts';
import { scriptClient } from '../workloads/pgbench-script.ts';

export interface CostWorkload {
  readonly name: string;
  readonly database: CostDatabase;
  readonly client: (index: number, random: Random) => Client;
  /** The transactions in a measurement. A cheap transaction needs more of them for enough allocation samples. */
  readonly runs: number;
}

export type CostDatabase = (session: Session) => Promise<void>;

/** With more accounts, one-off work such as indexing the loaded keys would outlast the warm-up. */
const ACCOUNTS = 10_000;
const PGBENCH_SHAPE = { scale: 1, accounts: ACCOUNTS, protocol: 'prepared' };

const PGBENCH: CostDatabase = (session) => new Pgbench('tpcb', PGBENCH_SHAPE).load(session);

/** Three ranges: the history and half of the accounts, the other accounts, and the tellers and branches. */
const SPLIT_PGBENCH: CostDatabase = async (session) => {
  await PGBENCH(session);
  await session.query(`ALTER TABLE pgbench_accounts SPLIT AT VALUES (${ACCOUNTS / 2})`);
  await session.query('ALTER TABLE pgbench_tellers SPLIT AT VALUES (0)');
};

function pgbench(name: string, script: Script, database: CostDatabase, runs: number): CostWorkload {
  const workload = new Pgbench(script, PGBENCH_SHAPE);
  return { name, database, runs, client: (index, random) => workload.client(index, random) };
}

function scriptsOf(application: Application, runs: Record<string, number>): CostWorkload[] {
  const database: CostDatabase = async (session) => {
    for (const text of [...application.tables, ...application.data, 'analyze'])
      await session.query(text);
  };
  return Object.entries(runs).map(([name, count]) => {
    const script = must(application.scripts.find((each) => each.name === name));
    const client: CostWorkload['client'] = (_, random) => scriptClient(script, 'extended', random);
    return { name, database, client, runs: count };
  });
}

/** Three small warehouses, with five clients each. */
function tpcc(name: string, isPartitioned: boolean): CostWorkload {
  const workload = smallTpcc(3, { isPartitioned });
  const client = workload.client.bind(workload);
  return { name, database: (session) => workload.load(session), client, runs: 150 };
}

export const COST_WORKLOADS: readonly CostWorkload[] = [
  pgbench('pgbench-S', 'select-only', PGBENCH, 2000),
  pgbench('pgbench-N', 'simple-update', PGBENCH, 400),
  pgbench('tpcb-split', 'tpcb', SPLIT_PGBENCH, 200),
  ...scriptsOf(webappOf({ users: 1300, posts: 2600 }), {
    insert: 600,
    touch: 600,
    comment: 200,
    queue: 200,
  }),
  ...scriptsOf(shopOf({ customers: 500, products: 1500, orders: 500 }), { order: 150 }),
  tpcc('tpcc', false),
  tpcc('tpcc-partitioned', true),
];
