/**
 * Decides as which user a call runs, by the same rules as for a SQL connection to the etcd database.
 *
 * A token consists of the user's name, an expiry time, and a proof that its holder knew the role's password. Every node
 * can check it from the roles alone. The result of a check is cached with the connection until the roles or the rules
 * change.
 */
import { SqlError } from '../../../../sql/errors/sql-error.ts';
import { SQLSTATE } from '../../../../sql/errors/sqlstate.ts';
import type { Applicant, StretchPassword } from '../../../../sql/session/session-api.ts';
import type { Encryption } from '../../../../base/env/sockets.ts';
import { parseIp } from '../../../../base/ip-address.ts';
import type { MaybePromise } from '../../../../base/maybe-promise.ts';
import { abandon, isPromise, thenMaybe } from '../../../../base/maybe-promise.ts';
import type { AccessRule, AccessRules, Caller } from '../../pgwire/login/access-rules.ts';
import { mayAdmitAnyUser, ruleFor } from '../../pgwire/login/access-rules.ts';
import { requirementsOf } from '../../pgwire/login/built-in-rules.ts';
import type { LoginHost } from '../../pgwire/login/client-login.ts';
import { verifyPassword } from '../../pgwire/login/password-login.ts';
import { noteRefusal } from '../../pgwire/login/refusals.ts';
import type { EtcdError } from '../etcd-error.ts';
import type { ErrorName } from './errors.ts';
import { etcdError } from './errors.ts';

/** The user of a call that has neither a token nor a client certificate. */
const DEFAULT_USER = 'postgres';
const TOKEN_LIFE_MS = 3_600_000;
const TOKEN = /^(([\w-]{1,400})\.(\d{1,12}))\.([\w-]{43})$/;
const GRANTS_PER_CLIENT_MAX = 64;
/** Password checks run one at a time, so without these limits one client could delay all logins. */
const PASSWORD_CHECKS_MAX = 1024;
const PASSWORD_CHECKS_PER_ADDRESS_MAX = 256;

/** The state of one connection that its calls share. */
export interface Client {
  readonly address: string;
  encryption: Encryption | undefined;
  /** True once the client has logged in with any call. */
  isAdmitted: boolean;
  callCount: number;
  /** The key is the token, or '' for calls without one. */
  readonly grants: Map<string, Grant>;
}

/** A successful login, and what it depends on. */
export interface Grant {
  readonly roleOid: number;
  readonly roles: object | undefined;
  readonly rules: AccessRules;
  readonly tokenExpiresMs: number;
  readonly passwordExpiresMs: number | undefined;
}

export interface EtcdLoginOptions {
  readonly host: LoginHost;
  readonly database: string;
  readonly stretch: StretchPassword;
  /** Returns an object that is replaced when a role or database changes, or undefined if the roles are not cached. */
  readonly rolesVersion: () => object | undefined;
}

export class EtcdLogin {
  readonly #options: EtcdLoginOptions;
  readonly #host: LoginHost;
  #loading: Promise<unknown> | undefined;
  readonly #passwordChecks = new Map<string, number>();
  #passwordCheckCount = 0;

  constructor(options: EtcdLoginOptions) {
    this.#options = options;
    this.#host = options.host;
  }

