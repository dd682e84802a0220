/**
 * Binds MERGE as a join of the source with the target table, plus the WHEN clauses that decide what happens to each
 * joined row. A side of the join is preserved only if a clause handles its unmatched rows.
 */
import type { MergeChange, MergeRule, MergeStep } from '../../algebra/change.ts';
import type { JoinRel } from '../../algebra/rel.ts';
import { materializedOf } from '../../catalog/tables/table-kinds.ts';
import { isTableOfView } from '../../catalog/tables/triggered-views.ts';
import { SqlError, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Merge, MergeCase, MergeMatch } from '../../parser/ast/ast-change.ts';
import type { BindContext } from '../bind-context.ts';
import type { ChangeTarget } from './change-targets.ts';
import { bindChangeTarget } from './change-targets.ts';
import type { Bound } from './changes.ts';
import { bindSet, planChecks, scopeOf, writersChecks } from './changes.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { bindFrom } from '../queries/from.ts';
import { bindMergedRow } from './insert.ts';
import { Scope } from '../scope.ts';
import { bindWith, withQueries } from '../queries/with-queries.ts';
import { markRows } from '../queries/outer-join-markers.ts';
import { withSyntheticKeys } from './instead-targets.ts';
import { bindReturning } from './returning.ts';

/** Binds a MERGE. `around` is the scope of the enclosing WITH clause, if the statement is a CTE. */
export function bindMerge(
  ctx: BindContext,
  statement: Merge,
  around = new Scope(),
): Bound<MergeChange> {
  const { source, cases } = statement;
  if (statement.with?.recursive === true) {
    throw syntaxError('WITH RECURSIVE is not supported for MERGE statement');
  }
  const outer = bindWith(ctx, statement.with, around);
  checkReachable(cases);
  const target = bindMergeTarget(ctx, statement);
  const { scan } = target;
  const from = bindFrom(
    ctx,
    [source],
    new Scope({ parent: outer, hidden: target.tables }),
    statement,
  );
  checkNames(target, from.tables);
  const has = (match: MergeMatch): boolean => cases.some((each) => each.match === match);
  const marked = has('not matched by source') ? markRows(ctx, from.rel) : undefined;
  const tables = from.tables.map((each) =>
    marked ? { presence: marked.presence, ...each } : each,
  );
  const both = scopeOf(
    {
      rel: from.rel,
      tables: [...target.tables, ...tables],
      columns: [...from.columns, ...target.columns],
    },
    outer,
  );
  const on = new ExpressionBinder(ctx, both.in('JOIN conditions')).condition(
    statement.on,
    'JOIN/ON',
  );
  const returning = bindReturning(ctx, both, target, statement);
  const scopes: Record<MergeMatch, Scope> = {
    matched: both,
    'not matched': new Scope({
      parent: outer,
      tables,
      columns: from.columns,
      hidden: target.tables,
    }),
    'not matched by source': new Scope({
      parent: outer,
      tables: target.tables,
      columns: target.columns,
      hidden: tables,
    }),
  };
  const rules = cases.map((each) => bindCase(ctx, target, each, scopes[each.match]));
  const joined: JoinRel = {
    kind: 'join',
    joinKind: has('not matched') ? (marked ? 'full' : 'left') : marked ? 'right' : 'inner',
    left: (marked ?? from).rel,
    right: isTableOfView(scan.table) ? withSyntheticKeys(target.rel, scan.keyColumn) : target.rel,
    condition: on,
  };
  const change: MergeChange = {
    kind: 'merge',
    scan,
    source: withQueries(statement.with, outer, joined),
    cases: rules,
    sourceMarker: marked?.presence,
    viewChecks: writersChecks(target),
    returning: returning?.items,
    outcome: returning?.outcome,
  };
  return { change, returning };
}

function bindMergeTarget(ctx: BindContext, { table, cases }: Merge): ChangeTarget {
  const relation = ctx.relation(table.name);
  const what = materializedOf(relation) === undefined ? relation.kind : 'materialized view';
  if (what !== 'table' && what !== 'view') {
    throw new SqlError(
      SQLSTATE.FEATURE_NOT_SUPPORTED,
      `cannot execute MERGE on relation "${relation.name}"`,
      { detail: `This operation is not supported for ${what}s.` },
    );
  }
  const kinds = cases.flatMap(({ action: { kind } }) => (kind === 'nothing' ? [] : kind));
  // DELETE is the action that demands the least of a view.
  return bindChangeTarget(ctx, table.name, kinds.length === 0 ? ['delete'] : kinds, {
    alias: table.alias?.name,
    only: table.only,
  });
}

/** Rejects a WHEN clause that follows an unconditional clause of the same kind, because it is unreachable. */
function checkReachable(cases: readonly MergeCase[]): void {
  const decided = new Set<MergeMatch>();
  for (const { match, condition } of cases) {
    if (decided.has(match)) {
      throw syntaxError('unreachable WHEN clause specified after unconditional WHEN clause');
    }
    if (condition === undefined) decided.add(match);
  }
}

function checkNames({ tables: [own] }: ChangeTarget, others: Scope['tables']): void {
  const name = own?.alias;
  if (!others.some(({ alias }) => alias === name)) return;
  throw new SqlError(SQLSTATE.DUPLICATE_ALIAS, `name "${name}" specified more than once`, {
    detail: 'The name is used both as MERGE target table and data source.',
  });
}

function bindCase(
  ctx: BindContext,
  target: ChangeTarget,
  { match, condition: written, action }: MergeCase,
  scope: Scope,
): MergeRule {
  const conditions = new ExpressionBinder(ctx, scope.in('MERGE WHEN conditions'));
  const condition = written && conditions.condition(written, 'WHEN');
  const policyChecks =
    action.kind === 'insert' || action.kind === 'update' ? planChecks(target) : [];
  return { match, condition, action: bindStep(ctx, target, action, scope), policyChecks };
}

function bindStep(
  ctx: BindContext,
  target: ChangeTarget,
  action: MergeCase['action'],
  scope: Scope,
): MergeStep {
  switch (action.kind) {
    case 'nothing':
    case 'delete':
      return action;
    case 'update': {
      const binder = new ExpressionBinder(ctx, scope.in('UPDATE'));
      return { kind: 'update', set: bindSet(ctx, binder, target, action.set) };
    }
    case 'insert':
      return { kind: 'insert', ...bindMergedRow(ctx, target, action, scope) };
  }
}
