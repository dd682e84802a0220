/**
 * Benchmark targets that Quorate's own load driver measures: Quorate against etcd, cross-range against single-range
 * transactions, six nodes against three, Raft with and without batching and pipelining, and one client against the
 * machine's latency floor. Most runs recreate their tables, so that their check knows every write.
 */
import { EtcdCoordinator } from '../coord/etcd-coordinator.ts';
import type { KeyOperation } from '../coord/key-rates.ts';
import { measureKeyRate } from '../coord/key-rates.ts';
import { etcdSide, measureOn } from '../coord/sides.ts';
import type { Trial } from '../coord/window.ts';
import { REAL_CLOCK, sqlOf } from '../driver/database.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Measurement } from '../driver/result.ts';
import { REPLICAS, setReplicas } from '../layouts/layouts.ts';
import { whyNoEtcd } from '../peers/etcd.ts';
import { SplitTable } from '../pipeline/split-table.ts';
import type { Workload } from '../workload.ts';
import { Bank } from '../workloads/bank.ts';
import { pointRead, pointWrite } from '../workloads/key-value.ts';
import { untilOnAllNodes } from '../workloads/ranges.ts';
import type { BenchmarkTarget, Cell, CellRun, Group, Sample } from './benchmark-target.ts';
import { measureFloor } from './floor.ts';
import type { Resources } from './resources.ts';

const MANY = 64;
/**
 * Number of connections that the clients share on both sides, chosen to suit etcd best. With one connection per client,
 * the driver would use a third of the machine's CPU.
 */
const SHARED = 4;
/** Number of keys for both Quorate and etcd. `BYTES` is the size of each value. */
const ROWS = 10_000;
const BYTES = 256;
/** Time limit for measuring the latency floor, whose median settles within a second. */
const FLOOR_SECONDS_MAX = 4;
const NEVER = (): undefined => undefined;
const NO_CHECK = (): Promise<readonly string[]> => Promise.resolve([]);

interface Driven {
  readonly name: string;
  readonly clients: number;
  readonly workload: () => Workload;
  /** Number of connections that the clients share. If undefined, each client has its own. */
  readonly connections?: number;
  /** Selects the metric to compare. The default is throughput. */
  readonly figureOf?: (measured: Measurement) => number;
}

function driven({ name, clients, connections, workload, figureOf }: Driven): Cell {
  return {
    name,
    measure: async (resources: Resources, run: CellRun): Promise<Sample> => {
      const options = { ...run, clients, connections };
      return sampleOf(await measure(await resources.quorate(), workload(), options), figureOf);
    },
  };
}

export function sampleOf(measured: Measurement, figureOf?: Driven['figureOf']): Sample {
  const { throughput, errors, violations } = measured;
  const failed = Object.values(errors).reduce((sum, count) => sum + count, 0);
  return { value: figureOf?.(measured) ?? throughput, failed, violations };
}

function upsert(): Workload {
  return pointWrite.make({ rows: ROWS, bytes: BYTES, pipeline: 1, by: 'upsert' });
}

/* ---------- etcd ---------- */

function etcdCell(operation: KeyOperation): Cell {
  const run = (trial: Trial<EtcdCoordinator>): Promise<Sample> =>
    measureKeyRate(trial, operation, 'leader', Math.round(ROWS / MANY));
  return {
    name: `etcd ${operation}`,
    measure: (resources, times) =>
      measureOn(etcdSide(EtcdCoordinator), { data: 'keys', run }, resources, times),
  };
}

const ETCD_TARGETS: readonly BenchmarkTarget[] = [
  {
    name: 'upsert-etcd',
    title: `autocommit upsert of ${BYTES} bytes, c${MANY}`,
    peer: 'etcd put',
    ours: 'upsert',
    theirs: 'etcd put',
    limits: { bar: 2, aim: 4 },
    unit: 'per second',
    missing: whyNoEtcd,
  },
  {
    name: 'read-etcd',
    title: `linearizable point read, c${MANY}`,
    peer: 'etcd get',
    ours: 'point read',
    theirs: 'etcd get',
    limits: { bar: 5, aim: 8 },
    unit: 'per second',
    missing: whyNoEtcd,
  },
  {
    name: 'update-etcd',
    title: `autocommit update of ${BYTES} bytes, c${MANY}`,
    peer: 'etcd txn: compare, get, put',
    ours: 'update',
    theirs: 'etcd txn',
    limits: undefined,
    unit: 'per second',
    missing: whyNoEtcd,
  },
];

