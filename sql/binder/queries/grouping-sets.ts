/**
 * Expands GROUP BY into grouping sets. A plain GROUP BY is one set, while GROUPING SETS, ROLLUP and CUBE group the same
 * rows in several ways (PostgreSQL manual, section 7.2.4). The GROUPING function tells the sets apart.
 */
import { scalarKey } from '../../algebra/scalar-key.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr, GroupBy, Grouping, GroupingItem } from '../../parser/ast/ast.ts';
import { INT4 } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { collectorOf } from '../calls/calls.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { callOf } from '../calls/call-of.ts';

const SETS_MAX = 4096;
const CUBE_ITEMS_MAX = 12;
const GROUPING_ARGUMENTS_MAX = 31;

export type GroupingSet = readonly Scalar[];

/** Expands a GROUP BY clause into its grouping sets. Expressions are bound in text order. */
export function groupingSets(
  ctx: BindContext,
  groupBy: GroupBy,
  bind: (expr: Expr) => Scalar,
): readonly GroupingSet[] {
  const product = groupBy.items
    .map((item) => setsOf(ctx, item, bind))
    .reduce<readonly GroupingSet[]>(
      (sets, more) => {
        if (sets.length * more.length > SETS_MAX) {
          const message = `too many grouping sets present (maximum ${SETS_MAX})`;
          throw new SqlError(SQLSTATE.STATEMENT_TOO_COMPLEX, message);
        }
        return sets.flatMap((set) => more.map((other) => [...set, ...other]));
      },
      [[]],
    );
  if (!groupBy.isDistinct) return product;
  const keyOf = (set: GroupingSet): string => [...new Set(set.map(scalarKey))].sort().join();
  return [...new Map(product.map((set) => [keyOf(set), set])).values()];
}

/**
 * Keeps two select items with the same expression apart when grouping sets name both: in `SELECT n AS a, n AS b ...
 * GROUP BY a, ROLLUP (b)`, only `b` is NULL in the subtotal. The returned function takes a grouping expression and the
 * item that it names, if any. If the same expression is already grouped for another item, the function wraps it in an
 * identity call to make it distinct, and updates the item in `items`.
 */
export function separateGroups<Item extends { readonly expr: Scalar }>(
  groupBy: GroupBy,
  items: Item[],
): (group: Scalar, item: Item | undefined) => Scalar {
  const hasSets = groupBy.items.some(({ kind }) =>
    ['rollup', 'cube', 'grouping sets'].includes(kind),
  );
  if (!hasSets) return (group) => group;
  const keys = items.map(({ expr }) => scalarKey(expr));
  const owners = new Map<string, number>();
  return (group, named) => {
    const key = scalarKey(group);
    const at = named === undefined ? keys.indexOf(key) : items.indexOf(named);
    if (!owners.has(key)) owners.set(key, at);
    const item = items[at];
    if (item === undefined || owners.get(key) === at) return group;
    const expr = callOf(`item ${at + 1}`, group.type, [group], ([value = null]) => value);
    items[at] = { ...item, expr };
    return expr;
  };
}

function setsOf(
  ctx: BindContext,
  item: GroupingItem,
  bind: (expr: Expr) => Scalar,
): readonly GroupingSet[] {
  const inner = (items: readonly GroupingItem[]): readonly (readonly GroupingSet[])[] =>
    items.map((each) => setsOf(ctx, each, bind));
  switch (item.kind) {
    case 'all':
      return [inner(item.items).flat(2)];
    case 'grouping sets':
      return inner(item.items).flat();
    case 'rollup': {
      const parts = inner(item.items).map((sets) => sets.flat());
      return [...parts.map((_, i) => parts.slice(0, parts.length - i).flat()), []];
    }
    case 'cube': {
      if (item.items.length > CUBE_ITEMS_MAX) {
        const message = `CUBE is limited to ${CUBE_ITEMS_MAX} elements`;
        throw ctx.error(SQLSTATE.TOO_MANY_COLUMNS, message, item.position);
      }
      return inner(item.items).reduceRight<readonly GroupingSet[]>(
        (sets, part) => [...sets.map((set) => [...part.flat(), ...set]), ...sets],
        [[]],
      );
    }
    default:
      return [[bind(item)]];
  }
}

/** Binds a GROUPING call. Its values are computed later, when the grouping sets are known (grouping.ts). */
export function bindGrouping(binder: ExprBinder, { args, position }: Grouping): Scalar {
  const { ctx } = binder;
  if (args.length > GROUPING_ARGUMENTS_MAX) {
    const message = `GROUPING must have fewer than ${GROUPING_ARGUMENTS_MAX + 1} arguments`;
    throw ctx.error(SQLSTATE.TOO_MANY_ARGUMENTS, message, position);
  }
  const placed = args.map((arg) => binder.placed(arg));
  const scalars = placed.map(({ scalar }) => scalar);
  const collector = collectorOf(binder, scalars, position, 'grouping operations');
  const column = ctx.newColumn('grouping', INT4);
  collector.groupings.push({ column, args: placed, position });
  return columnScalar(column);
}
