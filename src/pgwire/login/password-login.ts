/**
 * Logs in who sends a name and a password, as HTTP has it, to see how the node is. The rules for SQL clients count, those
 * of a connection to the database `postgres`; but nobody gets in without a password, and certificates are not asked for.
 */
import { must } from '../../base/assert.ts';
import { parseIp } from '../../base/ip-address.ts';
import type { StretchPassword } from '../../../sql/session/session-api.ts';
import type { AccessRule } from './access-rules.ts';
import { ruleFor } from './access-rules.ts';
import type { LoginHost } from './client-login.ts';
import { noteRefusal } from './refusals.ts';

const DATABASE = 'postgres';

export interface PasswordClient {
  readonly user: string;
  readonly password: string;
  readonly address: string;
  readonly isEncrypted: boolean;
}

/** `wrong`: the name or the password; `no rule`: none that would let it in; `no right`: the role is another's. */
export type PasswordVerdict = 'admitted' | 'wrong' | 'no rule' | 'no right';

/** Throws `SqlError` 57P03 while it cannot be found out which roles there are. */
export async function logInToMonitor(
  host: LoginHost,
  client: PasswordClient,
  stretch: StretchPassword,
): Promise<PasswordVerdict> {
  const { user, address: from, isEncrypted } = client;
  const address = must(parseIp(from), `no address: ${from}`);
  const applicant = await host.sessions.applicant(user);
  const rule = ruleFor(host.rules(), {
    user,
    databaseNames: applicant.databaseNames(DATABASE),
    address,
    isEncrypted,
    isMemberOf: (role) => applicant.isMemberOf(role),
    ownNetworks: () => host.ownNetworks(),
  });
  if (rule === undefined || !isForPasswords(rule)) {
    const reason = rule === undefined ? 'no rule is for it' : `refused by line ${rule.line}`;
    noteRefusal(host, { address: from, user, reason, by: 'http' });
    return 'no rule';
  }
  if (!(await knowsPassword(host, client, stretch))) return 'wrong';
  return applicant.mayMonitor ? 'admitted' : 'no right';
}

/** Whatever the rules say. A wrong try is logged, and makes its address wait. Throws as above. */
export async function knowsPassword(
  host: LoginHost,
  { user, password, address }: Omit<PasswordClient, 'isEncrypted'>,
  stretch: StretchPassword,
): Promise<boolean> {
  const applicant = await host.sessions.applicant(user);
  const isRight = await applicant.isPassword(password, stretch);
  const reason = applicant.noPassword ?? 'the password is wrong';
  if (!isRight) noteRefusal(host, { address, user, reason, by: 'http' });
  const waitMs = host.wrongTries.waitMs(parseIp(address));
  if (waitMs > 0) await host.env.scheduler.sleep(waitMs);
  return isRight;
}

function isForPasswords({ method, clientCert }: AccessRule): boolean {
  return (method === 'scram-sha-256' || method === 'trust') && clientCert === undefined;
}
