/**
 * Counts the network round trips of each statement exactly. It runs production nodes in the simulator, where all links
 * have the same latency and disk and CPU take no time. A statement's latency therefore gives the number of sequential
 * messages.
 */
import { SimClient } from '../../src/app/sim/client.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { spreadOf } from '../statistics.ts';
import { SETTLE_MS } from './by-layout.ts';

interface Place {
  /** Describes which ranges the client's node leads. */
  readonly name: string;
  readonly node: number;
  /** The leader of each of the three ranges, in key order. */
  readonly leaders: readonly number[];
}

export const PLACES: readonly Place[] = [
  { name: 'the first two ranges', node: 1, leaders: [1, 1, 2] },
  { name: 'no range', node: 3, leaders: [1, 1, 2] },
];

/** The table has three ranges. The first two always have the same leader. */
const SET_UP = [
  'CREATE TABLE t (id int PRIMARY KEY, n int)',
  'INSERT INTO t SELECT i, 0 FROM generate_series(1, 300) AS i',
  'ALTER TABLE t SPLIT AT VALUES (100)',
  'ALTER TABLE t SPLIT AT VALUES (200)',
];
/** Unmeasured runs, in which nodes cache range locations and plans. */
const WARM_UP_TIMES = 5;
const TIMES = 5;
/** An odd pause between runs, so that they coincide with different phases of the background traffic. */
const PAUSE_MS = 137;

interface Step {
  /** The step's label in the results. A step without a name is run but not measured. */
  readonly name?: string;
  /** The SQL text. `?` is replaced by a new number on each run. */
  readonly text: string;
}

interface Script {
  /** If true, each run uses a new session, and the time to connect counts toward the first step. */
  readonly isNewSession?: boolean;
  readonly steps: readonly Step[];
}

const POINT_READ = 'SELECT n FROM t WHERE id = 1';

const HISTORICAL_READ = 'SELECT count(n) FROM t AS OF SYSTEM TIME follower_read_timestamp()';

const one = (name: string, text: string): Script => ({ steps: [{ name, text }] });

const block = (...steps: readonly Step[]): Script => ({ steps: [{ text: 'BEGIN' }, ...steps] });

export const TRANSACTIONS: readonly Script[] = [
  one('SELECT of a row', POINT_READ),
  { ...one('SELECT of a row in a new session', POINT_READ), isNewSession: true },
  one('SELECT over two ranges', 'SELECT count(n) FROM t WHERE id BETWEEN 190 AND 210'),
  one('follower read of a row', `${HISTORICAL_READ} WHERE id = 1`),
  one('follower read over two ranges', `${HISTORICAL_READ} WHERE id BETWEEN 190 AND 210`),
  one('UPDATE of a row', 'UPDATE t SET n = n + 1 WHERE id = 1'),
  {
    steps: [
      { name: 'INSERT of a row', text: 'INSERT INTO t VALUES (-?, 0)' },
      { name: 'DELETE of a row', text: 'DELETE FROM t WHERE id = -?' },
    ],
  },
  one('UPDATE of several rows', 'UPDATE t SET n = n + 1 WHERE id BETWEEN 1 AND 5'),
  block(
    { name: 'transaction: first SELECT', text: POINT_READ },
    { name: 'transaction: SELECT in the same range', text: 'SELECT n FROM t WHERE id = 2' },
    { name: 'transaction: COMMIT without writes', text: 'COMMIT' },
  ),
  block(
    { name: 'transaction: first UPDATE', text: 'UPDATE t SET n = n + 1 WHERE id = 1' },
    { name: 'transaction: COMMIT of one range', text: 'COMMIT' },
  ),
  block(
    { text: 'UPDATE t SET n = n + 1 WHERE id = 1' },
    { name: 'transaction: UPDATE in another range', text: 'UPDATE t SET n = n + 1 WHERE id = 201' },
    { name: 'transaction: COMMIT of two ranges', text: 'COMMIT' },
  ),
];

export const SCHEMA_CHANGES: Script = {
  steps: [
    { name: 'CREATE TABLE', text: 'CREATE TABLE made_? (id int PRIMARY KEY)' },
    { name: 'ALTER TABLE ADD COLUMN', text: 'ALTER TABLE made_? ADD COLUMN n int' },
    { name: 'DROP TABLE', text: 'DROP TABLE made_?' },
  ],
};

/** Median milliseconds of each step, keyed by step name, with one value for each entry of `PLACES`. */
export type Costs = ReadonlyMap<string, readonly number[]>;

export async function measureRoundTrips(
  scripts: readonly Script[],
  oneWayMs: number,
): Promise<Costs> {
  const simulated = await SimulatedCluster.start(1, REPLICAS);
  simulated.stopPlacement();
  const { cluster } = simulated;
  const { world } = cluster;
  const admin = await world.settle(SimClient.connect(world, cluster, 1));
  for (const text of SET_UP) await world.settle(admin.query(text));
  simulated.setLatency(oneWayMs);
  const costs = new Map<string, number[]>();
  for (const { node, leaders } of PLACES) {
    for (const [i, leader] of leaders.entries()) {
      await world.settle(admin.query(`ALTER RANGE ${i + 1} TRANSFER LEADER TO ${leader}`));
    }
    await world.run(SETTLE_MS);
    let client: SimClient | undefined;
    let runs = 0;
    const run = async ({ steps, isNewSession }: Script, times: number[][]): Promise<void> => {
      const number = String(++runs);
      let fromMs = world.nowMs;
      if (isNewSession === true) client?.close();
      if (client?.isLost !== false) client = await SimClient.connect(world, cluster, node);
      for (const [i, { text }] of steps.entries()) {
        await client.query(text.replaceAll('?', number));
        (times[i] ??= []).push(world.nowMs - fromMs);
        fromMs = world.nowMs;
      }
    };
    for (const script of scripts) {
      const times: number[][] = [];
      for (let i = 0; i < WARM_UP_TIMES + TIMES; i++) {
        await world.settle(run(script, i < WARM_UP_TIMES ? [] : times));
        await world.run(PAUSE_MS);
      }
      for (const [i, { name }] of script.steps.entries()) {
        const { median } = spreadOf(times[i] ?? []);
        if (name !== undefined) costs.getOrInsert(name, []).push(median);
      }
    }
  }
  return costs;
}
