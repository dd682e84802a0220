/**
 * Removes from the engine all versions of a span that can no longer be read, such as a dropped index. It writes no
 * tombstones, so it needs almost no free space. It works in bounded steps, and any prefix of them may survive a crash.
 */
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter, spanCovers } from '../../../base/span.ts';
import type { BatchWriter } from './batch-writer.ts';
import type { ExtentEngine } from '../extents/extent-engine.ts';
import { headSpan, historySpan, keyOfHead } from '../mvcc-key.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limits on how much one step reads. */
const STEP_ENTRIES = threshold('mvcc-purge.STEP_ENTRIES', 4096, 4);
const STEP_BYTES = threshold('mvcc-purge.STEP_BYTES', 8 << 20, 200);

/** Runs one step. Returns the key at which the next step starts, or undefined if nothing is left. */
export async function purgeStep(
  engine: ExtentEngine,
  out: BatchWriter,
  span: Span,
): Promise<Key | undefined> {
  const whole = engine.allIn(span).find((extent) => spanCovers(span, extent));
  if (whole !== undefined) {
    await out.dropExtent(whole);
    return span.start;
  }
  const heads = await firstKeys(engine, headSpan(span));
  const last = heads.at(-1);
  const end = last === undefined ? span.end : keyAfter(keyOfHead(last));
  const history = await firstKeys(engine, historySpan({ start: span.start, end }));
  // The head of a key is deleted after its history, as in garbage collection.
  for (const engineKey of history.length > 0 ? history : heads) out.delete(engineKey);
  await out.flush();
  if (history.length > 0) return span.start;
  return last === undefined ? undefined : end;
}

async function firstKeys(
  engine: ExtentEngine,
  { start, end }: ReturnType<typeof headSpan>,
): Promise<string[]> {
  const keys: string[] = [];
  const cursor = engine.iterate(start, end, { limit: STEP_ENTRIES.value });
  try {
    for (let bytes = 0; bytes < STEP_BYTES.value;) {
      const entries = await cursor.nextBatch(STEP_ENTRIES.value);
      if (entries.length === 0) break;
      for (const [key, value] of entries) {
        keys.push(key);
        bytes += key.length + value.length;
      }
    }
  } finally {
    await cursor.close();
  }
  return keys;
}
