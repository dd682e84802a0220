/** Estimates how many bytes the versions of a span take in the engine. */
import type { Span } from '../../../base/span.ts';
import { ignoreDamagedEntry } from '../../engine/engine.ts';
import type { ExtentEngine } from '../extents/extent-engine.ts';
import { headSpan, historySpan } from '../mvcc-key.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A number of rows that typically exceeds one block of the engine's files. */
const SMALL_ROWS = threshold('engine-size.SMALL_ROWS', 200, 2);

export async function engineBytesIn(engine: ExtentEngine, span: Span): Promise<number> {
  const heads = headSpan(span);
  const history = historySpan(span);
  const headBytes =
    (await engine.approximateSize(heads.start, heads.end)) || (await smallSize(engine, heads));
  return headBytes + (await engine.approximateSize(history.start, history.end));
}

/**
 * Measures a small span by reading it. The engine estimates a size of zero for a span that fits into one or two of
 * its blocks.
 */
async function smallSize(
  engine: ExtentEngine,
  { start, end }: ReturnType<typeof headSpan>,
): Promise<number> {
  const cursor = engine.iterate(start, end, { limit: SMALL_ROWS.value, expected: 1 });
  try {
    const entries = (await cursor.nextBatch(SMALL_ROWS.value).catch(ignoreDamagedEntry)) ?? [];
    return entries.reduce((bytes, [key, value]) => bytes + key.length + value.length, 0);
  } finally {
    await cursor.close();
  }
}
