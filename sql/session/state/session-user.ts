/**
 * Determines a session's user from its login, SET SESSION AUTHORIZATION and SET ROLE.
 *
 * Roles are remembered by OID. If a role is dropped while a session uses it, the session has no privileges, even if a
 * new role gets the same name. A session whose login name had no role when it began acts as the bootstrap superuser
 * under that name.
 */
import { denied } from '../../catalog/roles/denials.ts';
import { privilegesOfRole, roleNamed, roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, INITIAL_ROLES } from '../../catalog/roles/roles-descriptor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

export interface CurrentUser {
  readonly oid: number;
  readonly name: string;
  readonly isSuperuser: boolean;
}

type UserSetting = 'role' | 'session_authorization';

/** The two settings that determine the session's user. */
export const USER_SETTINGS: readonly string[] = [
  ...(['role', 'session_authorization'] satisfies readonly UserSetting[]),
];

export function isUserSetting(name: string): name is UserSetting {
  return USER_SETTINGS.includes(name);
}

/** No role has this OID, and unlike `NO_ROLE` it does not stand for PUBLIC. */
const NO_PRIVILEGES = 0xffff_ffff;

export class SessionUser {
  readonly #login: string;
  /** Undefined if no role had the login name. */
  readonly #loginOid: number | undefined;
  /** The role OID that each value of `role` and `session_authorization` referred to when it was set. */
  readonly #oids = new Map<string, number>();
  /** Returns the roles as the session currently sees them. */
  readonly #roles: () => RolesDescriptor;

  constructor(
    login: string,
    loginOid: number | undefined,
    roles: () => RolesDescriptor = () => INITIAL_ROLES,
  ) {
    this.#login = login;
    this.#roles = roles;
    this.#loginOid = loginOid;
  }

  /** Returns the current user for the given values of `session_authorization` and `role`. */
  current(authorization: string, role: string): CurrentUser {
    if (role === 'none') return this.session(authorization);
    const oid = this.#oids.get(`role ${role}`);
    const isLogin = oid === undefined && role === this.#login;
    if (isLogin) return this.session(role);
    return this.#assumed(role, oid, 'role', authorization);
  }

  session(authorization: string): CurrentUser {
    const oid = this.#oids.get(`session_authorization ${authorization}`);
    if (oid !== undefined || authorization !== this.#login)
      return this.#assumed(authorization, oid, 'session_authorization', authorization);
    return this.#loginUser();
  }

  #loginUser(): CurrentUser {
    return this.#loginOid === undefined
      ? { oid: BOOTSTRAP, name: this.#login, isSuperuser: true }
      : this.withOid(this.#login, this.#loginOid);
  }

  /**
   * Returns a role that the session has switched to. It has no privileges while the switch would be refused, because
   * the switch may have been checked against roles that were already outdated (ACCESS-1).
   */
  #assumed(
    name: string,
    oid: number | undefined,
    setting: UserSetting,
    authorization: string,
  ): CurrentUser {
    const user = this.withOid(name, oid);
    if (oid === undefined || this.#maySwitch(setting, oid, authorization)) return user;
    return { oid: NO_PRIVILEGES, name: user.name, isSuperuser: false };
  }

  #maySwitch(setting: UserSetting, to: number, authorization: string): boolean {
    const isRole = setting === 'role';
    const { oid } = isRole ? this.session(authorization) : this.#loginUser();
    const privileges = privilegesOfRole(this.#roles(), oid);
    return isRole ? privileges.canSetRole(to) : privileges.isSuperuser || oid === to;
  }

  withOid(name: string, oid = 0): CurrentUser {
    const role = roleWithOid(this.#roles(), oid);
    return { oid, name: role?.name ?? name, isSuperuser: role?.isSuperuser === true };
  }

  hasPrivilegesOf({ oid, isSuperuser }: CurrentUser, role: number): boolean {
    return isSuperuser || privilegesOfRole(this.#roles(), oid).hasPrivilegesOf(role);
  }

  /** Filters a search path to the schemas on which the user has USAGE. */
  usable({ oid, isSuperuser }: CurrentUser, path: readonly string[]): readonly string[] {
    if (isSuperuser) return path;
    const privileges = privilegesOfRole(this.#roles(), oid);
    return path.filter((schema) => privileges.canUse(schema));
  }

  /**
   * Checks that the session may switch to the named role, and remembers its OID. Fails with 22023 if there is no such
   * role, and with 42501 if the switch is not allowed.
   */
  checkUserSwitch(setting: UserSetting, name: string, authorization: string): void {
    const isRole = setting === 'role';
    if (isRole && name === 'none') return;
    const roles = this.#roles();
    const role = roleNamed(roles, name);
    if (role === undefined) {
      if (name === this.#login && this.#loginOid === undefined) return;
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, `role "${name}" does not exist`);
    }
    if (this.#maySwitch(setting, role.oid, authorization)) {
      this.#oids.set(`${setting} ${name}`, role.oid);
      return;
    }
    throw denied(`permission denied to set ${isRole ? 'role' : 'session authorization'} "${name}"`);
  }
}