  /** Logs in a new call. `token` is '' if the call has none. */
  admit(client: Client, token: string, acceptsExpired: boolean): MaybePromise<Grant> {
    const known = client.grants.get(token);
    if (known !== undefined && this.#isCurrent(known)) {
      return acceptsExpired ? known : this.#requireUnexpired(known);
    }
    return thenMaybe(this.#loadRoles(), () => {
      const grant = this.#verify(client, token);
      return acceptsExpired ? grant : this.#requireUnexpired(grant);
    });
  }

  /**
   * Repeats the login of a call if the roles or the rules have changed. The call outlives the expiry of its token, but
   * fails if its user name now means another role.
   */
  confirm(client: Client, token: string, grant: Grant): MaybePromise<Grant> {
    if (this.#isCurrent(grant)) return grant;
    return thenMaybe(this.admit(client, token, true), (renewed) => {
      if (renewed.roleOid !== grant.roleOid) throw etcdError('denied');
      return renewed;
    });
  }

  /** Like `confirm`, but a long call continues while the roles cannot be read. */
  renew(client: Client, token: string, grant: Grant): Grant {
    try {
      const renewed = this.confirm(client, token, grant);
      if (!isPromise(renewed)) return renewed;
      abandon(renewed);
    } catch (error) {
      if (!(error instanceof SqlError) || error.code !== SQLSTATE.CANNOT_CONNECT_NOW) throw error;
    }
    return grant;
  }

  /** Checks a role's password, and returns a token. */
  async authenticate(client: Client, user: string, password: string): Promise<string> {
    const { address } = client;
    const checks = this.#passwordChecks;
    const count = checks.get(address) ?? 0;
    if (
      count >= PASSWORD_CHECKS_PER_ADDRESS_MAX ||
      this.#passwordCheckCount >= PASSWORD_CHECKS_MAX
    ) {
      throw etcdError('overloaded');
    }
    checks.set(address, count + 1);
    this.#passwordCheckCount++;
    try {
      return await this.#issueToken(client, user, password);
    } finally {
      this.#passwordCheckCount--;
      const left = (checks.get(address) ?? 1) - 1;
      if (left === 0) checks.delete(address);
      else checks.set(address, left);
    }
  }

  /** Returns whether the client's calls need a token. */
  async needsToken(client: Client): Promise<boolean> {
    await this.#loadRoles();
    return this.#userWithoutPassword(client) === undefined;
  }

  /** Fails unless a rule could admit some user from the client's address and over its transport. */
  requireAnyRule(client: Client): void {
    const connection = {
      address: parseIp(client.address),
      isEncrypted: client.encryption !== undefined,
      ownNetworks: () => this.#host.ownNetworks(),
    };
    if (mayAdmitAnyUser(this.#host.rules(), connection)) return;
    throw this.#refuse(client, undefined, 'no authentication rule matches', 'denied');
  }

  async #issueToken(client: Client, user: string, password: string): Promise<string> {
    const { stretch } = this.#options;
    await this.#loadRoles();
    this.#requireRule(client, user);
    const attempt = { user, password, address: client.address };
    if (!(await verifyPassword(this.#host, attempt, stretch, 'etcd')))
      throw etcdError('wrongPassword');
    await this.#loadRoles();
    this.#requireLogin(client, user, true, 'wrongPassword');
    const expiresS = Math.ceil((this.#host.env.clock.wallMs() + TOKEN_LIFE_MS) / 1000);
    const claim = `${Buffer.from(user).toString('base64url')}.${expiresS}`;
    const proof = await this.#applicant(user).proveClaim(claim, password, stretch);
    if (proof === undefined) throw etcdError('wrongPassword');
    client.isAdmitted = true;
    return `${claim}.${Buffer.from(proof).toString('base64url')}`;
  }

  #isCurrent({ roles, rules, passwordExpiresMs }: Grant): boolean {
    if (roles !== this.#options.rolesVersion() || rules !== this.#host.rules()) return false;
    return passwordExpiresMs === undefined || this.#host.env.clock.wallMs() <= passwordExpiresMs;
  }

  #requireUnexpired(grant: Grant): Grant {
    const { tokenExpiresMs } = grant;
    if (tokenExpiresMs === Infinity || this.#host.env.clock.wallMs() < tokenExpiresMs) return grant;
    throw etcdError('invalidToken');
  }

  /** Reads the roles unless they are cached. Concurrent calls share one read. */
  #loadRoles(): MaybePromise<unknown> {
    if (this.#options.rolesVersion() !== undefined) return undefined;
    return (this.#loading ??= Promise.resolve(this.#host.sessions.applicant(DEFAULT_USER)).finally(
      () => (this.#loading = undefined),
    ));
  }

  /** Call it only after `#loadRoles`. */
  #applicant(user: string): Applicant {
    const applicant = this.#host.sessions.applicant(user);
    if (!isPromise(applicant)) return applicant;
    abandon(applicant);
    throw etcdError('noLeader');
  }

  #verify(client: Client, token: string): Grant {
    const grant =
      token === '' ? this.#verifyWithoutToken(client) : this.#verifyToken(client, token);
    if (client.grants.size >= GRANTS_PER_CLIENT_MAX) client.grants.clear();
    client.grants.set(token, grant);
    client.isAdmitted = true;
    return grant;
  }

  #verifyWithoutToken(client: Client): Grant {
    const found = this.#userWithoutPassword(client);
    if (found === undefined) {
      const reason = 'the call has no token, and no rule admits the client without a password';
      throw this.#refuse(client, undefined, reason, 'noToken');
    }
    const roleOid = this.#requireLogin(client, found.user, !found.isAlias, 'denied');
    return this.#grantFor(roleOid, Infinity, undefined);
  }

  #verifyToken(client: Client, token: string): Grant {
    const [, claim, name = '', expiresS, proof = ''] = TOKEN.exec(token) ?? [];
    const user = Buffer.from(name, 'base64url').toString();
    const applicant = this.#applicant(user);
    if (claim === undefined || !applicant.isClaimProven(claim, Buffer.from(proof, 'base64url'))) {
      const reason = 'the token is not valid, or the password of its role has changed or expired';
      throw this.#refuse(client, undefined, reason, 'invalidToken');
    }
    this.#requireRule(client, user);
    const roleOid = this.#requireLogin(client, user, true, 'invalidToken');
    return this.#grantFor(roleOid, Number(expiresS) * 1000, applicant.passwordExpiresMs);
  }

  #grantFor(roleOid: number, tokenExpiresMs: number, passwordExpiresMs: number | undefined): Grant {
    const roles = this.#options.rolesVersion();
    return { roleOid, roles, rules: this.#host.rules(), tokenExpiresMs, passwordExpiresMs };
  }

  /** Returns the user that the client's certificate names, or else the default user, if that user needs no password. */
  #userWithoutPassword(client: Client): { user: string; isAlias: boolean } | undefined {
    const certificate = client.encryption?.client;
    const named = certificate?.problem === undefined ? certificate?.name : undefined;
    for (const user of named === undefined ? [DEFAULT_USER] : [named, DEFAULT_USER]) {
      const rule = this.#ruleFor(client, user);
      if (rule?.method !== 'trust' && rule?.method !== 'cert') continue;
      if (!hasCertificateFor(rule, client, user)) continue;
      const login = { user, applicant: this.#applicant(user), osUser: this.#host.osUser };
      const { method, isAlias } = requirementsOf(this.#host.rules(), rule, login);
      // A certificate's role that needs its password must not fall back to the default user, a superuser.
      return method === 'scram-sha-256' ? undefined : { user, isAlias };
    }
    return undefined;
  }

  #ruleFor({ address, encryption }: Client, user: string): AccessRule | undefined {
    const applicant = this.#applicant(user);
    const caller: Caller = {
      user,
      databaseNames: applicant.databaseNames(this.#options.database),
      address: parseIp(address),
      isEncrypted: encryption !== undefined,
      isMemberOf: (role) => applicant.isMemberOf(role),
      ownNetworks: () => this.#host.ownNetworks(),
    };
    return ruleFor(this.#host.rules(), caller);
  }

  #requireRule(client: Client, user: string): void {
    const rule = this.#ruleFor(client, user);
    let reason: string;
    if (rule === undefined) reason = 'no authentication rule matches';
    else if (rule.method === 'reject')
      reason = `rejected by the authentication rule on line ${rule.line}`;
    else if (hasCertificateFor(rule, client, user)) return;
    else
      reason = `the authentication rule on line ${rule.line} requires a valid client certificate`;
    throw this.#refuse(client, user, reason, 'denied');
  }

  /** Returns the OID of the user's role. `ifNoLogin` is the error for a role that is missing or may not log in. */
  #requireLogin(client: Client, user: string, mustBeRole: boolean, ifNoLogin: ErrorName): number {
    try {
      return this.#applicant(user).checkLogin(this.#options.database, mustBeRole);
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      const isOfRole = error.code === SQLSTATE.INVALID_AUTHORIZATION_SPECIFICATION;
      if (!isOfRole && error.code !== SQLSTATE.INSUFFICIENT_PRIVILEGE) throw error;
      throw this.#refuse(client, user, error.message, isOfRole ? ifNoLogin : 'denied');
    }
  }

  /** Logs the reason, which etcd's error texts cannot carry. These refusals reveal nothing about a password. */
  #refuse(
    { address }: Client,
    user: string | undefined,
    reason: string,
    error: ErrorName,
  ): EtcdError {
    const { env, mistakes } = this.#host;
    noteRefusal({ env, wrongTries: mistakes }, { address, user, reason, by: 'etcd' });
    return etcdError(error);
  }
}

function hasCertificateFor(
  { method, clientCert }: AccessRule,
  client: Client,
  user: string,
): boolean {
  const wanted = method === 'cert' ? 'verify-full' : clientCert;
  if (wanted === undefined) return true;
  const certificate = client.encryption?.client;
  if (certificate === undefined || certificate.problem !== undefined) return false;
  return wanted === 'verify-ca' || certificate.name === user;
}
