/**
 * Host-based authentication (HBA) rules, which decide whether a client may connect and how it must authenticate. The
 * first matching rule applies, and a client that matches none is rejected. `hba-file.ts` parses the rules.
 */
import type { IpAddress, IpRange } from '../../../../base/ip-address.ts';
import { isInRange, isLoopback } from '../../../../base/ip-address.ts';

/** A database or role name, or a keyword such as `all` or `+group`. A quoted word is always a name. */
export interface RuleWord {
  readonly text: string;
  readonly isQuoted: boolean;
}

export type AuthMethod = 'trust' | 'reject' | 'scram-sha-256' | 'cert';

export interface AccessRule {
  readonly line: number;
  readonly type: 'local' | 'host' | 'hostssl' | 'hostnossl';
  readonly databases: readonly RuleWord[];
  readonly users: readonly RuleWord[];
  /** Undefined for a `local` rule, because Unix sockets have no address. */
  readonly address: IpRange | 'all' | 'samehost' | 'samenet' | undefined;
  readonly method: AuthMethod;
  /**
   * Requires a client certificate in addition to `method`. `verify-ca` accepts any certificate signed by the CA, and
   * `verify-full` also requires it to name the user.
   */
  readonly clientCert: 'verify-ca' | 'verify-full' | undefined;
}

export interface AccessRules {
  readonly rules: readonly AccessRule[];
  /** True for the default rules. Their `trust` has another meaning than in a file (built-in-rules.ts). */
  readonly areBuiltIn: boolean;
}

/** The properties of a connecting client that rules can match. */
export interface Caller {
  readonly user: string;
  /** All names of the database that the client asked for. The first is its real name, and the others are aliases. */
  readonly databaseNames: readonly string[];
  /** Undefined for a connection over a Unix socket. */
  readonly address: IpAddress | undefined;
  readonly isEncrypted: boolean;
  readonly isMemberOf: (role: string) => boolean;
  /** Returns this machine's addresses with their subnets, for `samehost` and `samenet`. */
  ownNetworks(): readonly IpRange[];
}

export function ruleFor({ rules }: AccessRules, caller: Caller): AccessRule | undefined {
  return rules.find(
    (rule) =>
      matchesConnection(rule, caller) &&
      rule.databases.some((word) => matchesDatabase(word, caller)) &&
      rule.users.some((word) => matchesUser(word, caller)),
  );
}

/** The prefix is reserved, so a rule that was written for a role cannot name this user. */
const RECOVERY_USER = 'pg_recovery';

/**
 * Whether `rule` admits `user` as the bootstrap superuser, even if that role has NOLOGIN. This replaces PostgreSQL's
 * single-user mode. The rule must name the user, because `all` must not admit it.
 */
export function isRecoveryLogin({ method, users }: AccessRule, user: string): boolean {
  return user === RECOVERY_USER && method === 'trust' && users.some(({ text }) => text === user);
}

type CallerConnection = Pick<Caller, 'address' | 'isEncrypted' | 'ownNetworks'>;

/** Returns false if the rules refuse the connection's address and transport, whatever user it names. */
export function mayAdmitAnyUser({ rules }: AccessRules, connection: CallerConnection): boolean {
  const hasAll = (words: readonly RuleWord[]): boolean =>
    words.some(({ text, isQuoted }) => !isQuoted && text === 'all');
  const decisive = rules.find(
    (rule) =>
      matchesConnection(rule, connection) &&
      (rule.method !== 'reject' || (hasAll(rule.databases) && hasAll(rule.users))),
  );
  return decisive !== undefined && decisive.method !== 'reject';
}

function matchesConnection(
  { type, address: range }: AccessRule,
  caller: CallerConnection,
): boolean {
  const { address, isEncrypted } = caller;
  if (address === undefined || range === undefined) {
    return address === undefined && type === 'local';
  }
  if (type === 'hostssl' ? !isEncrypted : type === 'hostnossl' && isEncrypted) return false;
  if (range === 'all') return true;
  if (range === 'samenet') return caller.ownNetworks().some((own) => isInRange(address, own));
  if (range === 'samehost') {
    const isIt = ({ version, value }: IpRange): boolean =>
      version === address.version && value === address.value;
    return caller.ownNetworks().some(isIt);
  }
  return isInRange(address, range);
}

function matchesDatabase({ text, isQuoted }: RuleWord, caller: Caller): boolean {
  const { user, databaseNames: names } = caller;
  if (!isQuoted) {
    if (text === 'all') return true;
    if (text === 'sameuser') return names.includes(user);
    if (text === 'samerole' || text === 'samegroup') return names.some(caller.isMemberOf);
    // This keyword matches only physical replication connections, which are not supported.
    if (text === 'replication') return false;
  }
  return names.includes(text);
}

function matchesUser({ text, isQuoted }: RuleWord, { user, isMemberOf }: Caller): boolean {
  if (!isQuoted && text === 'all') return true;
  if (!isQuoted && text.startsWith('+')) return isMemberOf(text.slice(1));
  return text === user;
}

/**
 * Checks whether a rule admits remote clients without TLS or without authentication. Returns the problem and a hint for
 * fixing it, or undefined if the rule is safe.
 */
export function securityProblemOf(rule: AccessRule): { what: string; hint: string } | undefined {
  const { address, type, method, clientCert } = rule;
  if (address === undefined || address === 'samehost' || method === 'reject') return undefined;
  if (typeof address === 'object' && isLoopback(address)) return undefined;
  if (type !== 'hostssl') {
    const what = `"${type}" allows remote clients to connect without TLS`;
    return { what, hint: 'use hostssl' };
  }
  if (method !== 'trust' || clientCert === 'verify-full') return undefined;
  const what = '"trust" allows remote clients to connect without a password';
  return { what, hint: 'use scram-sha-256 or cert' };
}
