/**
 * The collations of index keys and partition keys. Each key column records the order in which it is stored, so an index
 * from before sort keys existed stays in code point order, whatever the collation of its column.
 */
import type { IndexColumn, TableDescriptor } from '../descriptors.ts';
import type { Collation } from '../../types/text/collation.ts';
import {
  C_ORDER,
  activeCollation,
  orderedType,
  holdsText,
  hasSortKeys,
  ownCollation,
} from '../../types/text/collation.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { SqlType } from '../../types/sql-type.ts';

/** Returns the collation by which a table's values of this type sort without a COLLATE clause. */
export function naturalCollation(
  table: Pick<TableDescriptor, 'collation'>,
  type: SqlType,
): Collation | undefined {
  if (!holdsText(type)) return undefined;
  return (
    ownCollation(type) ?? ((type.element ?? type).name === 'name' ? undefined : table.collation)
  );
}

/** Returns `IndexColumn.collation` for a new column of an index whose values compare in `collation`. */
export function keyCollation(
  collation: Collation | undefined,
  { operatorClass, exclusion }: Pick<IndexColumn, 'operatorClass' | 'exclusion'>,
  method = 'btree',
): Collation | undefined {
  if (collation === undefined || !hasSortKeys(collation)) return undefined;
  const isForPatterns = operatorClass?.name?.endsWith('_pattern_ops') === true;
  if (collation.isNondeterministic !== true) {
    // Where only equality matters, the text alone is the smaller key.
    const isOrdered =
      (method === 'btree' || method === 'brin') && !isForPatterns && exclusion === undefined;
    return isOrdered ? collation : undefined;
  }
  if (exclusion !== undefined) {
    const hint =
      'Use a unique constraint, or apply lower() to a column with a deterministic collation.';
    throw notSupported(
      'nondeterministic collations are not supported for exclusion constraints',
      hint,
    );
  }
  if (!isForPatterns) return collation;
  throw notSupported(
    `nondeterministic collations are not supported for operator class "${operatorClass.name}"`,
  );
}

/** Returns the type with which values of `type` are encoded in a key column. */
export function keyTypeOf(type: SqlType, { collation }: Pick<IndexColumn, 'collation'>): SqlType {
  if (collation !== undefined) return orderedType(type, collation);
  return activeCollation(type) === undefined ? type : orderedType(type, C_ORDER);
}
