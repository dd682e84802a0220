/**
 * Expands GROUP BY into grouping sets. A plain GROUP BY is one set, while GROUPING SETS, ROLLUP and CUBE group the same
 * rows in several ways (PostgreSQL manual, section 7.2.4). The GROUPING function tells the sets apart.
 */
import { must } from '../../../base/assert.ts';
import { writtenKey } from '../../algebra/scalar-key.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr, GroupBy, Grouping, GroupingItem } from '../../parser/ast/ast.ts';
import { INT4 } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { collectorOf } from '../calls/calls.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { isWrittenConstant, writtenAsName } from '../written-forms.ts';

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
  const keyOf = (set: GroupingSet): string => [...new Set(set.map(writtenKey))].sort().join();
  return [...new Map(product.map((set) => [keyOf(set), set])).values()];
}

export function hasGroupingSets(groupBy: GroupBy | undefined): boolean {
  const kinds = ['rollup', 'cube', 'grouping sets'];
  return groupBy?.items.some(({ kind }) => kinds.includes(kind)) === true;
}

/**
 * Keeps two select items with the same expression apart, as PostgreSQL does. In `SELECT n AS a, n AS b ... GROUP BY a,
 * ROLLUP (b)`, only `b` is NULL in the subtotal. A constant is the key of one item only, even if no set names the other.
 *
 * The returned function takes a grouping expression and the item that it names, if any, and returns the key. It gives
 * each item that must be distinct a written form of its own, in `items`.
 */
export function separateGroups<Item extends { readonly expr: Scalar }>(
  groupBy: GroupBy,
  items: Item[],
): (group: Scalar, item: Item | undefined) => Scalar {
  if (!hasGroupingSets(groupBy)) return (group) => group;
  const keys = items.map(({ expr }) => writtenKey(expr));
  const owners = new Map<string, number>();
  const separate = (at: number): Scalar => {
    const item = must(items[at]);
    const expr = writtenAsName(item.expr, `item ${at + 1}`);
    items[at] = { ...item, expr };
    return expr;
  };
  return (group, named) => {
    const key = writtenKey(group);
    const at = named === undefined ? keys.indexOf(key) : items.indexOf(named);
    const owner = owners.get(key);
    if (owner !== undefined) return at < 0 || at === owner ? group : separate(at);
    owners.set(key, at);
    if (isWrittenConstant(group))
      for (const [i, other] of keys.entries()) if (other === key && i !== at) separate(i);
    return group;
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
