/**
 * A compact notation for pg_catalog rows: an object keyed by column name that lists only the columns with meaningful
 * values. An omitted column is NULL or, if it is NOT NULL, the zero value of its type: 0, false or an empty string.
 */
import { must } from '../../../base/assert.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { LSN_BIAS, PG_LSN } from '../../types/modules/positions.ts';
import { XID } from '../../types/sql-type.ts';

/** A one-letter string represents a `"char"`, and a JavaScript array represents an SQL array or vector. */
export type SystemRow = Readonly<Record<string, Datum | readonly Datum[] | undefined>>;

export type RowMaker = (row: SystemRow) => Row;

interface Column {
  readonly name: string;
  readonly type: SqlType;
  readonly isNotNull: boolean;
  readonly isHidden?: boolean;
}

export function rowMaker(
  table: {
    readonly name: string;
    readonly columns: readonly Column[];
  },
  ignored: readonly string[] = [],
): RowMaker {
  const blank = table.columns.map((column) => (column.isNotNull ? zeroValueOf(column) : null));
  const places = new Map(table.columns.map((column, i) => [column.name, { i, type: column.type }]));
  return (row) => {
    const out = [...blank];
    for (const name in row) {
      const value = row[name];
      if (value === undefined) continue;
      const place = places.get(name);
      if (place === undefined && ignored.includes(name)) continue;
      const { i, type } = must(place, `no column ${name} in ${table.name}`);
      out[i] = datumOf(type, value);
    }
    return out;
  };
}

function datumOf(type: SqlType, value: Datum | readonly Datum[]): Datum {
  if (Array.isArray(value)) return listOf(type, value as readonly Datum[]);
  if (type.name === 'char' && typeof value === 'string')
    return value === '' ? 0 : value.charCodeAt(0);
  return value as Datum;
}

/** Builds an array value. The lower bound of `int2vector` and `oidvector` is 0. */
function listOf(type: SqlType, values: readonly Datum[]): Datum {
  const list = listArray(values);
  return type.name === 'array' ? list : { ...list, lowerBounds: list.lowerBounds.map(() => 0) };
}

function zeroValueOf({ name, type, isHidden }: Column): Datum {
  if (isHidden === true) return 0n;
  if (type.oid === PG_LSN.oid) return -LSN_BIAS;
  switch (type.name) {
    case 'bool':
      return false;
    case 'int8':
      return 0n;
    case 'int2':
    case 'int4':
    case 'oid':
    case 'reg':
    case 'char':
    case 'float4':
      return 0;
    case 'name':
    case 'text':
    case 'opaque':
      return type.oid === XID.oid ? '0' : '';
    case 'bytea':
      return new Uint8Array(0);
    case 'array':
    case 'int2vector':
    case 'oidvector':
      return listOf(type, []);
    default:
      throw new Error(`system column ${name} has no default and needs a value`);
  }
}
