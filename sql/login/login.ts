/**
 * Login checks: which users may start a session, and what their password is verified against.
 *
 * A user name that matches a role logs in as that role. Any other name is refused, unless the caller admits it as an
 * alias of the bootstrap superuser. For clients, only the built-in rules (built-in-rules.ts) and a recovery rule
 * (access-rules.ts) do that.
 */
import { must } from '../../base/assert.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import {
  ownedObject,
  privilegesOfRole,
  roleNamed,
  roleWithOid,
} from '../catalog/roles/role-privileges.ts';
import type { Database, Role, RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { databaseNamed, databaseWithOid, rolesIn } from '../catalog/roles/databases.ts';
import { FIRST_DATABASE, FIRST_DATABASE_NAMES } from '../functions/system/databases.ts';
import { fromKv } from '../errors/from-kv.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import {
  isClaimProven,
  isPassword,
  parseVerifier,
  proveClaim,
  ScramExchange,
  fatal,
} from './scram.ts';
import type { Applicant, SessionOptions } from '../session/session-api.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import { microsOf } from '../exec/session-env.ts';

/** Timeout for reading the roles. It is longer than a range takes to elect a new leader after a failure. */
const LOOKUP_MAX_MS = 10_000;

type RolesSource = Pick<SharedState, 'catalogCache' | 'env' | 'nodeRoles'>;

/** Returns the node's cached roles, after reading them if they are missing or stale. */
export function knownRoles(shared: RolesSource): MaybePromise<RolesDescriptor> {
  const { catalogCache, nodeRoles } = shared;
  const known = catalogCache.byId(ROLES_ID);
  if (known?.kind === 'roles' && !nodeRoles.isStale) return known;
  return lookUp(shared, async (signal) => {
    await (nodeRoles.refresh(signal) ?? nodeRoles.read(signal));
    catalogCache.put(nodeRoles.newest);
    return rolesIn(nodeRoles.newest, catalogCache.database);
  });
}

/** See `SessionFactory.confirmRoles`. */
export function confirmRoles(shared: RolesSource): Promise<void> {
  return lookUp(shared, async (signal) => {
    try {
      await shared.nodeRoles.confirm(signal);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      throw rolesUnavailable().with({
        detail: 'A login needs a majority of the nodes, because the role may have changed.',
        hint: 'Try again shortly, or connect to another node.',
      });
    }
  });
}

async function lookUp<T>(
  { env }: RolesSource,
  read: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const abort = new AbortController();
  const timer = env.scheduler.after(LOOKUP_MAX_MS, () => abort.abort(rolesUnavailable()));
  try {
    return await read(abort.signal);
  } catch (error) {
    if (abort.signal.aborted) throw rolesUnavailable();
    const failure = error instanceof KvError ? fromKv(error) : error;
    throw failure instanceof SqlError ? failure.with({ severity: 'FATAL' }) : failure;
  } finally {
    timer.cancel();
  }
}

function rolesUnavailable(): SqlError {
  return fatal(SQLSTATE.CANNOT_CONNECT_NOW, 'could not read the roles from the cluster');
}

/**
 * Returns what authentication needs to know about a user who is logging in. `others` lists aliases of the first
 * database, as in `databaseFor`.
 */
export function applicantOf(
  { env }: Pick<SharedState, 'env'>,
  roles: RolesDescriptor,
  user: string,
  others: readonly string[] | undefined,
): Applicant {
  const role = roleNamed(roles, user);
  const secret = parseVerifier(role?.password ?? '');
  const isExpired =
    role?.validUntil !== undefined && role.validUntil < microsOf(env.clock.wallMs());
  let noPassword: string | undefined;
  if (role === undefined) noPassword = 'the role does not exist';
  else if (role.password === undefined) noPassword = 'the role has no password';
  else if (secret === undefined)
    noPassword = 'the password is stored as an MD5 hash and must be set again';
  else if (isExpired) noPassword = 'the password has expired';
  const isMemberOf = (name: string): boolean => {
    const above = roleNamed(roles, name);
    if (role === undefined || above === undefined) return false;
    return privilegesOfRole(roles, role.oid).reaches(above.oid);
  };
  const options = {
    secret: noPassword === undefined ? secret : undefined,
    saltKey: saltKeyOf(roles),
    user,
    randomBytes: (count: number) => env.random.bytes(count),
  };
  return {
    roleOid: role?.oid,
    rolesVersion: roles.version,
    hasPassword: role?.password !== undefined,
    bootstrapSuperuser: () =>
      applicantOf({ env }, roles, must(roleWithOid(roles, BOOTSTRAP)).name, others),
    noPassword,
    isMemberOf,
    databaseNames(database) {
      const found = resolveDatabase(roles, { database, user }, others);
      return found?.oid === FIRST_DATABASE ? FIRST_DATABASE_NAMES : [found?.name ?? database];
    },
    isSuperuser: role?.isSuperuser ?? true,
    roleName: (role ?? roleWithOid(roles, BOOTSTRAP))?.name ?? user,
    provePassword: ({ binding, isBound }) => new ScramExchange({ ...options, binding, isBound }),
    isPassword: (password, stretch) => isPassword(password, options, stretch),
    proveClaim: (claim, password, stretch) => proveClaim(claim, password, options, stretch),
    isClaimProven: (claim, proof) => isClaimProven(claim, proof, options),
    passwordExpiresMs: role?.validUntil === undefined ? undefined : Number(role.validUntil) / 1000,
    checkLogin(database, mustBeRole) {
      // Only a SQL client falls back from its own name to the first database.
      const { oid } = databaseFor(roles, { database, user: '' }, others);
      const login = { user, database, mustBeRole };
      return requireLoginRights(rolesIn(roles, oid), login, oid)?.oid ?? BOOTSTRAP;
    },
    get mayMonitor() {
      if (role?.canLogin !== true) return false;
      const privileges = privilegesOfRole(roles, role.oid);
      const monitor = roleNamed(roles, 'pg_monitor');
      if (monitor === undefined) return role.isSuperuser;
      return privileges.hasPrivilegesOf(monitor.oid) || privileges.canSetRole(monitor.oid);
    },
  };
}

