/**
 * Protects the objects that the script of `coord` has created. The server reads and writes such a table directly, by
 * column position, and knows nothing of indexes, constraints or triggers that a user would add.
 *
 * Every new version of a descriptor is compared with the old one, so no statement needs a check of its own. Only the
 * fields listed here may differ. The dependency graph prevents a member from being dropped.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { fencedBy } from '../../catalog/tables/fenced-by.ts';
import { isLeaseTable } from '../../catalog/tables/lease-table.ts';
import { COORD } from '../../coord/coord-schema.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

type Member = TableDescriptor | RoutineDescriptor;

/** The fields that users may change, in a descriptor or in any of its parts. */
const CHANGEABLE: ReadonlySet<string> = new Set([
  'version',
  'acl',
  'comment',
  'constraintComment',
  'rowSecurity',
  'namedRelations',
  'referencedBy',
  'routineVersion',
  'statistics',
  'analyses',
  'tuning',
  'columnGroups',
  'replicaIdentity',
  'isReplicaIdentity',
  'writeRefusals',
  'isClustered',
  'nextIndexId',
]);

export function isScriptMember(
  object: Descriptor | undefined,
): object is Member & { readonly extensionOid: number } {
  const mayBelong = object?.kind === 'table' || object?.kind === 'routine';
  return mayBelong && object.schema === COORD && object.extensionOid !== undefined;
}

/**
 * Returns the version of a table or routine to write. While the script of an extension runs, it is marked as a member.
 * At other times, a change to a member fails with 0A000 if it goes beyond what users may change.
 */
export function withMembership<T extends Member>(
  { ports: { extensionOid } }: SchemaEditor,
  before: T | undefined,
  after: T,
): T {
  if (extensionOid !== undefined) return { ...after, extensionOid, initialAcl: after.acl };
  checkMemberChange(before, after);
  return after;
}

function checkMemberChange(before: Member | undefined, after: Member): void {
  if (!isScriptMember(before)) return;
  const name = `${before.schema}.${before.name}`;
  if (!isScriptMember(after) || definitionOf(before) !== definitionOf(after))
    throw cannotChange(`${before.kind === 'table' ? 'table' : before.word} ${name}`);
  if (before.kind !== 'table' || after.kind !== 'table' || isLeaseTable(before)) return;
  const known = new Set(before.referencedBy?.map(({ tableId }) => tableId));
  if (after.referencedBy?.some(({ tableId }) => !known.has(tableId)) !== true) return;
  throw notSupported(
    `a foreign key cannot reference table ${name}`,
    `Of the tables of extension "${COORD}", only ${COORD}.leases can be referenced.`,
  );
}

/** Fails with 0A000 if an extension has created the schema. */
export function* checkSchemaChange(catalog: TxnCatalog, schema: string): Steps<void> {
  if (schema === COORD && (yield* catalog.entries.extensions()).some(({ name }) => name === COORD))
    throw cannotChange(`schema ${schema}`);
}

function cannotChange(object: string): SqlError {
  return notSupported(
    `cannot change ${object} because it belongs to extension "${COORD}"`,
    'You can change only privileges, comments, row security, statistics and placement.',
  );
}

function definitionOf(member: Member): string {
  if (member.kind === 'routine') return canonical(member);
  const { indexes, triggers, referencedBy, ignoresForeignKeys } = member;
  return canonical({
    ...member,
    // REINDEX gives an index a new id.
    indexes: indexes.map((index) => ({ ...index, id: undefined })),
    parameters: { fence: fencedBy(member) },
    // A data-only dump may run DISABLE TRIGGER ALL, which is harmless if it disables no action.
    ignoresForeignKeys: (triggers ?? referencedBy) && ignoresForeignKeys,
  });
}

/** Returns a text that does not depend on the order of fields, on empty fields, or on the changeable ones. */
function canonical(value: unknown): string {
  if (value === undefined) return '';
  if (typeof value === 'bigint') return String(value);
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  return Object.entries(value)
    .flatMap(([key, field]) => {
      const text = CHANGEABLE.has(key) ? '' : canonical(field);
      return text === '' ? [] : `${key}(${text})`;
    })
    .sort()
    .join();
}
