/**
 * Authenticates a client that sends a user name and password directly, as in HTTP Basic authentication, to monitor the
 * node. The HBA rules apply as for a SQL connection to the database `postgres`. However, a password is always required,
 * and rules that need a client certificate reject the login.
 */
import { confirmUnlessMonitor } from './confirm-roles.ts';
import { must } from '../../../../base/assert.ts';
import { parseIp } from '../../../../base/ip-address.ts';
import type { StretchPassword } from '../../../../sql/session/session-api.ts';
import type { AccessRule } from './access-rules.ts';
import { ruleFor } from './access-rules.ts';
import type { LoginHost } from './client-login.ts';
import type { Refusal } from './refusals.ts';
import { noteRefusal } from './refusals.ts';

const DATABASE = 'postgres';

export interface PasswordClient {
  readonly user: string;
  readonly password: string;
  readonly address: string;
  readonly isEncrypted: boolean;
}

/**
 * Result of a login:
 * - `wrong`: the user name or password is wrong.
 * - `no rule`: no HBA rule admits the client with a password.
 * - `no right`: the role lacks the privilege to monitor.
 */
export type PasswordVerdict = 'admitted' | 'wrong' | 'no rule' | 'no right';

/**
 * Authenticates a client and checks that it may monitor the node. Throws `SqlError` 57P03 while the roles cannot be
 * read.
 */
export async function logInToMonitor(
  host: LoginHost,
  client: PasswordClient,
  stretch: StretchPassword,
): Promise<PasswordVerdict> {
  const { user, address: from, isEncrypted } = client;
  const address = must(parseIp(from), `invalid IP address: ${from}`);
  await confirmUnlessMonitor(host.sessions, user);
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
    const reason =
      rule === undefined
        ? 'no authentication rule matches'
        : `rejected by the authentication rule on line ${rule.line}`;
    noteRefusal(host, { address: from, user, reason, by: 'http' });
    return 'no rule';
  }
  if (!(await isPasswordRight(host, client, stretch, 'http'))) return 'wrong';
  return (await host.sessions.applicant(user)).mayMonitor ? 'admitted' : 'no right';
}

/**
 * Verifies a password without consulting the HBA rules. A failure is logged and delays later attempts from the same
 * address. Throws `SqlError` 57P03 while the roles cannot be read.
 */
export async function verifyPassword(
  host: LoginHost,
  client: Omit<PasswordClient, 'isEncrypted'>,
  stretch: StretchPassword,
  by: Refusal['by'] = 'http',
): Promise<boolean> {
  await host.sessions.confirmRoles();
  return isPasswordRight(host, client, stretch, by);
}

async function isPasswordRight(
  host: LoginHost,
  { user, password, address }: Omit<PasswordClient, 'isEncrypted'>,
  stretch: StretchPassword,
  by: Refusal['by'],
): Promise<boolean> {
  const applicant = await host.sessions.applicant(user);
  const isRight = await applicant.isPassword(password, stretch);
  const reason = applicant.noPassword ?? 'the password is wrong';
  if (!isRight) noteRefusal(host, { address, user, reason, by });
  const waitMs = host.wrongTries.waitMs(parseIp(address));
  if (waitMs > 0) await host.env.scheduler.sleep(waitMs);
  // The role may have been dropped during the check. Its name may then be an alias of the bootstrap superuser.
  return isRight && (await host.sessions.applicant(user)).roleOid === applicant.roleOid;
}

function isForPasswords({ method, clientCert }: AccessRule): boolean {
  return (method === 'scram-sha-256' || method === 'trust') && clientCert === undefined;
}
