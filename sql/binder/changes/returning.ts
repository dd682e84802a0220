/**
 * Binds RETURNING. The target's columns hold the written row, or the old row after a DELETE. `new.x` is therefore the
 * same expression as `x`, and `old.x` is that expression over the columns of a `RowOutcome`. This also covers system
 * columns and the computed columns of views. Both are NULL if their row does not exist.
 */
import { must } from '../../../base/assert.ts';
import type { RowOutcome } from '../../algebra/change.ts';
import { columnsOfOutcome } from '../../algebra/change-parts.ts';
import type { ProjectItem, Rel, ScanRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { mapInputs, mapScalars, rewriteScalar, usesAny } from '../../algebra/walk.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ReturningAlias, RowStatement } from '../../parser/ast/ast-change.ts';
import type { SelectItem } from '../../parser/ast/ast.ts';
import { BOOL, TEXT, fieldsOf } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';
import { constant, resolveUnknownAsText } from '../expressions/coerce.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { bindFields, fieldAt } from '../expressions/rows.ts';
import { outputName } from '../queries/output-name.ts';
import type { ScopeColumn, ScopeTable } from '../scope.ts';
import { Scope, valueOf } from '../scope.ts';
import { rowVariable } from '../variables.ts';
import type { ChangeTarget } from './change-targets.ts';
import { holdsVersion } from '../../algebra/row-version.ts';
import { withReturnedXmax } from '../revision-column.ts';

/** A bound RETURNING list. For each item that is a plain column reference, `sources` has that column. */
export interface BoundReturning {
  readonly items: readonly ProjectItem[];
  readonly sources: readonly (ScopeColumn | undefined)[];
  readonly outcome: RowOutcome | undefined;
}

type Version = ReturningAlias['version'];

export function bindReturning(
  ctx: BindContext,
  given: Scope,
  target: ChangeTarget,
  statement: RowStatement,
): BoundReturning | undefined {
  if (statement.returning.length === 0) return undefined;
  // An identifier with Unicode escapes can spell any name.
  const mayUseOutcome =
    statement.kind === 'merge' ||
    holdsVersion(target.scan.revisionColumn) ||
    /\b(?:old|new)\b|u&"/i.test(ctx.text);
  const outcome = mayUseOutcome ? newOutcome(ctx, target.scan) : undefined;
  const scope = outcome ? withRowVersions(ctx, given, { target, statement, outcome }) : given;
  const binder = new ExpressionBinder(ctx, scope.in('RETURNING'));
  const outputs = statement.returning
    .flatMap((item) => bindItem(binder, item))
    .map((each) =>
      outcome
        ? { ...each, value: withReturnedXmax(each.value, target.scan, statement.kind, outcome) }
        : each,
    );
  const ids = new Set(columnsOfOutcome(outcome).map(({ id }) => id));
  return {
    items: outputs.map(({ name, value }) => ({
      column: ctx.newColumn(name, value.type),
      expr: value,
    })),
    sources: outputs.map(({ source }) => source),
    outcome: outcome && outputs.some(({ value }) => usesAny(value, ids)) ? outcome : undefined,
  };
}

interface Output {
  readonly name: string;
  readonly value: Scalar;
  readonly source?: ScopeColumn | undefined;
}

function bindItem(binder: ExpressionBinder, item: SelectItem): readonly Output[] {
  const { ctx, scope } = binder;
  if (item.kind === 'select expr') {
    const { expr, alias } = item;
    if (expr.kind === 'field' && expr.name === undefined) return bindFields(binder, expr);
    const value = resolveUnknownAsText(ctx, binder.placed(expr));
    const source = expr.kind === 'column ref' ? scope.find(ctx, expr) : undefined;
    return [{ name: alias ?? outputName(expr), value, source }];
  }
  const { qualifier } = item;
  const row = qualifier.length === 0 ? undefined : rowVariable(ctx, scope, qualifier);
  if (row !== undefined)
    return fieldsOf(row.type).map(({ name }, i) => ({ name, value: fieldAt(row, i) }));
  const columns = scope.starColumns(ctx, item);
  ctx.notes?.star(item, columns, scope);
  for (const { column } of columns) ctx.uses(column);
  return columns.map((source) => ({ name: source.name, value: valueOf(source), source }));
}

function newOutcome(ctx: BindContext, { columns, keyColumn, revisionColumn }: ScanRel): RowOutcome {
  const all = [...columns, keyColumn, ...(revisionColumn ? [revisionColumn] : [])];
  return {
    action: ctx.newColumn('merge_action', TEXT),
    old: all.map((of) => ({ column: ctx.newColumn(of.name, of.type), of })),
  };
}

interface Parts {
  readonly target: ChangeTarget;
  readonly statement: RowStatement;
  readonly outcome: RowOutcome;
}

/** Adds the old and the new row as an outer level of the scope, so that the statement's own tables hide them. */
function withRowVersions(ctx: BindContext, scope: Scope, parts: Parts): Scope {
  const { statement, outcome } = parts;
  const names = new Map<Version, string>();
  const isTaken = (name: string): boolean =>
    scope.hasTable(name) || [...names.values()].includes(name);
  for (const { version, name, position } of statement.returningAliases ?? []) {
    if (names.has(version)) {
      const message = `${version.toUpperCase()} cannot be specified multiple times`;
      throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
    }
    if (isTaken(name)) {
      const message = `table name "${name}" specified more than once`;
      throw ctx.error(SQLSTATE.DUPLICATE_ALIAS, message, position);
    }
    names.set(version, name);
  }
  for (const version of ['old', 'new'] as const)
    if (!names.has(version) && !isTaken(version)) names.set(version, version);
  const parent = new Scope({
    parent: scope.parent,
    clause: 'RETURNING',
    tables: [...names].map(([version, alias]) => versionTable(parts, version, alias)),
    mergeAction: statement.kind === 'merge' ? columnScalar(outcome.action) : undefined,
  });
  return new Scope({ parent, tables: scope.tables, columns: scope.columns });
}

function versionTable(
  { target, statement, outcome }: Parts,
  version: Version,
  alias: string,
): ScopeTable {
  const actions = actionsOf(statement);
  const without = version === 'old' ? 'INSERT' : 'DELETE';
  const action =
    actions.length === 1 ? constant(TEXT, must(actions[0])) : columnScalar(outcome.action);
  const exists = actions.includes(without)
    ? callOf(`has ${version} row`, BOOL, [action], ([done]) => (done === without ? null : true))
    : undefined;
  const toOld = version === 'old' && actions.includes('UPDATE') ? overOldRow(outcome) : undefined;
  const ofVersion = (column: ScopeColumn): ScopeColumn => {
    const value = toOld?.(valueOf(column)) ?? valueOf(column);
    return { ...column, version: alias, value: exists ? nullUnless(exists, value) : value };
  };
  const { relation, columns, hidden, wholeRow } = must(target.tables[0]);
  return {
    alias,
    schema: undefined,
    relation,
    exists,
    columns: columns.map(ofVersion),
    hidden: hidden?.map(ofVersion),
    wholeRow: wholeRow?.map(ofVersion),
  };
}

function actionsOf(statement: RowStatement): readonly string[] {
  if (statement.kind === 'merge') return ['INSERT', 'UPDATE', 'DELETE'];
  const isUpsert = statement.kind === 'insert' && statement.onConflict?.action === 'update';
  return isUpsert ? ['INSERT', 'UPDATE'] : [statement.kind.toUpperCase()];
}

function nullUnless(when: Scalar, then: Scalar): Scalar {
  const { type } = then;
  return {
    kind: 'case',
    type,
    operand: undefined,
    branches: [{ when, then }],
    otherwise: constant(type, null),
  };
}

/** Returns a function that rewrites an expression over the target's columns to read their old values. */
function overOldRow({ old }: RowOutcome): (scalar: Scalar) => Scalar {
  const ids = new Map(old.map(({ column, of }) => [of.id, column.id]));
  const replace = (part: Scalar): Scalar | undefined =>
    part.kind === 'column' ? { ...part, id: ids.get(part.id) ?? part.id } : undefined;
  const inScalar = (scalar: Scalar): Scalar => rewriteScalar(scalar, replace, inQuery);
  const inQuery = (rel: Rel): Rel => mapScalars(mapInputs(rel, inQuery), inScalar);
  return inScalar;
}
