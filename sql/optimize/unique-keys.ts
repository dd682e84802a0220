/**
 * Proves that some columns identify the rows of a relation. The proof assumes two rows that agree in these columns,
 * and follows them down the tree until a unique index or a grouping shows that they are the same row. Columns of an
 * outer query count as constants. Nothing enforces the keys of the system tables, so `system-catalogs.test.ts` checks
 * them.
 */
import { columnUnder, hasSameDatums } from '../algebra/lossless-casts.ts';
import type { JoinRel, ProjectItem, Rel, ScanRel } from '../algebra/rel.ts';
import { outputColumns, outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { freeColumns, isVolatile, usesAny } from '../algebra/walk.ts';
import type { IndexColumn, IndexDescriptor } from '../catalog/descriptors.ts';
import { isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import { keyKeepsValue } from '../rowcodec/row-key.ts';
import { isIntegerType } from '../types/sql-type.ts';
import { isNondeterministic } from '../types/text/collation.ts';
import { conjunctsOf, isEquality } from './conditions.ts';
import { isDeclaredNotNull } from './nullability.ts';
import { threshold } from '../../base/thresholds.ts';

/** The columns in which the two rows agree. */
type Agreed = ReadonlyMap<ColumnId, 'equal' | 'equal or null'>;

/** The most relations that one proof visits. An inner join is tried from both sides, which could take exponential time. */
const STEPS_MAX = threshold('unique-keys.STEPS_MAX', 200, 1);

/**
 * Returns true if no two rows are equal in all the columns. With `withNulls`, NULL counts as equal to NULL, as it does
 * in DISTINCT, GROUP BY and ORDER BY.
 */
export function isUniqueOn(
  rel: Rel,
  ids: ReadonlySet<ColumnId>,
  { withNulls }: { readonly withNulls: boolean },
): boolean {
  const agreed: Agreed = new Map([...ids].map((id) => [id, withNulls ? 'equal or null' : 'equal']));
  return new Proof().isSameRow(rel, agreed);
}

/** Returns true if at most one row satisfies the conditions, for any values of the columns of other relations. */
export function matchesAtMostOne(rel: Rel, conjuncts: readonly Scalar[]): boolean {
  const fixed = withEqualities(new Map(), conjuncts, rel);
  return isUniqueOn(rel, new Set(fixed.keys()), { withNulls: false });
}

class Proof {
  #steps = 0;

  isSameRow(rel: Rel, agreed: Agreed): boolean {
    if (++this.#steps > STEPS_MAX.value) return false;
    const isAgreed = (column: { readonly id: ColumnId } | undefined): boolean =>
      column !== undefined && agreed.has(column.id);
    switch (rel.kind) {
      case 'scan':
        return hasUniqueIndex(rel, agreed);
      case 'values':
        return rel.rows.length <= 1;
      case 'filter':
        return this.isSameRow(rel.input, withEqualities(agreed, conjunctsOf(rel.condition), rel));
      case 'project':
        return this.isSameRow(rel.input, agreedBelow(rel.items, agreed));
      case 'aggregate':
        if (rel.sets !== undefined) return false;
        if (rel.groupBy.every(({ column }) => isAgreed(column))) return true;
        return this.isSameRow(rel.input, agreedBelow(rel.groupBy, agreed));
      case 'distinct': {
        const keys = rel.on?.map(columnUnder) ?? outputColumns(rel);
        return keys.every(isAgreed) || this.isSameRow(rel.input, agreed);
      }
      case 'limit': {
        const isOne = rel.limit?.kind === 'constant' && Number(rel.limit.value) === 1;
        return (isOne && rel.ties === undefined) || this.isSameRow(rel.input, agreed);
      }
      case 'set operation':
      case 'recursion':
        return !rel.isAll && rel.columns.every(isAgreed);
      case 'join':
        return this.#isSamePair(rel, agreed);
      case 'sort':
      case 'window':
      case 'lock':
      case 'with':
        return this.isSameRow(rel.input, agreed);
      default:
        return false;
    }
  }

  #isSamePair(join: JoinRel, given: Agreed): boolean {
    const { joinKind, left, right } = join;
    if (joinKind === 'full') return false;
    if (joinKind === 'semi' || joinKind === 'anti') return this.isSameRow(left, given);
    const on = conjunctsOf(join.condition);
    const agreed = joinKind === 'inner' ? withEqualities(given, on, join) : given;
    // Once the row of the first side is the same, its columns are constants for the second side.
    const follows = (first: Rel, second: Rel): boolean =>
      this.isSameRow(first, agreed) && this.isSameRow(second, withEqualities(agreed, on, second));
    if (joinKind !== 'right' && follows(left, right)) return true;
    return joinKind !== 'left' && freeColumns(right).size === 0 && follows(right, left);
  }
}

/** Adds the columns of `rel` that the conditions equate with a constant or with an agreed column. */
function withEqualities(given: Agreed, conjuncts: readonly Scalar[], rel: Rel): Agreed {
  const own = outputIds(rel);
  const agreed = new Map(given);
  const add = (key: Scalar, value: Scalar): void => {
    const [column, other] = [columnUnder(key), columnUnder(value)];
    const isFixed = (other !== undefined && agreed.has(other.id)) || !usesAny(value, own);
    if (column !== undefined && isFixed) agreed.set(column.id, 'equal');
  };
  for (const conjunct of conjuncts) {
    if (!isEquality(conjunct) || isVolatile(conjunct)) continue;
    const { left, right } = conjunct;
    // Other mixed types can match several values. For example, two timestamps can equal one `timestamptz`.
    const areIntegers = isIntegerType(left.type) && isIntegerType(right.type);
    if (!areIntegers && !hasSameDatums(left.type, right.type)) continue;
    add(left, right);
    add(right, left);
  }
  return agreed;
}

function agreedBelow(items: readonly ProjectItem[], agreed: Agreed): Agreed {
  return new Map(
    items.flatMap(({ column, expr }) => {
      const how = agreed.get(column.id);
      const source = how && columnUnder({ kind: 'collate', type: column.type, operand: expr });
      return how === undefined || source === undefined ? [] : [[source.id, how] as const];
    }),
  );
}

function hasUniqueIndex(scan: ScanRel, agreed: Agreed): boolean {
  const { table, tree, columns } = scan;
  if (tree !== undefined && !isPartitioned(table)) return false;
  const isAgreed = (index: IndexDescriptor, key: IndexColumn): boolean => {
    const column = columns[table.columns.findIndex(({ id }) => id === key.columnId)];
    if (column === undefined || !agreed.has(column.id)) return false;
    const { id, type } = column;
    // A collation or operator class of the index may tell values apart that are equal in the column.
    const isCustom = (key.collationId ?? key.operatorClass) !== undefined;
    if (isCustom && (isNondeterministic(type) || !keyKeepsValue(type))) return false;
    return (
      agreed.get(id) === 'equal' || index.areNullsEqual === true || isDeclaredNotNull(scan, id)
    );
  };
  return [table.primary, ...table.indexes].some(
    (index) => isAlwaysUnique(index) && index.columns.every((key) => isAgreed(index, key)),
  );
}

function isAlwaysUnique(index: IndexDescriptor): boolean {
  const { isUnique, where, timing, isTemporal, isBuilding, lacksParts } = index;
  const isComplete = isBuilding !== true && lacksParts !== true;
  return isUnique && isComplete && (where ?? timing ?? isTemporal) === undefined;
}
