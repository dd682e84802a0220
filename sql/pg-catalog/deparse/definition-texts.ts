/** Deparses index and constraint definitions for `pg_get_indexdef` and `pg_get_constraintdef`. */
import { must } from '../../../base/assert.ts';
import { parseExpression } from '../../parser/parse.ts';
import { deparseExpression } from '../../parser/print/print-pretty.ts';
import { operatorSymbol, quoteIdentifier } from '../../parser/print/print.ts';
import type {
  ConstraintTiming,
  ForeignKeyDescriptor,
  IndexColumn,
  IndexDescriptor,
  TableDescriptor,
  CheckDescriptor,
} from '../../catalog/descriptors.ts';
import { allColumnsOf, isPrimary } from '../table-parts.ts';
import type { SchemaSnapshot, TableConstraint, TableIndex } from '../schema-snapshot.ts';
import { isShownAsUnique, isWrittenAsExclude } from '../../catalog/tables/exclusion.ts';
import { indexedType } from '../../catalog/tables/index-classes.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { explicitForm, keyExpressionText } from '../../compile/explicit-form.ts';
import type { DeparseStyle } from '../../functions/catalog-lookups.ts';

export function indexText(
  { table, index }: Pick<TableIndex, 'table' | 'index'>,
  how: Style & {
    /** The index column to print, starting at 1, or 0 for the whole statement. */
    readonly column: number;
    readonly tableName: string;
  },
): string {
  const { column, tableName } = how;
  if (column > 0) {
    const key = allColumnsOf(index)[column - 1];
    return key === undefined ? '' : indexColumnText(table, key, how);
  }
  const isUnique = isShownAsUnique(index);
  const name = quoteIdentifier(index.name);
  const where = index.where === undefined ? '' : ` WHERE ${conditionText(table, index.where, how)}`;
  const using = usingText(table, index, how, () => '');
  return `CREATE ${isUnique ? 'UNIQUE ' : ''}INDEX ${name} ON ${isPartitioned(table) ? 'ONLY ' : ''}${tableName} ${using}${where}`;
}

interface Style extends DeparseStyle {
  readonly collationName: (oid: number) => string;
  readonly searchPath: readonly string[];
}

/**
 * Deparses an index definition from USING through the WITH clause. `behind` returns extra text to put after each
 * column.
 */
function usingText(
  table: TableDescriptor,
  index: IndexDescriptor,
  how: Style,
  behind: (key: IndexColumn) => string,
): string {
  const columns = index.columns.map((key) => {
    const { collationId: id } = key;
    const collate = id === undefined ? '' : ` COLLATE ${how.collationName(id)}`;
    const ofClass = classText(key, how.searchPath);
    return indexColumnText(table, key, how) + collate + ofClass + orderText(key) + behind(key);
  });
  const options =
    includeText(table, index) + nullsText(index) + parametersText(' WITH', index.parameters);
  return `USING ${index.method ?? 'btree'} (${columns.join(', ')})${options}`;
}

function includeText(table: TableDescriptor, { includedIds }: IndexDescriptor): string {
  const names = includedIds?.map((id) => columnName(table, id));
  return names === undefined ? '' : ` INCLUDE (${names.join(', ')})`;
}

function nullsText({ areNullsEqual }: IndexDescriptor): string {
  return areNullsEqual === true ? ' NULLS NOT DISTINCT' : '';
}

function classText({ operatorClass }: IndexColumn, searchPath: readonly string[]): string {
  if (operatorClass?.name === undefined) return '';
  const { name, schema, parameters } = operatorClass;
  const home =
    schema === undefined || searchPath.includes(schema) ? '' : `${quoteIdentifier(schema)}.`;
  return ` ${home}${name}${parametersText('', parameters)}`;
}

/** The operators of an extension's type are in the type's schema. */
function exclusionOperatorText(
  table: TableDescriptor,
  column: IndexColumn,
  searchPath: readonly string[],
): string {
  const { name, enumeration } = indexedType(table, column);
  const home = name === 'citext' || name === 'module' ? enumeration?.schema : undefined;
  const isVisible = home === undefined || searchPath.includes(home);
  return operatorSymbol(must(column.exclusion).operator, isVisible ? undefined : home);
}

function parametersText(before: string, parameters: readonly string[] | undefined): string {
  const texts = parameters?.map((each) => {
    const [name = '', value = ''] = each.split('=');
    return `${name}=${quoteIdentifier(value) === value ? value : `'${value}'`}`;
  });
  return texts === undefined ? '' : `${before} (${texts.join(', ')})`;
}

function conditionText(table: TableDescriptor, sql: string, { isPretty, format }: Style): string {
  return deparseExpression(explicitForm(table, parseExpression(sql), format), isPretty);
}

