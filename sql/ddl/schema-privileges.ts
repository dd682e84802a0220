/** Privilege and ownership checks for DDL statements. */
import type { Steps } from '../../base/steps.ts';
import { databaseWithOid } from '../catalog/roles/databases.ts';
import type { RelationDescriptor, Ownable } from '../catalog/descriptors.ts';
import { requirePrivilege } from '../catalog/roles/relation-privileges.ts';
import { notOwner, permissionDenied } from '../catalog/roles/denials.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import { ownedObject } from '../catalog/roles/role-privileges.ts';
import type { RolesTest } from '../catalog/roles/role-dependencies.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { trackedPrivileges } from '../catalog/roles/tracked-privileges.ts';
import { TEMPORARY_SCHEMA } from '../catalog/temporary/temporary-ids.ts';
import { kindOf } from '../catalog/tables/table-kinds.ts';
import type { SchemaPorts } from './schema-ports.ts';

/** The kind and name of an object as they appear in error messages. */
interface ObjectLabel {
  readonly kind: string;
  readonly name: string;
}

export class SchemaPrivileges {
  readonly ports: SchemaPorts;

  constructor(ports: SchemaPorts) {
    this.ports = ports;
  }

  /**
   * Returns the node's cached roles descriptor with the transaction's own changes. It does not join the read set, so
   * the caller must state what it relies on with `dependOn`.
   */
  *roles(): Steps<RolesDescriptor> {
    const { catalog } = this.ports;
    return catalog.roleDependencies.track(yield* catalog.roles());
  }

  /** Like `roles`, but refreshes the cache first. Use it to resolve names, whose absence COMMIT cannot check. */
  *newestRoles(): Steps<RolesDescriptor> {
    const { catalog } = this.ports;
    if (!catalog.roleDependencies.isLocked) yield* catalog.newest.readRoles();
    return yield* this.roles();
  }

  /** See `RoleDependencies.dependOn`. */
  dependOn(roles: RolesDescriptor, key: string, holds: RolesTest): boolean {
    return this.ports.catalog.roleDependencies.dependOn(roles, key, holds);
  }

  /** Returns the privileges of a role. COMMIT fails if the role has lost one that the caller found. */
  *privilegesOf(role: number): Steps<RolePrivileges> {
    return trackedPrivileges(this.ports.catalog.roleDependencies, yield* this.roles(), role);
  }

  userPrivileges(): Steps<RolePrivileges> {
    return this.privilegesOf(this.ports.user.oid);
  }

  /**
   * Fails with 42501 unless the user owns the object. `shown` is what the error names, for example an index instead of
   * its table.
   */
  *requireOwner(
    object: Ownable,
    shown: ObjectLabel = { kind: kindOf(object), name: object.name },
  ): Steps<void> {
    if ((yield* this.userPrivileges()).owns(object)) return;
    throw notOwner(shown.kind, shown.name);
  }

  /** Checks that the user may drop the object, which requires owning either the object or its schema. */
  *requireDropPrivilege(object: Ownable, shown: ObjectLabel = object): Steps<void> {
    const privileges = yield* this.userPrivileges();
    if (privileges.owns(object)) return;
    const roles = yield* this.ports.catalog.roles();
    if (!privileges.owns(ownedObject(roles, 'n', object.schema))) {
      throw notOwner(shown.kind, shown.name);
    }
  }

  /** Fails with 42501 unless the user has the privilege on the relation or on each of the named columns. */
  *requirePrivilege(
    relation: RelationDescriptor,
    letter: string,
    names: readonly string[],
  ): Steps<void> {
    requirePrivilege(yield* this.userPrivileges(), relation, letter, names);
  }

  *requireSchemaOwner(name: string): Steps<void> {
    const roles = yield* this.ports.catalog.roles();
    const privileges = yield* this.userPrivileges();
    if (!privileges.owns(ownedObject(roles, 'n', name))) throw notOwner('schema', name);
  }

  /** Fails with 42501 unless `role` may create objects in the schema. */
  *requireCreatePrivilege(schema: string, role = this.ports.user.oid): Steps<void> {
    if (schema === TEMPORARY_SCHEMA) {
      this.ports.mustBeUnrestricted?.('create temporary table');
      return yield* this.requireDatabasePrivilege('T');
    }
    const privileges = yield* this.privilegesOf(role);
    const owned = ownedObject(yield* this.roles(), 'n', schema);
    if (!privileges.has('n', owned, 'C')) throw permissionDenied('schema', schema);
  }

  /** Checks that the user may create schemas, which requires CREATE on the database. */
  *requireCreateSchemaPrivilege(): Steps<void> {
    yield* this.requireDatabasePrivilege('C');
  }

  /** Fails with 42501 unless `role` has the privilege on the current database: `C` is CREATE and `T` is TEMPORARY. */
  *requireDatabasePrivilege(letter: 'C' | 'T', role = this.ports.user.oid): Steps<void> {
    const { catalog } = this.ports;
    const roles = yield* catalog.roles();
    const database = ownedObject(roles, 'd', catalog.database);
    if ((yield* this.privilegesOf(role)).has('d', database, letter)) return;
    throw permissionDenied('database', databaseWithOid(roles, catalog.database)?.name ?? '');
  }
}
