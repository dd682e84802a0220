/**
 * A uniform view of the SQL whose names were resolved when it was stored: the queries of views, the conditions of
 * policies and triggers, and the standard bodies and parameter defaults of routines.
 */
import type { BindContext } from '../binder/bind-context.ts';
import { dataStatementsOf } from '../binder/calls/inlining.ts';
import { tryCoerce } from '../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { QueryNotes } from '../binder/queries/query-notes.ts';
import { bindTopQuery } from '../binder/queries/query.ts';
import { queryOf } from '../binder/queries/views.ts';
import { Scope } from '../binder/scope.ts';
import { bindTriggerCondition } from '../binder/trigger-conditions.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type {
  Descriptor,
  Ownable,
  PolicyCondition,
  TableDescriptor,
  ViewDescriptor,
  ViewUse,
} from '../catalog/descriptors.ts';
import type {
  ResolvedBody,
  RoutineDescriptor,
  RoutineParameter,
} from '../catalog/routines/routines.ts';
import { isPolymorphic, resolvedBodyOf } from '../catalog/routines/routines.ts';
import { StoredNames } from '../catalog/stored-names.ts';
import { definitionOf } from '../catalog/tables/table-kinds.ts';
import { tableOfView } from '../catalog/tables/triggered-views.ts';
import { currentType } from '../catalog/types/row-types.ts';
import { contextIn } from '../compile/row-expressions.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { printDataStatement } from '../parser/print/print-change.ts';
import { printExpression, printQuery } from '../parser/print/print.ts';
import { bindPolicyCondition } from './constant-planner.ts';
import { bindBody } from './standard-body.ts';
import { typeOid } from '../types/sql-type.ts';

interface StoredSql {
  readonly sql: string;
  readonly uses: readonly ViewUse[];
}

export interface StoredText extends StoredSql {
  parse(): object;
  /** Binds the text with the names as they were when it was stored. */
  bind(today: CatalogNames, notes: QueryNotes): BindContext;
  /** Returns the text after `change` has been applied to its syntax tree. */
  rewritten(change: <T>(tree: T) => T): string;
}

type Change = (text: StoredText) => Partial<StoredSql>;

/** Applies `change` to each stored text of a descriptor. Returns `holder` itself if no text changes. */
export function mapStoredSql(holder: Ownable, change: Change): Ownable {
  const changes: Partial<StoredSql>[] = [];
  const after = mapTexts(holder, (text) => {
    const { sql = text.sql, uses = text.uses } = change(text);
    if (sql !== text.sql || uses !== text.uses) changes.push(text);
    return { sql, uses };
  });
  return changes.length === 0 ? holder : after;
}

function mapTexts(holder: Ownable, map: (text: StoredText) => StoredSql): Ownable {
  switch (holder.kind) {
    case 'view':
      return { ...holder, ...map(queryText(holder)), triggers: mapTriggers(holder, map) };
    case 'table': {
      const { traits, rowSecurity } = holder;
      const view = definitionOf(holder);
      const condition = (stored: PolicyCondition | undefined): PolicyCondition | undefined =>
        stored &&
        map(
          expressionText(stored, (ctx, expr) =>
            bindPolicyCondition(ctx, withStoredNames(withoutInheritance(holder), stored), expr),
          ),
        );
      return {
        ...holder,
        triggers: mapTriggers(holder, map),
        traits:
          view && traits?.materialized
            ? { ...traits, materialized: { ...traits.materialized, ...map(queryText(view)) } }
            : traits,
        rowSecurity: rowSecurity && {
          ...rowSecurity,
          policies: rowSecurity.policies.map((each) => ({
            ...each,
            using: condition(each.using),
            check: condition(each.check),
          })),
        },
      };
    }
    case 'routine': {
      const body = resolvedBodyOf(holder);
      const parameters = holder.parameters.map((parameter) => {
        const { defaultSql: sql, defaultUses: uses } = parameter;
        if (sql === undefined || uses === undefined) return parameter;
        const after = map(
          expressionText({ sql, uses }, (ctx, expr) => {
            const value = new ExpressionBinder(ctx, new Scope()).placed(expr);
            const { type } = withCurrentType(ctx.catalog, parameter);
            if (!isPolymorphic(type)) tryCoerce(ctx, value, type, 'assignment');
          }),
        );
        return { ...parameter, defaultSql: after.sql, defaultUses: after.uses };
      });
      return {
        ...holder,
        parameters,
        resolved: body && { ...body, ...map(bodyText(holder, body)) },
      };
    }
    default:
      return holder;
  }
}