function indexColumnText(
  table: TableDescriptor,
  key: IndexColumn,
  { isPretty, format }: Style,
): string {
  if (key.expression === undefined) return columnName(table, key.columnId);
  return keyExpressionText(table, key.expression.sql, isPretty, format);
}

function orderText({ isDescending, isNullsFirst }: IndexColumn): string {
  if (isDescending) return isNullsFirst ? ' DESC' : ' DESC NULLS LAST';
  return isNullsFirst ? ' NULLS FIRST' : '';
}

function columnName(table: TableDescriptor, columnId: number): string {
  return quoteIdentifier(must(table.columns.find(({ id }) => id === columnId)).name);
}

/** Implements `pg_index_column_has_property`. Returns null for an unknown property. */
export function columnProperty(
  { isDescending, isNullsFirst }: IndexColumn,
  property: string,
): boolean | null {
  const known: Readonly<Record<string, boolean>> = {
    asc: !isDescending,
    desc: isDescending,
    nulls_first: isNullsFirst,
    nulls_last: !isNullsFirst,
    orderable: true,
    distance_orderable: false,
    returnable: true,
    search_array: true,
    search_nulls: true,
  };
  return known[property.toLowerCase()] ?? null;
}

export function constraintText(
  schema: SchemaSnapshot,
  { table, check, key, foreignKey, notNull }: TableConstraint,
  how: Style & { readonly shown: (relation: number) => string },
): string {
  const list = (owner: TableDescriptor, ids: readonly number[]): string => {
    const names = ids.map((id) => columnName(owner, id));
    if (foreignKey?.hasPeriod) names.push(`PERIOD ${names.pop()}`);
    return `(${names.join(', ')}${key?.isTemporal ? ' WITHOUT OVERLAPS' : ''})`;
  };
  if (notNull !== undefined)
    return `NOT NULL ${quoteIdentifier(notNull.name)}${validityText(notNull.notNull ?? {})}`;
  if (check !== undefined) {
    const inheritance = check.noInherit === true ? ' NO INHERIT' : '';
    const validity = validityText(check);
    return `CHECK (${conditionText(table, check.sql, how)})${inheritance}${validity}`;
  }
  if (key !== undefined && isWrittenAsExclude(key)) {
    const using = usingText(
      table,
      key,
      how,
      (column) => ` WITH ${exclusionOperatorText(table, column, how.searchPath)}`,
    );
    const where = key.where === undefined ? '' : ` WHERE (${conditionText(table, key.where, how)})`;
    return `EXCLUDE ${using}${where}${deparseTiming(key.timing)}`;
  }
  if (key !== undefined) {
    const columns = key.columns.map(({ columnId }) => columnId);
    const what = isPrimary(table, key) ? 'PRIMARY KEY' : 'UNIQUE';
    return `${what}${nullsText(key)} ${list(table, columns)}${includeText(table, key)}${deparseTiming(key.timing)}`;
  }
  const { columnIds, referencedTableId, referencedColumnIds } = must(foreignKey);
  const referenced = schema.relation(referencedTableId);
  const there = referenced?.kind === 'table' ? referenced : table;
  const target = how.shown(referencedTableId) + list(there, referencedColumnIds);
  const { setColumnIds } = must(foreignKey);
  const set = setColumnIds === undefined ? '' : ` ${list(table, setColumnIds)}`;
  const rules = rulesOf(must(foreignKey), set);
  return `FOREIGN KEY ${list(table, columnIds)} REFERENCES ${target}${rules}`;
}

/**
 * Deparses a foreign key's match type, actions, timing and validity. `set` is the column list of ON DELETE SET NULL or
 * SET DEFAULT.
 */
function rulesOf(key: ForeignKeyDescriptor, set: string): string {
  const { match, onUpdate, onDelete, timing } = key;
  const shown = (when: string, action: string): string =>
    action === 'no action' ? '' : ` ON ${when} ${action.toUpperCase()}`;
  const matching = match === 'full' ? ' MATCH FULL' : '';
  const actions = shown('UPDATE', onUpdate) + shown('DELETE', onDelete) + set;
  return `${matching}${actions}${deparseTiming(timing)}${validityText(key)}`;
}

function validityText(
  constraint: Pick<CheckDescriptor, 'isNotValidated' | 'isNotEnforced'>,
): string {
  if (constraint.isNotEnforced) return ' NOT ENFORCED';
  return constraint.isNotValidated === true ? ' NOT VALID' : '';
}

function deparseTiming(timing: ConstraintTiming | undefined): string {
  if (timing === undefined) return '';
  return timing === 'deferred' ? ' DEFERRABLE INITIALLY DEFERRED' : ' DEFERRABLE';
}
