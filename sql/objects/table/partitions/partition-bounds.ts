/** Validates partition keys and partition bounds, and converts them to the form that the catalog stores. */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { TableDescriptor, IndexColumn } from '../../../catalog/descriptors.ts';
import type { Bound, PartitionKey, RangeEnd } from '../../../catalog/partitions/inheritance.ts';
import {
  keyOfColumn,
  nameOfElement,
  withCollateOutside,
} from '../../../catalog/tables/index-parts.ts';
import {
  encodeBoundValue,
  partitionMapOf,
  typesOfKey,
} from '../../../catalog/partitions/partition-map.ts';
import { deparseRangeEnds } from '../../../catalog/partitions/partition-deparse.ts';
import { SqlError, syntaxError } from '../../../errors/sql-error.ts';
import type { SqlState } from '../../../errors/sqlstate.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { evaluating } from '../../../exec/evaluation-wait.ts';
import type { BoundSpec, PartitionBy } from '../../../parser/ast/ast-partition.ts';
import type { Expr } from '../../../parser/ast/ast.ts';
import { columnNames } from '../../../parser/ast/column-names.ts';
import { isComparable } from '../../../types/compare.ts';
import type { Datum } from '../../../types/datum.ts';
import { DEFAULT_FORMAT } from '../../../types/format-context.ts';
import { displayName } from '../../../types/type-registry.ts';
import { tableWithId } from './inheritance-links.ts';
import { indexColumnsOf } from '../indexes/index-columns.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { typesNamedIn } from '../../../ddl/names/named-types.ts';
import { SYSTEM_COLUMNS } from '../../../catalog/catalog-names.ts';
import { requireExecuteOnExpression } from '../../../ddl/execute-privileges.ts';
import { findCollation } from '../../collation/find-collation.ts';
import { ownCollation, requireSortKeys } from '../../../types/text/collation.ts';
import { keyCollation } from '../../../catalog/tables/key-collations.ts';

const { INVALID_OBJECT_DEFINITION, INVALID_TABLE_DEFINITION } = SQLSTATE;

function failAt(editor: SchemaEditor, position: number, error: SqlError): never {
  return editor.ports.at(position, () => {
    throw error;
  });
}

