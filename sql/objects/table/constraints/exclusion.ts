/** Builds the index that implements an EXCLUDE constraint or a temporal key, for CREATE TABLE and ALTER TABLE ADD. */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type {
  IndexColumn,
  IndexDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import { columnsByName } from '../../../catalog/descriptors.ts';
import { inSearchOrder } from '../../../catalog/tables/exclusion.ts';
import { classOfColumn, indexedType } from '../../../catalog/tables/index-classes.ts';
import type { IndexMethod, OperatorClass } from '../../../catalog/tables/operator-classes.ts';
import { SqlError, notSupported, syntaxError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { resolveBinary } from '../../../functions/operators/operators.ts';
import type { ExcludeConstraint, UniqueConstraint } from '../../../parser/ast/ast-schema.ts';
import { displayName } from '../../../types/type-registry.ts';
import { timingOf } from './foreign-keys.ts';
import { indexConditionOf, indexColumnsOf } from '../indexes/index-columns.ts';
import { methodOf, methodParts } from '../indexes/index-methods.ts';
import { indexOptionsOf } from '../indexes/index-options.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { keyCollation } from '../../../catalog/tables/key-collations.ts';
import type { SqlType } from '../../../types/sql-type.ts';

export function* exclusionIndexOf(
  editor: SchemaEditor,
  table: TableDescriptor,
  constraint: ExcludeConstraint,
): Steps<Omit<IndexDescriptor, 'id' | 'name'>> {
  const { elements, operators, where, storage } = constraint;

  const method = methodOf({ ...constraint, isUnique: false });
  if (method === 'gin' || method === 'brin') {
    throw notSupported(`access method "${method}" does not support exclusion constraints`);
  }
  const written = yield* indexColumnsOf(editor, table, elements, method);
  const columns = written.map((column, place): IndexColumn => {
    const operator = checkedOperator(table, method, column, must(operators[place]));
    const key = { ...column, exclusion: { operator, place } };
    return { ...key, collation: keyCollation(key.collation, key) };
  });
  return {
    isUnique: false,
    isConstraint: true,
    columns: inSearchOrder(columns),
    ...(yield* indexConditionOf(editor, table, where)),
    timing: timingOf(constraint),
    ...indexOptionsOf(table, constraint),
    ...methodParts(table, columns, method, storage),
  };
}

/** `(a, b WITHOUT OVERLAPS)` has the index of `EXCLUDE USING gist (a WITH =, b WITH &&)`. */
export function* temporalIndexOf(
  editor: SchemaEditor,
  table: TableDescriptor,
  key: UniqueConstraint,
): Steps<Omit<IndexDescriptor, 'id' | 'name'>> {
  const period = must(key.columns.at(-1));
  const { type } = must(columnsByName(table).find(({ name }) => name === period.name));
  editor.ports.at(key.position, () => requirePeriodType(period.name, type));
  if (key.columns.length < 2)
    throw syntaxError('constraint using WITHOUT OVERLAPS needs at least two columns');
  if (key.nullsNotDistinct)
    throw notSupported(
      'NULLS NOT DISTINCT is not supported with WITHOUT OVERLAPS',
      'Declare the columns NOT NULL.',
    );
  const plain = { expr: undefined, collation: undefined, operatorClass: undefined };
  const order = { descending: false, nullsFirst: undefined };
  const index = yield* exclusionIndexOf(editor, table, {
    ...key,
    kind: 'exclude',
    method: 'gist',
    elements: key.columns.map(({ name, position }) => ({
      column: name,
      ...plain,
      ...order,
      position,
    })),
    operators: key.columns.map((column) => (column === period ? '&&' : '=')),
    where: undefined,
  });
  return { ...index, isTemporal: true };
}

const COMMUTATIVE = new Set(['=', '<>', '&&', '-|-', '~=', '+', '*', '&', '|', '<->']);

function checkedOperator(
  table: TableDescriptor,
  method: IndexMethod,
  column: IndexColumn,
  written: string,
): string {
  const type = indexedType(table, column);
  const ofColumn = classOfColumn(
    table,
    { method: method === 'btree' ? undefined : method },
    column,
  );
  const { symbol, leftType, rightType } = resolveBinary(written, type, type);
  if (operatorsOf(ofColumn).includes(symbol)) return symbol;
  const operator = `operator ${symbol}(${displayName(leftType)},${displayName(rightType)})`;
  const [what, detail] = COMMUTATIVE.has(symbol)
    ? [
        `a member of operator family "${ofColumn.name}"`,
        'The exclusion operator must be related to the index operator class for the constraint.',
      ]
    : ['commutative', 'Only commutative operators can be used in exclusion constraints.'];
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `${operator} is not ${what}`, { detail });
}

/** Returns the commutative operators of an operator class. Only those can be used in an exclusion constraint. */
function operatorsOf({
  method,
  type,
  keys,
  extension,
  exclusionOperators,
}: OperatorClass): readonly string[] {
  if (exclusionOperators !== undefined) return exclusionOperators;
  if (method === 'btree' || method === 'hash') return ['='];
  if (extension === 'btree_gist') return ['=', '<>'];
  if (type === 'range' || type === 'multirange') return ['=', '&&', '-|-'];
  if (type === 'inet') return ['=', '<>', '&&'];
  return keys === 'none' ? ['&&', '~='] : keys === 'value' ? ['='] : [];
}

export function requirePeriodType(column: string, type: SqlType): void {
  if (type.name === 'range' || type.name === 'multirange') return;
  const message = `column "${column}" in WITHOUT OVERLAPS is not a range or multirange type`;
  throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}