export const ETCD_GROUP: Group = {
  cells: [
    driven({ name: 'upsert', clients: MANY, connections: SHARED, workload: upsert }),
    etcdCell('put'),
    driven({
      name: 'point read',
      clients: MANY,
      connections: SHARED,
      workload: () => pointRead.make({ rows: ROWS, bytes: BYTES, pipeline: 1 }),
    }),
    etcdCell('get'),
    driven({
      name: 'update',
      clients: MANY,
      connections: SHARED,
      workload: () => pointWrite.make({ rows: ROWS, bytes: BYTES, pipeline: 1, by: 'update' }),
    }),
    etcdCell('txn'),
  ],
  targets: ETCD_TARGETS,
  check: NO_CHECK,
};

/* ---------- transfers ---------- */

function transfers(name: string, cross: number): Cell {
  const shape = { rows: 30_000, ranges: 3, cross, trips: 'each' };
  return driven({ name, clients: MANY, workload: () => new Bank(shape) });
}

export const TRANSFER_GROUP: Group = {
  cells: [transfers('transfers across ranges', 100), transfers('transfers in a range', 0)],
  targets: [
    {
      name: 'transfers',
      title: `transfers across two ranges, c${MANY}`,
      peer: 'transfers within one range',
      limits: { bar: 0.5, aim: 0.7 },
      ours: 'transfers across ranges',
      theirs: 'transfers in a range',
      unit: 'per second',
      missing: NEVER,
    },
  ],
  check: NO_CHECK,
};

/** The table is loaded once, because its replicas take a while to reach all nodes. */
function splitTransfers(nodes: number): Cell {
  const shape = { rows: 30_000, ranges: 12, cross: 100, trips: 'each' };
  const measureCell: Cell['measure'] = async (resources, run) => {
    const [target, bank] = [
      await resources.quorate(),
      resources.own('bank', () => new Bank(shape)),
    ];
    await resources.once('bank', () =>
      withSession(target, async (session) => {
        await bank.load(session);
        // A new cluster has as many replicas as founding members.
        if (nodes > REPLICAS) await setReplicas(REAL_CLOCK, sqlOf(session), REPLICAS);
        await untilOnAllNodes(session, 'bench_bank', nodes);
      }),
    );
    return sampleOf(await measure(target, bank, { ...run, clients: 24, isLoading: false }));
  };
  return { name: `transfers on ${nodes} nodes`, variant: { nodes }, measure: measureCell };
}

export const SIX_NODES_GROUP: Group = {
  cells: [splitTransfers(6), splitTransfers(3)],
  targets: [
    {
      name: 'six-nodes',
      title: 'transfers across 12 ranges on six nodes, c24',
      peer: 'Quorate on three nodes',
      limits: undefined,
      ours: 'transfers on 6 nodes',
      theirs: 'transfers on 3 nodes',
      unit: 'per second',
      missing: NEVER,
    },
  ],
  check: NO_CHECK,
};

/* ---------- batching and pipelining ---------- */

const SWITCHED_ON = driven({
  name: 'upsert, switched on',
  clients: MANY,
  connections: SHARED,
  workload: upsert,
});
const SWITCHED_OFF = { flags: ['--raft-batch', 'off', '--raft-pipeline', 'off'] };

export const SWITCH_GROUP: Group = {
  cells: [SWITCHED_ON, { ...SWITCHED_ON, name: 'upsert, switched off', variant: SWITCHED_OFF }],
  targets: [
    {
      name: 'raft-switches',
      title: `autocommit writes, c${MANY}, batching and pipelining`,
      peer: 'batching and pipelining off',
      limits: { bar: 8, aim: 20 },
      ours: 'upsert, switched on',
      theirs: 'upsert, switched off',
      unit: 'per second',
      missing: NEVER,
    },
  ],
  check: NO_CHECK,
};

/* ---------- one client ---------- */

/** Returns the upsert workload with the range's leader placed on the node that the single client connects to. */
function upsertAtLeader(): Workload {
  return new SplitTable(upsert(), { rows: ROWS, ranges: 1 });
}

const FLOOR: Cell = {
  name: 'fdatasync and round trip, p50',
  measure: async (_resources, { seconds }) => {
    const { syncUs, roundTripUs } = await measureFloor(Math.min(seconds, FLOOR_SECONDS_MAX));
    return { value: syncUs + roundTripUs, failed: 0, violations: [] };
  },
};

export const ONE_CLIENT_GROUP: Group = {
  cells: [
    driven({
      name: 'upsert c1, p50',
      clients: 1,
      workload: upsertAtLeader,
      figureOf: ({ latency }) => latency['write']?.p50 ?? Number.NaN,
    }),
    FLOOR,
  ],
  targets: [
    {
      name: 'one-client',
      title: 'one client, autocommit write, p50',
      peer: 'one fdatasync and one loopback round trip',
      limits: { bar: 3, aim: 2 },
      ours: 'upsert c1, p50',
      theirs: FLOOR.name,
      unit: 'microseconds',
      missing: NEVER,
    },
  ],
  check: NO_CHECK,
};
