/**
 * Keeps computed keys in line with a changed enum, composite type or row type. The stored values stay the same, but an
 * expression can see their labels, field names and number of fields, as `to_jsonb` does. A write finds a row's index
 * entries by computing them again, so it would miss entries that were computed with the old type.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { operandsOf, someScalar } from '../../algebra/walk.ts';
import type { IndexColumn, IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { routinesCalled } from '../../catalog/routines/called-routines.ts';
import { isPolymorphic } from '../../catalog/routines/routines.ts';
import { refersToWholeRow } from '../../catalog/tables/own-references.ts';
import { typesOfIndex } from '../../catalog/types/embedded-types.ts';
import { bindValue, contextOf } from '../../compile/row-expressions.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { parseExpression } from '../../parser/parse.ts';
import { BodyBinder, unlessInvalid } from '../../routines/body-binder.ts';
import type { Embedded, SqlType } from '../../types/sql-type.ts';
import { typeOid } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import { embedsType, isSameLayout, keepsLabels } from '../../types/user-types.ts';
import { rebuildIndexes } from '../table/indexes/reindex.ts';
import { tableWithId } from '../table/partitions/inheritance-links.ts';

export interface VisibleChange {
  readonly type: SqlType;
  readonly what: 'labels' | 'field names' | 'fields';
}

/** Returns what an expression can see of the change of a type, if anything. */
export function visibleChange(old: SqlType, type: SqlType): VisibleChange | undefined {
  if (old.fields === undefined)
    return keepsLabels(old, type) ? undefined : { type, what: 'labels' };
  if (!isSameLayout(old, type)) return { type, what: 'fields' };
  const keepsNames = old.fields.every(({ name }, i) => name === type.fields?.[i]?.name);
  return keepsNames ? undefined : { type, what: 'field names' };
}

/**
 * Rebuilds the indexes of a table that can see the change, except for those that the statement has built since
 * `before`. The table must already embed the new type. Throws 0A000 if its partition key can see the change.
 */
export function* recomputeKeys(
  editor: SchemaEditor,
  before: TableDescriptor,
  change: VisibleChange,
): Steps<void> {
  const table = yield* tableWithId(editor, before.id);
  const isAffected = ({ expression }: IndexColumn): boolean =>
    expression !== undefined && canSee(change, table, expression.sql, expression.types);
  if (table.family?.key?.columns.some(isAffected) === true) {
    const user = `the partition key of table ${editor.displayName(table)}`;
    throw notSupported(
      `cannot change the ${change.what} of type ${displayName(change.type)} because ${user} uses it`,
      'Copy the rows into a table with another partition key first.',
    );
  }
  const oldIds = new Set(before.indexes.map(({ id }) => id));
  const outdated = new Set<IndexDescriptor>();
  for (const index of table.indexes.filter(({ id }) => oldIds.has(id))) {
    const { name, columns, where, whereTypes } = index;
    const isInPredicate = where !== undefined && canSee(change, table, where, whereTypes);
    if (!isInPredicate && !columns.some(isAffected)) continue;
    const problem = brokenFunctionOf(index);
    if (problem === undefined) outdated.add(index);
    else {
      const hint = 'Replace the function, which also rebuilds the index.';
      editor.ports.warn(
        SQLSTATE.WARNING,
        `index "${name}" was not rebuilt because ${problem}`,
        hint,
      );
    }
  }
  yield* rebuildIndexes(editor, table, (index) => outdated.has(index));
}

/** A user-defined function can see any change. No immutable built-in function reads labels or field names. */
function canSee(
  { type, what }: VisibleChange,
  table: TableDescriptor,
  sql: string,
  embedded: readonly Embedded[] = [],
): boolean {
  const oid = typeOid(type);
  const hasType = (part: Scalar): boolean => embedsType(part.type, oid);
  const { scalar } = bindValue(table, parseExpression(sql), sql, 'index expressions');
  if (routinesCalled(embedded).length > 0) {
    const isOwnRow = oid === table.id && refersToWholeRow(sql, table);
    return (
      isOwnRow || embedded.some((each) => embedsType(each, oid)) || someScalar(scalar, hasType)
    );
  }
  if (what !== 'fields') return false;
  return someScalar(scalar, (part) => {
    const selectsField = part.kind === 'call' && part.fn.name.startsWith('field ');
    return !selectsField && operandsOf(part).some(hasType);
  });
}

/** The errors for a field or a label that does not exist. In a SQL function, `row.field` is then taken for a table. */
const MISSING_NAME: readonly string[] = [
  SQLSTATE.UNDEFINED_COLUMN,
  SQLSTATE.UNDEFINED_TABLE,
  SQLSTATE.INVALID_TEXT_REPRESENTATION,
];

/**
 * Describes a function of the index whose body still has an old name. A migration can replace it only after the
 * renaming, so the renaming must not fail. SQL-standard bodies follow the new names.
 */
function brokenFunctionOf(index: IndexDescriptor): string | undefined {
  const embedded = typesOfIndex(index);
  const { catalog } = contextOf('', embedded);
  for (const routine of routinesCalled(embedded)) {
    const { name, language, standardPath, parameters } = routine;
    const isText = language !== 'internal' && standardPath === undefined;
    if (!isText || parameters.some(({ type }) => isPolymorphic(type))) continue;
    const binder = new BodyBinder(routine, catalog);
    unlessInvalid(() => binder.bind());
    const error = binder.errors.find(({ sqlState }) => MISSING_NAME.includes(sqlState));
    if (error !== undefined) return `function ${name} fails: ${error.message}`;
  }
  return undefined;
}
