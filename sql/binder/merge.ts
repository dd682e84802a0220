/**
 * MERGE: the rows of a relation beside those of a table that fit them, and what is done with each. As in PostgreSQL 15 it
 * changes tables only, and has no RETURNING.
 */
import type { MergeChange, MergeRule } from '../algebra/change.ts';
import type { JoinRel, Rel } from '../algebra/rel.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { SqlError, syntaxError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Merge, MergeCase } from '../parser/ast-change.ts';
import { isRead } from './access-log.ts';
import type { BindContext } from './bind-context.ts';
import type { ChangeTarget } from './change-targets.ts';
import { asksToChange, bindChangeTarget } from './change-targets.ts';
import type { Bound } from './changes.ts';
import { bindSet, policyChecks, scopeOf } from './changes.ts';
import { TRUE } from './coerce.ts';
import { ExpressionBinder } from './expression-binder.ts';
import { bindFrom } from './from.ts';
import { bindMergedRow } from './insert.ts';
import { withGuard } from './row-security.ts';
import { Scope } from './scope.ts';
import { bindWith, withQueries } from './with-queries.ts';

export function bindMerge(ctx: BindContext, statement: Merge): Bound<MergeChange> {
  const { table, source, cases } = statement;
  if (statement.with?.recursive === true) {
    throw syntaxError('WITH RECURSIVE is not supported for MERGE statement');
  }
  const outer = bindWith(ctx, statement.with, new Scope());
  checkReach(cases);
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
    // NB: when all names are bound, as what the policies ask for depends on what is read.
    source: withQueries(statement.with, outer, visible(joined, target)),
    cases: rules.map(({ rule, checks }) => ({ ...rule, policyChecks: checks() })),
    returning: undefined,
  };
  return { change, returning: undefined };
}

/** Behind a case without condition there is nothing left for others of its kind. */
function checkReach(cases: readonly MergeCase[]): void {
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

function visible(joined: JoinRel, { policies, access, scan }: ChangeTarget): Rel {
  if (policies === undefined) return joined;
  const isReading = access !== undefined && isRead(access);
  const guard = isReading ? policies.visibleTo(['select']) : TRUE;
  return withGuard(joined, scan.keyColumn.id, () => guard);
}

interface BoundCase {
  readonly rule: Omit<MergeRule, 'policyChecks'>;
  /** To be asked for when all names are bound. */
  readonly checks: () => MergeRule['policyChecks'];
}

function bindCase(
  ctx: BindContext,
  target: ChangeTarget,
  { isMatched, condition: written, action }: MergeCase,
  scope: Scope,
): BoundCase {
  const conditions = new ExpressionBinder(ctx, scope.in('MERGE WHEN conditions'));
  const condition = written && conditions.condition(written, 'WHEN');
  const { policies } = target;
  switch (action.kind) {
    case 'nothing':
      ctx.asksFor(target.scan.table, 'r', []);
      return { rule: { isMatched, condition, action }, checks: () => [] };
    case 'delete':
      asksToChange(target, 'd', []);
      return {
        rule: { isMatched, condition, action },
        checks: () => policies?.checksOfTarget('delete') ?? [],
      };
    case 'update': {
      const set = bindSet(ctx, new ExpressionBinder(ctx, scope.in('UPDATE')), target, action.set);
      return {
        rule: { isMatched, condition, action: { kind: 'update', set } },
        checks: () => [
          ...(policies?.checksOfTarget('update') ?? []),
          ...policyChecks(target, 'update'),
        ],
      };
    }
    case 'insert': {
      const row = bindMergedRow(ctx, target, action, scope);
      return {
        rule: { isMatched, condition, action: { kind: 'insert', ...row } },
        checks: () => policyChecks(target, 'insert'),
      };
    }
  }
}
