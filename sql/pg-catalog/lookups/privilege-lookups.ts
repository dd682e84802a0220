/**
 * Implements `has_table_privilege` and the other privilege inquiry functions, and the functions on access control lists
 * (ACLs).
 */
import { attributePosition } from '../../catalog/tables/attribute-numbers.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { PrivilegeHooks } from '../../functions/catalog-lookups.ts';
import { REGCLASS, REGNAMESPACE, REGPROCEDURE, REGTYPE } from '../../types/sql-type.ts';
import { databaseWithOid, requireDatabase } from '../../catalog/roles/databases.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import type { Acl, AclKind } from '../../catalog/roles/acl.ts';
import {
  PUBLIC,
  aclText,
  allPrivileges,
  defaultAcl,
  isAclKind,
  privilegeLetter,
  privilegeName,
} from '../../catalog/roles/acl.ts';
import { noRole } from '../../ddl/names/role-names.ts';
import type { Owned } from '../../catalog/roles/role-privileges.ts';
import {
  ownedObject,
  privilegesOfRole,
  roleNamed,
  roleWithOid,
} from '../../catalog/roles/role-privileges.ts';
import { isSubjectToPolicies } from '../../catalog/tables/row-security.ts';
import { systemPrivileges } from '../../catalog/system/system-privileges.ts';
import type { Relation, SchemaSnapshot } from '../schema-snapshot.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { parseAclItem } from '../../types/modules/acl-item.ts';
import { functionWithOid } from '../../catalog/system/function-rows.ts';
import { userFunction } from './routine-lookups.ts';

/** Resolves a name to an OID, as a cast to the OID alias type `type` (such as `regclass`) does. */
export type FindOid = (type: number, text: string) => number;

/** The user on whose behalf a function runs. `name` need not belong to any role. It always resolves to `oid`. */
export interface CallingUser {
  readonly oid: number;
  readonly name: string;
  /** Returns whether the user is connected to the named database. */
  readonly isConnectedTo: (database: string) => boolean;
}

type ObjectName = string | number;

interface RequestedPrivilege {
  readonly letter: string;
  readonly isOption: boolean;
}

const KINDS: Readonly<Record<string, AclKind>> = {
  table: 'r',
  any_column: 'r',
  sequence: 's',
  database: 'd',
  function: 'f',
  language: 'l',
  schema: 'n',
  tablespace: 't',
  type: 'T',
};

export class PrivilegeLookups implements PrivilegeHooks {
  readonly #schema: SchemaSnapshot;
  readonly #user: CallingUser;
  readonly #oidOf: FindOid;

  constructor(schema: SchemaSnapshot, user: CallingUser, oidOf: FindOid) {
    this.#schema = schema;
    this.#user = user;
    this.#oidOf = oidOf;
  }

