/**
 * Reads an engine cursor to its end and closes it. Use this only for a cursor that has a limit or is known to be short.
 */
import type { EngineCursor, EngineEntry } from './engine.ts';
import { threshold } from '../../base/thresholds.ts';

const BATCH_ENTRIES = threshold('read-entries.BATCH_ENTRIES', 1_000, 2);

export async function readEntries(cursor: EngineCursor): Promise<EngineEntry[]> {
  const found: EngineEntry[] = [];
  try {
    for (;;) {
      const entries = await cursor.nextBatch(BATCH_ENTRIES.value);
      if (entries.length === 0) return found;
      found.push(...entries);
    }
  } finally {
    await cursor.close();
  }
}
