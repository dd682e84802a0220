/**
 * Guards speed with counts. After pgbench's initialization and after the web application's, on three nodes with default
 * settings, the database must have one range, and each script must stay within its bounds.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Counters } from '../../base/counters.ts';
import type { Connection } from '../../bench/driver/database.ts';
import { SeededRandom } from '../../bench/driver/random.ts';
import { SimulatedCluster } from '../../bench/layouts/simulated-cluster.ts';
import { webappOf } from '../../bench/workloads/applications/webapp.ts';
import { PERIOD_MS } from '../../cluster/placement/led-range-tracker.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';

const CLIENTS = 15;
const WARM_UP_RUNS = 6;
const RUNS = 10;
/** Ten single reads end so soon that one round of the nodes' periodic messages would change the average. */
const READ_RUNS = 100;
/** At scale 1, the accounts would not fill one batch of a bulk load, which is when it considers a split. */
const SCALE = 2;
const TELLERS = 10 * SCALE;
const ACCOUNTS = 100_000 * SCALE;

/** Per run of a script, on all nodes. Commits are exact. Messages and log bytes have a margin, because batches vary. */
type Bounds = readonly [script: string, commits: number, messages: number, logBytes: number];

const PGBENCH_BOUNDS: readonly Bounds[] = [
  ['select-only', 0, 1.5, 0],
  ['simple-update', 1, 6.2, 190],
  ['tpcb-like', 1, 9.1, 270],
];

const WEBAPP_BOUNDS: readonly Bounds[] = [
  ['login', 0, 1.7, 0],
  ['feed', 0, 1.7, 0],
  ['profile', 0, 1.7, 0],
  ['nested', 0, 1.7, 0],
  ['insert', 1, 2.4, 380],
  ['touch', 1, 2.1, 310],
  ['comment', 1, 11.4, 940],
  ['queue', 2, 9.8, 360],
];

const TABLES = 'pgbench_accounts, pgbench_branches, pgbench_history, pgbench_tellers';

/** The statements of `pgbench -i`. */
const PGBENCH_STEPS = [
  `drop table if exists ${TABLES}`,
  'create table pgbench_history(tid int,bid int,aid int,delta int,mtime timestamp,filler char(22))',
  'create table pgbench_tellers(tid int not null,bid int,tbalance int,filler char(84)) with (fillfactor=100)',
  'create table pgbench_accounts(aid int not null,bid int,abalance int,filler char(84)) with (fillfactor=100)',
  'create table pgbench_branches(bid int not null,bbalance int,filler char(88)) with (fillfactor=100)',
  'begin',
  `truncate table ${TABLES}`,
  ...Array.from(
    { length: SCALE },
    (_, i) => `insert into pgbench_branches(bid,bbalance) values(${i + 1},0)`,
  ),
  ...Array.from(
    { length: TELLERS },
    (_, i) => `insert into pgbench_tellers(tid,bid,tbalance) values (${i + 1},1,0)`,
  ),
  'copy pgbench_accounts from stdin with (freeze on)',
  'commit',
  ...TABLES.split(', ').map((table) => `vacuum analyze ${table}`),
  'alter table pgbench_branches add primary key (bid)',
  'alter table pgbench_tellers add primary key (tid)',
  'alter table pgbench_accounts add primary key (aid)',
];

const VARIABLES = `\\set aid random(1, ${ACCOUNTS})
  \\set bid random(1, ${SCALE})
  \\set tid random(1, ${TELLERS})
  \\set delta random(-5000, 5000)`;
const SELECT = 'SELECT abalance FROM pgbench_accounts WHERE aid = :aid;';
const HOT_UPDATES = `UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
  UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = :bid;`;
const TPCB = `${VARIABLES} BEGIN;
  UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
  ${SELECT} ${HOT_UPDATES}
  INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, :bid, :aid, :delta, CURRENT_TIMESTAMP);
  END;`;
const PGBENCH_SCRIPTS = [
  { name: 'select-only', text: VARIABLES + SELECT },
  { name: 'simple-update', text: TPCB.replace(HOT_UPDATES, '') },
  { name: 'tpcb-like', text: TPCB },
];

/** The posts and comments are just enough for online index builds. */
const WEBAPP = webappOf({ users: 1300, posts: 5200 });
const WEBAPP_STEPS = [...WEBAPP.tables, ...WEBAPP.data, 'vacuum analyze'];

