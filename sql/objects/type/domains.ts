/** CREATE DOMAIN and ALTER DOMAIN, including the validation of stored values against a new constraint. */
import type { Steps } from '../../../base/steps.ts';
import { chooseName } from '../../catalog/tables/constraint-names.ts';
import type { TypeDescriptor } from '../../catalog/descriptors.ts';
import { resolveAnyType } from '../../catalog/types/type-names.ts';
import { descriptorsEmbedding } from '../../ddl/dependency-graph.ts';
import { qualifiedDefault, withQualifiedStrings } from '../../ddl/names/relation-literals.ts';
import { SqlError, datatypeMismatch, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { CheckConstraint, ColumnConstraint } from '../../parser/ast/ast-schema.ts';
import type { DomainChange, WrittenDomain } from '../../parser/ast/ast-types.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { SqlType, DomainCheck, DomainDefinition } from '../../types/sql-type.ts';
import { categoryOf } from '../../types/type-registry.ts';
import { withoutDomain } from '../../types/sql-type.ts';
import { domainType, embedsType } from '../../types/user-types.ts';
import { collatedType } from '../table/create-table.ts';
import { typesNamedIn } from '../../ddl/names/named-types.ts';
import { checkColumnType } from '../../ddl/names/type-usage.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

export function* defineDomain(
  editor: SchemaEditor,
  name: string,
  { type, collation, constraints }: WrittenDomain,
): Steps<DomainDefinition> {
  const named = resolveAnyType(type, yield* editor.typesFor(type));
  if (['P', 'X'].includes(categoryOf(named.element ?? named))) {
    throw datatypeMismatch(`"${type.name}" is not a valid base type for a domain`);
  }
  const base = yield* collatedType(editor, named, collation);
  yield* checkColumnType(editor, base);
  refuseImpossible(constraints);
  const { defaultSql, defaultTypes } = base.domain ?? {};
  const isNotNull = constraints.some(({ kind }) => kind === 'not null');
  let domain: DomainDefinition = { base, isNotNull, defaultSql, defaultTypes, checks: [] };
  for (const each of constraints) {
    if (each.kind === 'column default')
      domain = yield* withDefault(editor, name, domain, each.expr);
    if (each.kind === 'check') domain = yield* withCheck(editor, name, domain, each);
  }
  return domain;
}

function refuseImpossible(constraints: readonly ColumnConstraint[]): void {
  const count = (kind: string): number => constraints.filter((each) => each.kind === kind).length;
  if (count('column default') > 1) throw syntaxError('multiple default expressions');
  if (count('not null') > 0 && count('null constraint') > 0) {
    throw syntaxError('conflicting NULL/NOT NULL constraints');
  }
  for (const each of constraints) {
    if (each.kind === 'check' && each.enforced !== undefined) {
      const message = 'specifying constraint enforceability not supported for domains';
      throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
    }
    if (['column default', 'not null', 'null constraint', 'check'].includes(each.kind)) continue;
    const what = each.kind === 'unique' && each.isPrimaryKey ? 'primary key' : each.kind;
    throw syntaxError(`${what} constraints not possible for domains`);
  }
}

function* withDefault(
  editor: SchemaEditor,
  name: string,
  domain: DomainDefinition,
  expr: Expr | undefined,
): Steps<DomainDefinition> {
  if (expr === undefined || expr.kind === 'null') {
    return { ...domain, defaultSql: undefined, defaultTypes: undefined };
  }
  const defaultTypes = yield* typesNamedIn(editor, expr);
  const linked = yield* qualifiedDefault(editor, expr, domain.base);
  const { expressions } = editor.ports;
  const defaultSql = yield* evaluating(() =>
    expressions.defaultSql(linked, name, domain.base, defaultTypes),
  );
  return { ...domain, defaultSql, defaultTypes };
}

function* withCheck(
  editor: SchemaEditor,
  domainName: string,
  domain: DomainDefinition,
  { name: given, expr, noInherit, notValid }: CheckConstraint,
): Steps<DomainDefinition> {
  if (noInherit) {
    const message = 'check constraints for domains cannot be marked NO INHERIT';
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  }
  yield* editor.ports.yieldIfDue();
  const taken = new Set(domain.checks.map(({ name }) => name));
  if (given !== undefined && taken.has(given)) throw duplicate(given, `"${domainName}"`);
  const name = given ?? chooseName({ table: domainName, columns: [], label: 'check' }, taken);
  const types = yield* typesNamedIn(editor, expr, [{ name: 'value', type: domain.base }]);
  const qualified = yield* withQualifiedStrings(editor, expr);
  const sql = yield* evaluating(() =>
    editor.ports.expressions.domainCheckSql(qualified, domain.base, types),
  );
  const oid = yield* editor.newObjectId();
  const collation = yield* editor.defaultCollation();
  const check = { oid, name, sql, types, collation, isNotValidated: notValid || undefined };
  return { ...domain, checks: [...domain.checks, check] };
}

function duplicate(name: string, domain: string): SqlError {
  const message = `constraint "${name}" for domain ${domain} already exists`;
  return new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

export function* alterDomain(
  editor: SchemaEditor,
  type: TypeDescriptor,
  before: DomainDefinition,
  change: DomainChange,
): Steps<void> {
  const domain = yield* changed(editor, type.name, before, change);
  if (domain === before) return;
  yield* editor.write({ ...type, domain, version: type.version + 1 });
  const wasValid = ({ oid }: DomainCheck): boolean =>
    before.checks.some((check) => check.oid === oid && check.isNotValidated !== true);
  const checks = domain.checks.filter((check) => check.isNotValidated !== true && !wasValid(check));
  const isNotNull = domain.isNotNull && !before.isNotNull;
  if (checks.length === 0 && !isNotNull) return;
  yield* verifyValues(editor, type, { base: withoutDomain(domain.base), isNotNull, checks });
}

/** Applies one ALTER DOMAIN action. Returns the same object if IF EXISTS skipped the action. */
function* changed(
  editor: SchemaEditor,
  name: string,
  domain: DomainDefinition,
  change: DomainChange,
): Steps<DomainDefinition> {
  switch (change.kind) {
    case 'set default':
      return yield* withDefault(editor, name, domain, change.expr);
    case 'set not null':
      return { ...domain, isNotNull: change.notNull };
    case 'add constraint':
      return yield* withCheck(editor, name, domain, change.check);
    default:
  }
  const { checks } = domain;
  const found = checks.find((check) => check.name === change.name);
  if (found === undefined) {
    const of = change.kind === 'rename constraint' ? `for domain ${name}` : `of domain "${name}"`;
    const message = `constraint "${change.name}" ${of} does not exist`;
    if (change.kind !== 'drop constraint' || !change.ifExists) {
      throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
    }
    editor.ports.notice('00000', `${message}, skipping`);
    return domain;
  }
  const others = checks.filter((check) => check !== found);
  if (change.kind === 'drop constraint') return { ...domain, checks: others };
  if (change.kind === 'validate constraint') {
    return { ...domain, checks: [...others, { ...found, isNotValidated: undefined }] };
  }
  if (checks.some((check) => check.name === change.to)) throw duplicate(change.to, name);
  return { ...domain, checks: [...others, { ...found, name: change.to }] };
}

/**
 * Checks all stored values of the domain against `asked`, which contains only the new constraints. No other transaction
 * can write to the tables meanwhile, because this transaction has changed their descriptors.
 */
function* verifyValues(
  editor: SchemaEditor,
  type: TypeDescriptor,
  asked: DomainDefinition,
): Steps<void> {
  const { rows, expressions } = editor.ports;
  const { id: oid, schema, name } = type;
  const check = expressions.valueCheck(domainType({ ...asked, oid, schema, name }));
  const what = asked.isNotNull ? 'null values' : 'values that violate the new constraint';
  const state = asked.isNotNull ? SQLSTATE.NOT_NULL_VIOLATION : SQLSTATE.CHECK_VIOLATION;
  for (const table of yield* descriptorsEmbedding(editor, type)) {
    if (table.kind !== 'table') continue;
    for (const [ordinal, column] of table.columns.entries()) {
      if (!embedsType(column.type, oid)) continue;
      yield* rows.verifyColumn(table, ordinal, (value) => {
        try {
          for (const each of valuesOfDomain(column.type, value, oid)) check(each);
        } catch (error) {
          if (!(error instanceof SqlError) || error.sqlState !== state) throw error;
          const message = `column "${column.name}" of table "${table.name}" contains ${what}`;
          const place = { schema: table.schema, table: table.name, column: column.name };
          throw new SqlError(state, message, place);
        }
      });
    }
  }
}

/** Collects the values of the domain `oid` in `value`: the value itself, or array elements and fields at any depth. */
function valuesOfDomain(type: SqlType, value: Datum, oid: number): readonly Datum[] {
  const { domain, element, fields } = type;
  if (domain?.oid === oid) return [value];
  if (domain !== undefined) return valuesOfDomain(domain.base, value, oid);
  if (value === null || (element ?? fields) === undefined) return [];
  return (value as ArrayValue).elements.flatMap((each, i) => {
    const part = element ?? fields?.[i]?.type;
    return part === undefined ? [] : valuesOfDomain(part, each, oid);
  });
}
