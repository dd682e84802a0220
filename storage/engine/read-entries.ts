/** Reads a cursor of the engine to its end, and closes it: for what is known to be little, or has a limit. */
import type { EngineCursor, EngineEntry } from './engine.ts';

const BATCH_ENTRIES = 1_000;

export async function readEntries(cursor: EngineCursor): Promise<EngineEntry[]> {
  const found: EngineEntry[] = [];
  try {
    for (;;) {
      const entries = await cursor.nextBatch(BATCH_ENTRIES);
      if (entries.length === 0) return found;
      found.push(...entries);
    }
  } finally {
    await cursor.close();
  }
}
