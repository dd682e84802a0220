/**
 * The replica identity of a table: the columns by which a subscriber finds the row that an update or a delete changes.
 * An operation is refused if a publication sends it and the subscriber could not apply it.
 *
 * Statements on rows never read publications. Every schema change stores the outcome in the descriptors of the affected
 * tables (sql/objects/publication/write-refusals.ts), so the schema fence makes it effective at all nodes.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Descriptor, IndexDescriptor, TableDescriptor } from '../descriptors.ts';
import { namedIndexes } from '../descriptors.ts';
import { columnIdIn, isPartition, isPartitioned } from '../partitions/inheritance-tree.ts';
import type { PublicationDescriptor, PublishedTable } from '../publications.ts';
import { isPublishable, lineageOf, listingOf, publishedAs } from '../publications.ts';
import { isTemporary } from '../temporary/temporary-ids.ts';
import { immediatePrimaryKey } from './exclusion.ts';

export const REFUSABLE_OPERATIONS = ['update', 'delete'] as const;
export type RefusableOperation = (typeof REFUSABLE_OPERATIONS)[number];

/** What does not fit the replica identity, or that there is none. The first reason that applies is reported. */
const REASONS = ['row filter', 'column list', 'no identity'] as const;
type RefusalReason = (typeof REASONS)[number];

export type WriteRefusals = Readonly<Partial<Record<RefusableOperation, RefusalReason>>>;

/** Returns undefined for REPLICA IDENTITY FULL and NOTHING. A deferrable primary key is not a replica identity. */
export function replicaIdentityIndex(table: TableDescriptor): IndexDescriptor | undefined {
  const setting = table.traits?.replicaIdentity;
  if (setting === undefined) return immediatePrimaryKey(table);
  return namedIndexes(table).find(({ isReplicaIdentity }) => isReplicaIdentity === true);
}

/** Returns the ids of the identity columns, which are none if the table has no replica identity. */
export function replicaIdentityOf(table: TableDescriptor): 'full' | readonly number[] {
  if (table.traits?.replicaIdentity === 'full') return 'full';
  return replicaIdentityIndex(table)?.columns.map(({ columnId }) => columnId) ?? [];
}

/** Returns the operations that a table must refuse, or undefined if there are none. */
export function writeRefusalsOf(
  table: TableDescriptor,
  publications: readonly PublicationDescriptor[],
  tableById: (id: number) => Descriptor | undefined,
): WriteRefusals | undefined {
  if (isPartitioned(table)) return undefined;
  const lineage = lineageOf(table, tableById);
  const refusals: Partial<Record<RefusableOperation, RefusalReason>> = {};
  for (const operation of REFUSABLE_OPERATIONS) {
    const reasons = publications.flatMap((publication) => {
      const as = publication.operations.includes(operation) && publishedAs(publication, lineage);
      return as ? (mismatchOf(table, as, listingOf(publication, as.id)) ?? []) : [];
    });
    const reason = REASONS.find((each) => reasons.includes(each));
    if (reason !== undefined) refusals[operation] = reason;
  }
  return Object.keys(refusals).length === 0 ? undefined : refusals;
}

/** `listing` is the publication's entry for `as`, which is the table or one of its ancestors. */
function mismatchOf(
  table: TableDescriptor,
  as: TableDescriptor,
  listing: PublishedTable | undefined,
): RefusalReason | undefined {
  const identity = replicaIdentityOf(table);
  // A list never covers REPLICA IDENTITY FULL, because it would not include a column that is added later.
  if (identity === 'full') return listing?.columnIds === undefined ? undefined : 'column list';
  const own = (columnId: number): number => columnIdIn(table, as, columnId);
  if (listing?.filter?.columns.some(({ id }) => !identity.includes(own(id)))) return 'row filter';
  const listed = listing?.columnIds?.map(own);
  if (listed !== undefined && !identity.every((id) => listed.includes(id))) return 'column list';
  return identity.length === 0 ? 'no identity' : undefined;
}

export function hasWriteRefusals(
  table: TableDescriptor,
  refusals: WriteRefusals | undefined,
): boolean {
  return REFUSABLE_OPERATIONS.every((each) => refusalOf(table, each) === refusals?.[each]);
}

export function refusalOf(
  { traits }: TableDescriptor,
  operation: RefusableOperation,
): RefusalReason | undefined {
  return traits?.writeRefusals?.[operation];
}

/** Fails with 55000 or 42P10 if the table refuses the operation. */
export function requireNotRefused(table: TableDescriptor, operation: RefusableOperation): void {
  const reason = refusalOf(table, operation);
  if (reason === undefined) return;
  const [verb, doing] =
    operation === 'update' ? ['update', 'updating'] : ['delete from', 'deleting from'];
  const message = `cannot ${verb} table "${table.name}"`;
  if (reason === 'no identity') {
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      `${message} because it does not have a replica identity and publishes ${operation}s`,
      { hint: `To enable ${doing} the table, set REPLICA IDENTITY using ALTER TABLE.` },
    );
  }
  throw new SqlError(SQLSTATE.INVALID_COLUMN_REFERENCE, message, {
    detail:
      reason === 'row filter'
        ? 'Column used in the publication WHERE expression is not part of the replica identity.'
        : 'Column list used by the publication does not cover the replica identity.',
  });
}

/**
 * Checks whether a new version of a table may have other refusals, or its partitions may. `before` is undefined for a
 * new table, which no publication lists yet.
 */
export function mayChangeRefusals(
  before: TableDescriptor | undefined,
  after: TableDescriptor,
): boolean {
  if (isTemporary(after)) return false;
  if (before === undefined) return isPartition(after) || replicaIdentityIndex(after) === undefined;
  const factsOf = (table: TableDescriptor): string => {
    const ancestors = table.family?.places?.map(({ parentId }) => parentId);
    return JSON.stringify([
      table.schema,
      isPublishable(table),
      ancestors,
      replicaIdentityOf(table),
    ]);
  };
  return factsOf(before) !== factsOf(after);
}
