/**
 * Binds the SEARCH and CYCLE clauses of WITH RECURSIVE. They add columns that record how each row was reached. In
 * PostgreSQL's terms, the sequence column orders the rows depth-first or breadth-first, the path column lists the rows
 * visited so far, and the mark column flags a row that is already on its path, which stops the recursion there.
 */
import { must } from '../../../base/assert.ts';
import type { ProjectItem, Rel, RelColumn } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { notSupported, SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  CommonTableExpr,
  CycleClause,
  Expr,
  FromItem,
  QueryBody,
  SelectExpr,
  SetOperation,
} from '../../parser/ast/ast.ts';
import { BOOL, INT8 } from '../../types/sql-type.ts';
import type { BindContext, BoundQuery } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { coerceCommon, constant } from '../expressions/coerce.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { Scope } from '../scope.ts';

export interface SearchCycleColumns {
  /** The added columns, which follow the CTE's own columns. */
  readonly columns: readonly RelColumn[];
  /** Adds the initial values of the added columns to the non-recursive term. */
  start(first: BoundQuery): BoundQuery;
  /** Rewrites the recursive term so that it also selects the added columns of the working table's row. */
  rewriteRecursiveTerm(body: SetOperation): QueryBody;
  /**
   * Computes the added columns of the recursive term's rows from the values of the rows that they were derived from.
   */
  step(next: Rel): Rel;
}

/**
 * An added column, with its expression in the non-recursive term (`first`) and in the recursive term (`next`). Both use
 * the names of `scopeOf`.
 */
interface Part {
  readonly name: string;
  readonly first: Expr;
  readonly next: Expr;
}

/**
 * Internal names in the generated expressions. They cannot clash with the CTE's columns, which are named by `place`
 * there.
 */
const [SEQUENCE, MARK, PATH, TO, OTHERWISE, ZERO, ONE] = ['s', 'm', 'p', 't', 'o', '0', '1'];

/** Returns undefined if the CTE has neither a SEARCH nor a CYCLE clause. */
export function bindSearchCycle(
  ctx: BindContext,
  definition: CommonTableExpr,
  given: readonly RelColumn[],
): SearchCycleColumns | undefined {
  const { search, cycle, position } = definition;
  if (search === undefined && cycle === undefined) return undefined;
  const names = given.map(({ name }) => name);
  const [to, otherwise] = marksOf(ctx, cycle);
  const parts = [
    ...sequenceOf(ctx, definition, names),
    ...(cycle === undefined ? [] : cycleOf(ctx, cycle, names)),
  ];
  const own = parts.map(({ name }) => name);
  const scopeOf = (columns: readonly RelColumn[]): Scope => {
    const known = new Map<string, Scalar>([
      [TO, to],
      [OTHERWISE, otherwise],
      [ZERO, constant(INT8, 0n)],
      [ONE, constant(INT8, 1n)],
    ]);
    columns.forEach((column, i) => {
      known.set(i < names.length ? place(i) : must(own[i - names.length]), columnScalar(column));
    });
    return new Scope({
      columns: [...known].map(([name, value]) => {
        return {
          name,
          value,
          column: { id: 0, name, type: value.type },
          tableId: 0,
          columnNumber: 0,
        };
      }),
    });
  };
  const bind = (scope: Scope, expr: Expr): Scalar =>
    new ExpressionBinder(ctx, scope.in('SELECT')).bind(expr);
  const firstScope = scopeOf(given);
  const titles: Readonly<Record<string, string | undefined>> = {
    [SEQUENCE]: search?.sequence,
    [MARK]: cycle?.mark,
    [PATH]: cycle?.path,
  };
  const columns = parts.map(({ name, first }) => {
    return ctx.newColumn(titles[name] ?? name, bind(firstScope, first).type);
  });
  const passed = (all: readonly RelColumn[]): ProjectItem[] =>
    all.slice(0, names.length).map((column) => ({ column, expr: columnScalar(column) }));
  return {
    columns,
    start: ({ rel, columns: all }) => {
      const scope = scopeOf(all);
      const made = parts.map(({ first }, i): ProjectItem => {
        const { name, type } = must(columns[i]);
        return { column: ctx.newColumn(name, type), expr: bind(scope, first) };
      });
      const items = [...passed(all), ...made];
      return { rel: { kind: 'project', input: rel, items }, columns: items.map((i) => i.column) };
    },
    rewriteRecursiveTerm: (body) => withColumns(definition, body, columns, position),
    step: (next) => {
      const all = outputColumns(next);
      const scope = scopeOf(all);
      const made = parts.map(({ next: expr }, i): ProjectItem => {
        const { name, type } = must(columns[i]);
        return { column: ctx.newColumn(name, type), expr: bind(scope, expr) };
      });
      const input: Rel =
        cycle === undefined
          ? next
          : {
              kind: 'filter',
              input: next,
              condition: bind(scope, binary('<>', ref(MARK), ref(TO))),
            };
      return { kind: 'project', input, items: [...passed(all), ...made] };
    },
  };
}

// -- definitions of the added columns ---------------------------------------------------------------------------------

