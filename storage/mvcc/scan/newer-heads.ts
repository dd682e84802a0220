/**
 * Validates reads against the engine, by looking for heads above a snapshot. The history need not be read, because any
 * version that is newer than its head is also in a memtable.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MIN, isPoint } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { EngineCursor } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import type { ExtentEngine } from '../extents/extent-engine.ts';
import { headKey, headSpan, headTimestamp, keyOfHead } from '../mvcc-key.ts';
import { threshold } from '../../../base/thresholds.ts';

const HEADS_AT_ONCE = threshold('newer-heads.HEADS_AT_ONCE', 512, 1);
/** The next head is looked up after this many spans have been read. */
const SPANS_PER_PROBE = threshold('newer-heads.SPANS_PER_PROBE', 8, 1);

export function hasNewerHead(
  engine: ExtentEngine,
  span: Span,
  afterTs: Timestamp,
): MaybePromise<boolean> {
  if (isPoint(span)) {
    const head = engine.getSync(headKey(span.start));
    return head !== undefined && headTimestamp(head) > afterTs;
  }
  const { start, end } = headSpan(span);
  return findNewer(engine.withNewerHeads(span, afterTs).iterate(start, end), afterTs);
}

/** A load reads thousands of spans that have no heads. Those before the next head need no cursors of their own. */
export async function hasNewerHeadInAny(
  engine: ExtentEngine,
  spans: readonly Span[],
  afterTs: Timestamp,
): Promise<boolean> {
  const end = spans.reduce((most, span) => (span.end > most ? span.end : most), KEY_MIN);
  let nextHead = KEY_MIN;
  let count = 0;
  for (const span of spans.toSorted((a, b) => (a.start < b.start ? -1 : 1))) {
    if (span.end <= nextHead) continue;
    if (await hasNewerHead(engine, span, afterTs)) return true;
    if (!isPoint(span) && ++count % SPANS_PER_PROBE.value === 0)
      nextHead = await firstHead(engine, { start: span.start, end });
  }
  return false;
}

/** Returns the first key of the span that has a head, or the end of the span. */
async function firstHead(engine: ExtentEngine, span: Span): Promise<Key> {
  const { start, end } = headSpan(span);
  const [first] = await readEntries(engine.iterate(start, end, { limit: 1 }));
  return first === undefined ? span.end : keyOfHead(first[0]);
}

async function findNewer(cursor: EngineCursor, afterTs: Timestamp): Promise<boolean> {
  try {
    for (;;) {
      const heads = await cursor.nextBatch(HEADS_AT_ONCE.value);
      if (heads.length === 0) return false;
      if (heads.some(([, value]) => headTimestamp(value) > afterTs)) return true;
    }
  } finally {
    await cursor.close();
  }
}
