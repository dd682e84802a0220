/**
 * Golden SQL scripts over a simulated cluster of three nodes: the production nodes, under virtual time. Sessions see a
 * wall clock that only `advance` moves, so that a script's output does not tell how long its statements took.
 */
import { must } from '../../src/base/assert.ts';
import type { NodeSettings } from '../../src/node/config.ts';
import { CollectingSink } from '../../src/sim/collecting-sink.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import { Planner } from '../../sql/plan/planner.ts';
import type { SessionEnv } from '../../sql/session/session-env.ts';
import { SqlSessionFactory } from '../../sql/session/session-factory.ts';
import { Setting } from '../sim/setting.ts';
import type { ScriptHost } from './script-host.ts';
import { START_UNIX_MS } from './sql-harness.ts';

export interface ClusterHostOptions {
  /** Where the sessions are: at the node that leads the first range, or at another. */
  readonly at: 'leader' | 'other';
  /** Every table that a script makes is split into several ranges. */
  readonly isSplit?: boolean;
  readonly settings?: Partial<NodeSettings>;
}

/** Where tables are split whose key begins with a number, a text, a moment or a boolean: the first that fits. */
const SPLITS = ['(2), (3), (10)', "('b'), ('m')", "('2024-02-01'), ('2024-03-01')", '(true)'];

/** A statement that has not ended after this much virtual time waits for another. */
const BLOCKED_MS = 400;
const TABLE_MADE = /\bCREATE (?:UNLOGGED )?TABLE (?:IF NOT EXISTS )?([\w."]+)/gi;
/** Further than this only the wall clock moves: a day of heartbeats shows nothing more. */
const ADVANCE_MAX_MS = 60_000;

/** For each table that the statement makes, the ways to split it. */
export function splitsAfter(statement: string): string[][] {
  return [...statement.matchAll(TABLE_MADE)].map(([, table = '']) =>
    SPLITS.map((keys) => `SET lock_timeout = 100; ALTER TABLE ${table} SPLIT AT VALUES ${keys}`),
  );
}

export async function clusterHost(options: ClusterHostOptions): Promise<ScriptHost> {
  const { world, cluster, leader, others } = await Setting.start(1, options.settings);
  const id = options.at === 'leader' ? leader : others[0];
  let wallMs = START_UNIX_MS;
  const { env } = must(cluster.at(id).process);
  const clock: SessionEnv['clock'] = { wallMs: () => wallMs, monotonicMs: () => world.nowMs };
  const sessionEnv: SessionEnv = { ...env, clock };
  const factory = new SqlSessionFactory(must(cluster.kv(id)), sessionEnv, {
    planner: new Planner(),
  });
  let processId = 100;
  const open: ScriptHost['open'] = (database = 'quorate') =>
    world.settle(
      factory.open({
        user: 'quorate',
        database,
        parameters: new Map(),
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
    },
    run: async (pending) => {
      await world.run(BLOCKED_MS, () => pending() === 0);
    },
  };
}
