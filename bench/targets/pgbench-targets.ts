/**
 * Runs pgbench's built-in scripts on Quorate and on three PostgreSQL configurations: two standbys at SERIALIZABLE, two
 * standbys at READ COMMITTED, and a single server. READ COMMITTED, PostgreSQL's default, is the baseline for reads and
 * for one additional TPC-B comparison. All other writes run at SERIALIZABLE, which matches Quorate's isolation.
 * PostgreSQL always has `enable_seqscan = off`, which gives it its best plan.
 */
import type { DriverSession, Endpoint, Target } from '../driver/target.ts';
import { PGBENCH_INVARIANTS, loadPgbench, runPgbench, whyNoPgbench } from '../peers/pgbench.ts';
import { NO_SEQSCAN, SERIALIZABLE, whyNoPostgres } from '../peers/postgres.ts';
import type { BenchmarkTarget, Cell, Group, Part } from './benchmark-target.ts';
import { joined } from './benchmark-target.ts';
import type { Resources } from './resources.ts';

const SCALE = 10;
const PREPARED = ['-M', 'prepared'];

const SCRIPTS = {
  S: ['-S', ...PREPARED],
  'S-simple': ['-S', '-M', 'simple'],
  N: ['-N', ...PREPARED],
  tpcb: PREPARED,
} as const;

type Script = keyof typeof SCRIPTS;
type Side = 'quorate' | 'serializable' | 'read committed' | 'alone';

interface Wanted {
  readonly script: Script;
  readonly clients: number;
  readonly side: Side;
}

const SESSIONS: Readonly<Record<Exclude<Side, 'quorate'>, string>> = {
  serializable: `${SERIALIZABLE} ${NO_SEQSCAN}`,
  'read committed': NO_SEQSCAN,
  alone: `${SERIALIZABLE} ${NO_SEQSCAN}`,
};

const PEERS: Readonly<Record<Exclude<Side, 'quorate'>, string>> = {
  serializable: 'PostgreSQL ANY 1, serializable',
  'read committed': 'PostgreSQL ANY 1, read committed',
  alone: 'PostgreSQL without standbys, serializable',
};

function cellName({ script, clients, side }: Wanted): string {
  return `${script} c${clients}, ${side}`;
}

function cellOf(wanted: Wanted): Cell {
  const { script, clients, side } = wanted;
  return {
    name: cellName(wanted),
    measure: async (resources, { warmUpSeconds, seconds }) => {
      const nodes = await loaded(resources, side);
      const run = { script: SCRIPTS[script], scale: SCALE, clients };
      if (warmUpSeconds >= 1) await runPgbench(nodes, { ...run, seconds: warmUpSeconds });
      const { throughput, failed } = await runPgbench(nodes, { ...run, seconds });
      return { value: throughput, failed, violations: [] };
    },
  };
}

/**
 * Returns the endpoints of a side, with pgbench's tables loaded. Both isolation levels of replicated PostgreSQL use the
 * same server.
 */
async function loaded(resources: Resources, side: Side): Promise<readonly Endpoint[]> {
  const { endpoints } = await targetOf(resources, side);
  const [first] = endpoints;
  if (first !== undefined) {
    await resources.once(loadOf(side), () => loadPgbench(first, SCALE));
  }
  return endpoints;
}

function loadOf(side: Side): string {
  if (side === 'quorate') return 'pgbench on quorate';
  return side === 'alone' ? 'pgbench on postgres alone' : 'pgbench on postgres';
}

function targetOf(resources: Resources, side: Side): Promise<Target> {
  if (side === 'quorate') return resources.quorate();
  return resources.postgres(side === 'alone' ? 0 : 2, SESSIONS[side]);
}

interface PeerTarget extends Pick<BenchmarkTarget, 'name' | 'title' | 'limits'> {
  readonly script: Script;
  readonly clients: number;
  readonly against: Exclude<Side, 'quorate'>;
}

const PEER_TARGETS: readonly PeerTarget[] = [
  ...[16, 64].map((clients): PeerTarget => ({
    name: `pgbench-S-c${clients}`,
    title: `pgbench -S prepared, c${clients}`,
    script: 'S',
    clients,
    against: 'read committed',
    limits: { bar: 0.6, aim: 1 },
  })),
  {
    name: 'pgbench-S-simple-c16',
    title: 'pgbench -S simple, c16',
    script: 'S-simple',
    clients: 16,
    against: 'read committed',
    limits: { bar: 0.6, aim: 1 },
  },
  ...[16, 64].map((clients): PeerTarget => ({
    name: `pgbench-N-c${clients}`,
    title: `pgbench -N prepared, c${clients}`,
    script: 'N',
    clients,
    against: 'serializable',
    limits: { bar: 0.7, aim: 1.1 },
  })),
  {
    name: 'tpcb-c16',
    title: 'pgbench TPC-B prepared, c16',
    script: 'tpcb',
    clients: 16,
    against: 'serializable',
    limits: { bar: 1.5, aim: 2.5 },
  },
  {
    name: 'tpcb-c64',
    title: 'pgbench TPC-B prepared, c64',
    script: 'tpcb',
    clients: 64,
    against: 'serializable',
    limits: { bar: 3, aim: 5 },
  },
  ...[16, 64].map((clients): PeerTarget => ({
    name: `tpcb-rc-c${clients}`,
    title: `pgbench TPC-B prepared, c${clients}`,
    script: 'tpcb',
    clients,
    against: 'read committed',
    limits: { bar: 0.8, aim: 1.2 },
  })),
  {
    name: 'pgbench-N-alone',
    title: 'pgbench -N prepared, c16',
    script: 'N',
    clients: 16,
    against: 'alone',
    limits: undefined,
  },
  {
    name: 'tpcb-alone',
    title: 'pgbench TPC-B prepared, c16',
    script: 'tpcb',
    clients: 16,
    against: 'alone',
    limits: undefined,
  },
];

