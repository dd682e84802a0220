/**
 * Benchmark targets that Quorate's own load driver measures: TPC-C, Quorate against etcd, cross-range against
 * single-range transactions, six nodes against three, Raft with and without batching and pipelining, and one client
 * against the machine's latency floor. Most runs recreate their tables, so that their check knows every write.
 */
import { EtcdCoordinator } from '../coord/etcd-coordinator.ts';
import type { KeyOperation } from '../coord/key-rates.ts';
import { measureKeyRate } from '../coord/key-rates.ts';
import { etcdSide, measureOn } from '../coord/sides.ts';
import type { Trial } from '../coord/window.ts';
import { REAL_CLOCK, sqlOf } from '../driver/database.ts';
import { measure, withSession } from '../driver/measure.ts';
import { runSql } from '../driver/queries.ts';
import { REPLICAS, setReplicas } from '../layouts/layouts.ts';
import type { Runner } from '../runner.ts';
import type { Session, Workload } from '../workload.ts';
import { bank } from '../workloads/bank.ts';
import { pointRead, pointWrite } from '../workloads/key-value.ts';
import { spreadTable, untilOnAllNodes } from '../workloads/ranges.ts';
import { tpcc } from '../workloads/tpcc/tpcc.ts';
import type { BenchmarkTarget, Cell, CellRun, Group, Sample } from './benchmark-target.ts';
import { driverSample } from './benchmark-target.ts';
import { measureFloor } from './floor.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

const MANY = 64;
/**
 * Number of connections that the clients share on both sides, chosen to suit etcd best. With one connection per client,
 * the driver would use a third of the machine's CPU.
 */
const SHARED = 4;
/** Number of keys for both Quorate and etcd. `BYTES` is the size of each value. */
const ROWS = 10_000;
const BYTES = 256;
const KEYS = { rows: ROWS, bytes: BYTES, pipeline: 1 };

function driven(name: string, workload: () => Workload, connections?: number): Cell {
  const measureCell: Cell['measure'] = async (runner, run) => {
    const options = { ...run, clients: MANY, connections };
    return driverSample(await measure(await runner.quorate(), workload(), options));
  };
  return { name, measure: measureCell };
}

const upsert = (): Workload => pointWrite.make({ ...KEYS, by: 'upsert' });

/* ---------- TPC-C ---------- */

const TPCC = { warehouses: 4, size: 'full', pipeline: 'on', split: 'off' };
const TERMINALS = 15;
const TPCC_TITLE = `TPC-C, ${TPCC.warehouses} warehouses, c${TERMINALS}`;

/**
 * Runs TPC-C with Quorate's load driver, on Quorate and on PostgreSQL with two standbys at READ COMMITTED. The
 * transactions stay consistent at that level, because they lock every row from which they compute a write: Delivery
 * with `FOR UPDATE`, and the others with `UPDATE ... RETURNING`. Each side is loaded once, and checked at the end.
 */
export const TPCC_TARGET = againstPostgres(
  { name: 'tpcc', title: TPCC_TITLE, limits: { bar: 0.8, aim: 1.5 }, unit: 'per second' },
  async (runner, system, run) => {
    const workload = tpcc.make(TPCC);
    const target = await runner.load(await serverOf(runner, system), workload);
    // Autovacuum would otherwise process the new rows during a measurement.
    if (system === 'postgres') await runner.once('vacuum', () => runSql(target, 'vacuum'));
    return driverSample(await runner.measure(target, workload, { ...run, clients: TERMINALS }));
  },
);

/* ---------- etcd ---------- */

function againstEtcd(operation: KeyOperation): Omit<BenchmarkTarget, 'name' | 'title' | 'ours'> {
  const name = `etcd ${operation}`;
  const run = (trial: Trial<EtcdCoordinator>): Promise<Sample> =>
    measureKeyRate(trial, operation, 'leader', Math.round(ROWS / MANY));
  const measure: Cell['measure'] = (runner, times) =>
    measureOn(etcdSide(EtcdCoordinator), { data: 'keys', run }, runner, times);
  return { peer: name, theirs: { name, measure }, unit: 'per second', needs: ['etcd'] };
}

