/**
 * Maps partition key values to partitions, for row routing and partition pruning. Bounds are represented as key spans
 * of a virtual index on the partition key, so the code that computes index spans can also prune partitions. A partition
 * is identified by its position in the list of bounds.
 */
import { must } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import type { KeyColumn, KeyDecoder, KeyEncoder } from '../../rowcodec/row-key.ts';
import { compileKeyDecoder, compileKeyEncoder, encodeKeyPiece } from '../../rowcodec/row-key.ts';
import { compileRowDecoder, compileRowEncoder } from '../../rowcodec/row-value.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { IndexDescriptor, TableDescriptor } from '../descriptors.ts';
import { storageIdOf } from '../descriptors.ts';
import type { Bound, PartitionKey, RangeEnd } from './inheritance.ts';
import { hashOfKey } from './partition-hash.ts';
import { keyTypeOf } from '../tables/key-collations.ts';

/** The id of the virtual index on the partition key. No real index has this id. */
const KEY_INDEX_ID = 0;

/** Returns a descriptor for the virtual index on the partition key. */
export function indexOfKey({ columns }: PartitionKey): IndexDescriptor {
  return { id: KEY_INDEX_ID, name: '', isUnique: true, isConstraint: false, columns };
}

export function typesOfKey(table: TableDescriptor, { columns }: PartitionKey): SqlType[] {
  return columns.map(({ columnId, expression }) => {
    return expression?.type ?? must(table.columns.find(({ id }) => id === columnId)).type;
  });
}

/** Encodes a value as partition bounds store it: a one-column row in base64. */
export function encodeBoundValue(type: SqlType, value: Datum): string {
  return compileRowEncoder([{ id: 1, type }], [0])([value]).toString('base64');
}

export function decodeBoundValue(type: SqlType, kept: string): Datum {
  const out: Datum[] = [null];
  compileRowDecoder([{ id: 1, type }], [0])(Buffer.from(kept, 'base64'), out);
  return out[0] ?? null;
}

interface Interval extends Span {
  readonly partition: number;
}

export class PartitionMap {
  readonly #strategy: PartitionKey['strategy'];
  readonly #bounds: readonly Bound[];
  readonly #types: readonly SqlType[];
  readonly #columns: readonly KeyColumn[];
  /** True if different strings can be equal. They decode from their key to the same value. */
  readonly #hashesSortKeys: boolean;
  readonly #prefix: Key;
  readonly #encode: KeyEncoder;
  readonly #decode: KeyDecoder;
  /** The spans of the list or range partitions. They are sorted and do not overlap. */
  readonly #intervals: readonly Interval[];
  /** The hash partitions, by modulus and then by remainder. */
  readonly #hashed = new Map<number, Map<number, number>>();
  readonly #default: number | undefined;

