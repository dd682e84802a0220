/**
 * Finds the spans of a skip scan. An index on `(a, b)` can serve `b = 7` if `a` has few values: one short read finds
 * each next value of `a`, and the scan then reads only the entries with that value and `b = 7`.
 *
 * Each probe is an ordinary read from the end of one group to the first entry of the next. A concurrent insert of a
 * new group therefore falls into a span that the transaction has read.
 */
import type { KvCursor } from '../../../base/kv/kv-txn.ts';
import type { Key, Span } from '../../../base/span.ts';
import { intersectSpans, prefixEnd } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { SKIP_GROUPS_MAX } from '../../optimize/key-search.ts';
import type { Yielder } from '../operator.ts';
import { threshold } from '../../../base/thresholds.ts';

/** After this many probes, the statistics were wrong, and the remaining entries are read without skipping. */
const PROBES_MAX = threshold('skip-scan.PROBES_MAX', 2 * SKIP_GROUPS_MAX.usual, 1);
/** Limit on the keys of the spans that skipping adds, with the same fallback. */
const SPAN_BYTES_MAX = threshold('skip-scan.SPAN_BYTES_MAX', 1 << 20, 16);

/** Opens a read of the first entry of a span. */
export type Probe = (span: Span) => KvCursor;

interface SkipScan {
  readonly outer: readonly Span[];
  /** The spans to read in each group, without the group's prefix. */
  readonly inner: readonly Span[];
  /** Returns the prefix that an entry shares with its group. */
  readonly groupOf: (key: Key) => Key;
  readonly probe: Probe;
}

export function* skipScanSpans(
  { outer, inner, groupOf, probe }: SkipScan,
  yielder: Yielder,
): Steps<Span[]> {
  const spans: Span[] = [];
  const innerBytes = inner.reduce((sum, { start, end }) => sum + start.length + end.length, 0);
  let probes = 0;
  let bytes = 0;
  for (const whole of inner.length === 0 ? [] : outer) {
    let { start } = whole;
    const { end } = whole;
    while (start < end && probes++ < PROBES_MAX.value) {
      const key = yield* firstKey(probe({ start, end }));
      if (key === undefined) {
        start = end;
        break;
      }
      const group = groupOf(key);
      bytes += innerBytes + 2 * group.length * inner.length;
      if (bytes > SPAN_BYTES_MAX.value) break;
      for (const part of inner) {
        const span = intersectSpans(whole, {
          start: (group + part.start) as Key,
          end: (group + part.end) as Key,
        });
        if (span !== undefined) spans.push(span);
      }
      start = prefixEnd(group);
      yield* yielder.after(inner.length);
    }
    if (start < end) spans.push({ start, end });
  }
  return spans;
}

function* firstKey(cursor: KvCursor): Steps<Key | undefined> {
  try {
    return (yield* wait(cursor.next()))?.[0]?.key;
  } finally {
    cursor.close();
  }
}
