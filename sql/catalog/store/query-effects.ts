/**
 * Decides whether a new version of a table or view can change the result of a query (TXN-54). It lists the changes that
 * cannot, so a new field of a descriptor counts as one that can.
 */
import type {
  Descriptor,
  IndexDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from '../descriptors.ts';
import type { Acl } from '../roles/acl.ts';
import { aclOf } from '../roles/role-privileges.ts';

type Queried = TableDescriptor | ViewDescriptor;

/** The fields that are ignored in every part of a descriptor. `keepsPrivileges` compares the ACLs. */
const IGNORED: ReadonlySet<string> = new Set(['comment', 'constraintComment', 'acl']);

export function isTableOrView(descriptor: Descriptor | undefined): descriptor is Queried {
  return descriptor?.kind === 'table' || descriptor?.kind === 'view';
}

/** Returns true if the versions differ only in statistics, comments, new privileges, new indexes and index names. */
export function keepsQueryResults(before: Queried, after: Queried): boolean {
  const indexIds = new Set(before.kind === 'table' ? before.indexes.map(({ id }) => id) : []);
  return (
    isSame(comparedPart(before, indexIds), comparedPart(after, indexIds)) &&
    keepsPrivileges(aclOf('r', before), aclOf('r', after)) &&
    before.columns.every(({ acl }, i) => keepsPrivileges(acl, after.columns[i]?.acl))
  );
}

function comparedPart(relation: Queried, indexIds: ReadonlySet<number>): object {
  if (relation.kind === 'view') return { ...relation, version: 0 };
  const { primary, indexes, family } = relation;
  const ofIndex = (index: IndexDescriptor): object => ({ ...index, name: '', isBuilding: false });
  return {
    ...relation,
    version: 0,
    statistics: undefined,
    analyses: undefined,
    nextIndexId: 0,
    hasCopiedRows: undefined,
    primary: ofIndex(primary),
    indexes: indexes.filter(({ id }) => indexIds.has(id)).map(ofIndex),
    // The version of a partitioned table's definition rises with each of these changes too.
    family: family && {
      ...family,
      definition: family.definition?.readableFrom,
      places: family.places?.map((each) => ({
        ...each,
        definition: each.definition?.readableFrom,
      })),
    },
  };
}

function keepsPrivileges(before: Acl = [], after: Acl = []): boolean {
  return before.every(({ grantee, grantor, privileges }) => {
    const now = after.find((item) => item.grantee === grantee && item.grantor === grantor);
    return Array.from(privileges).every((letter) => now?.privileges.includes(letter));
  });
}

/** A new version shares most parts with the old one. Other objects than records and arrays must be identical. */
function isSame(one: unknown, other: unknown): boolean {
  if (one === other) return true;
  if (Array.isArray(one) && Array.isArray(other))
    return one.length === other.length && one.every((item, i) => isSame(item, other[i]));
  if (!isRecord(one) || !isRecord(other)) return false;
  return Object.keys({ ...one, ...other }).every(
    (field) => IGNORED.has(field) || isSame(one[field], other[field]),
  );
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value?.constructor === Object;
}
