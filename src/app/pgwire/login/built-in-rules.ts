/**
 * The default client authentication rules, in `pg_hba.conf` syntax. They apply if the operator has written none.
 *
 * Their `trust` differs from that of a file in two ways. A role that has a password must give it. And two names need no
 * role, and then stand for the bootstrap superuser: `quorate`, and the operating system user who runs the node.
 */
import type { Applicant } from '../../../../sql/session/session-api.ts';
import type { AccessRule, AccessRules } from './access-rules.ts';
import { parseHba } from './hba-file.ts';

export const SUPERUSER_ALIAS = 'quorate';

const LOCAL_RULES = `
local   all all              trust
host    all all 127.0.0.0/8  trust
host    all all ::1/128      trust
`;

/** Remote clients need TLS and a password. */
export const BUILT_IN_RULES = builtIn('hostssl all all all scram-sha-256');
/** The default rules with `--insecure-network`: remote clients need a password, but not TLS. */
export const INSECURE_RULES = builtIn('host all all all scram-sha-256');

function builtIn(forOthers: string): AccessRules {
  return { rules: parseHba(LOCAL_RULES + forOthers).rules, areBuiltIn: true };
}

/** What a rule requires of a user. */
export interface Requirements {
  readonly method: AccessRule['method'];
  /** The role whose password counts. */
  readonly account: Applicant;
  /** True if the user name has no role, and stands for the bootstrap superuser. */
  readonly isAlias: boolean;
}

export function requirementsOf(
  { areBuiltIn }: AccessRules,
  { method }: AccessRule,
  login: { user: string; applicant: Applicant; osUser: string | undefined },
): Requirements {
  const { user, applicant, osUser } = login;
  if (!areBuiltIn || method !== 'trust') return { method, account: applicant, isAlias: false };
  const isAlias = applicant.roleOid === undefined && (user === SUPERUSER_ALIAS || user === osUser);
  const account = isAlias ? applicant.bootstrapSuperuser() : applicant;
  return { method: account.hasPassword ? 'scram-sha-256' : 'trust', account, isAlias };
}
