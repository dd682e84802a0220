/**
 * Gathers everything that the system catalog rows of one relation depend on. Those rows must be built from a
 * `RelationFacts` object alone, so they can be cached for as long as that object stays the same.
 */
import type { Descriptor, RelationDescriptor } from '../catalog/descriptors.ts';
import { calleeIds } from '../catalog/routines/derived-routines.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import type { SchemaSnapshot } from './schema-snapshot.ts';
import type { ReferencedKey } from './referenced-keys.ts';
import { referencedKey } from './referenced-keys.ts';
import { mentionedIds } from './mentioned-objects.ts';

export interface RelationFacts {
  readonly relation: RelationDescriptor;
  /** OID of the relation's schema. */
  readonly namespace: number;
  readonly isReferenced: boolean;
  /** The roles, which are needed to print ACLs. Undefined if neither the relation nor its columns have an ACL. */
  readonly roles: RolesDescriptor | undefined;
  /** Ids of the other objects that the relation refers to: tables, sequences, types and collations. */
  readonly otherIds: readonly number[];
  /**
   * The descriptors of `otherIds`, and of the functions behind the aggregates, operators and casts among them. Dropped
   * objects are missing.
   */
  readonly others: ReadonlyMap<number, Descriptor>;
  /** The key that each foreign key references, in the order of `foreignKeys`. */
  readonly referencedKeys: readonly ReferencedKey[];
}

const NO_OTHERS: ReadonlyMap<number, Descriptor> = new Map();

/** The most recently computed facts of each relation. */
const known = new WeakMap<RelationDescriptor, RelationFacts>();

export function relationFacts(schema: SchemaSnapshot, relation: RelationDescriptor): RelationFacts {
  const last = known.get(relation);
  if (last !== undefined && isStillValid(schema, last)) return last;
  const otherIds = mentionedIds(relation);
  const others = new Map<number, Descriptor>();
  for (const id of otherIds) {
    const other = schema.descriptor(id);
    if (other !== undefined) others.set(id, other);
    for (const callee of other?.kind === 'routine' ? calleeIds(other) : []) {
      const found = schema.descriptor(callee);
      if (found !== undefined) others.set(callee, found);
    }
  }
  const facts = {
    relation,
    namespace: schema.schemaOid(relation.schema),
    isReferenced: schema.isReferenced(relation),
    roles: hasPrivileges(relation) ? schema.roles : undefined,
    otherIds,
    others: others.size === 0 ? NO_OTHERS : others,
    referencedKeys: referencedKeysOf(schema, relation),
  };
  known.set(relation, facts);
  return facts;
}

function isStillValid(schema: SchemaSnapshot, facts: RelationFacts): boolean {
  const { relation, namespace, isReferenced, roles, otherIds, others } = facts;
  return (
    schema.schemaOid(relation.schema) === namespace &&
    schema.isReferenced(relation) === isReferenced &&
    (roles === undefined || schema.roles === roles) &&
    otherIds.every((id) => schema.descriptor(id) === others.get(id)) &&
    JSON.stringify(referencedKeysOf(schema, relation)) === JSON.stringify(facts.referencedKeys)
  );
}

function referencedKeysOf(schema: SchemaSnapshot, relation: RelationDescriptor): ReferencedKey[] {
  if (relation.kind !== 'table') return [];
  return relation.foreignKeys.map((key) => {
    const referenced = schema.descriptor(key.referencedTableId);
    return referencedKey(referenced?.kind === 'table' ? referenced : relation, key);
  });
}

function hasPrivileges(relation: RelationDescriptor): boolean {
  if (relation.acl !== undefined) return true;
  return relation.kind !== 'sequence' && relation.columns.some(({ acl }) => acl !== undefined);
}
