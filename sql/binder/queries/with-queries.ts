/**
 * Binds WITH clauses and decides which CTEs are materialized. A CTE that is read once, or is NOT MATERIALIZED, is
 * inlined into the query that reads it. A CTE that is read several times, is MATERIALIZED, calls volatile functions or
 * locks rows runs once for all of its readers (PostgreSQL manual, section 7.8.3). A data-modifying CTE runs exactly
 * once, even if it is never read.
 */
import { must } from '../../../base/assert.ts';
import type { Rel, SharedQuery } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { canRepeat, mapInputs, mapScalars, rewriteScalar } from '../../algebra/walk.ts';
import { internalError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { RowStatement } from '../../parser/ast/ast-change.ts';
import type { CommonTableExpr, WithClause } from '../../parser/ast/ast.ts';
import type { BindContext, BoundQuery } from '../bind-context.ts';
import { bindRecursion, bindWorkingTable } from './recursion.ts';
import type { Cte } from '../scope.ts';
import { Scope } from '../scope.ts';
import { inDependencyOrder, readsItself } from './self-reference.ts';

/** Binds the CTEs of a WITH clause. Returns a scope that adds their names to those of `outer`. */
export function bindWith(ctx: BindContext, clause: WithClause | undefined, outer: Scope): Scope {
  if (clause === undefined) return outer;
  let ctes: ReadonlyMap<string, Cte> = outer.ctes;
  const seen = new Set<string>();
  for (const { name, position } of clause.ctes) {
    if (seen.has(name)) {
      const message = `WITH query name "${name}" specified more than once`;
      throw ctx.error(SQLSTATE.DUPLICATE_ALIAS, message, position);
    }
    seen.add(name);
  }
  const ordered = inDependencyOrder(clause);
  const stuck = clause.ctes.find((definition) => !ordered.includes(definition));
  if (stuck !== undefined) {
    const message = 'mutual recursion between WITH items is not implemented';
    throw ctx.refused(message, stuck.position);
  }
  for (const definition of ordered) {
    const { name, position, statement } = definition;
    const scope = new Scope({ parent: outer, ctes });
    const isTrailed = definition.search !== undefined || definition.cycle !== undefined;
    // Bind every CTE here, so that errors in an unused CTE are reported too.
    const isRecursive = clause.recursive && readsItself(definition);
    const bound =
      statement.kind !== 'query'
        ? bindChangeIn(ctx, clause, { definition, statement, scope, isRecursive })
        : isRecursive
          ? bindRecursion(ctx, definition, scope)
          : ctx.bindQuery(statement, scope);
    if (isTrailed && !isRecursive) {
      throw ctx.error(SQLSTATE.SYNTAX_ERROR, 'WITH query is not recursive', position);
    }
    ctes = new Map(ctes).set(name, {
      definition,
      scope,
      readers: 0,
      query: { ...bound, id: ctx.newId(), name },
      sources: bound.sources,
      asOf: ctx.asOf,
      isPart: !isRecursive && definition.materialized === false && canRepeat(bound.rel),
    });
  }
  return new Scope({ parent: outer, ctes });
}

function bindChangeIn(
  ctx: BindContext,
  clause: WithClause,
  parts: {
    readonly definition: CommonTableExpr;
    readonly statement: RowStatement;
    readonly scope: Scope;
    readonly isRecursive: boolean;
  },
): BoundQuery {
  const { definition, statement, scope, isRecursive } = parts;
  const { name, position } = definition;
  if (isRecursive) {
    const message = `recursive query "${name}" must not contain data-modifying statements`;
    throw ctx.error(SQLSTATE.INVALID_RECURSION, message, position);
  }
  if (ctx.notes !== undefined && ctx.top === undefined) {
    throw notSupported('views must not contain data-modifying statements in WITH');
  }
  if (ctx.top?.clause !== clause) {
    const message = 'WITH clause containing a data-modifying statement must be at the top level';
    throw ctx.refused(message, position);
  }
  const { change } = ctx.top.bindChange(ctx, statement, scope);
  const rel: Rel = { kind: 'change', change };
  return { rel, columns: outputColumns(rel) };
}

/**
 * Returns the relation for one reference to a CTE: the inlined query, a scan of its shared result, or the working
 * table.
 */
export function readCte(ctx: BindContext, cte: Cte, position: number): BoundQuery {
  const { definition, query } = cte;
  if ('kind' in query) {
    if (query.kind === 'working') return bindWorkingTable(ctx, query);
    const message =
      `recursive reference to query "${definition.name}" must not appear ` +
      'within its non-recursive term';
    throw ctx.error(SQLSTATE.INVALID_RECURSION, message, position);
  }
  const { statement } = definition;
  if ('returning' in statement && statement.returning.length === 0) {
    throw ctx.refused(`WITH query "${definition.name}" does not have a RETURNING clause`, position);
  }
  cte.readers++;
  const isFirst = cte.readers === 1;
  if (cte.isPart) {
    // Each further reference binds the query again, because it needs its own column ids.
    return isFirst || statement.kind !== 'query'
      ? query
      : ctx.readingAsOf(cte.asOf, () => ctx.bindQuery(statement, cte.scope));
  }
  const columns = isFirst
    ? query.columns
    : query.columns.map((column) => ctx.newColumn(column.name, column.type));
  return { rel: { kind: 'shared', id: query.id, name: definition.name, columns }, columns };
}

/**
 * Attaches the CTEs of `clause` to `input`. Single-use CTEs are inlined if possible, and the others go into a `with`
 * node on top.
 */
export function withQueries(clause: WithClause | undefined, scope: Scope, input: Rel): Rel {
  if (clause === undefined) return input;
  const merged = new Map<number, Rel>();
  const queries: SharedQuery[] = [];
  for (const { name } of inDependencyOrder(clause)) {
    const cte = must(scope.ctes.get(name));
    const query = sharedOf(cte);
    const isChange = query.rel.kind === 'change';
    if (cte.isPart || (cte.readers === 0 && !isChange)) continue;
    const rel = inlineCtes(query.rel, merged);
    const isAlone = cte.readers === 1 && cte.definition.materialized === undefined;
    if (isAlone && canRepeat(rel)) merged.set(query.id, rel);
    else queries.push({ ...query, rel });
  }
  const rel = inlineCtes(input, merged);
  // The remaining CTEs are referenced outside `input`, for example in SET or RETURNING, so they are materialized.
  for (const [id, query] of merged) {
    const found = clause.ctes.map((cte) => sharedOf(must(scope.ctes.get(cte.name))));
    queries.push({ ...must(found.find((each) => each.id === id)), rel: query });
  }
  return queries.length === 0 ? rel : { kind: 'with', input: rel, queries };
}

/** Returns the query of a CTE that is completely bound. */
function sharedOf({ query }: Cte): SharedQuery {
  if ('kind' in query)
    throw internalError('a recursive WITH query was used before it was completely bound');
  return query;
}

/** Inlines each of `queries` at the place that references it, and removes it from the map. */
function inlineCtes(rel: Rel, queries: Map<number, Rel>): Rel {
  if (queries.size === 0) return rel;
  if (rel.kind === 'shared') {
    const query = queries.get(rel.id);
    queries.delete(rel.id);
    return query ?? rel;
  }
  const inQuery = (query: Rel): Rel => inlineCtes(query, queries);
  return mapScalars(mapInputs(rel, inQuery), (scalar) =>
    rewriteScalar(scalar, () => undefined, inQuery),
  );
}
