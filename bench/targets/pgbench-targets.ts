/**
 * Runs pgbench's scripts on Quorate and on three PostgreSQL configurations: two standbys at READ COMMITTED, two standbys at
 * SERIALIZABLE, and a single server at SERIALIZABLE. Quorate's sessions ask for the same level as PostgreSQL's.
 * PostgreSQL always has `enable_seqscan = off`, which gives it its best plan.
 */
import { observed, totalCounters } from '../driver/observe.ts';
import { failedChecks } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import {
  PGBENCH_INVARIANTS,
  PREPARED,
  loadPgbench,
  runPgbench,
  scriptFiles,
} from '../peers/pgbench.ts';
import { NO_SEQSCAN, SERIALIZABLE } from '../peers/postgres.ts';
import type { Data, Runner } from '../runner.ts';
import type { BenchmarkTarget, Cell, Group, Limits } from './benchmark-target.ts';
import { toolSample } from './benchmark-target.ts';
import { READ_COMMITTED_PEER, SERIALIZABLE_PEER } from './postgres-comparison.ts';

const SCALE = 10;
/** This many clients saturate three nodes on a small machine. */
const SATURATING_CLIENTS = 32;
const OVERLOAD_CLIENTS = 10 * SATURATING_CLIENTS;

const PIPELINED = `\\set aid random(1, 100000 * :scale)
  \\set delta random(-5000, 5000)
  \\startpipeline
  BEGIN;
  UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
  SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
  INSERT INTO pgbench_history (aid, delta, mtime) VALUES (:aid, :delta, CURRENT_TIMESTAMP);
  END;
  \\endpipeline`;

const SCRIPTS = {
  S: { title: 'pgbench -S prepared', args: ['-S', ...PREPARED] },
  'S-simple': { title: 'pgbench -S simple', args: ['-S', '-M', 'simple'] },
  'S-extended': { title: 'pgbench -S extended', args: ['-S', '-M', 'extended'] },
  'N-pipelined': { title: 'pgbench -N in one pipeline', args: PREPARED, text: PIPELINED },
  N: { title: 'pgbench -N prepared', args: ['-N', ...PREPARED] },
  tpcb: { title: 'pgbench TPC-B prepared', args: PREPARED },
};
type Script = keyof typeof SCRIPTS;

const PEERS = {
  serializable: SERIALIZABLE_PEER,
  'read committed': READ_COMMITTED_PEER,
  alone: 'PostgreSQL without standbys, serializable',
};
type Peer = keyof typeof PEERS;

const TABLES: Data = {
  name: 'pgbench',
  load: (_, target) => loadPgbench(target, SCALE),
  check: (session) => failedChecks(session, PGBENCH_INVARIANTS),
};

/** Both isolation levels of replicated PostgreSQL use the same server and the same tables. */
async function loaded(runner: Runner, side: Peer | 'quorate'): Promise<Target> {
  if (side === 'quorate') return runner.load(await runner.quorate(), TABLES);
  const settings = side === 'read committed' ? NO_SEQSCAN : `${SERIALIZABLE} ${NO_SEQSCAN}`;
  const standbys = side === 'alone' ? 0 : 2;
  return runner.load(await runner.postgres(settings, { standbys }), TABLES);
}

function cellOf(
  name: Script,
  clients: number,
  side: Peer | 'quorate' = 'quorate',
  isSerializable = false,
): Cell {
  const script = SCRIPTS[name];
  const measure: Cell['measure'] = async (runner, run) => {
    const { endpoints } = await loaded(runner, side);
    const nodes = isSerializable
      ? endpoints.map((each) => ({ ...each, options: SERIALIZABLE }))
      : endpoints;
    const files = 'text' in script ? scriptFiles(runner.directory(), [script.text]) : [];
    const load = { script: [...script.args, ...files], scale: SCALE, clients };
    return toolSample(run, (seconds) => runPgbench(nodes, { ...load, seconds }));
  };
  return { name: `${name} c${clients}, ${side}${isSerializable ? ', serializable' : ''}`, measure };
}

function against(
  peer: Peer,
  name: string,
  script: Script,
  clients: number,
  limits?: Limits,
): BenchmarkTarget {
  return {
    name,
    title: `${SCRIPTS[script].title}, c${clients}`,
    peer: PEERS[peer],
    ours: cellOf(script, clients, 'quorate', peer !== 'read committed'),
    theirs: cellOf(script, clients, peer),
    limits,
    unit: 'per second',
    needs: ['pgbench', 'postgres'],
  };
}

/** Like a plain cell, but an election during the measurement is a violation. */
function overloadCell(script: Script, clients: number): Cell {
  const plain = cellOf(script, clients);
  const measure: Cell['measure'] = async (runner, run) => {
    const target = await loaded(runner, 'quorate');
    const [sample, nodes] = await observed(target, () => plain.measure(runner, run));
    const elections = totalCounters(nodes).raftElections ?? 0;
    const violations = elections === 0 ? [] : [`the load caused ${elections} elections`];
    return { ...sample, violations, details: { elections } };
  };
  // The other cells must not run on the history that these leave behind.
  return { ...plain, phase: 1, measure };
}

const ITSELF = {
  peer: 'itself',
  isPeerFirst: true,
  unit: 'per second',
  needs: ['pgbench'],
} as const;

export const PGBENCH_GROUP: Group = [
  against('read committed', 'pgbench-S-c16', 'S', 16, { bar: 0.6, aim: 1 }),
  against('read committed', 'pgbench-S-c64', 'S', 64, { bar: 0.6, aim: 1 }),
  against('read committed', 'pgbench-S-simple-c16', 'S-simple', 16, { bar: 0.6, aim: 1 }),
  against('read committed', 'pgbench-S-extended-c16', 'S-extended', 16, { bar: 0.6, aim: 1 }),
  against('read committed', 'pgbench-N-c16', 'N', 16, { bar: 0.7, aim: 1.1 }),
  against('read committed', 'pgbench-N-c64', 'N', 64, { bar: 0.7, aim: 1.1 }),
  against('read committed', 'pgbench-N-pipelined-c16', 'N-pipelined', 16, { bar: 0.7, aim: 1.1 }),
  against('serializable', 'pgbench-N-serializable-c16', 'N', 16, { bar: 0.7, aim: 1.1 }),
  against('serializable', 'tpcb-c16', 'tpcb', 16, { bar: 1.5, aim: 2.5 }),
  against('serializable', 'tpcb-c64', 'tpcb', 64, { bar: 3, aim: 5 }),
  against('read committed', 'tpcb-rc-c16', 'tpcb', 16, { bar: 0.8, aim: 1.2 }),
  against('read committed', 'tpcb-rc-c64', 'tpcb', 64, { bar: 0.8, aim: 1.2 }),
  against('alone', 'pgbench-N-alone', 'N', 16),
  against('alone', 'tpcb-alone', 'tpcb', 16),
  {
    ...ITSELF,
    name: 'tpcb-scaling',
    title: `${SCRIPTS.tpcb.title}, c64 over c16`,
    ours: cellOf('tpcb', 64),
    theirs: cellOf('tpcb', 16),
    limits: { bar: 0.9, aim: 1.1 },
  },
  ...(['S', 'N', 'tpcb'] as const).map((script) => ({
    ...ITSELF,
    name: `overload-${script}`,
    title: `${SCRIPTS[script].title}, c${OVERLOAD_CLIENTS} over c${SATURATING_CLIENTS}`,
    ours: overloadCell(script, OVERLOAD_CLIENTS),
    theirs: overloadCell(script, SATURATING_CLIENTS),
    limits: { bar: 0.8, aim: 1 },
  })),
];
