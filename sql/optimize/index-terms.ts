/**
 * Matches expression indexes and partial indexes to a scan. Each indexed expression becomes a virtual column, which
 * replaces that expression in the conditions, so the index can be treated as a plain one. A partial index is usable
 * only if the query's conditions imply its predicate.
 */
import { must } from '../../base/assert.ts';
import { implies } from '../algebra/implication.ts';
import type { ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { scalarKey } from '../algebra/scalar-key.ts';
import { rewriteScalar } from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import type { ColumnDescriptor, IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { foldScalar } from '../compile/fold.ts';
import { parseExpression } from '../parser/parse.ts';
import { FOLD_CONTEXT } from '../compile/fold-context.ts';
import type { BoundOverRow } from '../compile/row-expressions.ts';
import { bindRow, bindValue } from '../compile/row-expressions.ts';
import { and, not } from '../binder/expressions/predicates.ts';
import { conditionsOf, conjunctsOf } from './conditions.ts';
import { withoutNegations } from './negations.ts';

interface Terms {
  readonly condition: BoundOverRow | undefined;
  readonly expressions: readonly (BoundOverRow | undefined)[];
}

/** Real columns have positive ids, and those that the plan builder adds count down from -1. */
const FIRST_VIRTUAL_ID = -(1 << 29);

const known = new WeakMap<TableDescriptor, Map<number, Terms>>();

function termsOf(table: TableDescriptor, index: IndexDescriptor): Terms {
  const ofTable = known.getOrInsertComputed(table, () => new Map<number, Terms>());
  let terms = ofTable.get(index.id);
  if (terms === undefined) {
    const { where, columns } = index;
    terms = {
      condition:
        where === undefined
          ? undefined
          : bindRow(table, parseExpression(where), where, 'index predicates'),
      expressions: columns.map(({ expression }) => {
        if (expression === undefined) return undefined;
        const { sql } = expression;
        return bindValue(table, parseExpression(sql), sql, 'index expressions');
      }),
    };
    ofTable.set(index.id, terms);
  }
  return terms;
}

/**
 * Rewrites an index expression over the scan's columns, and folds its constants so that it matches the query's
 * expressions.
 */
function within(scan: ScanRel, { scalar, target }: BoundOverRow): Scalar {
  const columns = new Map(
    target.scan.columns.map(({ id }, i) => [id, must(scan.columns[i])] as const),
  );
  const moved = rewriteScalar(scalar, (part) => {
    const column = part.kind === 'column' ? columns.get(part.id) : undefined;
    return column === undefined ? undefined : columnScalar(column);
  });
  return foldScalar(moved, FOLD_CONTEXT);
}

/** Cached by the columns of a scan, because the planner asks once for each alternative that it considers. */
const predicates = new WeakMap<ScanRel['columns'], Map<BoundOverRow, Scalar>>();

/** Returns the predicate of a partial index over the scan's columns, or undefined for any other index. */
export function predicateOf(scan: ScanRel, index: IndexDescriptor): Scalar | undefined {
  const condition = index.where === undefined ? undefined : termsOf(scan.table, index).condition;
  if (condition === undefined) return undefined;
  const ofScan = predicates.getOrInsertComputed(
    scan.columns,
    () => new Map<BoundOverRow, Scalar>(),
  );
  return ofScan.getOrInsertComputed(condition, () => within(scan, condition));
}

/** A scan extended with virtual columns, and the index redefined as a plain index over them. */
export interface VirtualIndex {
  readonly scan: ScanRel;
  readonly index: IndexDescriptor;
  /** Replaces each indexed expression with its virtual column. */
  readonly replace: (scalar: Scalar) => Scalar;
}

/**
 * Builds the virtual-column view of an index. Returns undefined for a partial index whose predicate the conditions do
 * not imply.
 */
export function virtualIndexFor(
  scan: ScanRel,
  index: IndexDescriptor,
  conjuncts: readonly Scalar[],
): VirtualIndex | undefined {
  const predicate =
    scan.provenIndexes?.has(index.id) === true ? undefined : predicateOf(scan, index);
  if (predicate !== undefined && !isProven(conjuncts, predicate)) return undefined;
  const { expressions } = termsOf(scan.table, index);
  const columns = [...scan.columns];
  const descriptors: ColumnDescriptor[] = [...scan.table.columns];
  const made = new Map<string, Scalar>();
  const keys = index.columns.map((key, i) => {
    const bound = expressions[i];
    if (bound === undefined) return key;
    const scalar = within(scan, bound);
    const id = FIRST_VIRTUAL_ID - i;
    const column = { id, name: '', type: scalar.type };
    columns.push(column);
    descriptors.push({
      id,
      name: '',
      type: scalar.type,
      isNotNull: false,
      defaultSql: undefined,
      missing: null,
      isHidden: true,
      identity: undefined,
      ownedSequenceId: undefined,
    });
    made.set(scalarKey(scalar), columnScalar(column));
    if (scalar.type.name === 'bool') addRestated(made, scalar, columnScalar(column));
    return { ...key, columnId: id };
  });
  return {
    scan: { ...scan, columns, table: { ...scan.table, columns: descriptors } },
    index: { ...index, columns: keys },
    replace: (scalar) => rewriteScalar(scalar, (part) => made.get(scalarKey(part))),
  };
}

/** The planner may have restated a condition that repeats the predicate. */
function isProven(conjuncts: readonly Scalar[], predicate: Scalar): boolean {
  if (implies(conjuncts, predicate)) return true;
  const [written, restated] = [conjunctsOf(predicate), conditionsOf(predicate)];
  return restated.some((each, i) => each !== written[i]) && implies(conjuncts, and(restated));
}

/** An index on `(a > b)` must also match `a <= b`, because the planner turns `NOT (a > b)` into that. */
function addRestated(made: Map<string, Scalar>, expression: Scalar, column: Scalar): void {
  for (const isNegated of [false, true]) {
    const restated = withoutNegations(not(expression, isNegated));
    const key = scalarKey(restated);
    if (restated.kind !== 'column' && !made.has(key)) made.set(key, not(column, isNegated));
  }
}

/** Returns the indexes of the table that have this expression as a key column, each with its text of the expression. */
export function indexesOnExpression(
  scan: ScanRel,
  scalar: Scalar,
): { readonly index: IndexDescriptor; readonly sql: string }[] {
  return scan.table.indexes.flatMap((index) => {
    if (index.columns.every(({ expression }) => expression === undefined)) return [];
    const { expressions } = termsOf(scan.table, index);
    const place = expressions.findIndex(
      (each) => each && scalarKey(within(scan, each)) === scalarKey(scalar),
    );
    const sql = index.columns[place]?.expression?.sql;
    return sql === undefined ? [] : { index, sql };
  });
}
