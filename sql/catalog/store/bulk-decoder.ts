/**
 * Decodes many descriptors that stay in memory together. Columns take most of that memory, and large catalogs repeat
 * them in partitions or in a schema for each tenant. The results therefore share equal columns and types.
 */
import { requireHeap } from '../../errors/out-of-memory.ts';
import type { ColumnDescriptor, Descriptor } from '../descriptors.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { hasTypeDefinition } from '../../types/sql-type.ts';
import { decodeDescriptor } from './descriptor-codec.ts';
import { dataBytes } from './descriptor-size.ts';
import { threshold } from '../../../base/thresholds.ts';

const REMEMBERED_MAX = threshold('bulk-decoder.REMEMBERED_MAX', 16_384, 1);

export interface SizedDescriptor {
  readonly descriptor: Descriptor;
  /** Without the parts that it shares with earlier results. */
  readonly bytes: number;
}

export class BulkDecoder {
  readonly #columns = new Map<string, ColumnDescriptor>();
  readonly #types = new Map<string, SqlType>();

  /** Fails with 53200 if the heap is too full. */
  decode(value: Uint8Array): SizedDescriptor {
    requireHeap(2 * value.length);
    const decoded = decodeDescriptor(value);
    const shared = new Set<object>();
    const descriptor =
      decoded.kind === 'table'
        ? { ...decoded, columns: decoded.columns.map((each) => this.#column(each, shared)) }
        : decoded;
    return { descriptor, bytes: dataBytes(descriptor, shared) };
  }

  #column(decoded: ColumnDescriptor, shared: Set<object>): ColumnDescriptor {
    // What is cached for a generated column depends on its table.
    if (hasTypeDefinition(decoded.type) || decoded.generatedSql !== undefined) return decoded;
    const { oid, modifier } = decoded.type;
    const type = intern(this.#types, `${oid} ${modifier}`, decoded.type, shared);
    // Nothing else refers to the new column yet, and a copy would be larger.
    const column = Object.assign(decoded, { type });
    return intern(this.#columns, `${column.id} ${oid} ${column.name}`, column, shared);
  }
}

/** Returns an earlier object with the same fields, and adds it to `shared`. Otherwise remembers and returns `value`. */
function intern<T extends object>(
  known: Map<string, T>,
  key: string,
  value: T,
  shared: Set<object>,
): T {
  const earlier = known.get(key);
  if (earlier !== undefined && hasFieldsOf(earlier, value) && hasFieldsOf(value, earlier)) {
    shared.add(earlier);
    return earlier;
  }
  if (known.size >= REMEMBERED_MAX.value) known.clear();
  known.set(key, value);
  return value;
}

function hasFieldsOf<T extends object>(one: T, other: T): boolean {
  for (const key in other) if (!Object.is(one[key], other[key])) return false;
  return true;
}
