/**
 * Finds the objects that depend on a role: those it owns, those it has privileges on, and policies that apply to it.
 * These dependencies block DROP ROLE and fill `pg_shdepend`.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Address, CatalogAddress } from '../../catalog/dependencies.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { isOwnable } from '../../catalog/descriptors.ts';
import { PUBLIC } from '../../catalog/roles/acl.ts';
import { databaseWithOid, databasesOf, rolesIn } from '../../catalog/roles/databases.ts';
import type { OwnedObject, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { PREDEFINED } from '../../catalog/roles/roles-descriptor.ts';
import type { ExtensionEntry, SchemaEntry } from '../../catalog/store/catalog-entries.ts';
import { allFunctions, signatureOf } from '../../catalog/system/function-rows.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { derivedSchemaOid } from '../../catalog/tables/part-oids.ts';
import type { ObjectKinds, RoleReference } from '../../ddl/object-kind.ts';
import { describeObject, kindAt, kindOfDescriptor } from '../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { displayName, typeOfOid } from '../../types/type-registry.ts';
import { rolesOfOwned } from '../role-references.ts';
import { subscriptionsOf } from '../../catalog/roles/subscriptions.ts';
import { largeObjectUses } from '../large-object/statements.ts';

interface RoleUse {
  readonly at: CatalogAddress;
  /** The object's address, or its description if it has no descriptor. */
  readonly what: Address | string;
  readonly role: number;
  readonly type: RoleReference['type'];
}

interface UseSources {
  readonly kinds: ObjectKinds;
  readonly roles: RolesDescriptor;
  readonly descriptors: readonly Descriptor[];
  readonly schemas: readonly SchemaEntry[];
  readonly extensions: readonly ExtensionEntry[];
}

type Place = Pick<RoleUse, 'at' | 'what'>;

export function* usesOfRole(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  role: number,
  catalog = editor.ports.catalog,
): Steps<readonly RoleUse[]> {
  const descriptors = yield* catalog.scans.all();
  const schemas = yield* catalog.entries.schemas();
  const extensions = yield* catalog.entries.extensions();
  const all = [...roleUses({ kinds: editor.ports.kinds, roles, descriptors, schemas, extensions })];
  return all.filter((use) => use.role === role).sort((a, b) => a.at[1] - b.at[1]);
}

const USES = { owner: 'owner of', privileges: 'privileges for', policy: 'target of' } as const;

/** Returns a line such as `owner of table t`, for a use in the current database. */
export function* describeUse(editor: SchemaEditor, { what, type }: RoleUse): Steps<string> {
  const object =
    typeof what === 'string' ? what : describeObject(editor, must(yield* editor.object(what)));
  return `${USES[type]} ${object}`;
}

/** Returns a line such as `2 objects in database shop` for each other database in which objects depend on the role. */
export function* usesElsewhere(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  role: number,
): Steps<readonly string[]> {
  const { catalog } = editor.ports;
  const lines: string[] = [];
  for (const { oid, name } of databasesOf(roles)) {
    if (oid === catalog.database) continue;
    const uses = yield* usesOfRole(editor, rolesIn(roles, oid), role, catalog.ofDatabase(oid));
    const large = yield* largeObjectUses(editor, role, { database: oid });
    const count = uses.filter(({ at }) => !isClusterWide(at)).length + large.count;
    if (count > 0) lines.push(`${count} ${count === 1 ? 'object' : 'objects'} in database ${name}`);
  }
  return lines;
}

/** Checks whether an object is listed in a catalog that all databases share. */
export function isClusterWide([classId]: CatalogAddress): boolean {
  return classId === CLASS.database || classId === CLASS.subscription;
}

/** Yields all dependencies on roles, except on predefined roles, which can never be dropped. */
export function* roleUses(sources: UseSources): Iterable<RoleUse> {
  for (const use of allUses(sources)) {
    if (use.role !== PUBLIC && !PREDEFINED.some(({ oid }) => oid === use.role)) yield use;
  }
}

function* allUses(sources: UseSources): Iterable<RoleUse> {
  const { kinds, roles, descriptors } = sources;
  for (const holder of descriptors.filter(isOwnable)) {
    for (const { from, role, type } of kindOfDescriptor(kinds, holder).roleReferences(holder))
      yield {
        at: kindAt(kinds, from, holder).catalogAddress(from, holder),
        what: from,
        role,
        type,
      };
  }
  for (const object of roles.objects) {
    const place = placeOf(sources, object);
    if (place !== undefined) for (const each of rolesOfOwned(object)) yield { ...place, ...each };
  }
  for (const { oid, name, owner: role } of subscriptionsOf(roles))
    yield { at: [CLASS.subscription, oid], what: `subscription ${name}`, role, type: 'owner' };
  for (const { oid, role, schema, kind, acl } of roles.defaults) {
    const name = roles.roles.find((each) => each.oid === role)?.name ?? '';
    const where = schema === undefined ? '' : ` in schema ${schema}`;
    const what = `default privileges on new ${KINDS[kind]} belonging to role ${name}${where}`;
    for (const each of rolesOfOwned({ owner: role, acl }))
      yield { at: [CLASS.defaultAcl, oid], what, ...each };
  }
}

const KINDS = {
  r: 'relations',
  S: 'sequences',
  f: 'functions',
  T: 'types',
  n: 'schemas',
  L: 'large objects',
} as const;

function placeOf(
  { roles, schemas, extensions }: UseSources,
  object: OwnedObject,
): Place | undefined {
  const { kind, of } = object;
  const at = (catalog: number, oid: number, what: string): Place => ({ at: [catalog, oid], what });
  switch (kind) {
    case 'd':
      return at(CLASS.database, Number(of), `database ${databaseWithOid(roles, Number(of))?.name}`);
    case 'n': {
      const oid = schemas.find(({ name }) => name === of)?.oid ?? derivedSchemaOid(String(of));
      return at(CLASS.schema, oid, `schema ${of}`);
    }
    case 'e': {
      const name = extensions.find(({ oid }) => oid === of)?.name;
      return at(CLASS.extension, Number(of), `extension ${name}`);
    }
    case 'T': {
      const type = typeOfOid(Number(of));
      return at(CLASS.type, Number(of), `type ${type === undefined ? of : displayName(type)}`);
    }
    case 'f': {
      const found = allFunctions().find(({ oid }) => oid === of);
      return found && at(CLASS.function, Number(of), `function ${signatureOf(found)}`);
    }
  }
}
