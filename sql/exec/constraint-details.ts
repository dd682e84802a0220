/** The DETAIL lines of constraint violations, as Postgres prints them. */
import { must } from '../../src/base/assert.ts';
import type { IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { shownColumn } from '../catalog/index-parts.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Row } from '../types/datum.ts';
import type { FormatContext } from '../types/format-context.ts';
import { encodeText } from '../types/text-format.ts';
import { IndexCodec } from './table-codec.ts';

/** Postgres cuts values of a row at so many characters. */
const VALUE_LENGTH_MAX = 64;

/** `Key (a, b)=(1, x) already exists.` */
export function keyDetail(
  table: TableDescriptor,
  index: IndexDescriptor,
  row: Row,
  format: FormatContext,
): string {
  const codec = new IndexCodec(table, index);
  const names = index.columns.map((column) => shownColumn(table, column));
  const values = codec.values(row).map((value, i) => {
    return value === null ? 'null' : encodeText(must(codec.columns[i]).type, value, format);
  });
  return `Key (${names.join(', ')})=(${values.join(', ')}) already exists.`;
}

/** `Failing row contains (1, null, x).` */
export function rowDetail(table: TableDescriptor, row: Row, format: FormatContext): string {
  const values = table.columns.flatMap((column, ordinal) => {
    if (column.isHidden) return [];
    const text = shown(table, row, ordinal, format);
    return [text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}...` : text];
  });
  return `Failing row contains (${values.join(', ')}).`;
}

function shown(table: TableDescriptor, row: Row, ordinal: number, format: FormatContext): string {
  const column = table.columns[ordinal];
  const value = row[ordinal] ?? null;
  return column === undefined || value === null ? 'null' : encodeText(column.type, value, format);
}

export function couldNotCreate(
  table: TableDescriptor,
  index: IndexDescriptor,
  detail: string,
): SqlError {
  return new SqlError(SQLSTATE.UNIQUE_VIOLATION, `could not create unique index "${index.name}"`, {
    schema: table.schema,
    table: table.name,
    constraint: index.name,
    detail: detail.replace(/already exists\.$/, 'is duplicated.'),
  });
}
