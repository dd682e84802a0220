/** Checks that no permanent object depends on a temporary one. The checks run when the catalog is written. */
import { notSupported } from '../../errors/sql-error.ts';
import type { Descriptor } from '../descriptors.ts';
import { systemRelation } from '../system/system-table.ts';
import { TEMPORARY_SCHEMA, isTemporary, isTemporaryId } from './temporary-ids.ts';

export function checkTemporarySchema(descriptor: Descriptor): void {
  if (isTemporary(descriptor)) {
    if (descriptor.schema !== TEMPORARY_SCHEMA)
      rejectTemporarySchemaMove(TEMPORARY_SCHEMA, descriptor.schema);
    rejectSystemName(descriptor);
    return;
  }
  if (descriptor.schema === TEMPORARY_SCHEMA) {
    throw notSupported(
      `a temporary ${descriptor.kind} is not supported`,
      'Tables, views, sequences and routines can be temporary.',
    );
  }
}

/** Lookups try `pg_catalog` before the temporary schema, so the unqualified name would mean the system relation. */
function rejectSystemName({ kind, name }: Descriptor): void {
  if (kind === 'routine' || !name.startsWith('pg_')) return;
  if (systemRelation('pg_catalog', name, 18) === undefined) return;
  throw notSupported(
    `a temporary ${kind} cannot have the name of system relation "${name}"`,
    'Choose another name.',
  );
}

export function rejectTemporaryDependency(id: number, neededId: number): void {
  if (isTemporaryId(id) || !isTemporaryId(neededId)) return;
  throw notSupported(
    'a permanent object cannot depend on a temporary object',
    'Make both objects temporary, or both permanent.',
  );
}

/** Rejects SET SCHEMA into or out of the temporary schema. */
export function rejectTemporarySchemaMove(from: string, to: string): void {
  if (from !== TEMPORARY_SCHEMA && to !== TEMPORARY_SCHEMA) return;
  throw notSupported('cannot move objects into or out of temporary schemas');
}

/** Rejects statements that would change the temporary schema itself. */
export function requirePermanentSchema(schema: string): void {
  if (schema !== TEMPORARY_SCHEMA) return;
  throw notSupported(
    'the temporary schema cannot be changed',
    'Use DISCARD TEMP to drop all temporary objects.',
  );
}

/** Rejects statements on the ranges of a temporary table, which has none. */
export function requirePermanentTable(table: Descriptor): void {
  if (isTemporary(table))
    throw notSupported(`temporary table "${table.name}" is not stored in ranges`);
}