  has(
    what: string,
    role: ObjectName | undefined,
    object: ObjectName,
    list: string,
  ): boolean | null {
    const oid = this.#granteeOid(role);
    const kind = KINDS[what];
    const asked = parsePrivileges(list, kind === undefined ? undefined : allPrivileges(kind));
    if (kind === undefined) return privilegesOfRole(this.#schema.roles, oid).isSuperuser;
    if (kind === 'r' || kind === 's') {
      const relation = this.#relation(object);
      if (relation === undefined) return null;
      if (kind === 's' && relation.kind !== 'sequence') {
        const message = `"${relation.name}" is not a sequence`;
        throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
      }
      if (this.#hasAny(oid, asked, relation)) return true;
      return what === 'any_column' && this.#hasAnyColumn(oid, asked, relation);
    }
    const owned = this.#object(kind, object);
    return owned === undefined ? null : this.#allows(oid, asked, kind, owned);
  }

  hasLargeObject(
    role: ObjectName | undefined,
    object: Owned | undefined,
    list: string,
  ): boolean | null {
    const oid = this.#granteeOid(role);
    const asked = parsePrivileges(list, allPrivileges('L'));
    return object === undefined ? null : this.#allows(oid, asked, 'L', object);
  }

  hasColumn(
    role: ObjectName | undefined,
    table: ObjectName,
    column: ObjectName,
    list: string,
  ): boolean | null {
    const oid = this.#granteeOid(role);
    const asked = parsePrivileges(list, allPrivileges('c'));
    const relation = this.#relation(table);
    if (relation === undefined || relation.kind === 'index') return null;
    const columns = columnsByName(relation);
    const found =
      typeof column === 'string'
        ? columns.find(({ name }) => name === column)
        : columns[attributePosition(relation, column)];
    if (found === undefined) {
      if (typeof column === 'number') return null;
      const message = `column "${column}" of relation "${relation.name}" does not exist`;
      throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
    }
    if (this.#hasAny(oid, asked, relation)) return true;
    const { acl } = found;
    return acl !== undefined && this.#allows(oid, asked, 'c', { owner: relation.owner, acl });
  }

  isRowSecurityActive(table: ObjectName): boolean {
    const relation = this.#relation(table);
    const privileges = privilegesOfRole(this.#schema.roles, this.#user.oid);
    return relation?.kind === 'table' && isSubjectToPolicies(relation, privileges);
  }

  hasRole(member: ObjectName | undefined, role: ObjectName, list: string): boolean {
    const oid = this.#roleOid(member);
    const wanted = this.#roleOid(role);
    const privileges = privilegesOfRole(this.#schema.roles, oid);
    return list.split(',').some((each) => {
      const [, name = '', option] =
        /^\s*(member|usage|set)( with (?:grant|admin) option)?\s*$/i.exec(each) ?? [];
      if (name === '') throw unrecognized(each);
      if (option !== undefined) return privileges.isAdminOf(wanted);
      if (name.toLowerCase() === 'set') return privileges.canSetRole(wanted);
      return name.toLowerCase() === 'usage'
        ? privileges.hasPrivilegesOf(wanted)
        : privileges.isMemberOf(wanted);
    });
  }

  defaultAcl(letter: string, owner: number): readonly string[] {
    if (letter === 'c' || letter === 'p' || letter === 'F' || letter === 'S') {
      const all = OTHERS[letter];
      return all === '' ? [] : this.#texts([grantOf(owner, all)]);
    }
    if (isAclKind(letter)) return this.#texts(defaultAcl(letter, owner));
    const message = `unrecognized object type abbreviation: ${letter}`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }

  /**
   * Implements `aclexplode` for one ACL item. Returns a (grantor, grantee, privilege, is grantable) tuple for each
   * privilege.
   */
  explode(item: string): readonly (readonly [number, number, string, boolean])[] {
    const { grantee, grantor, privileges, options } = parseAclItem(item);
    const oidOf = (name: string): number => {
      // An ACL item shows a missing role as its OID, and PUBLIC as an empty name.
      return (
        roleNamed(this.#schema.roles, name)?.oid ??
        (/^\d*$/.test(name) ? Number(name) : this.#roleOid(name))
      );
    };
    const [by, to] = [oidOf(grantor), oidOf(grantee)];
    return Array.from(
      privileges,
      (letter) => [by, to, privilegeName(letter), options.includes(letter)] as const,
    );
  }

  makeItem(grantee: number, grantor: number, privilege: string, isGrantable: boolean): string {
    const privileges = privilegeLetter(privilege);
    if (privileges === undefined) throw unrecognized(privilege);
    return this.#texts([
      { grantee, grantor, privileges, options: isGrantable ? privileges : '' },
    ]).join();
  }

  #texts(acl: Acl): readonly string[] {
    const { roles } = this.#schema;
    return acl.map((item) => aclText(item, (oid) => roleWithOid(roles, oid)?.name ?? String(oid)));
  }

  /** As in PostgreSQL, a question about an unknown OID is answered for PUBLIC. */
  #granteeOid(role: ObjectName | undefined): number {
    const isUnknown =
      typeof role === 'number' && roleWithOid(this.#schema.roles, role) === undefined;
    return isUnknown ? PUBLIC : this.#roleOid(role);
  }

  #roleOid(role: ObjectName | undefined): number {
    if (role === undefined || role === this.#user.name) return this.#user.oid;
    if (typeof role === 'number') return role;
    if (role === 'public') return PUBLIC;
    const found = roleNamed(this.#schema.roles, role);
    if (found === undefined) throw noRole(role);
    return found.oid;
  }

  #relation(name: ObjectName): Relation | undefined {
    return this.#schema.relation(typeof name === 'number' ? name : this.#oidOf(REGCLASS.oid, name));
  }

  #hasAny(oid: number, asked: readonly RequestedPrivilege[], relation: Relation): boolean {
    const kind = relation.kind === 'sequence' ? 's' : 'r';
    if (relation.kind === 'index') return this.#allows(oid, asked, kind, relation.table);
    if (!isSystemRelation(relation)) return this.#allows(oid, asked, kind, relation);
    const known = systemPrivileges(relation, privilegesOfRole(this.#schema.roles, oid));
    return asked.some(({ letter, isOption }) => !isOption && known.includes(letter));
  }

  #hasAnyColumn(oid: number, asked: readonly RequestedPrivilege[], relation: Relation): boolean {
    if (relation.kind === 'index' || relation.kind === 'sequence') return false;
    const { owner } = relation;
    return relation.columns.some(
      ({ acl }) => acl !== undefined && this.#allows(oid, asked, 'c', { owner, acl }),
    );
  }

  #allows(oid: number, asked: readonly RequestedPrivilege[], kind: AclKind, owned: Owned): boolean {
    const privileges = privilegesOfRole(this.#schema.roles, oid);
    const has = privileges.privileges(kind, owned);
    return asked.some(({ letter, isOption }) =>
      (isOption ? privileges.options(kind, owned) : has).includes(letter),
    );
  }

  /** Returns the owner and ACL of an object other than a relation, or undefined if no object has this OID. */
  #object(kind: AclKind, name: ObjectName): Owned | undefined {
    const { roles, schemas, types } = this.#schema;
    const named = (type: { readonly oid: number }): number =>
      typeof name === 'number' ? name : this.#oidOf(type.oid, name);
    switch (kind) {
      case 'd': {
        const found =
          typeof name === 'number' ? databaseWithOid(roles, name) : requireDatabase(roles, name);
        return found && ownedObject(roles, 'd', found.oid);
      }
      case 'n': {
        // Unlike the name of a table or function, the name of a schema is taken literally.
        const id =
          typeof name === 'number' ? name : this.#oidOf(REGNAMESPACE.oid, quoteIdentifier(name));
        const schema = schemas.find(({ oid }) => oid === id);
        return schema === undefined ? undefined : ownedObject(roles, 'n', schema.name);
      }
      case 'T': {
        const oid = named(REGTYPE);
        return types.find(({ id }) => id === oid) ?? ownedObject(roles, 'T', oid);
      }
      case 'f': {
        const oid = named(REGPROCEDURE);
        return (
          userFunction(this.#schema, oid) ?? (functionWithOid(oid) && ownedObject(roles, 'f', oid))
        );
      }
      default:
        return {};
    }
  }
}

/**
 * Default owner privileges for `acldefault`, for columns and for object kinds that Quorate lacks: parameters,
 * foreign data wrappers and foreign servers.
 */
const OTHERS = { c: '', p: 'sA', F: 'U', S: 'U' } as const;

function grantOf(owner: number, privileges: string): Acl[number] {
  return { grantee: owner, grantor: owner, privileges, options: '' };
}

/**
 * Parses a comma-separated list of privileges. A check succeeds if any one of them is held. `known` has the valid
 * privilege letters, or is undefined to accept all.
 */
function parsePrivileges(list: string, known: string | undefined): readonly RequestedPrivilege[] {
  return list.split(',').map((each) => {
    const [, name = '', option] = /^(.*?)( with grant option)?$/i.exec(each.trim()) ?? [];
    const letter = privilegeLetter(name);
    if (letter === undefined || known?.includes(letter) === false) throw unrecognized(each);
    return { letter, isOption: option !== undefined };
  });
}

function unrecognized(text: string): SqlError {
  const message = `unrecognized privilege type: "${text.trim()}"`;
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
}
