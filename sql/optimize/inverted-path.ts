/**
 * Finds the scan conditions that inverted (GIN) indexes can serve, using ordinary indexes for OR branches where needed.
 * The executor discovers the number of rows per key while reading the posting lists
 * (sql/exec/indexes/postings.ts), which wastes little work if the index does not help.
 */
import { must } from '../../base/assert.ts';
import type { ScanRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { isVolatile, usesAny } from '../algebra/walk.ts';
import type { IndexDescriptor } from '../catalog/descriptors.ts';
import { classOfColumn, indexedType } from '../catalog/tables/index-classes.ts';
import { keyRulesOf } from '../functions/inverted/key-kinds.ts';
import type { KeyRules, QueryMaker } from '../functions/inverted/key-query.ts';
import { COMMUTATORS, anyOf } from '../functions/inverted/key-query.ts';
import type { ArrayValue } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { AccessPath } from './access-path.ts';
import { boundedPaths, idOf, pathOfBranch } from './access-path.ts';
import { conjunctsOf } from './conditions.ts';
import { virtualIndexFor } from './index-terms.ts';
import { fractionOf, hasEstimate, isLarge } from './estimate.ts';
import { withoutEscapeClause } from './prefix-bounds.ts';
import { threshold } from '../../base/thresholds.ts';

/** A tree of index searches that yields the candidate rows for some conditions. */
export type SearchTerm =
  | {
      readonly kind: 'keys';
      readonly index: IndexDescriptor;
      /** Position of the column in the index. */
      readonly place: number;
      readonly other: Scalar;
      readonly query: QueryMaker;
    }
  /**
   * An ordinary index scan. `place` is set if it reads a scalar column of an inverted index, and is that column's
   * position. `path` then treats the column as a single-column index.
   */
  | { readonly kind: 'path'; readonly path: AccessPath; readonly place: number | undefined }
  | { readonly kind: 'and' | 'or'; readonly operands: readonly SearchTerm[] };

export interface InvertedPath {
  readonly term: SearchTerm;
  /** The conditions that inverted indexes serve. */
  readonly served: readonly Scalar[];
}

const ALTERNATIVES_MAX = threshold('inverted-path.ALTERNATIVES_MAX', 100, 1);
/** If a condition is known to match more rows, a scan is faster than fetching them. */
const FRACTION_MAX = 0.3;

/** Builds the index search for the conditions, or returns undefined if no inverted index applies. */
export function chooseInverted(
  scan: ScanRel,
  conjuncts: readonly Scalar[],
): InvertedPath | undefined {
  const indexes = scan.table.indexes.filter((each) => each.isInverted && !each.isBuilding);
  if (indexes.length === 0) return undefined;
  const columns = indexes.flatMap((index) => columnsOf(scan, index, conjuncts));
  const served: Scalar[] = [];
  const operands: SearchTerm[] = [];
  for (const conjunct of conjuncts) {
    const term = termOf(scan, columns, conjunct);
    if (term === undefined || !indexesIn(term).some((index) => index.isInverted)) continue;
    if (isLarge(scan) && hasEstimate(scan, conjunct) && fractionOf(scan, [conjunct]) > FRACTION_MAX)
      continue;
    served.push(conjunct);
    operands.push(term);
  }
  if (operands.length === 0) return undefined;
  // Rebuild the scalar-column terms from all served conditions, so that two bounds on one column form one span.
  const spans = columns.flatMap((column) => column.termOf(served) ?? []);
  const rest = operands.filter(({ kind }) => kind !== 'path');
  return { term: { kind: 'and', operands: [...rest, ...spans.filter(isPath)] }, served };
}

function isPath({ kind }: SearchTerm): boolean {
  return kind === 'path';
}

export function indexesIn(term: SearchTerm): IndexDescriptor[] {
  if (term.kind === 'path') return [term.path.index];
  return term.kind === 'keys' ? [term.index] : [...new Set(term.operands.flatMap(indexesIn))];
}

/** A searchable column of an inverted index. The index is known to contain every row that the query wants. */
interface SearchedColumn {
  readonly termOf: (conjuncts: readonly Scalar[]) => SearchTerm | undefined;
}

function termOf(
  scan: ScanRel,
  columns: readonly SearchedColumn[],
  condition: Scalar,
): SearchTerm | undefined {
  for (const column of columns) {
    const term = column.termOf([condition]);
    if (term !== undefined) return term;
  }
  if (condition.kind !== 'or' || condition.operands.length > ALTERNATIVES_MAX.value)
    return undefined;
  const operands: SearchTerm[] = [];
  for (const alternative of condition.operands) {
    const parts = conjunctsOf(alternative);
    const terms = parts.flatMap((part) => termOf(scan, columns, part) ?? []);
    const path = pathOfBranch(scan, parts, []);
    if (path !== undefined) terms.push({ kind: 'path', path, place: undefined });
    if (terms.length === 0) return undefined;
    operands.push({ kind: 'and', operands: terms });
  }
  return { kind: 'or', operands };
}

function columnsOf(
  scan: ScanRel,
  index: IndexDescriptor,
  conjuncts: readonly Scalar[],
): SearchedColumn[] {
  const standIn = virtualIndexFor(scan, index, conjuncts);
  if (standIn === undefined) return [];
  const own = outputIds(standIn.scan);
  return index.columns.flatMap((column, place): SearchedColumn[] => {
    const { keys } = classOfColumn(scan.table, index, column);
    const virtualColumn = must(standIn.index.columns[place]);
    if (keys === 'none') return [];
    if (keys === 'value') {
      const alone = { id: index.id, name: index.name, isUnique: false, isConstraint: false };
      const indexes = [{ ...alone, columns: [{ ...virtualColumn, expression: undefined }] }];
      const single = { ...standIn.scan, table: { ...standIn.scan.table, indexes } };
      const pathTerm: SearchedColumn['termOf'] = (conditions) => {
        const path = boundedPaths(single, conditions.map(standIn.replace)).find(
          (p) => !p.isPrimary,
        );
        const of = { ...index, columns: [column] };
        return path && { kind: 'path', path: { ...path, index: of }, place };
      };
      return [{ termOf: pathTerm }];
    }
    const type = indexedType(scan.table, column);
    const keyed = { id: idOf(standIn.scan, virtualColumn), type, own, rules: keyRulesOf(keys) };
    const keysTerm: SearchedColumn['termOf'] = ([condition]) => {
      const found = condition && keysFor(withoutEscapeClause(standIn.replace(condition)), keyed);
      return found && { kind: 'keys', index, place, ...found };
    };
    return [{ termOf: keysTerm }];
  });
}

interface KeyedColumn {
  readonly id: ColumnId;
  readonly type: SqlType;
  readonly rules: KeyRules;
  /** All columns of the table. */
  readonly own: ReadonlySet<ColumnId>;
}

function keysFor(
  condition: Scalar,
  { id, type, rules, own }: KeyedColumn,
): { readonly other: Scalar; readonly query: QueryMaker } | undefined {
  const isAny = condition.kind === 'quantified' && condition.quantifier === 'any';
  if (condition.kind !== 'binary' && !isAny) return undefined;
  const { left, right, operator } = condition;
  const isColumn = (side: Scalar): boolean =>
    side.kind === 'cast'
      ? side.cast.isRelabel && isColumn(side.operand)
      : side.kind === 'column' && side.id === id;
  const isLeft = isColumn(left);
  if (!isLeft && (isAny || !isColumn(right))) return undefined;
  const other = isLeft ? right : left;
  const isOwn = usesAny(other, own);
  if (isOwn || isVolatile(other)) return undefined;
  const symbol = isLeft ? operator.symbol : COMMUTATORS[operator.symbol];
  const otherType = isLeft ? operator.rightType : operator.leftType;
  let query = symbol === undefined ? undefined : rules.queryFor(symbol, type, otherType);
  if (query === undefined || (operator.isCollated === true && symbol === '~~')) return undefined;
  if (operator.isCollated === true && symbol === '~~*') query = withoutLetterI(query);
  return { other, query: isAny ? ofAnyElement(query) : query };
}

/** Trigrams are in the usual lower case, so they say nothing about the letters that a locale converts differently. */
function withoutLetterI(query: QueryMaker): QueryMaker {
  const widened = (unit: string): string => (/[iıİìíĩ\p{M}]/iu.test(unit) ? '%' : unit);
  return (pattern, ctx) => query((pattern as string).replace(/\\?./gsu, widened), ctx);
}

function ofAnyElement(query: QueryMaker): QueryMaker {
  return (array, ctx) =>
    anyOf(
      (array as ArrayValue).elements.flatMap((each) => (each === null ? [] : query(each, ctx))),
    );
}
