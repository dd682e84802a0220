/** Decides which other databases the authentication rules would admit a client to that is logged in to one. */
import { must } from '../../../../base/assert.ts';
import { parseIp } from '../../../../base/ip-address.ts';
import type { AccessRule } from './access-rules.ts';
import { ruleFor } from './access-rules.ts';
import type { LoginHost } from './client-login.ts';
import type { PasswordClient } from './password-login.ts';

/**
 * Returns a test for database names. The client has no certificate, and counts as knowing its password only if the rule
 * for `ownDatabase` asks for it.
 */
export async function admissionTest(
  host: LoginHost,
  { user, address, isEncrypted }: Omit<PasswordClient, 'password'>,
  ownDatabase: string,
): Promise<(database: string) => boolean> {
  const applicant = await host.sessions.applicant(user);
  const ruleOf = (database: string): AccessRule | undefined =>
    ruleFor(host.rules(), {
      user,
      databaseNames: applicant.databaseNames(database),
      address: must(parseIp(address), `invalid IP address: ${address}`),
      isEncrypted,
      isMemberOf: (role) => applicant.isMemberOf(role),
      ownNetworks: () => host.ownNetworks(),
    });
  const hasPassword = ruleOf(ownDatabase)?.method === 'scram-sha-256';
  return (database) => {
    const rule = ruleOf(database);
    if (rule === undefined || rule.clientCert !== undefined) return false;
    return rule.method === 'trust' || (rule.method === 'scram-sha-256' && hasPassword);
  };
}
