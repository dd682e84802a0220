/** The invariants of tables in an inheritance or partition tree, which apply whichever statement changed the table. */
import type { Steps } from '../../../../base/steps.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import { isWrittenAsExclude } from '../../../catalog/tables/exclusion.ts';
import { usesColumn } from '../../../catalog/tables/index-parts.ts';
import { isPartitioned } from '../../../catalog/partitions/inheritance-tree.ts';
import type { PartitionKey } from '../../../catalog/partitions/inheritance.ts';
import { indexOfKey } from '../../../catalog/partitions/partition-map.ts';
import { rejectsNull } from '../../../catalog/tables/not-null.ts';
import { SqlError, notSupported } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import { typeOid } from '../../../types/sql-type.ts';
import { tableWithId } from './inheritance-links.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { equalityName, isSameCollation } from '../../../types/text/collation.ts';
import { withEmbeddedTypes } from '../../../catalog/types/embedded-types.ts';
import { canonicalSql } from '../../../compile/explicit-form.ts';

export function invalidTable(message: string, hint?: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message, { hint });
}

export function wrongTable(message: string, detail?: string): SqlError {
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message, { detail });
}

export function mismatch(message: string, detail?: string): SqlError {
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message, { detail });
}

export function inheritableChecks({
  checks,
}: Pick<TableDescriptor, 'checks'>): readonly CheckDescriptor[] {
  return checks.filter(({ noInherit }) => noInherit !== true);
}

type Condition = Pick<CheckDescriptor, 'sql' | 'types'>;

/** Checks whether two CHECK conditions mean the same for the columns of `table`, however they are written. */
export function isSameCondition(table: TableDescriptor, a: Condition, b: Condition): boolean {
  const textOf = ({ sql, types }: Condition): string =>
    canonicalSql(withEmbeddedTypes(table, types), sql);
  return a.sql === b.sql || textOf(a) === textOf(b);
}

/**
 * Checks the restrictions on a partitioned table after a statement. `before` is its descriptor from before the
 * statement.
 */
export function* checkPartitioned(
  editor: SchemaEditor,
  table: TableDescriptor,
  before: TableDescriptor | undefined,
): Steps<void> {
  const key = table.family?.key;
  if (key === undefined) return;
  for (const column of before?.columns ?? []) {
    if (!table.columns.some(({ id }) => id === column.id))
      rejectIfInPartitionKey(before, column.name, 'drop');
  }
  for (const index of namedIndexes(table)) checkPartitionedIndex(table, key, index);
  if (inheritableChecks(table).length < table.checks.length) {
    throw invalidTable(`cannot add NO INHERIT constraint to partitioned table "${table.name}"`);
  }
  const unchecked = table.foreignKeys.find(
    (each) => each.isNotValidated === true && !each.isNotEnforced,
  );
  if (unchecked === undefined) return;
  const { name } = yield* tableWithId(editor, unchecked.referencedTableId);
  throw wrongTable(
    `cannot add NOT VALID foreign key on partitioned table "${table.name}" referencing relation "${name}"`,
    'This feature is not yet supported on partitioned tables.',
  );
}

export function rejectIfInPartitionKey(
  table: TableDescriptor | undefined,
  name: string,
  verb: string,
): void {
  const key = table?.family?.key;
  const column = table?.columns.find((each) => each.name === name && !each.isHidden);
  if (key === undefined || column === undefined || !usesColumn(indexOfKey(key), column)) return;
  throw invalidTable(
    `cannot ${verb} column "${name}" because it is part of the partition key of relation "${table?.name}"`,
  );
}

/**
 * Checks that a unique index includes all partition key columns. Each partition enforces uniqueness only among its own
 * rows, so equal keys must go to the same partition.
 */
export function checkPartitionedIndex(
  table: TableDescriptor,
  key: PartitionKey,
  index: IndexDescriptor,
): void {
  if (!index.isUnique && !index.isConstraint) return;
  const isPrimary = index === table.primary || index.isPrimaryKey === true;
  const what = isPrimary ? 'PRIMARY KEY' : isWrittenAsExclude(index) ? 'EXCLUDE' : 'UNIQUE';
  for (const { columnId, expression, collation } of key.columns) {
    if (expression !== undefined) {
      throw notSupported(`unsupported ${what} constraint with partition key definition`).with({
        detail: `${what} constraints cannot be used when partition keys include expressions.`,
      });
    }
    const operators = index.columns
      .filter(
        (column) =>
          column.columnId === columnId &&
          equalityName(column.collation) === equalityName(collation),
      )
      .map(({ exclusion }) => exclusion?.operator ?? '=');
    if (operators.includes('=')) continue;
    const name = table.columns.find(({ id }) => id === columnId)?.name;
    if (operators.length > 0)
      throw notSupported(
        `cannot match partition key to index on column "${name}" using non-equal operator "${operators[0]}"`,
      );
    throw notSupported(
      'unique constraint on partitioned table must include all partitioning columns',
    ).with({
      detail: `${what} constraint on table "${table.name}" lacks column "${name}" which is part of the partition key.`,
    });
  }
}

