/** EXPLAIN (SERIALIZE): converts the result rows as for a client, and measures the time and the bytes. */
import { ByteWriter } from '../../../base/bytes.ts';
import type { Serialization } from '../../plan/explain/explain-facts.ts';
import { encodeBinary } from '../../types/binary-format.ts';
import type { Row } from '../../types/datum.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import { encodeText } from '../../types/text-format.ts';
import type { SessionContext } from '../state/session-context.ts';

/** Adds one row to the totals. A row has two bytes for its column count, and four for the length of each value. */
export function serializeRow(
  { settings, shared }: SessionContext,
  columns: readonly ResultColumn[],
  row: Row,
  totals: Serialization,
): void {
  const begin = shared.env.clock.monotonicMs();
  const { format, encoding } = settings.config;
  const out = new ByteWriter();
  for (const [i, { type }] of columns.entries()) {
    const value = row[i] ?? null;
    if (value === null) continue;
    if (totals.format === 'binary') encodeBinary(type, value, out, encoding);
    else out.raw(encoding.encode(encodeText(type, value, format)));
  }
  totals.bytes += 2 + 4 * columns.length + out.length;
  totals.ms += shared.env.clock.monotonicMs() - begin;
}
