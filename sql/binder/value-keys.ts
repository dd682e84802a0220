/**
 * Compares expressions by value, for the checks that decide whether a query is valid. Stored views and function bodies
 * rely on that: `SELECT a + 1 ... GROUP BY next(a)` is accepted if `next` is inlined as `a + 1`. What a query means as
 * written always comes first (written-forms.ts).
 */
import type { Rel } from '../algebra/rel.ts';
import { scalarKey, writtenKey } from '../algebra/scalar-key.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { mapInputs, mapScalars, rewriteScalar } from '../algebra/walk.ts';
import type { BindContext } from './bind-context.ts';
import type { Scope, ScopeColumn } from './scope.ts';

/** Maps a column to another column of the same rows that always has the same value. */
export type Copies = ReadonlyMap<ColumnId, ColumnId>;

/** Where an expression is bound. */
export interface Place {
  readonly ctx: BindContext;
  readonly scope: Scope;
}

/**
 * Returns the columns that a subquery in FROM selects more than once. Those of outer queries count only without
 * grouping sets, which may set one of two copies to NULL.
 */
export function copiesIn({ ctx, scope }: Place): Copies {
  const copies = new Map<ColumnId, ColumnId>();
  const noteCopy = ({ column }: ScopeColumn): void => {
    if (column.copyOf !== undefined) copies.set(column.id, column.copyOf);
  };
  let level: Scope | undefined = scope;
  for (; level !== undefined; level = ctx.isInGroupingSets ? undefined : level.parent)
    for (const { columns } of level.tables) columns.forEach(noteCopy);
  return copies;
}

/** Like `scalarKey`, but a copy of a column has the key of the original. */
export function valueKey(scalar: Scalar, copies: Copies): string {
  if (copies.size === 0) return scalarKey(scalar);
  const inScalar = (whole: Scalar): Scalar =>
    rewriteScalar(
      whole,
      (part) =>
        part.kind === 'column' ? { ...part, id: copies.get(part.id) ?? part.id } : undefined,
      inQuery,
    );
  const inQuery = (rel: Rel): Rel => mapScalars(mapInputs(rel, inQuery), inScalar);
  return scalarKey(inScalar(scalar));
}

/**
 * Returns the key by which calls that are evaluated after grouping share a result. Only grouping sets can make equal
 * operands differ.
 */
export function operandsKey(place: Place, operands: readonly Scalar[]): string {
  const copies = copiesIn(place);
  return operands
    .map((operand) =>
      place.ctx.isInGroupingSets ? writtenKey(operand) : valueKey(operand, copies),
    )
    .join();
}

/** Maps each column to the first one with the same key. */
export function copiesAmong(columns: readonly (readonly [ColumnId, string])[]): Copies {
  const firsts = new Map<string, ColumnId>();
  const copies = new Map<ColumnId, ColumnId>();
  for (const [id, key] of columns) {
    const first = firsts.get(key);
    if (first === undefined) firsts.set(key, id);
    else copies.set(id, first);
  }
  return copies;
}