async function initialize({ cluster }: SimulatedCluster, steps: readonly string[]): Promise<void> {
  const login = { user: 'quorate', database: 'quorate', parameters: new Map(), processId: CLIENTS };
  const session = await must(cluster.at(1).sessions).open({ ...login, onFatal: () => undefined });
  for (const step of steps) {
    const sink = new CollectingSink(() => session.format());
    if (step.startsWith('copy')) {
      const lines = Array.from({ length: ACCOUNTS }, (_, i) => `${i + 1}\t1\t0\t\n`);
      sink.copyInput = [Buffer.from(lines.join(''))];
    }
    await session.simpleQuery(step, sink);
  }
  session.close();
}

/** Runs a script in pgbench's syntax. A log-uniform distribution stands in for `random_zipfian`. */
async function runScript({ sql }: Connection, script: string, random: SeededRandom): Promise<void> {
  const assignment = /\\set (\w+) random(_zipfian)?\((-?\d+), (\d+).*?\)/g;
  const variables = new Map<string | undefined, number>();
  for (const [, name, skew, min, max] of script.matchAll(assignment)) {
    const value = skew
      ? Math.floor(Number(max) ** random.next())
      : random.between(Number(min), Number(max));
    variables.set(name, value);
  }
  for (const statement of script.replace(assignment, '').split(';').slice(0, -1)) {
    const values: number[] = [];
    const text = statement.replace(
      /:(\w+)/g,
      (_, name: string) => `$${values.push(must(variables.get(name)))}`,
    );
    await sql(text, ...values);
  }
}

describe.each([
  ['pgbench', PGBENCH_STEPS, PGBENCH_SCRIPTS, PGBENCH_BOUNDS],
  ['the web application', WEBAPP_STEPS, WEBAPP.scripts, WEBAPP_BOUNDS],
])('%s', (_, steps, scripts, bounds) => {
  let simulated: SimulatedCluster;
  const clients: Connection[] = [];

  beforeAll(async () => {
    simulated = await SimulatedCluster.start(1, 3);
    await simulated.run(initialize(simulated, steps));
    await simulated.run(simulated.sleep(3 * PERIOD_MS));
    // Varying delays would reorder messages, and Raft would send some entries twice.
    simulated.setLatency(0.5);
    for (const machine of simulated.cluster.machines) machine.syncDelayMs = () => 1;
    for (let i = 0; i < CLIENTS; i++) clients.push(await simulated.run(simulated.connect(i)));
  }, 300_000);

  afterAll(() => {
    for (const client of clients) client.close();
  });

  /** Returns a function that gives a counter's increase per run. */
  async function drive(
    script: string,
    runs: number,
    seed: number,
  ): Promise<(name: keyof Counters) => number> {
    const read = (): Counters[] =>
      simulated.cluster.machines.map(({ node }) => structuredClone(must(node).env.counters));
    const before = read();
    const work = clients.map(async (client, i) => {
      const random = new SeededRandom(seed, i);
      for (let run = 0; run < runs; run++) await runScript(client, script, random);
    });
    await simulated.run(Promise.all(work));
    const after = read();
    return (name) =>
      after.reduce((sum, each, i) => sum + each[name] - must(before[i])[name], 0) /
      (CLIENTS * runs);
  }

  it.each(scripts)('$name stays within its bounds', async ({ name, text }) => {
    const [, commits, messages, logBytes] = must(bounds.find(([script]) => script === name));
    // Each node must first learn that both the branches and the tellers are contended.
    await drive(text, (text === TPCB ? 3 : 1) * WARM_UP_RUNS, 1);
    const perRun = await drive(text, name === 'select-only' ? READ_RUNS : RUNS, 2);
    expect.soft(await simulated.run(must(clients[0]).sql('SHOW RANGES'))).toHaveLength(1);
    expect.soft(perRun('txnsTwoPhase'), 'two-phase commits').toBe(0);
    // Sequences and leases add a few entries of their own.
    expect.soft(perRun('txnsOnePhase'), 'one-phase commits').toBeCloseTo(commits, 1);
    expect.soft(perRun('raftProposed'), 'log entries').toBeCloseTo(commits, 1);
    expect.soft(perRun('raftAppendBytes'), 'log bytes').toBeLessThanOrEqual(logBytes);
    expect.soft(perRun('netMessagesSent'), 'messages').toBeLessThanOrEqual(messages);
    expect.soft(perRun('deferralsUndone'), 'undone deferrals').toBe(0);
    // The lock's reply has the account, so the gateway must not read it too.
    if (name === 'simple-update')
      expect.soft(perRun('rangeReadsSettled'), 'follower reads').toBe(0);
  });
});
