/** Tests the parsing and matching of pg_hba.conf rules, and the errors for invalid ones. */
import { describe, expect, it } from 'vitest';
import { parseIp, parseRange } from '../../../../base/ip-address.ts';
import type { Caller } from '../../../../src/app/pgwire/login/access-rules.ts';
import { securityProblemOf, ruleFor } from '../../../../src/app/pgwire/login/access-rules.ts';
import { parseHba } from '../../../../src/app/pgwire/login/hba-file.ts';

/** Parses `user@address/database`, optionally prefixed with `ssl`. The address `[local]` means a Unix socket. */
function callerOf(text: string): Caller {
  const [, ssl, user = '', from = '', database = ''] = /^(ssl )?(.*)@(.*)\/(.*)$/.exec(text) ?? [];
  return {
    user,
    databaseNames: [database],
    address: parseIp(from),
    isEncrypted: ssl !== undefined,
    isMemberOf: (role) => role === 'staff' && user === 'ann',
    ownNetworks: () => [parseRange('10.1.2.3/16')!],
  };
}

const RULES = `# TYPE  DATABASE  USER  ADDRESS  METHOD
local     all              all                                trust
host      shop, "all"      +staff,bob    10.0.0.0/8           scram-sha-256   # a comment
host      shop             all           10.0.0.1  255.0.0.255  reject
hostnossl all              all           all                  reject
hostssl   sameuser         all           ::/0                 cert
hostssl   samerole         all           samenet              trust

hostssl   replication      all           all                  trust
hostssl   "replication"    "+staff"      samehost \\
                                                              scram-sha-256 clientcert=verify-ca
`;

describe('rules', () => {
  const { rules, faults } = parseHba(RULES);

  it.each([
    ['x@[local]/any', 2],
    ['ann@10.9.9.9/shop', 3],
    ['ssl bob@10.9.9.9/all', 3],
    ['bob@10.9.9.1/shop', 3],
    ['eve@10.9.9.1/shop', 4],
    ['eve@10.9.9.2/shop', 5],
    ['ssl eve@10.9.9.2/shop', undefined],
    ['ssl eve@fe80::1/eve', 6],
    ['ssl eve@10.9.9.9/eve', undefined],
    ['ssl ann@10.1.9.9/staff', 7],
    ['ssl ann@10.2.9.9/staff', undefined],
    ['ssl +staff@10.1.2.3/replication', 10],
    ['ssl +staff@10.1.2.4/replication', undefined],
  ])('%s: line %s', (caller, line) => {
    expect(faults).toEqual([]);
    expect(ruleFor({ rules, areBuiltIn: false }, callerOf(caller))?.line).toBe(line);
  });

  it.each([
    ['host all all 127.0.0.1 trust', '"127.0.0.1" has neither a CIDR prefix length nor a netmask'],
    ['host all all 127.0.0.1/33 trust', 'invalid IP address "127.0.0.1/33"'],
    ['host all all 127.0.0.1 ffff:: trust', 'IP address and mask do not match'],
    ['host all all db.example.com trust', 'host names such as "db.example.com" are not supported'],
    ['host all all all md5', 'authentication method "md5" is not supported'],
    ['host all all all constructor', 'invalid authentication method "constructor"'],
    ['host all all all', 'end-of-line before authentication method'],
    ['host all', 'end-of-line before role specification'],
    ['hosts all all all trust', 'invalid connection type "hosts"'],
    ['include other.conf', 'other files cannot be included'],
    ['host @names all all trust', 'other files cannot be included'],
    ['host "all all all trust', 'unterminated quoted string'],
    ['host all all all trust,reject', 'multiple values in authentication method'],
    ['host all all all cert', 'cert authentication is only supported on hostssl connections'],
    ['host all all all trust clientcert=verify-ca', 'clientcert can only be configured'],
    ['hostssl all all all trust clientcert=1', 'invalid value for clientcert: "1"'],
    ['hostssl all all all cert map=x', 'authentication option "map" is not supported'],
  ])('%s: %s', (line, message) => {
    const read = parseHba(`local all all trust\n${line}\nlocal all all reject`);
    expect(read.rules).toHaveLength(2);
    expect(read.faults).toMatchObject([{ line: 2, message: expect.stringContaining(message) }]);
  });

  it.each([
    ['host all all 10.0.0.0/8 scram-sha-256', 'without TLS'],
    ['hostnossl all all all trust', 'without TLS'],
    ['hostssl all all samenet trust', 'without a password'],
    ['hostssl all all all trust clientcert=verify-full', undefined],
    ['hostssl all all all scram-sha-256', undefined],
    ['host all all 127.0.0.0/8 trust', undefined],
    ['host all all samehost trust', undefined],
    ['host all all all reject', undefined],
  ])('the rule %s is insecure over a network: %s', (line, what) => {
    const found = securityProblemOf(parseHba(line).rules[0]!);
    if (what === undefined) expect(found).toBeUndefined();
    else expect(found?.what).toContain(what);
  });
});