const SCALING: BenchmarkTarget = {
  name: 'tpcb-scaling',
  title: 'pgbench TPC-B prepared, c64 over c16',
  peer: 'itself',
  ours: cellName({ script: 'tpcb', clients: 64, side: 'quorate' }),
  theirs: cellName({ script: 'tpcb', clients: 16, side: 'quorate' }),
  limits: { bar: 0.9, aim: 1.1 },
  unit: 'per second',
  missing: whyNoPgbench,
};

/** This many clients saturate three nodes on a small machine. */
const SATURATING_CLIENTS = 32;
const OVERLOAD_FACTOR = 10;

/** Like a plain cell, but an election during the measurement is a violation. */
function overloadCell(script: Script, clients: number): Cell {
  const { name, measure } = cellOf({ script, clients, side: 'quorate' });
  const electionsOf = async (resources: Resources): Promise<number> => {
    const nodes = await (await resources.quorate()).observe();
    return nodes.reduce((sum, { counters }) => sum + (counters['raftElections'] ?? 0), 0);
  };
  return {
    name,
    // The other cells must not run on the history that these leave behind.
    phase: 1,
    measure: async (resources, run) => {
      await loaded(resources, 'quorate');
      const before = await electionsOf(resources);
      const sample = await measure(resources, run);
      const elections = (await electionsOf(resources)) - before;
      const violations = elections === 0 ? [] : [`${name}: the load caused ${elections} elections`];
      return { ...sample, violations, details: { elections } };
    },
  };
}

function overloadPart(script: Script): Part {
  const saturated = overloadCell(script, SATURATING_CLIENTS);
  const overloaded = overloadCell(script, OVERLOAD_FACTOR * SATURATING_CLIENTS);
  const what = script === 'tpcb' ? 'TPC-B' : `-${script}`;
  const target: BenchmarkTarget = {
    name: `overload-${script}`,
    title: `pgbench ${what} prepared, c${OVERLOAD_FACTOR * SATURATING_CLIENTS} over c${SATURATING_CLIENTS}`,
    peer: 'itself',
    ours: overloaded.name,
    theirs: saturated.name,
    limits: { bar: 0.8, aim: 1 },
    unit: 'per second',
    missing: whyNoPgbench,
  };
  return { cells: [saturated, overloaded], targets: [target] };
}

const OVERLOAD = joined(overloadPart('S'), overloadPart('N'), overloadPart('tpcb'));

function benchmarkTargetOf({ script, clients, against, ...target }: PeerTarget): BenchmarkTarget {
  return {
    ...target,
    peer: PEERS[against],
    ours: cellName({ script, clients, side: 'quorate' }),
    theirs: cellName({ script, clients, side: against }),
    unit: 'per second',
    missing: () => whyNoPgbench() ?? whyNoPostgres(),
  };
}

/** Returns the cells without duplicates. Several targets share one Quorate cell. */
function distinctCells(): Cell[] {
  const cells = new Map<string, Cell>();
  for (const { script, clients, against } of PEER_TARGETS) {
    for (const side of ['quorate', against] as const) {
      const cell = cellOf({ script, clients, side });
      cells.set(cell.name, cell);
    }
  }
  return [...cells.values()];
}

export const PGBENCH_GROUP: Group = {
  cells: [...distinctCells(), ...OVERLOAD.cells],
  targets: [...PEER_TARGETS.map(benchmarkTargetOf), SCALING, ...OVERLOAD.targets],
  check: async (resources) => {
    const violations: string[] = [];
    for (const side of ['quorate', 'read committed', 'alone'] as const) {
      if (!resources.isDone(loadOf(side))) continue;
      const session = await (await targetOf(resources, side)).connect(0, 1);
      violations.push(...(await checkInvariants(side, session)));
    }
    return violations;
  },
};

async function checkInvariants(side: Side, session: DriverSession): Promise<string[]> {
  const violations: string[] = [];
  try {
    for (const [description, sql] of PGBENCH_INVARIANTS) {
      const [result] = await session.query(sql);
      if (result?.rows[0]?.[0] !== 't')
        violations.push(`pgbench on ${side}: the check "${description}" failed`);
    }
  } finally {
    session.close();
  }
  return violations;
}
