/** The runahead task of a loop over index spans. */
import type { KvCursor, KvReads, KvRow, ScanOptions, TableFence } from '../../../base/kv/kv-txn.ts';
import { deferring } from '../../../base/kv/whole-rows.ts';
import type { Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import { keysPerRequest } from './key-chunks.ts';

export interface SpanRead {
  readonly codec: TableCodec;
  readonly fence: TableFence;
  readonly options: ScanOptions;
  /** Whether the span has entries of a secondary index, whose rows are needed too. */
  readonly fetchesRows: boolean;
}

/** Reads the next batch when the steps are run, and not when they are created. */
export function* batchOf(cursor: KvCursor): Steps<readonly KvRow[] | undefined> {
  const rows = cursor.next();
  return rows instanceof Promise ? yield* wait(rows) : rows;
}

export function* prefetchSpan(
  reads: KvReads,
  span: Span,
  { codec, fence, options, fetchesRows }: SpanRead,
): Steps<void> {
  const cursor = reads.scan(span, fence, options);
  try {
    for (let left = options.expectedRows ?? Infinity; left > 0;) {
      const entries = yield* wait(cursor.next());
      if (entries === undefined) return;
      left -= entries.length;
      const keys = fetchesRows ? entries.map((entry) => codec.keyOfEntry(entry)) : [];
      while (keys.length > 0)
        yield* wait(
          reads.getMany(keys.splice(0, keysPerRequest(codec, keys.length)), deferring(fence)),
        );
    }
  } finally {
    cursor.close();
  }
}
