/**
 * Who a session is: by its login, SET SESSION AUTHORIZATION and SET ROLE. Roles are remembered by their OIDs: one that
 * is dropped while a session has it may do nothing, and its name means nobody else. A session whose name no role had
 * when it began acts as the bootstrap superuser by that name.
 */
import { denied } from '../catalog/roles/denials.ts';
import { rightsOf, roleNamed, roleWithOid } from '../catalog/roles/rights.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, FIRST_ROLES } from '../catalog/roles/roles-descriptor.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';

export interface CurrentUser {
  readonly oid: number;
  readonly name: string;
  readonly isSuperuser: boolean;
}

type UserSetting = 'role' | 'session_authorization';

/** The two settings that say it. */
export const USER_SETTINGS: readonly string[] = [
  ...(['role', 'session_authorization'] satisfies readonly UserSetting[]),
];

export function isUserSetting(name: string): name is UserSetting {
  return USER_SETTINGS.includes(name);
}

export class SessionUser {
  readonly #login: string;
  /** Undefined: no role had the name. */
  readonly #loginOid: number | undefined;
  /** What the values of the two settings have stood for when they were set. */
  readonly #oids = new Map<string, number>();
  /** The roles as the session sees them now. */
  readonly #roles: () => RolesDescriptor;

  constructor(login: string, roles: () => RolesDescriptor = () => FIRST_ROLES) {
    this.#login = login;
    this.#roles = roles;
    this.#loginOid = roleNamed(roles(), login)?.oid;
  }

  /** By the values of the two settings. */
  current(authorization: string, role: string): CurrentUser {
    if (role === 'none') return this.session(authorization);
    const oid = this.#oids.get(`role ${role}`);
    const isLogin = oid === undefined && role === this.#login;
    return isLogin ? this.session(role) : this.withOid(role, oid);
  }

  session(authorization: string): CurrentUser {
    const oid = this.#oids.get(`session_authorization ${authorization}`);
    if (oid !== undefined || authorization !== this.#login) return this.withOid(authorization, oid);
    return this.#loginOid === undefined
      ? { oid: BOOTSTRAP, name: this.#login, isSuperuser: true }
      : this.withOid(authorization, this.#loginOid);
  }

  withOid(name: string, oid = 0): CurrentUser {
    const role = roleWithOid(this.#roles(), oid);
    return { oid, name: role?.name ?? name, isSuperuser: role?.isSuperuser === true };
  }

  hasRightsOf({ oid, isSuperuser }: CurrentUser, role: number): boolean {
    return isSuperuser || rightsOf(this.#roles(), oid).hasRightsOf(role);
  }

  /** Names without a schema are looked for in those that the user may use. */
  usable({ oid, isSuperuser }: CurrentUser, path: readonly string[]): readonly string[] {
    if (isSuperuser) return path;
    const rights = rightsOf(this.#roles(), oid);
    return path.filter((schema) => rights.canUse(schema));
  }

  /** 22023 for no role, 42501 for one that the session may not become. */
  mustBecome(setting: UserSetting, name: string, authorization: string): void {
    const isRole = setting === 'role';
    if (isRole && name === 'none') return;
    const roles = this.#roles();
    const role = roleNamed(roles, name);
    if (role === undefined) {
      if (name === this.#login && this.#loginOid === undefined) return;
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `role "${name}" does not exist`);
    }
    const { oid } = this.session(isRole ? authorization : this.#login);
    const rights = rightsOf(roles, oid);
    if (isRole ? rights.isMemberOf(role.oid) : rights.isSuperuser || oid === role.oid) {
      this.#oids.set(`${setting} ${name}`, role.oid);
      return;
    }
    throw denied(`permission denied to set ${isRole ? 'role' : 'session authorization'} "${name}"`);
  }
}
