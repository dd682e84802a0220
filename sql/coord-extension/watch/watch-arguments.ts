/** Reads the arguments of `coord.watch`. Three of them accept several types, so that no call needs a cast. */
import { must } from '../../../base/assert.ts';
import { KEY_MIN, type Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { asRelation } from '../../catalog/descriptors.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { keyPrefixOf, primaryKeyOf } from '../../coord/watch/watch-event.ts';
import { SqlError, datatypeMismatch, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { TEXT_ARRAY } from '../../functions/text/text-lists.ts';
import { fullName, plainName, relationOfText } from '../../parser/names/relation-names.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { intervalSpan } from '../../types/intervals/interval.ts';
import type { ArrayValue, Datum, Interval } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { INTERVAL, OID, REGCLASS, TEXT } from '../../types/sql-type.ts';
import { elementOf, isArrayType, withModifier } from '../../types/sql-type.ts';
import { decodeText, encodeText } from '../../types/text-format.ts';
import { categoryOf, displayName } from '../../types/type-registry.ts';
import {
  findRelation,
  isCurrentDatabase,
  withCatalog,
} from '../../session/catalog/table-lookup.ts';
import type { CatalogContext } from '../../session/state/session-context.ts';
import { requireWatchable } from './watch-access.ts';

export interface Argument {
  readonly type: SqlType;
  readonly value: Datum;
}

export interface NamedTable {
  readonly table: TableDescriptor;
  /** The value of the result column `table_name`. */
  readonly shownName: string;
}

const TABLES_MAX = 100;
const TIMEOUT_MAX_MS = 3_600_000;

export function* tablesOfArgument(
  ctx: CatalogContext,
  role: RolePrivileges,
  argument: Argument,
  format: ReadContext,
): Steps<readonly NamedTable[]> {
  const items = itemsOf(argument, true, format);
  if (items.length === 0) throw invalid('argument "tables" must name at least one table');
  if (items.length > TABLES_MAX) {
    const message = `cannot watch more than ${TABLES_MAX} tables in one call`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
  }
  const tables = new Map<number, NamedTable>();
  for (const item of items) {
    const named = yield* findTable(ctx, role, notNull(item, 'tables'));
    tables.set(named.table.id, named);
  }
  return [...tables.values()];
}

function* findTable(
  ctx: CatalogContext,
  role: RolePrivileges,
  { type, value }: Argument,
): Steps<NamedTable> {
  if (type.oid === REGCLASS.oid || type.oid === OID.oid) {
    const found = asRelation(yield* withCatalog(ctx, (catalog) => catalog.byId(value as number)));
    if (found === undefined) {
      const message = `relation with OID ${value as number} is not a table that can be watched`;
      throw new SqlError(SQLSTATE.UNDEFINED_TABLE, message);
    }
    const isQualified = !ctx.settings.config.searchPath.includes(found.schema);
    return namedTable(requireWatchable(role, found), isQualified);
  }
  if (categoryOf(type) !== 'S') {
    const message = `argument "tables" must be a name, a regclass or an array of them, not type ${displayName(type)}`;
    throw datatypeMismatch(message);
  }
  const { schema, name } = relationOfText(value as string, (each) => isCurrentDatabase(ctx, each));
  const found = yield* findRelation(ctx, schema, name);
  if (found === undefined) throw undefinedTable(plainName(value as string));
  return namedTable(requireWatchable(role, found), schema !== undefined);
}

function namedTable(table: TableDescriptor, isQualified: boolean): NamedTable {
  return { table, shownName: isQualified ? fullName(table) : quoteIdentifier(table.name) };
}

/** A number is a count of seconds. */
export function timeoutMsOf(argument: Argument, format: ReadContext): number {
  const { type, value } = notNull(argument, 'timeout');
  const interval =
    type.oid === INTERVAL.oid
      ? value
      : decodeText(INTERVAL, encodeText(type, value, format), format);
  const ms = Number(intervalSpan(interval as Interval)) / 1000;
  if (ms >= 0 && ms <= TIMEOUT_MAX_MS) return Math.ceil(ms);
  throw invalid(
    'argument "timeout" must be between 0 and 1 hour',
    "Pass an interval such as '30 s', or a number of seconds.",
  );
}

export function prefixOfArgument(
  table: TableDescriptor,
  argument: Argument,
  format: ReadContext,
): Key {
  if (argument.value === null) return KEY_MIN;
  const columns = primaryKeyOf(table);
  const items = itemsOf(argument, columns.length > 1, format);
  if (items.length > columns.length) {
    throw invalid(
      columns.length === 0
        ? `cannot watch a prefix of table "${table.name}", because it has no primary key`
        : `argument "prefix" has more values than the primary key of table "${table.name}" has columns`,
    );
  }
  const values = items.map((item, i) => {
    const { type, value } = notNull(item, 'prefix');
    const keyType = withModifier(must(columns[i]).type, -1);
    return decodeText(keyType, encodeText(type, value, format), format);
  });
  return keyPrefixOf(table, values);
}

/**
 * Returns the elements of an array, or else the value itself. A driver sends an array parameter as untyped text, so
 * text in braces is read as an array if `mayBeArrayText` is set.
 */
function itemsOf(argument: Argument, mayBeArrayText: boolean, format: ReadContext): Argument[] {
  const { type, value } = argument;
  if (value === null) return [argument];
  if (isArrayType(type))
    return (value as ArrayValue).elements.map((each) => ({ type: elementOf(type), value: each }));
  if (!mayBeArrayText || type.oid !== TEXT.oid || !/^\{.*\}$/s.test(value as string))
    return [argument];
  const array = decodeText(TEXT_ARRAY, value as string, format);
  return itemsOf({ type: TEXT_ARRAY, value: array }, false, format);
}

function notNull(argument: Argument, name: string): Argument {
  if (argument.value !== null) return argument;
  const message = `argument "${name}" must not be or contain null`;
  throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
}

export function invalid(message: string, hint?: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { hint });
}
