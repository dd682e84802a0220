/** Matches the columns of a publisher's table to those of a local table by name, and decodes tuples into local rows. */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { binaryDecoderFor } from '../../types/binary-format.ts';
import type { Datum } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText, textDecoderFor } from '../../types/text-format.ts';
import { decodeUtf8, UTF8 } from '../../types/text/encoding.ts';
import { typeOfOid } from '../../types/type-registry.ts';
import type { RowChange, SourceColumn, SourceRelation } from './source-messages.ts';
import { VALUE_KIND, valueEnd } from './source-messages.ts';

/** A row in the layout of the local table. A column is undefined if the publisher has sent no value for it. */
export type PartialRow = readonly (Datum | undefined)[];

interface MappedColumn {
  readonly ordinal: number;
  readonly type: SqlType;
  readonly fromText: (text: string, ctx: ReadContext) => Datum;
  readonly fromBinary: (bytes: Buffer, ctx: ReadContext) => Datum;
}

/** An error shows this many characters of each value. */
const SHOWN_LENGTH_MAX = 64;

export class ColumnMapping {
  readonly relation: SourceRelation;
  readonly table: TableDescriptor;
  /** The local ordinals of the publisher's columns, and of those in its replica identity. */
  readonly ordinals: readonly number[];
  readonly identity: readonly number[];
  readonly #columns: readonly MappedColumn[];
  readonly #blank: PartialRow;

  /** Throws if the local table lacks one of the columns. */
  constructor(relation: SourceRelation, table: TableDescriptor) {
    this.relation = relation;
    this.table = table;
    const names = relation.columns.map(({ name }) => name);
    this.ordinals = ordinalsByName(table, names);
    this.identity = this.ordinals.filter((_, i) => relation.columns[i]?.isIdentity === true);
    this.#columns = relation.columns.map((source, i) =>
      mapped(source, table, this.ordinals[i] ?? 0),
    );
    this.#blank = table.columns.map(() => undefined);
  }

  /** Decodes the tuple at offset `start`. It must run within `evaluating`, because a `regclass` needs the catalog. */
  decode(message: Buffer, start: number, ctx: ReadContext): PartialRow {
    const row = this.#blank.slice();
    let at = start + 2;
    for (const column of this.#columns) {
      const end = valueEnd(message, at);
      row[column.ordinal] = valueOf(column, message, at, end, ctx);
      at = end;
    }
    return row;
  }

  /** Returns the name of the first column that the publisher has left out of `row` as an unchanged TOAST value. */
  unsentColumn(row: PartialRow): string | undefined {
    const missing = this.ordinals.findIndex((ordinal) => row[ordinal] === undefined);
    return missing < 0 ? undefined : this.relation.columns[missing]?.name;
  }

  /** Formats the row's replica identity as `(id)=(7)`, or all its columns if the table has no replica identity. */
  describe({ message, identityAt }: RowChange, ctx: ReadContext): string {
    const names: string[] = [];
    const values: string[] = [];
    let at = identityAt + 2;
    for (const [i, { name, isIdentity }] of this.relation.columns.entries()) {
      const [start, column] = [at, this.#columns[i]];
      at = valueEnd(message, at);
      if (column === undefined || (!isIdentity && this.identity.length > 0)) continue;
      const text = shownValue(column, message.subarray(start, at), ctx);
      names.push(name);
      values.push(text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}...` : text);
    }
    return `(${names.join(', ')})=(${values.join(', ')})`;
  }
}

/** Returns the ordinals of the table's columns with these names. Throws if one is missing. */
export function ordinalsByName(table: TableDescriptor, names: readonly string[]): number[] {
  const ordinals = names.map((name) =>
    table.columns.findIndex((column) => column.name === name && !column.isHidden),
  );
  const missing = names.filter((_, i) => ordinals[i] === -1).map((name) => `"${name}"`);
  if (missing.length === 0) return ordinals;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `logical replication target relation "${table.schema}.${table.name}" is missing replicated ` +
      `column${missing.length > 1 ? 's' : ''}: ${missing.join(', ')}`,
    { schema: table.schema, table: table.name, hint: 'Add the columns with ALTER TABLE.' },
  );
}

function mapped(source: SourceColumn, table: TableDescriptor, ordinal: number): MappedColumn {
  const { type } = table.columns[ordinal] as { readonly type: SqlType };
  const fromText = textDecoderFor(type);
  // The OID of a user-defined type means nothing here, so such a value is read as the local type.
  const sent = source.typeOid === type.oid ? undefined : typeOfOid(source.typeOid);
  const receive = binaryDecoderFor(sent ?? type, UTF8);
  const fromBinary: MappedColumn['fromBinary'] =
    sent === undefined
      ? receive
      : (bytes, ctx) => fromText(encodeText(sent, receive(bytes), ctx), ctx);
  return { ordinal, type, fromText, fromBinary };
}

function valueOf(
  column: MappedColumn,
  message: Buffer,
  at: number,
  end: number,
  ctx: ReadContext,
): Datum | undefined {
  switch (message[at]) {
    case VALUE_KIND.text:
      return column.fromText(decodeUtf8(message, at + 5, end), ctx);
    case VALUE_KIND.binary:
      return column.fromBinary(message.subarray(at + 5, end), ctx);
    case VALUE_KIND.null:
      return null;
    default:
      return undefined;
  }
}

function shownValue(column: MappedColumn, value: Buffer, ctx: ReadContext): string {
  const shownEnd = 5 + 4 * (SHOWN_LENGTH_MAX + 1);
  if (value[0] === VALUE_KIND.text) return value.toString('utf8', 5, shownEnd);
  try {
    const datum = valueOf(column, value, 0, value.length, ctx);
    if (datum === undefined) return 'unchanged';
    return datum === null ? 'null' : encodeText(column.type, datum, ctx);
  } catch {
    // The value itself may be what is being reported.
    return `\\x${value.toString('hex', 5, shownEnd)}`;
  }
}
