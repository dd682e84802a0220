/** What a golden SQL script runs on: sessions, a clock, and a way to tell that a statement waits for another. */
import type { Session } from '../../sql/session/session-api.ts';
import type { LocalKvOptions } from './local-kv.ts';
import { makeHarness } from './sql-harness.ts';
import { settle } from './turn-scheduler.ts';

export interface ScriptHost {
  /** `database`: another than the first. */
  open(database?: string): Promise<Session>;
  /** Moves the clock, firing timers. */
  advance(ms: number): Promise<void>;
  /** Lets everything run that can, until `pending` says 0 or all that is pending waits for a lock. */
  run(pending: () => number): Promise<void>;
  /** Is told of each statement that has succeeded. */
  afterStatement?(text: string): Promise<void>;
}

const ROUNDS_MAX = 20000;

/** Over the in-memory double of the key-value port. */
export function localHost(options: LocalKvOptions): ScriptHost {
  const harness = makeHarness(options);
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
