/** The flags of the commands that measure benchmark targets. */
import type { FlagValues, Flags } from '../../src/app/flags/definition.ts';
import {
  LATENCY_FLAGS,
  POSTGRES_PORT,
  RESULT_FILE,
  integer,
  names,
  port,
  portFlags,
  text,
} from './common-flags.ts';

function parts(list: string) {
  return names(`Parts to measure: ${list}, or a single target.`, 'all targets');
}

/** The flags of every command that saves a comparison with PostgreSQL. */
const BESIDE_POSTGRES = { out: RESULT_FILE, ...portFlags(65_000), 'postgres-port': POSTGRES_PORT };

export const PEERS_FLAGS = {
  only: names('Benchmark targets to measure, by name or prefix.', 'all targets'),
  repeat: integer('Number of repetitions.', 3, 1, 100),
  seconds: integer('Length of each measurement.', 15, 1, 3600),
  warmup: integer('Seconds of warm-up before the first measurement of each system.', 8, 0, 3600),
  baseline: text(
    'dir',
    'Compare with the build of Quorate in this directory, instead of with the peers.',
  ),
  ...LATENCY_FLAGS,
  ...BESIDE_POSTGRES,
  'etcd-port': port('First port for etcd.', 17_560, 65_000),
} as const satisfies Flags;

export type PeersFlags = FlagValues<typeof PEERS_FLAGS>;

export const BACKUP_FLAGS = {
  only: parts('`full`, `restore`, `throughput`, `resume`, `loss` or `memory`'),
  scale: integer("Scale of pgbench's tables.", 20, 1, 10_000),
  clients: integer("Number of pgbench's clients.", 16, 1, 256),
  repeat: PEERS_FLAGS.repeat,
  seconds: integer('Length of each throughput measurement, and of a stall.', 30, 1, 3600),
  warmup: integer('Seconds of warm-up before the first throughput measurements.', 20, 0, 3600),
  memory: integer('Memory budget of each node in MiB, for the part `memory`.', 512, 512),
  write: integer('MiB that the part `memory` writes.', 1024),
  ...BESIDE_POSTGRES,
  's3-port': port('Port for MinIO.', 17_570, 65_000),
} as const satisfies Flags;

export type BackupBenchFlags = FlagValues<typeof BACKUP_FLAGS>;

export const REPLICATION_FLAGS = {
  only: parts('`slot`, `drain`, `copy`, `apply` or `memory`'),
  scale: integer("Scale of pgbench's tables.", 10, 1, 10_000),
  clients: BACKUP_FLAGS.clients,
  repeat: integer('Number of repetitions.', 3, 1, 20),
  seconds: integer('Length of each throughput measurement, and of a stall.', 6, 1, 3600),
  warmup: integer("Seconds of warm-up before Quorate's first throughput measurement.", 15, 0, 3600),
  rows: integer(
    'Rows to drain, copy and apply, rounded up to a multiple of 40.',
    1_000_000,
    1,
    1e9,
  ),
  memory: BACKUP_FLAGS.memory,
  write: BACKUP_FLAGS.write,
  ...BESIDE_POSTGRES,
} as const satisfies Flags;

export type ReplicationBenchFlags = FlagValues<typeof REPLICATION_FLAGS>;

export const LARGE_FLAGS = {
  only: parts(
    '`load`, `reads`, `writes`, `update`, `delete`, `create`, `retype`, `p99` or `elections`',
  ),
  rows: integer("Number of pgbench's accounts at the large size.", 6_000_000, 1_000_000, 1e9),
  memory: integer("Memory budget of each node, and PostgreSQL's shared buffers, in MiB.", 512, 512),
  clients: integer("Number of pgbench's clients.", 15, 1, 256),
  seconds: integer('Length of each rate measurement, and of the quiet p99.', 10, 1, 3600),
  warmup: integer('Seconds of warm-up before each of those.', 10, 0, 3600),
  ...BESIDE_POSTGRES,
} as const satisfies Flags;

export type LargeBenchFlags = FlagValues<typeof LARGE_FLAGS>;

export const COORD_FLAGS = {
  only: parts('`put`, `get`, `watch`, `fanout`, `lock`, `lease`, `sql` or `http2`'),
  repeat: PEERS_FLAGS.repeat,
  seconds: integer(
    'Length of each measurement. Those without a target take half as long.',
    2,
    1,
    3600,
  ),
  warmup: integer(
    'Seconds of warm-up before the first repetition of each measurement.',
    2,
    0,
    3600,
  ),
  out: RESULT_FILE,
  ...portFlags(65_000),
  'etcd-port': PEERS_FLAGS['etcd-port'],
  'quorate-etcd-port': port("First port of the new cluster for etcd's API.", 17_580, 65_000),
} as const satisfies Flags;

export type CoordBenchFlags = FlagValues<typeof COORD_FLAGS>;

export const RESULTS_FLAGS = {
  only: PEERS_FLAGS.only,
  repeat: PEERS_FLAGS.repeat,
  seconds: integer('Length of each measurement.', 2, 1, 3600),
  cold: integer('Seconds to measure directly after the nodes start.', 10, 1, 3600),
  warmup: integer('Further seconds of warm-up. Writes get a multiple of it.', 5, 0, 3600),
  update: { description: 'Keep the saved results of the rows that `--only` leaves out.' },
  render: { description: 'Do not measure. Generate the pages from the saved results.' },
  out: {
    value: 'dir',
    description: 'Directory that contains the `README.md` to update.',
    shownDefault: 'the root of the repository',
  },
  ...portFlags(64_000),
  'postgres-port': POSTGRES_PORT,
  'etcd-port': PEERS_FLAGS['etcd-port'],
  'quorate-etcd-port': COORD_FLAGS['quorate-etcd-port'],
} as const satisfies Flags;

export type ResultsFlags = FlagValues<typeof RESULTS_FLAGS>;
