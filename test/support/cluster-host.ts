/**
 * Runs golden SQL scripts on production nodes in a simulated three-node cluster with virtual time. Sessions see a wall
 * clock that only `advance` moves, so a script's output does not depend on how long its statements take.
 */
import { must } from '../../base/assert.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import { Planner } from '../../sql/plan/planner.ts';
import type { SessionEnv } from '../../sql/exec/session-env.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { Setting } from '../sim/setting.ts';
import type { ScriptHost } from './script-host.ts';
import { START_UNIX_MS } from './sql-harness.ts';

export interface ClusterHostOptions {
  /** Where the sessions connect: to the node that leads the first range, or to another node. */
  readonly at: 'leader' | 'other';
  /** Split every table that a script creates into several ranges. */
  readonly isSplit?: boolean;
  /** Replaces `BLOCKED_MS`, for slow statements that nothing can block. */
  readonly blockedMs?: number;
  readonly settings?: Partial<NodeSettings>;
  /** The name of the script. */
  readonly file?: string;
}

/**
 * Split points for tables whose key begins with a number, a text, a date or a boolean. The first list that fits the
 * table is used.
 */
const SPLITS = ['(2), (3), (10)', "('b'), ('m')", "('2024-02-01'), ('2024-03-01')", '(true)'];

/**
 * Scripts in which one session changes what another one's writing block has read. Their output comes from the local KV,
 * which has no seals, so their sessions ask for SERIALIZABLE.
 */
const UNSEALED_SCRIPTS = [
  'anomalies.txt',
  'coord-counters.txt',
  'coord-fence.txt',
  'coord-outcomes.txt',
  'ctid.txt',
  'deferrable-keys.txt',
  'event-triggers.txt',
  'exclusion.txt',
  'failed-statements.txt',
  'foreign-keys.txt',
  'large-object-conflicts.txt',
  'long-loads.txt',
  'partition-changes.txt',
  'pgvector.txt',
  'read-filters.txt',
  'replay.txt',
  'row-revision.txt',
  'savepoints.txt',
];

/** A statement that has not finished after this much virtual time counts as blocked by another. */
const BLOCKED_MS = 400;
/** Dropping an extension, or renaming its schema, takes a few round trips for each of its members. */
const EXTENSION_MS = 3000;
const CREATE_TABLE = /\bCREATE (?:UNLOGGED )?TABLE (?:IF NOT EXISTS )?([\w."]+)/gi;
/**
 * `advance` runs the simulation for at most this long, and moves only the wall clock for the rest. Simulating a day of
 * heartbeats would test nothing more.
 */
const ADVANCE_MAX_MS = 60_000;

/** Returns, for each table that the statement creates, the alternative statements that may split it. */
export function splitsAfter(statement: string): string[][] {
  return [...statement.matchAll(CREATE_TABLE)].map(([, table = '']) =>
    SPLITS.map((keys) => `SET lock_timeout = 100; ALTER TABLE ${table} SPLIT AT VALUES ${keys}`),
  );
}

export async function clusterHost(options: ClusterHostOptions): Promise<ScriptHost> {
  const { world, cluster, leader, others } = await Setting.start(1, options.settings);
  const id = options.at === 'leader' ? leader : others[0];
  let wallMs = START_UNIX_MS;
  const { env } = must(cluster.at(id).process);
  let dateOffsetMs = wallMs - env.clock.wallMs();
  const clock: SessionEnv['clock'] = {
    wallMs: () => wallMs,
    monotonicMs: () => world.nowMs,
    dateOffsetMs: () => dateOffsetMs,
  };
  const sessionEnv: SessionEnv = { ...env, clock };
  const factory = new SqlSessionFactory(must(cluster.kv(id)), sessionEnv, {
    planner: new Planner(),
    backups: cluster.at(id).node?.backups,
  });
  let processId = 100;
  const open: ScriptHost['open'] = (database = 'quorate') =>
    world.settle(
      factory.open({
        user: 'quorate',
        database,
        parameters: new Map(),
        // The scripts' output comes from the local KV, which has no reservations and validates all reads.
        defaults: new Map([
          ['read_reservations', 'off'],
          ['backdate_commits', 'off'],
          ...(UNSEALED_SCRIPTS.includes(options.file ?? '')
            ? [['default_transaction_isolation', 'serializable'] as const]
            : []),
        ]),
        processId: ++processId,
        onFatal: () => undefined,
      }),
    );
  const splitter = options.isSplit === true ? await open() : undefined;
  const split = async (ways: readonly string[]): Promise<void> => {
    for (const text of ways) {
      const sink = new CollectingSink(() => must(splitter).format());
      try {
        await world.settle(Promise.resolve(must(splitter).simpleQuery(text, sink)));
        return;
      } catch (error) {
        if (!(error instanceof SqlError)) throw error;
      }
    }
  };
  return {
    open,
    afterStatement: async (text) => {
      if (splitter === undefined) return;
      for (const ways of splitsAfter(text)) await split(ways);
    },
    advance: async (ms) => {
      wallMs += ms;
      await world.run(Math.min(ms, ADVANCE_MAX_MS));
      dateOffsetMs = wallMs - env.clock.wallMs();
    },
    run: async (pending, text = '') => {
      const ms = /^(drop extension|alter schema)/i.test(text) ? EXTENSION_MS : BLOCKED_MS;
      await world.run(options.blockedMs ?? ms, () => pending() === 0);
    },
  };
}
