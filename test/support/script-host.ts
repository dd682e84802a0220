/** The environment of a golden SQL script: sessions, a clock, and a way to detect that a statement is blocked. */
import type { Session } from '../../sql/session/session-api.ts';
import type { LocalKvOptions } from './local-kv.ts';
import { makeHarness } from './sql-harness.ts';
import { settle } from './manual-scheduler.ts';
import type { Harness } from './sql-harness.ts';
import type { Counters } from '../../base/counters.ts';

export interface ScriptHost {
  /** Set if the sessions are forced to use row programs wherever they can, or never to use them. */
  readonly rowPrograms?: 'always' | 'off';
  readonly counters?: Counters;
  open(database?: string): Promise<Session>;
  /** Advances the clock and fires the timers that are due. */
  advance(ms: number): Promise<void>;
  /** Runs until `pending` returns 0, or until all pending statements are waiting for locks. `text` was sent last. */
  run(pending: () => number, text?: string): Promise<void>;
  /** Called after each successful statement. */
  afterStatement?(text: string): Promise<void>;
}

/** With shrunk thresholds, a statement can yield after every row. */
const ROUNDS_MAX = 1_000_000;

/** Returns a host backed by `LocalKv`, the in-memory test double. */
export function localHost(options: LocalKvOptions, rowPrograms?: 'always' | 'off'): ScriptHost {
  const harness = makeHarness(options);
  if (rowPrograms === undefined) return hostOf(harness);
  const parameters = new Map([['row_programs', rowPrograms]]);
  const open: ScriptHost['open'] = (database) => harness.open(parameters, database);
  return { ...hostOf(harness), open, rowPrograms, counters: harness.counters };
}

export function hostOf(harness: Harness): ScriptHost {
  const { kv, time } = harness;
  return {
    open: (database) => harness.open(undefined, database),
    advance: (ms) => {
      time.advance(ms);
      return Promise.resolve();
    },
    run: async (pending) => {
      for (let round = 0; round < ROUNDS_MAX; round++) {
        await settle();
        const count = pending();
        if (count === 0 || (round >= 5 && kv.locks.waitingCount >= count)) return;
      }
      throw new Error('a statement neither ends nor waits for a lock');
    },
  };
}
