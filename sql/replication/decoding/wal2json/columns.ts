/** What both formats of `wal2json` print about a column. Every string is already JSON. */
import { asBuffer } from '../../../../base/bytes.ts';
import { attributeNumber } from '../../../catalog/tables/attribute-numbers.ts';
import { deparseDefault } from '../../../pg-catalog/deparse/deparse-expressions.ts';
import { namedIndexes, type TableDescriptor } from '../../../catalog/descriptors.ts';
import type { Row } from '../../../types/datum.ts';
import { typeOid, type SqlType } from '../../../types/sql-type.ts';
import { catalogNameOf, formatType } from '../../../types/type-registry.ts';
import { userTypeName } from '../../../types/user-types.ts';
import type { Relation } from '../relation.ts';
import type { Print, ValuePrinter } from '../value-printer.ts';
import { isUnquotedNumber, withTypeSchema } from '../value-printer.ts';
import type { Wal2jsonOptions } from './options.ts';

export interface JsonColumn {
  readonly name: string;
  readonly type: string;
  readonly typeOid: number;
  readonly position: number;
  readonly isOptional: boolean;
  readonly default: string;
  readonly isKey: boolean;
  readonly isInPrimaryKey: boolean;
  valueIn(row: Row): string;
}

export function jsonColumnsOf(
  { table, columns }: Relation,
  { version, flags }: Wal2jsonOptions,
  printer: ValuePrinter,
): JsonColumn[] {
  const primaryIds = primaryKeyIds(table);
  return columns.map(({ column, ordinal, type, isKey }, i) => {
    const base = (flags['include-domain-data-type'] ? type.domain?.base : undefined) ?? type;
    // Format 2 uses a domain's base type only for its name.
    const effective = version === 1 ? base : type;
    const print = jsonPrinter(printer, type, effective, flags['numeric-data-types-as-string']);
    return {
      name: JSON.stringify(column.name),
      type: typeName(base, version === 2 || flags['include-typmod']),
      typeOid: typeOid(effective),
      position: attributeNumber(table, i),
      isOptional: !column.isNotNull,
      default: JSON.stringify(column.defaultSql === undefined ? null : deparseDefault(column)),
      isKey,
      isInPrimaryKey: primaryIds.includes(column.id),
      valueIn: (row) => {
        const value = row[ordinal] ?? null;
        return value === null ? 'null' : print(value);
      },
    };
  });
}

function primaryKeyIds(table: TableDescriptor): number[] {
  const index = namedIndexes(table).find((each) => each === table.primary || each.isPrimaryKey);
  return index?.columns.map(({ columnId }) => columnId) ?? [];
}

function typeName(type: SqlType, hasModifier: boolean): string {
  if (!hasModifier) return JSON.stringify(catalogNameOf(type));
  // A name that is quoted as a whole loses its quotes, as in `char`.
  return JSON.stringify(withTypeSchema(type, formatType(type)).replace(/^"([^"]*)"$/, '$1'));
}

/** `effective` decides how a value of `type` is quoted. */
function jsonPrinter(
  printer: ValuePrinter,
  type: SqlType,
  effective: SqlType,
  quotesNumbers: boolean,
): Print {
  if (isUnquotedNumber(effective) && !quotesNumbers) {
    const print = printer.of(type);
    return (value) => {
      const text = print(value);
      return /NaN|Infinity/.test(text) ? 'null' : text;
    };
  }
  const name = userTypeName(effective) === undefined ? catalogNameOf(effective) : undefined;
  if (name === 'bool') return String;
  if (name === 'bytea')
    return (value) => `"${printer.longValues.bytes(value as Uint8Array, hexOf)}"`;
  const print = printer.escaped(type, (piece) => JSON.stringify(piece).slice(1, -1));
  return (value) => `"${print(value)}"`;
}

function hexOf(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex');
}
