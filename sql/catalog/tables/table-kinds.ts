/** Classifies relations as users see them: their persistence, and whether a table is a materialized view. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  Descriptor,
  MaterializedQuery,
  TableDescriptor,
  ViewDescriptor,
} from '../descriptors.ts';
import { columnsByName } from '../descriptors.ts';
import { isTemporary } from '../temporary/temporary-ids.ts';

export function persistenceOf(relation: Descriptor): 'permanent' | 'unlogged' | 'temporary' {
  if (isTemporary(relation)) return 'temporary';
  return relation.kind === 'table' && relation.traits?.isUnlogged === true
    ? 'unlogged'
    : 'permanent';
}

/** Returns the query of a materialized view, or undefined for any other object. */
export function materializedOf(relation: Descriptor | undefined): MaterializedQuery | undefined {
  return relation?.kind === 'table' ? relation.traits?.materialized : undefined;
}

/** Returns the object's kind as statements and messages name it. */
export function kindOf(object: Descriptor): string {
  return materializedOf(object) === undefined ? object.kind : 'materialized view';
}

/**
 * Returns the descriptor of a view, or an equivalent view descriptor for a materialized view. Returns undefined for any
 * other object.
 */
export function definitionOf(relation: Descriptor | undefined): ViewDescriptor | undefined {
  if (relation?.kind === 'view') return relation;
  if (relation?.kind !== 'table' || relation.traits?.materialized === undefined) return undefined;
  const { id, schema, name, version, owner, acl } = relation;
  const { sql, uses, ruleOid } = relation.traits.materialized;
  const columns = columnsByName(relation);
  return { kind: 'view', id, schema, name, version, owner, acl, columns, sql, uses, ruleOid };
}

/** Rejects a read of a materialized view that has not been populated. */
export function requirePopulated(table: TableDescriptor): void {
  if (materializedOf(table)?.isPopulated !== false) return;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `materialized view "${table.name}" has not been populated`,
    { hint: 'Use the REFRESH MATERIALIZED VIEW command.' },
  );
}
