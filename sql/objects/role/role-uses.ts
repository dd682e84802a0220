/**
 * Finds the objects that depend on a role: those it owns, those it has privileges on, and policies that apply to it.
 * These dependencies block DROP ROLE and fill `pg_shdepend`.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { columnsByName, isOwnable } from '../../catalog/descriptors.ts';
import type { Acl } from '../../catalog/roles/acl.ts';
import { PUBLIC } from '../../catalog/roles/acl.ts';
import { databaseWithOid, databasesOf, rolesIn } from '../../catalog/roles/databases.ts';
import type { Owned } from '../../catalog/roles/role-privileges.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { OwnedObject, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { PREDEFINED } from '../../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import type { ExtensionEntry, SchemaEntry } from '../../catalog/store/txn-catalog.ts';
import { allFunctions, signatureOf } from '../../catalog/system/function-rows.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import { derivedSchemaOid } from '../../catalog/tables/part-oids.ts';
import { kindOf } from '../../catalog/tables/table-kinds.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { displayName, typeOfOid } from '../../types/type-registry.ts';
import { describeRoutine } from '../routine/stored-routines.ts';

export interface RoleUse {
  readonly catalog: number;
  readonly object: number;
  readonly column: number;
  readonly role: number;
  readonly kind: 'owner' | 'privileges' | 'policy';
  /** Description of the object, such as `table t` or `column a of table t`. */
  readonly what: string;
}

export interface UseSources {
  readonly roles: RolesDescriptor;
  readonly descriptors: readonly Descriptor[];
  readonly schemas: readonly SchemaEntry[];
  readonly extensions: readonly ExtensionEntry[];
  /** Formats the name of a relation or type for messages. */
  readonly formatObjectName: (object: { readonly schema: string; readonly name: string }) => string;
  readonly formatRoutine?: (routine: RoutineDescriptor) => string;
}

type Place = Omit<RoleUse, 'role' | 'kind'>;

export function* usesOfRole(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  role: number,
  catalog = editor.ports.catalog,
): Steps<readonly RoleUse[]> {
  const descriptors = yield* catalog.all();
  const schemas = yield* catalog.schemas();
  const extensions = yield* catalog.extensions();
  const shown = (object: { schema: string; name: string }): string => editor.displayName(object);
  const formatRoutine = (routine: RoutineDescriptor): string => describeRoutine(editor, routine);
  const all = [
    ...roleUses({
      roles,
      descriptors,
      schemas,
      extensions,
      formatObjectName: shown,
      formatRoutine,
    }),
  ];
  return all.filter((use) => use.role === role).sort((a, b) => a.object - b.object);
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
    const count = uses.filter((use) => use.catalog !== CLASS.database).length;
    if (count > 0) lines.push(`${count} ${count === 1 ? 'object' : 'objects'} in database ${name}`);
  }
  return lines;
}

/** Yields all dependencies on roles, except on predefined roles, which can never be dropped. */
export function* roleUses(sources: UseSources): Iterable<RoleUse> {
  for (const use of allUses(sources)) {
    if (!PREDEFINED.some(({ oid }) => oid === use.role)) yield use;
  }
}

function* allUses(sources: UseSources): Iterable<RoleUse> {
  const { roles, descriptors, formatObjectName: shown } = sources;
  for (const descriptor of descriptors) {
    const catalog = classOf(descriptor);
    if (!isOwnable(descriptor) || catalog === CLASS.cast) continue;
    const what =
      descriptor.kind === 'routine' && sources.formatRoutine !== undefined
        ? sources.formatRoutine(descriptor)
        : `${kindOf(descriptor)} ${shown(descriptor)}`;
    const place = { catalog, object: descriptor.id, column: 0, what };
    yield* usesAt(place, descriptor);
    if (descriptor.kind === 'table') yield* policyTargets(descriptor, what);
    if (descriptor.kind !== 'table' && descriptor.kind !== 'view') continue;
    for (const [i, { name, acl }] of columnsByName(descriptor).entries()) {
      if (acl === undefined) continue;
      const at = { ...place, column: i + 1, what: `column ${name} of ${what}` };
      yield* grantsAt(at, acl, ownerOf(descriptor));
    }
  }
  for (const object of roles.objects) {
    const place = placeOf(sources, object);
    if (place !== undefined) yield* usesAt(place, object);
  }
  for (const { oid, role, schema, kind, acl } of roles.defaults) {
    const name = roles.roles.find((each) => each.oid === role)?.name ?? '';
    const where = schema === undefined ? '' : ` in schema ${schema}`;
    const what = `default privileges on new ${KINDS[kind]} belonging to role ${name}${where}`;
    const place = { catalog: CLASS.defaultAcl, object: oid, column: 0, what };
    yield* usesAt(place, { owner: role, acl });
  }
}

function* policyTargets({ rowSecurity }: TableDescriptor, table: string): Iterable<RoleUse> {
  for (const { oid = 0, name, roles } of rowSecurity?.policies ?? []) {
    const what = `policy ${name} on ${table}`;
    const place = { catalog: CLASS.policy, object: oid, column: 0, what };
    for (const role of roles) if (role !== PUBLIC) yield { ...place, role, kind: 'policy' };
  }
}

const KINDS = { r: 'relations', S: 'sequences', f: 'functions', T: 'types', n: 'schemas' } as const;

function* usesAt(place: Place, owned: Owned): Iterable<RoleUse> {
  const owner = ownerOf(owned);
  yield { ...place, role: owner, kind: 'owner' };
  yield* grantsAt(place, owned.acl ?? [], owner);
}

function* grantsAt(place: Place, acl: Acl, owner: number): Iterable<RoleUse> {
  const roles = new Set(acl.flatMap(({ grantee, grantor }) => [grantee, grantor]));
  for (const role of roles) {
    if (role !== owner && role !== PUBLIC) yield { ...place, role, kind: 'privileges' };
  }
}

function placeOf(
  { roles, schemas, extensions }: UseSources,
  object: OwnedObject,
): Place | undefined {
  const { kind, of } = object;
  const at = (catalog: number, oid: number, what: string): Place => {
    return { catalog, object: oid, column: 0, what };
  };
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
