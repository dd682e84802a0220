/** Finds the spans of a table, and their sizes for the size functions. */
import type { KvClient } from '../../base/kv/kv-client.ts';
import { indexPrefix } from '../../base/kv/keyspace.ts';
import type { Span } from '../../base/span.ts';
import { prefixSpan } from '../../base/span.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';

/** Returns the span of the table's rows, followed by those of its secondary indexes. */
export function indexSpansOf(table: TableDescriptor): readonly Span[] {
  const id = storageIdOf(table);
  return [table.primary, ...table.indexes].map((index) => prefixSpan(indexPrefix(id, index.id)));
}

/** Returns the live bytes of each span. Where a leader cannot report them, the stored size stands in. */
export async function liveBytesOf(
  kv: KvClient,
  spans: readonly Span[],
  signal: AbortSignal,
): Promise<readonly number[]> {
  const sizes = await kv.cluster.liveSizes(spans, signal);
  return Promise.all(spans.map(async (span, i) => sizes[i]?.bytes ?? kv.sizeOf(span)));
}