function sequenceOf(
  ctx: BindContext,
  { search, cycle }: CommonTableExpr,
  names: readonly string[],
): readonly Part[] {
  if (search === undefined) return [];
  const { sequence, columns, position } = search;
  const fail = (message: string): SqlError => ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  const fields = columnRefsOf(ctx, 'search', search, names);
  if (names.includes(sequence)) {
    throw fail(`search sequence column name "${sequence}" already used in WITH query column list`);
  }
  for (const [what, name] of [
    ['mark', cycle?.mark],
    ['path', cycle?.path],
  ]) {
    if (name !== sequence) continue;
    throw fail(`search sequence column name and cycle ${what} column name are the same`);
  }
  if (search.isDepthFirst) return [pathPart(SEQUENCE, fields)];
  const depth: Expr = { kind: 'field', operand: ref(SEQUENCE), name: 'f1', position };
  return columns.length === 0
    ? []
    : [
        {
          name: SEQUENCE,
          first: row([ref(ZERO), ...fields]),
          next: row([binary('+', depth, ref(ONE)), ...fields]),
        },
      ];
}

function cycleOf(ctx: BindContext, cycle: CycleClause, names: readonly string[]): readonly Part[] {
  const { mark, path, position } = cycle;
  const fail = (message: string): SqlError => ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  const fields = columnRefsOf(ctx, 'cycle', cycle, names);
  for (const [what, name] of [
    ['mark', mark],
    ['path', path],
  ] as const) {
    if (!names.includes(name)) continue;
    throw fail(`cycle ${what} column name "${name}" already used in WITH query column list`);
  }
  if (mark === path) throw fail('cycle mark column name and cycle path column name are the same');
  const isOnPath: Expr = {
    kind: 'quantified',
    operator: '=',
    schema: undefined,
    left: row(fields),
    quantifier: 'any',
    right: ref(PATH),
    position: -1,
  };
  const next: Expr = {
    kind: 'case',
    operand: undefined,
    branches: [{ when: isOnPath, then: ref(TO) }],
    otherwise: ref(OTHERWISE),
    position: -1,
  };
  return [{ name: MARK, first: ref(OTHERWISE), next }, pathPart(PATH, fields)];
}

/** Defines a path column: an array of the rows visited so far, including the current one. */
function pathPart(name: string, fields: readonly Expr[]): Part {
  return {
    name,
    first: { kind: 'array', elements: [row(fields)], position: -1 },
    next: binary('||', ref(name), row(fields)),
  };
}

/** Returns the two values of the mark column: one for a row that closes a cycle, and one for all other rows. */
function marksOf(ctx: BindContext, cycle: CycleClause | undefined): readonly [Scalar, Scalar] {
  if (cycle?.values === undefined) return [constant(BOOL, true), constant(BOOL, false)];
  const binder = new ExpressionBinder(ctx, new Scope().in('CYCLE'));
  const placed = [cycle.values.to, cycle.values.otherwise].map((expr) => binder.placed(expr));
  const { scalars } = coerceCommon(ctx, placed, 'CYCLE');
  return [must(scalars[0]), must(scalars[1])];
}

function columnRefsOf(
  ctx: BindContext,
  what: 'search' | 'cycle',
  { columns, position }: Pick<CycleClause, 'columns' | 'position'>,
  names: readonly string[],
): Expr[] {
  return columns.map((name, i) => {
    const at = names.indexOf(name);
    if (at < 0) {
      const message = `${what} column "${name}" not in WITH query column list`;
      throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
    }
    if (columns.indexOf(name) === i) return ref(place(at));
    const message = `${what} column "${name}" specified more than once`;
    throw ctx.error(SQLSTATE.DUPLICATE_COLUMN, message, position);
  });
}

// -- syntax -----------------------------------------------------------------------------------------------------------

/** Returns the internal name of the CTE's column at index `i`. */
function place(i: number): string {
  return `column ${i}`;
}

function ref(name: string): Expr {
  return { kind: 'column ref', parts: [name], position: -1 };
}

function row(fields: readonly Expr[]): Expr {
  return { kind: 'row', fields, position: -1 };
}

function binary(operator: string, left: Expr, right: Expr): Expr {
  return { kind: 'binary', operator, schema: undefined, left, right, position: -1 };
}

/** Returns the recursive term with `columns` of the working table appended to its select list. */
function withColumns(
  { name }: CommonTableExpr,
  { left, right }: SetOperation,
  columns: readonly RelColumn[],
  position: number,
): QueryBody {
  const clause = 'with a SEARCH or CYCLE clause, the';
  if (isUnion(left)) throw notSupported(`${clause} left side of the UNION must be a SELECT`);
  const body = right.kind === 'query' ? right.body : right;
  if (body.kind !== 'select') {
    const message = `${clause} right side of the UNION must be a SELECT`;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
  }
  const alias = body.from.map((item) => aliasOf(item, name)).find((found) => found !== undefined);
  if (alias === undefined) {
    throw notSupported(
      `${clause} recursive reference to WITH query "${name}" must be at the top level of its right-hand SELECT`,
    );
  }
  const more = columns.map((column): SelectExpr => {
    const expr: Expr = { kind: 'column ref', parts: [alias, column.name], position };
    return { kind: 'select expr', expr, alias: undefined, position };
  });
  const select = { ...body, items: [...body.items, ...more] };
  return right.kind === 'query' ? { ...right, body: select } : select;
}

function isUnion(body: QueryBody): boolean {
  return body.kind === 'set operation' || (body.kind === 'query' && isUnion(body.body));
}

/**
 * Returns the alias under which a FROM item refers to the recursive CTE `name`, or undefined if it does not refer to
 * it.
 */
function aliasOf(item: FromItem, name: string): string | undefined {
  if (item.kind === 'join') return aliasOf(item.left, name) ?? aliasOf(item.right, name);
  const isIt =
    item.kind === 'table ref' && item.name.schema === undefined && item.name.name === name;
  return isIt ? (item.alias?.name ?? name) : undefined;
}
