/**
 * The events of a watch. Their key encodes the row's primary key by value, without a table id, a direction or a
 * collation. So it is the same in all partitions, it survives TRUNCATE, and a text prefix is a span.
 */
import { must } from '../../../base/assert.ts';
import type { KeyedChange } from '../../../base/kv/shared-feed/change-source.ts';
import { KEY_MIN, type Key } from '../../../base/span.ts';
import type { ColumnDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { RowChange } from '../../feed/row-change.ts';
import { encodeKeyPiece } from '../../rowcodec/row-key.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { moduleOf } from '../../types/modules/all-modules.ts';
import { isScalarType, type SqlType } from '../../types/sql-type.ts';
import { keyTypeOf } from '../../catalog/tables/key-collations.ts';

/** The events that a watch cannot continue after. */
export type Interruption =
  | 'drop'
  /** The primary key has other columns or types, so a prefix no longer means the same. */
  | 'new key'
  /** Partitions with too many rows were attached, detached, dropped or truncated. */
  | 'overflow';

/** A change of a watched table. The rows of its partitions and children are converted to the table's own columns. */
export interface WatchEvent extends KeyedChange, Omit<RowChange, 'kind'> {
  readonly kind: RowChange['kind'] | Interruption;
  readonly bytes: number;
}

/** A watched table just before a commit, and as of the commit. */
export type TableVersions = Pick<RowChange, 'ts' | 'table' | 'oldTable'>;

const EVENT_OVERHEAD_BYTES = 128;
const STRINGS: ReadonlySet<string> = new Set(['text', 'bpchar', 'citext', 'bytea']);

export function rowEvent(
  { ts, table, oldTable }: TableVersions,
  old: Row | undefined,
  row: Row | undefined,
): WatchEvent {
  const key = row === undefined ? keyOfRow(oldTable, must(old)) : keyOfRow(table, row);
  const kind = row === undefined ? 'delete' : old === undefined ? 'insert' : 'update';
  const bytes = EVENT_OVERHEAD_BYTES + key.length + rowBytes(old ?? []) + rowBytes(row ?? []);
  return { kind, key, ts, table, oldTable, old, row, bytes };
}

export function tableEvent(versions: TableVersions, kind: 'truncate' | Interruption): WatchEvent {
  const rows = { old: undefined, row: undefined };
  return { ...versions, ...rows, kind, key: KEY_MIN, isForAll: true, bytes: EVENT_OVERHEAD_BYTES };
}

export function bytesOfEvents(events: readonly WatchEvent[]): number {
  return events.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Returns the ordinals of the primary key's columns. There are none if the table has only a hidden row id. */
export function keyOrdinalsOf(table: TableDescriptor): readonly number[] {
  return table.hasPrimaryKey ? codecOf(table).primaryOrdinals : [];
}

export function primaryKeyOf(table: TableDescriptor): readonly ColumnDescriptor[] {
  return keyOrdinalsOf(table).map((ordinal) => must(table.columns[ordinal]));
}

export function keyOfRow(table: TableDescriptor, row: Row): Key {
  let key = '';
  for (const ordinal of keyOrdinalsOf(table))
    key += pieceOf(must(table.columns[ordinal]).type, row[ordinal] ?? null);
  return key as Key;
}

/** Encodes values of the leading key columns. If the last is a string, it matches every value that starts with it. */
export function keyPrefixOf(table: TableDescriptor, values: readonly Datum[]): Key {
  const types = primaryKeyOf(table).map(({ type }) => type);
  const key = values.map((value, i) => pieceOf(must(types[i]), value)).join('');
  const last = types[values.length - 1];
  const isString =
    last !== undefined && isScalarType(last) && STRINGS.has(moduleOf(last).representation);
  // The last byte of a string's piece is its terminator.
  return (isString ? key.slice(0, -1) : key) as Key;
}

function pieceOf(type: SqlType, value: Datum): string {
  return encodeKeyPiece(
    { type: keyTypeOf(type, {}), isDescending: false, isNullsFirst: false },
    value,
  );
}
