/** Gives a restored table the default collation of a database with another locale. Its keys are then encoded again. */
import { someScalar } from '../algebra/walk.ts';
import type { IndexColumn, TableDescriptor } from '../catalog/descriptors.ts';
import { bindValue } from '../compile/row-expressions.ts';
import { collatedKey } from '../objects/table/indexes/collated-keys.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Collation } from '../types/text/collation.ts';
import {
  C_ORDER,
  DEFAULT_COLLATION_OID,
  orderName,
  holdsText,
  isDefaultCollation,
  isSameBehavior,
} from '../types/text/collation.ts';
import { notSupported } from '../errors/sql-error.ts';

/** Throws 0A000 if the locale could change which rows are valid, or where they belong. */
export function inLocale(
  stored: TableDescriptor,
  collation: Collation | undefined,
): TableDescriptor {
  if (isSameBehavior(stored.collation, collation)) return stored;
  const table = { ...stored, collation };
  const rekeyed = <T extends { readonly columns: readonly IndexColumn[] }>(
    key: T,
    method?: string,
  ): T => ({
    ...key,
    columns: key.columns.map((column) => {
      if (column.collationId === undefined) return collatedKey(table, column, method);
      return column.collationId === DEFAULT_COLLATION_OID
        ? collatedKey(table, column, method, collation ?? C_ORDER)
        : column;
    }),
  });
  const partitionKeys = [
    table.family?.key ?? [],
    (table.family?.places ?? []).map(({ key }) => key),
  ].flat();
  const isRepartitioned = partitionKeys.some(
    (key) =>
      key.strategy === 'range' &&
      rekeyed(key).columns.some(
        (each, i) => orderName(each.collation) !== orderName(key.columns[i]?.collation),
      ),
  );
  const dependent = [
    ...table.checks.map(({ sql }) => sql),
    ...table.columns.map(({ generatedSql }) => generatedSql),
    ...table.indexes.map(({ where }) => where),
    ...[...table.indexes, ...partitionKeys].flatMap(({ columns }) =>
      columns.map(({ expression }) => expression?.sql),
    ),
  ].find((sql) => sql !== undefined && (usesDefault(stored, sql) || usesDefault(table, sql)));
  if (isRepartitioned || dependent !== undefined) {
    throw notSupported(
      `cannot restore table "${table.name}" into a database with another locale`,
      'Restore it into a database with the locale of the backup, or use RESTORE DATABASE ... AS.',
    ).with({
      detail: `${dependent === undefined ? 'Its partition key' : `The expression ${dependent}`} depends on the locale.`,
    });
  }
  return {
    ...table,
    primary: rekeyed(table.primary),
    indexes: table.indexes.map((index) => rekeyed(index, index.method)),
  };
}

/** A user-defined function of text counts, because its body may compare. */
function usesDefault(table: TableDescriptor, sql: string): boolean {
  const { scalar } = bindValue(table, parseExpression(sql), sql, 'index expressions');
  return someScalar(scalar, (part) => {
    if (part.kind !== 'call') return isDefaultCollation(part.type.collation);
    const isRoutine = (part.fn.routine ?? part.body) !== undefined;
    return part.fn.argTypes.some((type) =>
      isRoutine ? holdsText(type) : isDefaultCollation(type.collation),
    );
  });
}
