/** The operators of exclusion constraints. They are the only built-in operators that have rows in `pg_operator`. */
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { functionOid } from '../../catalog/system/function-oids.ts';
import { OWNER } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { asWritten } from '../../catalog/tables/exclusion.ts';
import { indexedType } from '../../catalog/tables/index-classes.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';
import { BOOL, typeOid } from '../../types/sql-type.ts';

interface ExclusionOperator {
  readonly oid: number;
  readonly oprname: string;
  readonly oprleft: number;
  readonly oprright: number;
}

/** Returns the operators in the order of the constraint's definition. Other indexes have none. */
export function exclusionOperators(
  table: TableDescriptor,
  index: IndexDescriptor,
): ExclusionOperator[] {
  return asWritten(index).columns.flatMap((column) => {
    if (column.exclusion === undefined) return [];
    const type = indexedType(table, column);
    const { symbol, leftType, rightType } = resolveBinary(column.exclusion.operator, type, type);
    const [oprleft, oprright] = [typeOid(leftType), typeOid(rightType)];
    const oid = functionOid(`${symbol}(${oprleft},${oprright})`);
    return { oid, oprname: symbol, oprleft, oprright };
  });
}

/** Returns the operators of all constraints, by OID. */
export function usedExclusionOperators(
  schema: SchemaSnapshot,
): ReadonlyMap<number, ExclusionOperator> {
  const used = schema.descriptors.flatMap((each) =>
    each.kind === 'table' ? each.indexes.flatMap((index) => exclusionOperators(each, index)) : [],
  );
  return new Map(used.map((each) => [each.oid, each]));
}

export function exclusionOperatorRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  const common = {
    oprnamespace: schema.schemaOid('pg_catalog'),
    oprowner: OWNER,
    oprkind: 'b',
    oprresult: BOOL.oid,
  };
  return [...usedExclusionOperators(schema).values()].map((each) => ({ ...common, ...each }));
}