/** A policy's text keeps the names that its table and the columns had when it was stored. */
function withStoredNames(table: TableDescriptor, { uses }: StoredSql): TableDescriptor {
  const then = uses.find(({ relationId }) => relationId === table.id);
  if (then === undefined) return table;
  const columns = table.columns.map((column) => {
    const name = then.columns.find(({ id }) => id === column.id)?.name;
    return name === undefined ? { ...column, isHidden: true } : { ...column, name };
  });
  return { ...table, schema: then.schema, name: then.name, columns };
}

function mapTriggers(
  relation: TableDescriptor | ViewDescriptor,
  map: (text: StoredText) => StoredSql,
): TableDescriptor['triggers'] {
  return relation.triggers?.map((trigger) => {
    if (trigger.when === undefined) return trigger;
    const table = relation.kind === 'view' ? tableOfView(relation) : withoutInheritance(relation);
    return {
      ...trigger,
      when: map(
        expressionText(trigger.when, (ctx, expr) =>
          bindTriggerCondition(ctx, table, trigger, expr),
        ),
      ),
    };
  });
}

function queryText(view: ViewDescriptor): StoredText {
  const { sql, uses = [] } = view;
  return {
    sql,
    uses,
    bind(today, notes) {
      const ctx = contextIn(sql, new StoredNames(today, uses), notes);
      bindTopQuery(ctx, queryOf(view));
      return ctx;
    },
    parse: () => queryOf(view),
    rewritten: (change) => printQuery(change(queryOf(view))),
  };
}

function expressionText(
  { sql, uses }: StoredSql,
  bind: (ctx: BindContext, expr: Expr) => unknown,
): StoredText {
  return {
    sql,
    uses,
    bind(today, notes) {
      const ctx = contextIn(sql, new StoredNames(today, uses), notes);
      bind(ctx, parseExpression(sql));
      return ctx;
    },
    parse: () => parseExpression(sql),
    rewritten: (change) => printExpression(change(parseExpression(sql))),
  };
}

function bodyText(routine: RoutineDescriptor, { sql, uses }: ResolvedBody): StoredText {
  return {
    sql,
    uses,
    bind(today, notes) {
      const parameters = routine.parameters.map((each) => withCurrentType(today, each));
      return bindBody({ ...routine, parameters }, new StoredNames(today, uses), notes);
    },
    parse: () => dataStatementsOf(routine),
    rewritten: (change) =>
      dataStatementsOf(routine)
        .map((each) => printDataStatement(change(each)))
        .join('; '),
  };
}

/** A routine stores the types of its parameters as they were when it was created. */
function withCurrentType(names: CatalogNames, parameter: RoutineParameter): RoutineParameter {
  return { ...parameter, type: currentType(names, typeOid(parameter.type)) ?? parameter.type };
}

/**
 * Removes a table's inheritance information. This allows binding in the middle of a statement, when a parent may have
 * changed before its children.
 */
export function withoutInheritance<T extends Descriptor>(found: T): T {
  return found.kind === 'table' && found.family ? { ...found, family: undefined } : found;
}

/** Returns the context that bound the text, or undefined if the text is not valid with these names. */
export function tryBind(
  text: StoredText,
  today: CatalogNames,
  notes = new QueryNotes(),
): BindContext | undefined {
  try {
    return text.bind(today, notes);
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}
