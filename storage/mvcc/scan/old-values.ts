/**
 * Looks in the engine for the values that changes have replaced. Neighboring keys are read with one cursor, because a
 * lookup for each key would cost far more.
 */
import { must } from '../../../base/assert.ts';
import { keyAfter } from '../../../base/span.ts';
import { justBefore } from '../../../base/timestamp.ts';
import type { Engine } from '../../engine/engine.ts';
import {
  decodeHistoryKey,
  decodeHistoryValue,
  headKey,
  headTimestamp,
  headValue,
  historyAtOrBelow,
  historySpan,
  keyOfHead,
} from '../mvcc-key.ts';
import type { KeyVersion } from '../mvcc-types.ts';
import { threshold } from '../../../base/thresholds.ts';

const BATCH_ENTRIES_MAX = threshold('old-values.BATCH_ENTRIES_MAX', 1024, 2);
/** A cursor is worth its cost if it passes at most this many entries for each wanted key. */
const ENTRIES_PER_KEY = 4;
/** The heads of fewer keys are looked up one by one. It is also the number of heads that a cursor reads at once. */
const HEADS_AT_ONCE = threshold('old-values.HEADS_AT_ONCE', 256, 1);

/**
 * Replaces the old version of each change if the engine has a newer one. The changes have different keys, in order.
 * Stops when the old values reach `limitBytes`. Returns the number of complete changes, which is at least 1.
 */
export async function addOldValues(
  engine: Engine,
  changes: readonly KeyVersion[],
  limitBytes: number,
): Promise<number> {
  // All heads are read before the history. A checkpoint in between can then only add versions to it.
  const heads = new HeadReader(changes, limitBytes);
  if (changes.length >= HEADS_AT_ONCE.value) await heads.scanWhileDense(engine);
  heads.lookUpRest(engine);
  const wanted = heads.inHistory.map((at) => must(changes[at]));
  return heads.inHistory[await addFromHistory(engine, wanted, limitBytes)] ?? heads.done;
}

class HeadReader {
  /** The number of changes whose head was read. */
  done = 0;
  /** The positions of the changes whose head is too new to be the old version. */
  readonly inHistory: number[] = [];
  readonly #changes: readonly KeyVersion[];
  #roomBytes: number;

  constructor(changes: readonly KeyVersion[], limitBytes: number) {
    this.#changes = changes;
    this.#roomBytes = limitBytes;
  }

  /** Returns the change whose head is needed next. */
  #next(): KeyVersion | undefined {
    return this.#roomBytes > 0 ? this.#changes[this.done] : undefined;
  }

  async scanWhileDense(engine: Engine): Promise<void> {
    const [first, last] = [must(this.#changes[0]), must(this.#changes.at(-1))];
    const cursor = engine.iterate(headKey(first.key), headKey(keyAfter(last.key)));
    try {
      while (this.#next() !== undefined) {
        const entries = await cursor.nextBatch(HEADS_AT_ONCE.value);
        if (entries.length === 0) this.done = this.#changes.length;
        const doneBefore = this.done;
        for (const [engineKey, head] of entries) {
          const key = keyOfHead(engineKey);
          for (let next = this.#next(); next !== undefined && next.key <= key; next = this.#next())
            this.#record(next, next.key === key ? head : undefined);
        }
        if (entries.length > ENTRIES_PER_KEY * (this.done - doneBefore)) return;
      }
    } finally {
      await cursor.close();
    }
  }

  lookUpRest(engine: Engine): void {
    for (let next = this.#next(); next !== undefined; next = this.#next())
      this.#record(next, engine.getSync(headKey(next.key)));
  }

  #record(change: KeyVersion, head: Buffer | undefined): void {
    const at = this.done++;
    if (head === undefined) return;
    const ts = headTimestamp(head);
    if (ts >= change.ts) this.inHistory.push(at);
    else if (ts > (change.oldTs ?? -1)) {
      [change.old, change.oldTs] = [headValue(head), ts];
      this.#roomBytes -= head.length;
    }
  }
}

/** The changes have different keys, in order. Returns the number of those that it has completed. */
async function addFromHistory(
  engine: Engine,
  changes: readonly KeyVersion[],
  limitBytes: number,
): Promise<number> {
  let done = 0;
  for (let bytes = 0, limit = 1; done < changes.length && bytes < limitBytes;) {
    const [first, last] = [must(changes[done]), must(changes.at(-1))];
    const { start } = historyAtOrBelow(first.key, justBefore(first.ts));
    const { end } = historySpan({ start: first.key, end: keyAfter(last.key) });
    const cursor = engine.iterate(start, end, { limit });
    const entries = await cursor.nextBatch(limit).finally(() => cursor.close());
    if (entries.length === 0) return changes.length;
    const doneBefore = done;
    for (const [engineKey, stored] of entries) {
      const { key, ts } = decodeHistoryKey(engineKey);
      while (must(changes[done]).key < key) done++;
      const change = must(changes[done]);
      if (change.key !== key || ts >= change.ts) continue;
      if (ts > (change.oldTs ?? -1)) [change.old, change.oldTs] = [decodeHistoryValue(stored), ts];
      bytes += stored.length;
      if (++done === changes.length || bytes >= limitBytes) break;
    }
    limit = Math.min(ENTRIES_PER_KEY * (done - doneBefore), BATCH_ENTRIES_MAX.value);
  }
  return done;
}
