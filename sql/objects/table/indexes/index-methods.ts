/**
 * Index access methods (the USING clause of CREATE INDEX): the restrictions that each method has in PostgreSQL, its
 * operator classes, and the kind of index that implements it here.
 */
import type { Steps } from '../../../../base/steps.ts';
import type {
  IndexColumn,
  IndexDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import {
  classOfColumn,
  indexedType,
  requireOperatorClass,
} from '../../../catalog/tables/index-classes.ts';
import type { IndexMethod } from '../../../catalog/tables/operator-classes.ts';
import {
  METHOD_OIDS,
  noOperatorClass,
  operatorClassFor,
} from '../../../catalog/tables/operator-classes.ts';
import { SqlError, notSupported, invalidParameterValue } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { IndexElement } from '../../../parser/ast/ast-change.ts';
import type { CreateIndex, StorageParameter } from '../../../parser/ast/ast-schema.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import {
  checkClassParameters,
  checkIndexParameters,
  parameterTexts,
} from '../storage-parameters.ts';
import { typesOfIndex, withEmbeddedTypes } from '../../../catalog/types/embedded-types.ts';
import { intervalKeysFlag } from '../../../catalog/tables/interval-sections.ts';

export function methodOf(
  statement: Pick<CreateIndex, 'method' | 'isUnique' | 'elements' | 'include' | 'storage'>,
): IndexMethod {
  const { isUnique, elements, include } = statement;
  if (!Object.hasOwn(METHOD_OIDS, statement.method)) throw noAccessMethod(statement.method);
  const method = statement.method as IndexMethod;
  const lacks = {
    'unique indexes': isUnique,
    'included columns': include.length > 0 && method !== 'gist' && method !== 'spgist',
    'multicolumn indexes': elements.length > 1 && !['gin', 'gist', 'brin'].includes(method),
    'ASC/DESC options': elements.some(({ descending }) => descending),
    'NULLS FIRST/LAST options': elements.some(({ nullsFirst }) => nullsFirst !== undefined),
  };
  for (const [what, isAsked] of method === 'btree' ? [] : Object.entries(lacks)) {
    if (isAsked) throw notSupported(`access method "${method}" does not support ${what}`);
  }
  checkIndexParameters(statement.storage, method);
  return method;
}

function noAccessMethod(name: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `access method "${name}" does not exist`);
}

export function* checkVectorMethod(
  editor: SchemaEditor,
  { method, storage }: CreateIndex,
): Steps<void> {
  if (!(yield* editor.ports.catalog.entries.extensions()).some(({ name }) => name === 'vector'))
    throw noAccessMethod(method);
  const valueOf = (wanted: string, otherwise: number): number =>
    Number(storage.find(({ name }) => name === wanted)?.value ?? otherwise);
  if (valueOf('ef_construction', 64) < 2 * valueOf('m', 16))
    throw invalidParameterValue('ef_construction must be greater than or equal to 2 * m');
}

/**
 * Resolves an index column's operator class and returns what the descriptor stores about it. Returns undefined for a
 * built-in default class without parameters.
 */
export function* operatorClassOf(
  editor: SchemaEditor,
  method: IndexMethod,
  { operatorClass: written, classParameters = [] }: IndexElement,
  type: SqlType,
): Steps<IndexColumn['operatorClass']> {
  if (method === 'btree' && written === undefined) return undefined;
  const found = operatorClassFor(method, type, written?.name);
  const { name, isDefault, extension } = found;
  const extensions =
    extension === undefined ? [] : yield* editor.ports.catalog.entries.extensions();
  const schema = extensions.find((each) => each.name === extension)?.schema;
  if (extension !== undefined && schema === undefined) {
    throw noOperatorClass(method, type, written?.name);
  }
  checkClassParameters(classParameters, found);
  const parameters = written === undefined ? undefined : parameterTexts(classParameters);
  if (!isDefault || parameters !== undefined) return { name, schema, parameters };
  return schema === undefined ? undefined : { name: undefined, schema, parameters };
}

export function methodParts(
  table: TableDescriptor,
  columns: readonly IndexColumn[],
  method: IndexMethod,
  parameters: readonly StorageParameter[],
): Pick<IndexDescriptor, 'method' | 'isInverted' | 'hasIntervalKeys' | 'parameters'> {
  if (method === 'btree') return { parameters: parameterTexts(parameters) };
  const hasKeys = columns.some((each) => classOfColumn(table, { method }, each).keys !== 'value');
  const isInverted = method === 'gin' || hasKeys ? true : undefined;
  const hasIntervalKeys = intervalKeysFlag(table, { method, isInverted, columns });
  return { method, isInverted, hasIntervalKeys, parameters: parameterTexts(parameters) };
}

/** Computes the centroids of a new or rebuilt vector index. */
export function* trainingOf(
  editor: SchemaEditor,
  table: TableDescriptor,
  index: IndexDescriptor,
): Steps<IndexDescriptor['training']> {
  const { lock, rows } = editor.ports;
  for (const column of index.columns)
    requireOperatorClass(index, column, indexedType(table, column));
  return yield* rows.train(
    withEmbeddedTypes(table, typesOfIndex(index)),
    index,
    index.isBuilding ? undefined : lock,
  );
}
