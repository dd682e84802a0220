/** SQL sessions on `LocalKv` for tests, with virtual time and seeded randomness. */
import { Counters } from '../../base/counters.ts';
import { NodeMemory } from '../../sql/exec/node-memory.ts';
import type { SqlError } from '../../sql/errors/sql-error.ts';
import type { Session } from '../../sql/session/session-api.ts';
import type { SessionEnv } from '../../sql/exec/session-env.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { Planner } from '../../sql/plan/planner.ts';
import type { LocalKvOptions } from './local-kv.ts';
import { LocalKv } from './local-kv.ts';
import type { MemoryStores } from '../../src/app/sim/memory-stores.ts';
import { memoryBackups } from './memory-backups.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import type { SessionFactoryOptions } from '../../sql/node/session-factory.ts';
import type { Backups } from '../../base/kv/backups.ts';

/** Timers that fire only when the test advances the clock. Deferred work runs in the next real event-loop iteration. */
export class VirtualTime {
  #nowMs = 0;
  #timers: { readonly atMs: number; readonly fn: () => void }[] = [];

  get nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, fn: () => void): { cancel(): void } {
    const timer = { atMs: this.#nowMs + delayMs, fn };
    this.#timers.push(timer);
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== timer);
      },
    };
  }

  advance(ms: number): void {
    const until = this.#nowMs + ms;
    for (;;) {
      const due = this.#timers.filter((t) => t.atMs <= until).sort((a, b) => a.atMs - b.atMs)[0];
      if (due === undefined) break;
      this.#timers = this.#timers.filter((other) => other !== due);
      this.#nowMs = due.atMs;
      due.fn();
    }
    this.#nowMs = until;
  }
}

export const START_UNIX_MS = Date.UTC(2025, 5, 15, 12, 0, 0);

export function virtualEnv(time: VirtualTime, counters = new Counters()): SessionEnv {
  let seed = 42;
  const next = (): number => {
    seed = (Math.imul(seed, 1103515245) + 12345) & 0x7fffffff;
    return seed / 0x80000000;
  };
  return {
    clock: { wallMs: () => START_UNIX_MS + time.nowMs, monotonicMs: () => time.nowMs },
    random: { next, bytes: (count) => Uint8Array.from({ length: count }, () => next() * 256) },
    scheduler: {
      after: (delayMs, fn) => time.after(delayMs, fn),
      defer: (fn) => void setImmediate(fn),
    },
    counters,
  };
}

export interface Harness {
  readonly kv: LocalKv;
  readonly time: VirtualTime;
  readonly factory: SqlSessionFactory;
  readonly counters: Counters;
  readonly backups: Backups;
  open(parameters?: ReadonlyMap<string, string>, database?: string): Promise<Session>;
  readonly fatal: SqlError[];
}

/** Harnesses that get the same `stores` can restore each other's backups. */
export function makeHarness(
  options: LocalKvOptions = {},
  planner?: Planner,
  stores?: MemoryStores,
): Harness {
  const time = new VirtualTime();
  const kv = new LocalKv({
    after: (delayMs, fn) => time.after(delayMs, fn),
    wallMs: () => START_UNIX_MS + time.nowMs,
    ...options,
  });
  return harnessOver(kv, time, undefined, planner, memoryBackups(kv, virtualEnv(time), stores));
}

/** Returns a harness on an existing store, with empty caches, like a node that has just started. */
export function harnessOver(
  kv: LocalKv,
  time: VirtualTime,
  memory = new NodeMemory(),
  planner = new Planner(),
  backups: Backups = memoryBackups(kv, virtualEnv(time)),
): Harness {
  const counters = new Counters();
  const factory = new SqlSessionFactory(kv, virtualEnv(time, counters), {
    planner,
    memory,
    backups,
  });
  const fatal: SqlError[] = [];
  let processId = 100;
  return {
    kv,
    time,
    factory,
    counters,
    backups,
    fatal,
    open: (parameters = new Map(), database = 'quorate') =>
      factory.open({
        user: 'quorate',
        database,
        parameters,
        processId: ++processId,
        onFatal: (error: SqlError) => fatal.push(error),
      }),
  };
}

/** Opens the only session of a new node, for tests that supply their own environment. */
export function sessionWith(
  env: SessionEnv,
  options: Omit<SessionFactoryOptions, 'planner'>,
): Promise<Session> {
  const kv = new LocalKv({ after: (delayMs, fn) => env.scheduler.after(delayMs, fn) });
  return new SqlSessionFactory(kv, env, { planner: new Planner(), ...options }).open({
    user: 'quorate',
    database: 'quorate',
    parameters: new Map(),
    processId: 1,
    onFatal: (error) => {
      throw error;
    },
  });
}

/** Runs a Query message and returns the rows of all its statements, one string per row. */
export async function linesOf(session: Session, sql: string): Promise<string[]> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(sql, sink);
  return sink.results.flatMap(({ rows }) => rows.map((row) => row.join('|')));
}
