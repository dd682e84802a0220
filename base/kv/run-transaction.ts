/** Runs the internal transactions that belong to no session. */
import type { KvClient } from './kv-client.ts';
import type { BeginOptions, SessionTxn } from './kv-txn.ts';
import { KvError } from './kv-errors.ts';
import { untilAborted } from '../cancellation.ts';
import type { Timestamp } from '../timestamp.ts';
import { KEY_MIN, pointSpan } from '../span.ts';

export interface RunOptions extends BeginOptions {
  /**
   * When to run the work again: never, after a conflict, or also after an ambiguous commit. In the last case, the work
   * must cope with its own earlier effects.
   */
  readonly retry: 'never' | 'conflict' | 'ambiguous';
  readonly triesMax?: number;
  readonly onCommit?: (ts: Timestamp) => void;
}

const TRIES_MAX = 50;

/** Runs `work` in a transaction, commits it, and returns the work's result. */
export async function runTransaction<T>(
  kv: Pick<KvClient, 'begin'>,
  options: RunOptions,
  work: (txn: SessionTxn) => Promise<T>,
): Promise<T> {
  const { retry, triesMax = TRIES_MAX } = options;
  for (let tries = 1; ; tries++) {
    const txn = kv.begin(options);
    try {
      const result = await work(txn);
      const ts = await txn.commit();
      options.onCommit?.(ts);
      return result;
    } catch (error) {
      if (!(error instanceof KvError) || retry === 'never' || tries >= triesMax) throw error;
      if (error.ambiguous ? retry !== 'ambiguous' : error.retry === 'never') throw error;
    } finally {
      txn.rollback();
    }
  }
}

/**
 * Returns a published timestamp. Every earlier commit is at or below it, and every later commit above it. `roundUp` may
 * raise it to a coarser resolution.
 */
export async function publishedTimestamp(
  kv: Pick<KvClient, 'advanceClock' | 'begin' | 'isUnchanged'>,
  signal: AbortSignal,
  roundUp = (ts: Timestamp): Timestamp => ts,
): Promise<Timestamp> {
  const txn = kv.begin({ txnMaxBytes: 0, signal });
  const publish = async (): Promise<Timestamp> => {
    const ts = roundUp(await txn.takeSnapshot());
    // A node that leads every range does not gather (CLOCK-5), and may be outside the majority that the publication
    // reaches. A read at `ts` in the first range binds that node too.
    await Promise.all([kv.advanceClock(ts), kv.isUnchanged([pointSpan(KEY_MIN)], ts, ts, signal)]);
    return ts;
  };
  try {
    return await untilAborted(publish(), signal);
  } finally {
    txn.rollback();
  }
}