export const ETCD_GROUP: Group = [
  {
    ...againstEtcd('put'),
    name: 'upsert-etcd',
    title: `autocommit upsert of ${BYTES} bytes, c${MANY}`,
    ours: driven('upsert', upsert, SHARED),
    limits: { bar: 2, aim: 4 },
  },
  {
    ...againstEtcd('get'),
    name: 'read-etcd',
    title: `linearizable point read, c${MANY}`,
    ours: driven('point read', () => pointRead.make(KEYS), SHARED),
    limits: { bar: 5, aim: 8 },
  },
  {
    ...againstEtcd('txn'),
    name: 'update-etcd',
    title: `autocommit update of ${BYTES} bytes, c${MANY}`,
    peer: 'etcd txn: compare, get, put',
    ours: driven('update', () => pointWrite.make({ ...KEYS, by: 'update' }), SHARED),
  },
];

/* ---------- transfers ---------- */

function bankOf(ranges: number, cross: number): Workload {
  return bank.make({ rows: 30_000, ranges, cross, trips: 'each' });
}

const TRANSFERS: BenchmarkTarget = {
  name: 'transfers',
  title: `transfers across two ranges, c${MANY}`,
  peer: 'transfers within one range',
  limits: { bar: 0.5, aim: 0.7 },
  ours: driven('transfers across ranges', () => bankOf(3, 100)),
  theirs: driven('transfers in a range', () => bankOf(3, 0)),
  unit: 'per second',
};

/** The table is loaded once, because its replicas take a while to reach all nodes. */
function splitTransfers(nodes: number): Cell {
  const measureCell: Cell['measure'] = async (runner, run) => {
    const workload = runner.once('bank', () => bankOf(12, 100));
    const load = async (session: Session): Promise<void> => {
      await workload.load(session);
      // A new cluster has as many replicas as founding members.
      if (nodes > REPLICAS) await setReplicas(REAL_CLOCK, sqlOf(session), REPLICAS);
      await untilOnAllNodes(session, 'bench_bank', nodes);
    };
    const target = await runner.load(await runner.quorate(), { name: 'bank', load });
    return driverSample(await measure(target, workload, { ...run, clients: 24, isLoading: false }));
  };
  return { name: `transfers on ${nodes} nodes`, variant: { nodes }, measure: measureCell };
}

const SIX_NODES: BenchmarkTarget = {
  name: 'six-nodes',
  title: 'transfers across 12 ranges on six nodes, c24',
  peer: 'Quorate on three nodes',
  ours: splitTransfers(6),
  theirs: splitTransfers(3),
  unit: 'per second',
};

/* ---------- batching and pipelining ---------- */

const SWITCHED_OFF = { flags: ['--raft-batch', 'off', '--raft-pipeline', 'off'] };

const SWITCHES: BenchmarkTarget = {
  name: 'raft-switches',
  title: `autocommit writes, c${MANY}, batching and pipelining`,
  peer: 'batching and pipelining off',
  limits: { bar: 8, aim: 20 },
  ours: driven('upsert, switched on', upsert, SHARED),
  theirs: { ...driven('upsert, switched off', upsert, SHARED), variant: SWITCHED_OFF },
  unit: 'per second',
};

/* ---------- one client ---------- */

/** The range's leader is placed on the node that the single client connects to. */
async function upsertAtLeader(runner: Runner, run: CellRun): Promise<Sample> {
  const [target, workload] = [await runner.quorate(), upsert()];
  await withSession(target, async (session) => {
    await workload.load(session);
    await spreadTable(session, 'bench_kv', []);
  });
  const measured = await measure(target, workload, { ...run, clients: 1, isLoading: false });
  return { ...driverSample(measured), value: measured.latency['write']?.p50 ?? NaN };
}

const ONE_CLIENT: BenchmarkTarget = {
  name: 'one-client',
  title: 'one client, autocommit write, p50',
  peer: 'one fdatasync and one loopback round trip',
  limits: { bar: 3, aim: 2 },
  ours: { name: 'upsert c1, p50', measure: upsertAtLeader },
  theirs: { name: 'fdatasync and round trip, p50', measure: measureFloor },
  unit: 'microseconds',
};

/** The groups that need no other database. Each has one target. */
export const SELF_GROUPS = [[ONE_CLIENT], [TRANSFERS], [SIX_NODES], [SWITCHES]];
