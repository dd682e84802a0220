/** The default client authentication rules, in `pg_hba.conf` syntax. They apply if the operator has written none. */
import type { AccessRules } from './access-rules.ts';
import { parseHba } from './hba-file.ts';

const LOCAL_RULES = `
local   all all              trust
host    all all 127.0.0.0/8  trust
host    all all ::1/128      trust
`;

/** Local clients are trusted. Remote clients need TLS and a password. */
export const BUILT_IN_RULES = builtIn('hostssl all all all scram-sha-256');
/** The default rules with `--insecure-network`: remote clients need a password, but not TLS. */
export const INSECURE_RULES = builtIn('host all all all scram-sha-256');

function builtIn(forOthers: string): AccessRules {
  return { rules: parseHba(LOCAL_RULES + forOthers).rules, areBuiltIn: true };
}
