/**
 * Which clients are let in, and how they have to prove who they are: the first rule that speaks of a client decides, and
 * without one it is refused. `hba-file.ts` reads rules from text.
 */
import type { IpAddress, IpRange } from '../../base/ip-address.ts';
import { isInRange, isLoopback } from '../../base/ip-address.ts';

/** A name, or a word with a meaning: `all`, `+group`. Quoted it is a name. */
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
  /** Undefined: a Unix socket has none. */
  readonly address: IpRange | 'all' | 'samehost' | 'samenet' | undefined;
  readonly method: AuthMethod;
  /** A certificate is asked for beside what the method asks: any of the authority, or one with the user's name. */
  readonly clientCert: 'verify-ca' | 'verify-full' | undefined;
}

export interface AccessRules {
  readonly rules: readonly AccessRule[];
  /** Nobody has written any: a name that is no role is trusted where these trust. */
  readonly areBuiltIn: boolean;
}

/** Who connects, as far as rules ask. */
export interface Caller {
  readonly user: string;
  /** The names of the database that the client reaches, whatever name it used. The first is the real one. */
  readonly databaseNames: readonly string[];
  /** Undefined: it came by a Unix socket. */
  readonly address: IpAddress | undefined;
  readonly isEncrypted: boolean;
  readonly isMemberOf: (role: string) => boolean;
  /** The addresses of this machine, with the networks that they are in. */
  ownNetworks(): readonly IpRange[];
}

export function ruleFor({ rules }: AccessRules, caller: Caller): AccessRule | undefined {
  return rules.find(
    (rule) =>
      isOfConnection(rule, caller) &&
      rule.databases.some((word) => isOfDatabase(word, caller)) &&
      rule.users.some((word) => isOfUser(word, caller)),
  );
}

function isOfConnection({ type, address: range }: AccessRule, caller: Caller): boolean {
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

function isOfDatabase({ text, isQuoted }: RuleWord, caller: Caller): boolean {
  const { user, databaseNames: names } = caller;
  if (!isQuoted) {
    if (text === 'all') return true;
    if (text === 'sameuser') return names.includes(user);
    if (text === 'samerole' || text === 'samegroup') return names.some(caller.isMemberOf);
    // Of replication connections, which there are none of.
    if (text === 'replication') return false;
  }
  return names.includes(text);
}

function isOfUser({ text, isQuoted }: RuleWord, { user, isMemberOf }: Caller): boolean {
  if (!isQuoted && text === 'all') return true;
  if (!isQuoted && text.startsWith('+')) return isMemberOf(text.slice(1));
  return text === user;
}

/** What is wrong with a rule where clients come over the network, and what mends it; undefined: nothing. */
export function openness(rule: AccessRule): { what: string; hint: string } | undefined {
  const { address, type, method, clientCert } = rule;
  if (address === undefined || address === 'samehost' || method === 'reject') return undefined;
  if (typeof address === 'object' && isLoopback(address)) return undefined;
  if (type !== 'hostssl') {
    const what = `"${type}" lets clients from other machines in without TLS`;
    return { what, hint: 'write hostssl' };
  }
  if (method !== 'trust' || clientCert === 'verify-full') return undefined;
  const what = '"trust" lets clients from other machines in without a password';
  return { what, hint: 'write scram-sha-256 or cert' };
}
