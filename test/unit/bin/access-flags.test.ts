/** Tests where the client authentication rules are looked up, and the errors for a file that cannot be used. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { accessSettingsOf } from '../../../src/bin/cli/access-flags.ts';
import { readRules, writtenRules } from '../../../src/app/host/process/client-rules.ts';
import type { AccessValues } from '../../../src/bin/cli/access-flags.ts';
import { hostOptionsOf } from '../../../src/bin/commands/start-host.ts';
import { DEFAULT_SETTINGS } from '../../../src/app/node/config.ts';
import { listenAddressesOf } from '../../../src/app/node/listen-addresses.ts';
import { BUILT_IN_RULES, INSECURE_RULES } from '../../../src/app/pgwire/login/built-in-rules.ts';
import { startFlags } from '../../support/command-line.ts';
import { LACKS } from '../../support/systems.ts';

const LOCAL = '127.0.0.1';
let dir: string;

beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-hba-'));
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

function write(name: string, text: string): string {
  fs.writeFileSync(path.join(dir, name), text);
  return path.join(dir, name);
}

function read(flags: AccessValues = {}, host = LOCAL): ReturnType<typeof readRules> {
  const settings = { ...DEFAULT_SETTINGS, ...accessSettingsOf(flags) };
  return readRules(dir, { host, sqlPort: 5432, settings });
}

describe('listen addresses', () => {
  const listen = (...texts: string[]): unknown => {
    const settings = { ...DEFAULT_SETTINGS, ...accessSettingsOf({ listen: texts }) };
    return listenAddressesOf({ host: 'h', sqlPort: 5432, settings });
  };

  it('are a list, each with an optional port', () => {
    const port = 5432;
    expect(listen('10.1.2.3, [::1]:7000', 'db1.example.com,*:7001', '::1')).toEqual([
      { host: '10.1.2.3', port },
      { host: '::1', port: 7000 },
      { host: 'db1.example.com', port },
      { host: '*', port: 7001 },
      { host: '::1', port },
    ]);
    expect(listen('off')).toEqual([{ host: 'h', port }]);
  });

  it.skipIf(LACKS.unixSockets)('may be the directory of a Unix socket', () => {
    expect(listen('::1', '/run/q/')).toContainEqual({ path: '/run/q/.s.PGSQL.5432' });
  });

  it.each(['', '10.1.2.3:x', '10.1.2.3:70000', '[10.1.2.3]:1', 'a b', '1:2:3', '*.example.com'])(
    'reject "%s"',
    (text) => {
      expect(() => listen(text)).toThrow(`a directory for a Unix socket, or off, not "${text}"`);
    },
  );

  it('that other machines can reach require TLS', () => {
    const local = LACKS.unixSockets ? '127.0.0.1,localhost' : '127.0.0.1,localhost,/tmp';
    const away = { listen: [`${local},10.1.2.3`] };
    expect(() => read(away)).toThrow('--listen 10.1.2.3 accepts remote clients');
    expect(read({ ...away, 'insecure-network': 'on' }).rules).toBe(INSECURE_RULES);
    expect(read({ listen: [local] }).rules).toBe(BUILT_IN_RULES);
  });
});

describe('with several nodes on a host', () => {
  const passedOn = (...flags: string[]): readonly string[] =>
    hostOptionsOf(startFlags(['--nodes-per-host', '3', '--data', dir, ...flags])).passOn;

  it('listen addresses and authentication rules are passed to every node', () => {
    const file = write('hba.conf', 'local all all trust');
    const flags = ['--listen', 'localhost', '--listen', '::1'];
    expect(passedOn(...flags)).toEqual([...flags, '--hba', file]);
  });

  it('an explicit listen port is rejected', () => {
    expect(() => passedOn('--listen', 'localhost:7000')).toThrow(
      '--listen localhost:7000 has a port, which several nodes cannot share',
    );
  });
});

describe('client authentication rules', () => {
  it('come from the built-in defaults, the data directory, or the --hba file', () => {
    expect(read().rules).toBe(BUILT_IN_RULES);
    expect(read({ 'insecure-network': 'on' }).rules).toBe(INSECURE_RULES);
    const file = write('hba.conf', 'local all all trust');
    expect(read()).toMatchObject({
      file,
      rules: { areBuiltIn: false, rules: [{ type: 'local' }] },
    });
    const hba = write('other', '');
    expect(read({ hba })).toEqual({ file: hba, rules: { areBuiltIn: false, rules: [] } });
    expect(read({ hba: 'off' }).file).toBe(file);
  });

  it('report every error with its file and line', () => {
    const file = write('hba.conf', 'host all all all md5\n\nhost all all ::1 trust\n');
    expect(() => read()).toThrow(
      `${file}:1: authentication method "md5" is not supported. Use scram-sha-256.\n` +
        `  ${file}:3: "::1" has neither a CIDR prefix length nor a netmask. Write ::1/128 to match only this address.`,
    );
  });

  it('can be inspected before they take effect', () => {
    const written = (): unknown =>
      writtenRules(dir, { host: LOCAL, sqlPort: 5432, settings: DEFAULT_SETTINGS });
    expect(written()).toMatchObject([{}, {}, {}, { type: 'hostssl', method: 'scram-sha-256' }]);
    write(
      'hba.conf',
      'host a,b +c 10.1.0.0/16 md5\nhostssl "all" d 10.1.0.0/16 cert clientcert=verify-ca',
    );
    expect(written()).toEqual([
      { line: 1, error: 'authentication method "md5" is not supported. Use scram-sha-256.' },
      {
        line: 2,
        type: 'hostssl',
        databases: ['all'],
        users: ['d'],
        address: '10.1.0.0',
        mask: '255.255.0.0',
        method: 'cert',
        options: ['clientcert=verify-ca'],
      },
    ]);
  });

  it('fail to load if the --hba file does not exist', () => {
    const hba = path.join(dir, 'nowhere');
    expect(() => read({ hba })).toThrow(
      `cannot read the client authentication rules in ${hba} (ENOENT)`,
    );
  });

  it('that allow remote clients without TLS are rejected on a non-loopback address', () => {
    const file = write('hba.conf', 'host all all 10.0.0.0/8 scram-sha-256');
    expect(read().file).toBe(file);
    expect(() => read({}, '10.1.2.3')).toThrow(
      `${file}:1: "host" allows remote clients to connect without TLS. ` +
        'To fix the rule, use hostssl. To allow it anyway, start with --insecure-network on',
    );
    expect(read({ 'insecure-network': 'on' }, '10.1.2.3').file).toBe(file);
  });
});
