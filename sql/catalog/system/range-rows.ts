/** The rows of pg_range. */
import type { TypeDescriptor } from '../descriptors.ts';
import { MULTIRANGES } from '../../types/type-registry.ts';
import { boundTypeOf, subtypeOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { C_ORDER, isCollatable } from '../../types/text/collation.ts';
import type { SystemRow } from './system-row.ts';
import { operatorClassOf } from './type-facts.ts';
import { typeOf } from '../descriptors.ts';

export function builtInRangeRows(): Iterable<SystemRow> {
  return MULTIRANGES.map(rangeRow);
}

export function userRangeRows({
  types,
}: {
  readonly types: readonly TypeDescriptor[];
}): Iterable<SystemRow> {
  return types
    .map(typeOf)
    .filter(({ name, domain }) => name === 'multirange' && !domain)
    .map(rangeRow);
}

function rangeRow(multirange: SqlType): SystemRow {
  const bound = boundTypeOf(multirange);
  return {
    rngtypid: subtypeOf(multirange).oid,
    rngsubtype: bound.oid,
    rngmultitypid: multirange.oid,
    // Bounds compare by code point. With this collation, a dump loads into a database with any locale.
    rngcollation: isCollatable(bound) ? C_ORDER.oid : 0,
    rngsubopc: operatorClassOf(bound),
  };
}