  constructor(table: TableDescriptor, key: PartitionKey, bounds: readonly Bound[]) {
    this.#strategy = key.strategy;
    this.#bounds = bounds;
    this.#types = typesOfKey(table, key).map((type) => keyTypeOf(type, {}));
    this.#hashesSortKeys = key.columns.some(({ collation }) => collation !== undefined);
    this.#columns = this.#types.map((type, i) => ({
      type: keyTypeOf(type, must(key.columns[i])),
      isDescending: false,
      isNullsFirst: false,
    }));
    this.#prefix = indexPrefix(storageIdOf(table), KEY_INDEX_ID);
    const slots = this.#types.map((_, i) => i);
    this.#encode = compileKeyEncoder(this.#columns, slots);
    this.#decode = compileKeyDecoder(this.#columns, slots);
    this.#intervals = bounds
      .flatMap((bound, partition) => this.spansOf(bound).map((span) => ({ ...span, partition })))
      .sort((a, b) => (a.start < b.start ? -1 : 1));
    for (const [partition, bound] of bounds.entries()) {
      if (bound.kind !== 'hash') continue;
      const remainders = this.#hashed.get(bound.modulus) ?? new Map<number, number>();
      this.#hashed.set(bound.modulus, remainders.set(bound.remainder, partition));
    }
    const last = bounds.findIndex(({ kind }) => kind === 'default');
    this.#default = last < 0 ? undefined : last;
  }

  /** Returns the key spans of a list or range bound. Other bounds have none. */
  spansOf(bound: Bound): readonly Span[] {
    if (bound.kind === 'range') return [{ start: this.#at(bound.from), end: this.#at(bound.to) }];
    if (bound.kind !== 'list') return [];
    return bound.values.map((value) => prefixSpan(this.#at([{ value }])));
  }

  #at(ends: readonly RangeEnd[]): Key {
    let key: string = this.#prefix;
    for (const [i, end] of ends.entries()) {
      if (end === 'minvalue') break;
      const column = must(this.#columns[i]);
      // NULL sorts after all values and belongs to no range, so its encoding serves as MAXVALUE.
      if (end === 'maxvalue') return (key + encodeKeyPiece(column, null)) as Key;
      key += encodeKeyPiece(column, decodeBoundValue(column.type, end.value));
    }
    return key as Key;
  }

  /** Returns the partition for the given partition key values, or undefined if there is none. */
  find(values: readonly Datum[]): number | undefined {
    if (this.#strategy === 'hash' && !this.#hashesSortKeys) return this.#byHash(values);
    if (this.#strategy === 'range' && values.includes(null)) return this.#default;
    return this.findEntry((this.#prefix + this.#encode(values)) as Key);
  }

  /** Returns the partition for an encoded key of the virtual index. A range key must not contain NULLs. */
  findEntry(key: Key): number | undefined {
    if (this.#strategy !== 'hash') return this.#byKey(key);
    const values: Datum[] = this.#types.map(() => null);
    this.#decode(key, this.#prefix.length, values);
    return this.#byHash(values);
  }

  /** Returns the partitions that may contain rows whose keys are in the span. */
  findSpan(span: Span): readonly number[] {
    if (this.#strategy === 'hash') return [...this.#bounds.keys()];
    const found: number[] = [];
    // With a multi-column key, any span may include rows with a NULL in a later column. Those are in the default
    // partition.
    let hasGap = this.#types.length > 1;
    let reached = span.start;
    for (const { start, end, partition } of this.#overlapping(span)) {
      found.push(partition);
      hasGap ||= start > reached;
      reached = end;
    }
    if (this.#default !== undefined && (hasGap || reached < span.end)) found.push(this.#default);
    return found;
  }

  /** Returns the first existing partition that would overlap a new partition with this bound. */
  overlapOf(bound: Bound): number | undefined {
    if (bound.kind === 'default') return this.#default;
    if (bound.kind !== 'hash') {
      return this.spansOf(bound).flatMap((span) => this.#overlapping(span))[0]?.partition;
    }
    const found = this.#bounds.findIndex((other) => {
      if (other.kind !== 'hash') return false;
      const modulus = Math.min(other.modulus, bound.modulus);
      return other.remainder % modulus === bound.remainder % modulus;
    });
    return found < 0 ? undefined : found;
  }

  #overlapping({ start, end }: Span): readonly Interval[] {
    const first = this.#firstEndingAfter(start);
    let last = first;
    while ((this.#intervals[last]?.start ?? end) < end) last++;
    return this.#intervals.slice(first, last);
  }

  /** Returns the index of the first interval that ends after `key`. */
  #firstEndingAfter(key: Key): number {
    let low = 0;
    let high = this.#intervals.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#intervals[middle] as Interval).end > key) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #byKey(key: Key): number | undefined {
    const interval = this.#intervals[this.#firstEndingAfter(key)];
    return interval !== undefined && interval.start <= key ? interval.partition : this.#default;
  }

  #byHash(values: readonly Datum[]): number | undefined {
    const hash = hashOfKey(this.#types, values);
    for (const [modulus, remainders] of this.#hashed) {
      const partition = remainders.get(Number(hash % BigInt(modulus)));
      if (partition !== undefined) return partition;
    }
    return undefined;
  }
}

const maps = new WeakMap<TableDescriptor, PartitionMap>();

/** Returns the cached map of a partitioned table. Its partition numbers are indexes into `Family.children`. */
export function partitionMapOf(table: TableDescriptor): PartitionMap {
  let map = maps.get(table);
  if (map === undefined) {
    const { key, children } = must(table.family);
    const bounds = children.map(({ bound }) => must(bound));
    maps.set(table, (map = new PartitionMap(table, must(key), bounds)));
  }
  return map;
}
