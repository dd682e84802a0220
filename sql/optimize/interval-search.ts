/** Matches conditions such as `during @> now()` to the interval keys of an index (exec/indexes/interval-keys.ts). */
import { must } from '../../base/assert.ts';
import { columnUnder } from '../algebra/lossless-casts.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { isVolatile, usesAny } from '../algebra/walk.ts';
import type { IntervalSection } from '../catalog/tables/interval-sections.ts';
import { intervalSectionsOf } from '../catalog/tables/interval-sections.ts';
import { lengthClassesOf, rangeOperatorOf } from '../types/ranges/extents.ts';
import { EQUAL_FRACTION } from './default-selectivity.ts';
import { fractionOf, isLarge } from './estimate.ts';
import type { IntervalSearch, KeySearch, SearchedIndex } from './key-search.ts';
import { keysIn, rangeSearch, searchValuesOf } from './key-search.ts';
import { isRewriteOn } from './rewrites.ts';

/** `replace` substitutes virtual columns for indexed expressions. */
export function intervalSearches(
  searched: SearchedIndex,
  conjuncts: readonly Scalar[],
  replace: ((conjunct: Scalar) => Scalar) | undefined,
): KeySearch[] {
  const { scan, index, ids } = searched;
  if (index.hasIntervalKeys !== true || !isRewriteOn('interval search')) return [];
  const own = new Set([...outputIds(scan), ...ids]);
  return intervalSectionsOf(scan.table, index).flatMap((section) => {
    const group = groupSearch(searched, section);
    if (group === undefined) return [];
    const spans = keysIn(group) * must(lengthClassesOf(section.type)).length;
    return conjuncts.flatMap((conjunct): KeySearch | [] => {
      const test = testOf(replace?.(conjunct) ?? conjunct, must(ids[section.place]));
      if (test === undefined || usesAny(test.value, own) || isVolatile(test.value)) return [];
      return {
        ...group,
        equal: [{ values: searchValuesOf(group), isArray: false, isMultiple: true }],
        low: { expr: test.value, isInclusive: true, within: undefined, also: undefined },
        interval: { ...test, section, group, spans },
        served: new Set([...group.served, conjunct]),
        rows: group.rows * (isLarge(scan) ? fractionOf(scan, [conjunct]) : EQUAL_FRACTION),
      };
    });
  });
}

/** Returns the search for the section's groups, if each of their columns has an equality. */
function groupSearch(searched: SearchedIndex, { group }: IntervalSection): KeySearch | undefined {
  const { index, ids } = searched;
  const search = rangeSearch({
    ...searched,
    index: { ...index, columns: group.map((place) => must(index.columns[place])) },
    ids: group.map((place) => must(ids[place])),
  });
  return search.equal.length === group.length ? search : undefined;
}

function testOf(
  condition: Scalar,
  id: ColumnId,
): Pick<IntervalSearch, 'operator' | 'value'> | undefined {
  if (condition.kind !== 'binary') return undefined;
  const { left, right } = condition;
  const isLeft = columnUnder(left)?.id === id;
  if (!isLeft && columnUnder(right)?.id !== id) return undefined;
  const operator = rangeOperatorOf(condition.operator.symbol, isLeft);
  return operator && { operator, value: isLeft ? right : left };
}