/**
 * Returns the secret from which mock SCRAM salts are derived. Roles last written by an older version have no `saltKey`,
 * so a stored password verifier, which is equally secret, is used instead.
 */
function saltKeyOf({ saltKey, roles }: RolesDescriptor): string {
  return saltKey ?? roles.find(({ password }) => password !== undefined)?.password ?? '';
}

function resolveDatabase(
  roles: RolesDescriptor,
  { database, user }: Pick<SessionOptions, 'database' | 'user'>,
  others: readonly string[] | undefined,
): Database | undefined {
  // A client that is given no database name asks for the one named after the user. For a role, that database must
  // exist, or an application whose database is missing would write to the first one.
  const isAlias = database === user && roleNamed(roles, user) === undefined;
  const meansFirst = isAlias || (others?.includes(database) ?? true);
  const first = meansFirst ? databaseWithOid(roles, FIRST_DATABASE) : undefined;
  return databaseNamed(roles, database) ?? first;
}

/**
 * Returns the database that a session connects to. `others` lists aliases of the first database. If it is undefined,
 * every unknown name is such an alias.
 */
export function databaseFor(
  roles: RolesDescriptor,
  options: Pick<SessionOptions, 'database' | 'user' | 'admittedTo'>,
  others: readonly string[] | undefined,
): Database {
  const { database, admittedTo } = options;
  const resolved = resolveDatabase(roles, options, others);
  // The database may be created, renamed or dropped during authentication, so check that the name still resolves to the
  // one that the client was admitted to.
  const found = resolved?.name === (admittedTo ?? resolved?.name) ? resolved : undefined;
  if (found === undefined) {
    throw fatal(SQLSTATE.INVALID_CATALOG_NAME, `database "${database}" does not exist`);
  }
  if (found.allowsConnections) return found;
  const message = `database "${database}" is not currently accepting connections`;
  throw fatal(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
}

/**
 * Checks the LOGIN attribute, the CONNECT privilege and the connection limits. Returns the user's role, or undefined if
 * the user is admitted without one.
 */
export function admit(
  { sessions }: Pick<SharedState, 'sessions'>,
  roles: RolesDescriptor,
  options: SessionOptions,
  { oid, connectionLimit }: Database,
): Role | undefined {
  const { user, database, admittedAs } = options;
  const role = requireLoginRights(roles, options, oid);
  if (admittedAs !== undefined && role?.oid !== admittedAs) {
    const message = `role "${user}" was dropped or renamed during authentication`;
    throw fatal(SQLSTATE.INVALID_AUTHORIZATION_SPECIFICATION, message);
  }
  if (role === undefined || role.isSuperuser) return role;
  const count = [...sessions.values()].filter((session) => session.user === user).length;
  if (role.connectionLimit >= 0 && count >= role.connectionLimit) {
    throw fatal(SQLSTATE.TOO_MANY_CONNECTIONS, `too many connections for role "${user}"`);
  }
  const others = [...sessions.values()].filter((session) => session.database === oid).length;
  if (connectionLimit >= 0 && others >= connectionLimit) {
    throw fatal(SQLSTATE.TOO_MANY_CONNECTIONS, `too many connections for database "${database}"`);
  }
  return role;
}

function requireLoginRights(
  roles: RolesDescriptor,
  { user, database, mustBeRole }: Pick<SessionOptions, 'user' | 'database' | 'mustBeRole'>,
  oid: number,
): Role | undefined {
  const role = roleNamed(roles, user);
  if (role === undefined) {
    if (mustBeRole === false) requireLoginAttribute(must(roleWithOid(roles, BOOTSTRAP)));
    if (mustBeRole !== true) return undefined;
    const message = `role "${user}" does not exist`;
    throw fatal(SQLSTATE.INVALID_AUTHORIZATION_SPECIFICATION, message);
  }
  requireLoginAttribute(role);
  if (role.isSuperuser) return role;
  const isAllowed = privilegesOfRole(roles, role.oid).privileges('d', ownedObject(roles, 'd', oid));
  if (!isAllowed.includes('c')) {
    const message = `permission denied for database "${database}"`;
    const detail = 'User does not have CONNECT privilege.';
    throw fatal(SQLSTATE.INSUFFICIENT_PRIVILEGE, message).with({ detail });
  }
  return role;
}

function requireLoginAttribute({ name, canLogin }: Role): void {
  if (canLogin) return;
  const message = `role "${name}" is not permitted to log in`;
  throw fatal(SQLSTATE.INVALID_AUTHORIZATION_SPECIFICATION, message);
}
