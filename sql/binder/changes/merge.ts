/**
 * Binds MERGE as a join of the source with the target table, plus the WHEN clauses that decide what happens to each
 * joined row. As in PostgreSQL 15, the target must be a table and there is no RETURNING.
 */
import type { MergeChange, MergeRule, MergeStep } from '../../algebra/change.ts';
import type { JoinRel } from '../../algebra/rel.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { SqlError, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Merge, MergeCase } from '../../parser/ast/ast-change.ts';
import type { BindContext } from '../bind-context.ts';
import type { ChangeTarget } from './change-targets.ts';
import { bindChangeTarget } from './change-targets.ts';
import type { Bound } from './changes.ts';
import { bindSet, scopeOf } from './changes.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { bindFrom } from '../queries/from.ts';
import { bindMergedRow } from './insert.ts';
import { Scope } from '../scope.ts';
import { bindWith, withQueries } from '../queries/with-queries.ts';

export function bindMerge(ctx: BindContext, statement: Merge): Bound<MergeChange> {
  const { table, source, cases } = statement;
  if (statement.with?.recursive === true) {
    throw syntaxError('WITH RECURSIVE is not supported for MERGE statement');
  }
  const outer = bindWith(ctx, statement.with, new Scope());
  checkReachable(cases);
  const relation = ctx.relation(table.name);
  if (relation.kind !== 'table' && !isSystemRelation(relation)) {
    throw new SqlError(
      SQLSTATE.FEATURE_NOT_SUPPORTED,
      `cannot execute MERGE on relation "${relation.name}"`,
      { detail: `This operation is not supported for ${relation.kind}s.` },
    );
  }
  const target = bindChangeTarget(ctx, table.name, 'update', {
    alias: table.alias?.name,
    only: table.only,
  });
  const from = bindFrom(
    ctx,
    [source],
    new Scope({ parent: outer, hidden: target.tables }),
    statement,
  );
  checkNames(target, from.tables);
  const both = scopeOf(
    {
      rel: from.rel,
      tables: [...target.tables, ...from.tables],
      columns: [...target.columns, ...from.columns],
    },
    outer,
  );
  const on = new ExpressionBinder(ctx, both.in('JOIN conditions')).condition(
    statement.on,
    'JOIN/ON',
  );
  const { tables, columns } = from;
  const alone = new Scope({ parent: outer, tables, columns, hidden: target.tables });
  const rules = cases.map((each) => bindCase(ctx, target, each, each.isMatched ? both : alone));
  const joined: JoinRel = {
    kind: 'join',
    joinKind: cases.every(({ isMatched }) => isMatched) ? 'inner' : 'left',
    left: from.rel,
    right: target.rel,
    condition: on,
  };
  const change: MergeChange = {
    kind: 'merge',
    scan: target.scan,
    source: withQueries(statement.with, outer, joined),
    cases: rules,
    returning: undefined,
  };
  return { change, returning: undefined };
}

/** Rejects a WHEN clause that follows an unconditional clause of the same kind, because it is unreachable. */
function checkReachable(cases: readonly MergeCase[]): void {
  const isDecided = { true: false, false: false };
  for (const { isMatched, condition } of cases) {
    if (isDecided[`${isMatched}`]) {
      throw syntaxError('unreachable WHEN clause specified after unconditional WHEN clause');
    }
    isDecided[`${isMatched}`] = condition === undefined;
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
  { isMatched, condition: written, action }: MergeCase,
  scope: Scope,
): MergeRule {
  const conditions = new ExpressionBinder(ctx, scope.in('MERGE WHEN conditions'));
  const condition = written && conditions.condition(written, 'WHEN');
  return { isMatched, condition, action: bindStep(ctx, target, action, scope), policyChecks: [] };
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