/** Checks that a child has not dropped a column, constraint or index that it still inherits from `parent`. */
export function checkInheritedPartsKept(
  parent: TableDescriptor,
  before: TableDescriptor,
  table: TableDescriptor,
): void {
  const isLost = <T>(
    of: (table: TableDescriptor) => readonly T[],
    is: (part: T) => boolean,
  ): T | undefined => (of(table).some(is) ? undefined : of(before).find(is));
  const inherited = (name: string): SqlError =>
    invalidTable(`cannot drop inherited constraint "${name}" of relation "${table.name}"`);
  const names = new Set(table.columns.map(({ name }) => name));
  const column = parent.columns.find(({ name, isHidden }) => !isHidden && !names.has(name));
  if (column !== undefined) throw invalidTable(`cannot drop inherited column "${column.name}"`);
  for (const check of inheritableChecks(parent)) {
    const lost = isLost(inheritableChecks, ({ name }) => name === check.name);
    if (lost !== undefined) throw inherited(lost.name);
  }
  for (const key of parent.foreignKeys) {
    const lost = isLost(
      ({ foreignKeys }) => foreignKeys,
      ({ parentOid }) => parentOid === key.oid,
    );
    if (lost !== undefined) throw inherited(lost.name);
  }
  for (const index of namedIndexes(parent)) {
    const lost = isLost(namedIndexes, ({ parentOid }) => parentOid === index.oid);
    if (lost !== undefined) throw inherited(lost.name);
  }
}

/**
 * Checks that `child` has matching columns and CHECK constraints to become a child of `parent`. Most mismatches throw
 * 42804.
 */
export function requireCompatibleChild(parent: TableDescriptor, child: TableDescriptor): void {
  const visible = (table: TableDescriptor): TableDescriptor['columns'] =>
    table.columns.filter(({ isHidden }) => !isHidden);
  const extra = visible(child).find(({ name }) => !visible(parent).some((c) => c.name === name));
  if (extra !== undefined && isPartitioned(parent)) {
    throw mismatch(
      `table "${child.name}" contains column "${extra.name}" not found in parent "${parent.name}"`,
      'The new partition may contain only the columns present in parent.',
    );
  }
  for (const inherited of visible(parent)) {
    const { name, isNotNull, generatedSql } = inherited;
    const own = visible(child).find((column) => column.name === name);
    if (own === undefined) throw mismatch(`child table is missing column "${name}"`);
    requireSameType(child.name, own, inherited);
    const must = (what: string): SqlError => mismatch(`column "${name}" in child table ${what}`);
    if (isNotNull && !own.isNotNull) throw must('must be marked NOT NULL');
    if (rejectsNull(inherited) && !rejectsNull(own)) throw must('must be marked NOT NULL');
    requireSameGeneration(child, own, inherited);
    if (generatedSql === undefined) continue;
    const wanted = canonicalSql(parent, generatedSql);
    if (own.generatedSql !== undefined && canonicalSql(child, own.generatedSql) === wanted)
      continue;
    const isGenerated = own.generatedSql !== undefined;
    throw must(
      isGenerated ? 'has a conflicting generation expression' : 'must be a generated column',
    );
  }
  for (const check of inheritableChecks(parent)) {
    const own = child.checks.find(({ name }) => name === check.name);
    if (own === undefined) throw mismatch(`child table is missing constraint "${check.name}"`);
    const shown = `child table "${child.name}"`;
    if (!isSameCondition(child, own, check)) {
      throw mismatch(`${shown} has different definition for check constraint "${check.name}"`);
    }
    if (own.noInherit === true) throw checkConflict(own, 'non-inherited', shown);
    if (own.isNotEnforced && !check.isNotEnforced) throw checkConflict(own, 'NOT ENFORCED', shown);
    if (own.isNotValidated === true && check.isNotValidated !== true) {
      throw checkConflict(own, 'NOT VALID', shown);
    }
  }
}

/** A scan of the parent evaluates the parent's expression, so a virtual column must be the same in the whole tree. */
export function requireSameGeneration(
  child: TableDescriptor,
  own: ColumnDescriptor,
  inherited: ColumnDescriptor,
): void {
  if (!own.isVirtual && !inherited.isVirtual) return;
  const column = `column "${own.name}"`;
  if (own.generatedSql === undefined)
    throw mismatch(`${column} in child table must be a generated column`);
  if (inherited.generatedSql === undefined)
    throw mismatch(`${column} in child table must not be a generated column`);
  if (own.isVirtual !== inherited.isVirtual) {
    const [a, b] = [inherited, own].map(({ isVirtual }) => (isVirtual ? 'VIRTUAL' : 'STORED'));
    const detail = `Parent column is ${a}, child column is ${b}.`;
    throw mismatch(`${column} inherits from generated column of different kind`, detail);
  }
  if (canonicalSql(child, own.generatedSql) !== canonicalSql(child, inherited.generatedSql))
    throw differentGeneration();
}

export function differentGeneration(): SqlError {
  return notSupported(
    'a child table cannot have another generation expression than its parent',
    'Change the expression in the topmost parent, without ONLY.',
  );
}

/** Compares two column types, including their modifiers. A domain differs from its base type. */
export function isSameColumnType(a: SqlType, b: SqlType): boolean {
  return typeOid(a) === typeOid(b) && a.modifier === b.modifier;
}

export function requireSameType(
  childName: string,
  own: ColumnDescriptor,
  { name, type }: ColumnDescriptor,
): void {
  const differs = (what: string): string =>
    `child table "${childName}" has different ${what} for column "${name}"`;
  if (!isSameColumnType(own.type, type)) throw mismatch(differs('type'));
  if (!isSameCollation(own.type.collation, type.collation)) {
    const [a, b] = [type, own.type].map(({ collation }) => collation?.name ?? 'default');
    const detail = `"${a}" versus "${b}"`;
    throw new SqlError(SQLSTATE.COLLATION_MISMATCH, differs('collation'), { detail });
  }
}

/**
 * Builds the error for a CHECK constraint that cannot be merged with the one of the same name and condition in `table`.
 */
export function checkConflict(
  { name }: CheckDescriptor,
  existing: 'inherited' | 'non-inherited' | 'NOT VALID' | 'NOT ENFORCED',
  table: string,
): SqlError {
  const message = `constraint "${name}" conflicts with ${existing} constraint on ${table}`;
  return new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
}
