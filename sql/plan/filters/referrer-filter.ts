/**
 * Builds the read filter (TXN-20) for a foreign key's search of its referencing table. Without one, deleting a parent
 * row would conflict with every write to a child table that has no index on the foreign key.
 */
import { must } from '../../../base/assert.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { frameOf } from '../../compile/frame.ts';
import { RowEnv } from '../../compile/row-env.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { ForeignKeyLink } from '../../exec/constraints/foreign-key-link.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import { TEXT_ARRAY } from '../../functions/text/text-lists.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, TEXT, isScalarType } from '../../types/sql-type.ts';
import type { ParameterizedFilter } from './scan-filter.ts';
import { planParameterizedFilter } from './scan-filter.ts';

const planned = new WeakMap<ForeignKeyLink, ParameterizedFilter>();

/** Returns a filter that matches at least the rows that reference one of `referenced`. */
export function referrerFilter(
  link: ForeignKeyLink,
  referenced: readonly Row[],
  ctx: EvalContext,
): ReadFilter | undefined {
  const lists = link.referencingValues(referenced, ctx);
  if (lists === undefined) return undefined;
  let filterOf = planned.get(link);
  if (filterOf === undefined) planned.set(link, (filterOf = planFilter(link)));
  const arrays = lists.map((values) => listArray(values));
  return filterOf(frameOf(ctx, arrays));
}

/** The search uses every column, because a referential action rewrites the whole row. Column ids are ordinals. */
function planFilter({ from: table, fromOrdinals }: ForeignKeyLink): ParameterizedFilter {
  const ordinals = [...table.columns.keys()];
  const env = new RowEnv(ordinals, undefined, () => {
    throw internalError('a read filter cannot contain a subquery');
  });
  const conditions = fromOrdinals.flatMap(
    (ordinal, index) => equalsAny(ordinal, must(table.columns[ordinal]).type, index) ?? [],
  );
  const id = ordinals.length;
  return planParameterizedFilter({
    id,
    table,
    ordinals,
    env,
    guard: [],
    conditions,
    restriction: undefined,
    cutoff: undefined,
  });
}

/** Returns `column = ANY ($index)`, or undefined if the comparison would need a cast. */
function equalsAny(id: number, columnType: SqlType, index: number): Scalar | undefined {
  const type = columnType.name === 'varchar' ? TEXT : columnType;
  const operator = isScalarType(type) ? attempt(() => resolveBinary('=', type, type)) : undefined;
  if (operator?.leftType.name !== type.name || operator.rightType.name !== type.name) {
    return undefined;
  }
  const left: Scalar = { kind: 'column', type, id, name: '', position: -1 };
  // The leader does not look at the type of the array.
  const right: Scalar = { kind: 'parameter', type: TEXT_ARRAY, index };
  return { kind: 'quantified', type: BOOL, quantifier: 'any', operator, left, right };
}