export function* partitionKeyOf(
  editor: SchemaEditor,
  table: TableDescriptor,
  { strategy: { name: strategy }, elements }: PartitionBy,
): Steps<PartitionKey> {
  if (strategy !== 'range' && strategy !== 'list' && strategy !== 'hash') {
    const message = `unrecognized partitioning strategy "${strategy}"`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  if (strategy === 'list' && elements.length > 1) {
    const message = 'cannot use "list" partition strategy with more than one column';
    throw new SqlError(INVALID_OBJECT_DEFINITION, message);
  }
  for (const element of elements) checkElement(editor, table, element);
  const columns = yield* indexColumnsOf(editor, table, elements, 'btree', 'partition key');
  const forHash = (each: IndexColumn): IndexColumn => ({
    ...each,
    collation: keyCollation(each.collation, each, 'hash'),
  });
  const key: PartitionKey = {
    strategy,
    columns: strategy === 'hash' ? columns.map(forHash) : columns,
  };
  for (const [i, type] of typesOfKey(table, key).entries()) {
    if (!isComparable(type)) throw withoutOrder(displayName(type), strategy);
    const named = withCollateOutside(must(elements[i])).collation;
    const collation =
      named === undefined ? ownCollation(type) : yield* findCollation(editor, named);
    if (
      strategy !== 'range' ||
      collation?.locale === undefined ||
      columns[i]?.collation !== undefined
    )
      continue;
    requireSortKeys(collation, 'range partitioning');
  }
  return key;
}

function checkElement(
  editor: SchemaEditor,
  table: TableDescriptor,
  element: PartitionBy['elements'][number],
): void {
  const { position, expr } = element;
  if (element.descending || element.nullsFirst !== undefined) {
    failAt(
      editor,
      position,
      syntaxError('ASC, DESC and NULLS options are not allowed in a partition key'),
    );
  }
  const name = nameOfElement(element);
  const names = name === undefined ? columnNames(must(expr)) : [name];
  if (names.length === 0) {
    const message = 'cannot use constant expression as partition key';
    throw new SqlError(INVALID_OBJECT_DEFINITION, message);
  }
  const system = names.find((each) => SYSTEM_COLUMNS.has(each));
  if (system !== undefined) {
    const message = `cannot use system column "${system}" in partition key`;
    failAt(editor, position, new SqlError(INVALID_OBJECT_DEFINITION, message));
  }
  const used = table.columns.filter((column) => names.includes(column.name) && !column.isHidden);
  if (name !== undefined && used.length === 0) {
    const message = `column "${name}" named in partition key does not exist`;
    failAt(editor, position, new SqlError(SQLSTATE.UNDEFINED_COLUMN, message));
  }
  const generated = used.find(({ generatedSql }) => generatedSql !== undefined);
  if (generated === undefined) return;
  const message = 'cannot use generated column in partition key';
  const detail = `Column "${generated.name}" is a generated column.`;
  failAt(editor, position, new SqlError(INVALID_OBJECT_DEFINITION, message, { detail }));
}

function withoutOrder(type: string, strategy: PartitionKey['strategy']): SqlError {
  const method = strategy === 'hash' ? 'hash' : 'btree';
  return new SqlError(
    SQLSTATE.UNDEFINED_OBJECT,
    `data type ${type} has no default operator class for access method "${method}"`,
    {
      hint: `You must specify a ${method} operator class or define a default ${method} operator class for the data type.`,
    },
  );
}

interface BoundRequest {
  readonly editor: SchemaEditor;
  readonly parent: TableDescriptor;
  readonly name: string;
  readonly spec: BoundSpec;
}

/**
 * Evaluates a new partition's bound, unless it is given as `evaluated`. Throws 42P17 if it overlaps the bound of an
 * existing partition.
 */
export function* boundOf(bounding: BoundRequest, evaluated?: Bound): Steps<Bound> {
  const { editor, parent, name, spec } = bounding;
  const bound = evaluated ?? (yield* evaluateBound(bounding));
  const other = must(parent.family).children[partitionMapOf(parent).overlapOf(bound) ?? -1];
  if (other === undefined) return bound;
  const { name: its } = yield* tableWithId(editor, other.tableId);
  const how = bound.kind === 'default' ? 'conflicts with existing default' : 'would overlap';
  const message = `partition "${name}" ${how} partition "${its}"`;
  const position = overlapPosition(parent, spec, bound);
  return failAt(editor, position, new SqlError(INVALID_OBJECT_DEFINITION, message));
}

/** Returns the position in the statement of the bound value that overlaps another partition. */
function overlapPosition(parent: TableDescriptor, spec: BoundSpec, bound: Bound): number {
  const map = partitionMapOf(parent);
  if (spec.kind === 'list' && bound.kind === 'list') {
    const at = bound.values.findIndex((value) => {
      return map.overlapOf({ kind: 'list', values: [value] }) !== undefined;
    });
    return must(spec.values[at]).position;
  }
  if (spec.kind !== 'range') return spec.position;
  const first = map.findEntry(must(map.spansOf(bound)[0]).start);
  return must(first === map.overlapOf(bound) ? spec.from[0] : spec.to[0]).position;
}

export function* evaluateBound(bounding: BoundRequest): Steps<Bound> {
  const { editor, parent, spec } = bounding;
  const { strategy } = must(parent.family?.key);
  if (spec.kind === 'default' && strategy === 'hash') {
    const message = 'a hash-partitioned table may not have a default partition';
    throw new SqlError(INVALID_TABLE_DEFINITION, message);
  }
  if (spec.kind === 'default') return { kind: 'default' };
  if (spec.kind !== strategy) {
    const message = `invalid bound specification for a ${strategy} partition`;
    failAt(editor, spec.position, new SqlError(INVALID_TABLE_DEFINITION, message));
  }
  if (spec.kind === 'hash') return yield* hashBound(bounding, spec);
  if (spec.kind === 'range') return yield* rangeBound(bounding, spec);
  const values = new Set<string>();
  for (const expr of spec.values) values.add((yield* valueOf(bounding, expr, 0)).kept);
  return { kind: 'list', values: [...values] };
}

function* hashBound(
  { editor, parent }: BoundRequest,
  { modulus, remainder }: Extract<BoundSpec, { kind: 'hash' }>,
): Steps<Bound> {
  const fail = (state: SqlState, message: string, detail?: string): never => {
    throw new SqlError(state, message, { detail });
  };
  if (modulus <= 0 || modulus >= 2 ** 31) {
    const message = 'modulus for hash partition must be an integer value greater than zero';
    fail(INVALID_TABLE_DEFINITION, message);
  }
  if (remainder >= modulus) {
    fail(INVALID_TABLE_DEFINITION, 'remainder for hash partition must be less than modulus');
  }
  for (const { tableId, bound } of must(parent.family).children) {
    const other = bound?.kind === 'hash' ? bound.modulus : 1;
    if (Math.max(modulus, other) % Math.min(modulus, other) === 0) continue;
    const { name } = yield* tableWithId(editor, tableId);
    const how = modulus > other ? 'divisible by' : 'a factor of';
    fail(
      INVALID_OBJECT_DEFINITION,
      'every hash partition modulus must be a factor of the next larger modulus',
      `The new modulus ${modulus} is not ${how} ${other}, the modulus of existing partition "${name}".`,
    );
  }
  return { kind: 'hash', modulus, remainder };
}

function* rangeBound(
  bounding: BoundRequest,
  spec: Extract<BoundSpec, { kind: 'range' }>,
): Steps<Bound> {
  const { editor, parent, name } = bounding;
  const from = yield* rangeEnds(bounding, spec.from, 'FROM');
  const to = yield* rangeEnds(bounding, spec.to, 'TO');
  const bound = { kind: 'range', from, to } as const;
  const { start, end } = must(partitionMapOf(parent).spansOf(bound)[0]);
  if (start < end) return bound;
  const types = typesOfKey(parent, must(parent.family?.key));
  const [lower, upper] = [from, to].map((ends) => deparseRangeEnds(types, ends, DEFAULT_FORMAT));
  const detail = `Specified lower bound ${lower} is greater than or equal to upper bound ${upper}.`;
  const message = `empty range bound specified for partition "${name}"`;
  const error = new SqlError(INVALID_OBJECT_DEFINITION, message, { detail });
  return failAt(editor, must(spec.from[0]).position, error);
}

function* rangeEnds(
  bounding: BoundRequest,
  exprs: readonly Expr[],
  word: string,
): Steps<RangeEnd[]> {
  if (exprs.length !== bounding.parent.family?.key?.columns.length) {
    const message = `${word} must specify exactly one value per partitioning column`;
    throw new SqlError(INVALID_TABLE_DEFINITION, message);
  }
  const ends: RangeEnd[] = [];
  for (const [i, expr] of exprs.entries()) {
    const name = expr.kind === 'column ref' ? expr.parts.join('.') : undefined;
    const last = ends.at(-1);
    if (typeof last === 'string' && name !== last) {
      const message = `every bound following ${last.toUpperCase()} must also be ${last.toUpperCase()}`;
      failAt(bounding.editor, expr.position, new SqlError(SQLSTATE.DATATYPE_MISMATCH, message));
    }
    if (name === 'minvalue' || name === 'maxvalue') {
      ends.push(name);
      continue;
    }
    const { value, kept } = yield* valueOf(bounding, expr, i);
    if (value === null) {
      throw new SqlError(INVALID_OBJECT_DEFINITION, 'cannot specify NULL in range bound');
    }
    ends.push({ value: kept });
  }
  return ends;
}

/** Evaluates one bound value for the partition key column at index `column`. Returns the value and its stored form. */
function* valueOf(
  { editor, parent }: BoundRequest,
  expr: Expr,
  column: number,
): Steps<{ readonly value: Datum; readonly kept: string }> {
  const key = must(parent.family?.key);
  const type = must(typesOfKey(parent, key)[column]);
  const name = keyOfColumn(parent, must(key.columns[column]));
  const { expressions } = editor.ports;
  const types = yield* typesNamedIn(editor, expr);
  yield* requireExecuteOnExpression(editor, { types });
  let sql: string;
  try {
    sql = expressions.defaultSql(expr, name, type, types, 'partition bound');
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const message =
      error.sqlState === SQLSTATE.DATATYPE_MISMATCH
        ? `specified value cannot be cast to type ${displayName(type)} for column "${name}"`
        : error.message;
    const { sqlState, position } = error;
    const isPlaced = position !== undefined || sqlState === SQLSTATE.STRING_DATA_RIGHT_TRUNCATION;
    if (isPlaced) throw new SqlError(sqlState, message, { position });
    return failAt(editor, expr.position, new SqlError(sqlState, message));
  }
  const value = yield* evaluating(expressions.valueOf(sql, type, types));
  return { value, kept: encodeBoundValue(type, value) };
}
