/**
 * Tests `quorate cert`: its certificates as openssl sees them, the permissions of its key files, and the files that it
 * never overwrites.
 */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { readCertificates } from '../../../base/env/node/net/certificate-files.ts';
import { runCommandLine } from '../../support/command-line.ts';
import { LACKS, withSlashes } from '../../support/systems.ts';

let dir = '';
beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-cert-'));
});
afterEach(() => fs.rmSync(dir, { recursive: true }));

/** Runs `quorate cert` and returns its output. `DIR` stands for the test's directory in both arguments and output. */
async function cert(...args: string[]): Promise<string> {
  let output = '';
  const spy = vi.spyOn(process.stdout, 'write').mockImplementation((text) => {
    output += String(text);
    return true;
  });
  try {
    expect(await runCommandLine('cert', ...args.map((arg) => arg.replace('DIR', dir)))).toBe(0);
  } finally {
    spy.mockRestore();
  }
  return withSlashes(output.replaceAll(dir, 'DIR'));
}

/** Runs a `quorate cert` command that must fail, and returns its error message. */
async function refused(...args: string[]): Promise<string> {
  const error: unknown = await cert(...args).catch((thrown: unknown) => thrown);
  return error instanceof Error ? withSlashes(error.message.replaceAll(dir, 'DIR')) : 'not refused';
}

const openssl = (...args: string[]): string =>
  execFileSync('openssl', args, {
    cwd: dir,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  }).replaceAll('\r\n', '\n');
const textOf = (file: string): string => openssl('x509', '-in', file, '-noout', '-text');
const read = (file: string): string => fs.readFileSync(path.join(dir, file), 'utf8');

describe.skipIf(LACKS.openssl)('certificates, as verified by openssl:', () => {
  it('a node certificate is valid as server and client, for its names and addresses', async () => {
    await cert('ca', '--certs', 'DIR');
    await cert('node', '10.0.0.1,db1.example,::1', '--certs', 'DIR', '--days', '7');
    for (const purpose of ['sslserver', 'sslclient']) {
      const chain = ['-x509_strict', '-purpose', purpose, '-CAfile', 'ca.crt'];
      expect(openssl('verify', ...chain, '-verify_ip', '10.0.0.1', 'node.crt')).toBe(
        'node.crt: OK\n',
      );
      expect(openssl('verify', ...chain, '-verify_hostname', 'db1.example', 'node.crt')).toBe(
        'node.crt: OK\n',
      );
      expect(() => openssl('verify', ...chain, '-verify_ip', '10.0.0.2', 'node.crt')).toThrow();
    }
    const text = textOf('node.crt');
    expect(text).toContain('NIST CURVE: P-256');
    expect(text).toContain('IP Address:10.0.0.1, DNS:db1.example, IP Address:0:0:0:0:0:0:0:1');
    expect(text).toContain('CA:FALSE');
    expect(textOf('ca.crt')).toContain('CA:TRUE');
    const { own, expiresMs } = await readCertificates(dir, {
      nowMs: Date.now(),
      host: 'db1.example',
    });
    expect(expiresMs).toBe(Date.parse(own.validTo));
    expect(Math.round((expiresMs - Date.now()) / 86_400_000)).toBe(7);
  });

  it('a client certificate names the role, and is not valid as a server', async () => {
    await cert('ca', '--certs', 'DIR');
    const output = await cert('client', 'ann/ä', '--certs', 'DIR');
    expect(output).toContain(
      'role ann/ä can connect with: sslmode=verify-full sslrootcert=DIR/ca.crt ' +
        'sslcert=DIR/client.ann%2F%C3%A4.crt sslkey=DIR/client.ann%2F%C3%A4.key',
    );
    const file = 'client.ann%2F%C3%A4.crt';
    const subject = ['x509', '-in', file, '-noout', '-subject', '-nameopt', 'utf8'];
    expect(openssl(...subject)).toBe('subject=CN=ann/ä\n');
    const verify = (purpose: string): string =>
      openssl('verify', '-purpose', purpose, '-CAfile', 'ca.crt', file);
    expect(verify('sslclient')).toContain('OK');
    expect(() => verify('sslserver')).toThrow();
  });

  it.for(['#0c0161', '"ann"', 'a\\62', 'ann,O=other', ' ann '])(
    'the role %s is the common name exactly as given',
    async (role) => {
      await cert('ca', '--certs', 'DIR');
      await cert('client', role, '--certs', 'DIR');
      const issued = new X509Certificate(read(`client.${encodeURIComponent(role)}.crt`));
      expect({ ...issued.toLegacyObject().subject }).toEqual({ CN: role });
    },
  );

  it.for(['ec -pkeyopt ec_paramgen_curve:P-384', 'rsa:2048'])(
    'a CA of another tool can sign, with the key %s',
    async (key) => {
      const usage = '-addext keyUsage=critical,keyCertSign';
      openssl(
        ...`req -x509 -newkey ${key} -nodes -subj /C=DE/CN=other ${usage} -keyout ca.key -out ca.crt`.split(
          ' ',
        ),
      );
      await cert('node', 'a.example', '--certs', 'DIR');
      expect(openssl('verify', '-CAfile', 'ca.crt', 'node.crt')).toBe('node.crt: OK\n');
    },
  );

  it('intermediate certificate authorities are accepted', async () => {
    await cert('ca', '--certs', 'DIR');
    await cert('node', 'a.example', '--certs', 'DIR');
    // The root CA signs an intermediate CA, which signs the node's key.
    const request = ['req', '-new', '-key', 'node.key', '-subj', '/CN=between', '-out', 'request'];
    openssl(...request);
    fs.writeFileSync(path.join(dir, 'ca.ext'), 'basicConstraints=critical,CA:TRUE\n');
    const usage = 'extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=DNS:a.example\n';
    fs.writeFileSync(path.join(dir, 'node.ext'), usage);
    const sign = (by: string, key: string, extensions: string, out: string): string => {
      const signer = `-CA ${by} -CAkey ${key} -CAcreateserial -extfile ${extensions}`;
      return openssl(...`x509 -req -in request ${signer} -days 3 -out ${out}`.split(' '));
    };
    sign('ca.crt', 'ca.key', 'ca.ext', 'between.crt');
    openssl('req', '-new', '-key', 'node.key', '-subj', '/CN=node', '-out', 'request');
    sign('between.crt', 'node.key', 'node.ext', 'node.crt');
    const use = { nowMs: Date.now() + 1000, host: 'a.example' };
    await expect(readCertificates(dir, use)).rejects.toThrow('was signed by "CN=between"');
    fs.appendFileSync(path.join(dir, 'node.crt'), read('between.crt'));
    await expect(readCertificates(dir, use)).resolves.toMatchObject({});
  });
});

describe('files', () => {
  it('with keys are readable only by their owner, and replaced only with --overwrite', async () => {
    await cert('ca', '--certs', 'DIR');
    await cert('node', 'a', '--certs', 'DIR');
    for (const file of LACKS.fileModes ? [] : ['ca.key', 'node.key']) {
      expect(fs.statSync(path.join(dir, file)).mode & 0o777).toBe(0o600);
    }
    const key = read('node.key');
    expect(await refused('node', 'a', '--certs', 'DIR')).toBe(
      'DIR/node.key already exists: use --overwrite to replace it',
    );
    expect(read('node.key')).toBe(key);
    await cert('node', 'a', '--certs', 'DIR', '--overwrite');
    expect(read('node.key')).not.toBe(key);
    expect(await refused('ca', '--certs', 'DIR')).toContain('DIR/ca.crt already exists');
  });

  it('for a host include its certificates and key, but not the CA key', async () => {
    await cert('ca', '--certs', 'DIR/ca');
    await cert('node', 'a', '--certs', 'DIR/host', '--ca', 'DIR/ca');
    expect(fs.readdirSync(path.join(dir, 'host')).sort()).toEqual([
      'ca.crt',
      'node.crt',
      'node.key',
    ]);
  });

  it('a new certificate authority is trusted alongside the previous one', async () => {
    await cert('ca', '--certs', 'DIR');
    await cert('node', 'a', '--certs', 'DIR');
    await cert('ca', '--certs', 'DIR', '--overwrite');
    const use = { nowMs: Date.now(), host: 'a' };
    await expect(readCertificates(dir, use)).resolves.toMatchObject({});
    await cert('node', 'a', '--certs', 'DIR', '--overwrite');
    await expect(readCertificates(dir, use)).resolves.toMatchObject({});
    // The newest CA certificate comes first in the file.
    const [newest = ''] = read('ca.crt').split(/(?<=-----END CERTIFICATE-----\n)/);
    fs.writeFileSync(path.join(dir, 'ca.crt'), newest);
    await expect(readCertificates(dir, use)).resolves.toMatchObject({});
  });
});

describe('explains why no certificate can be created:', () => {
  it.each([
    [['node', 'a', '--certs', 'DIR'], 'no certificate authority found in DIR: create one with'],
    [['node', 'a:7532', '--certs', 'DIR'], '"a:7532" is not a valid host name or IP address'],
    [['node', 'a,', '--certs', 'DIR'], '"" is not a valid host name'],
    [['client', '', '--certs', 'DIR'], 'must have 1 to 64 characters'],
    [['ca'], "required option '--certs <dir>' not specified"],
    [
      ['ca', '--certs', 'DIR', '--days', '0'],
      '--days takes a whole number from 1 to 36500, not "0"',
    ],
    [['node', '--certs', 'DIR'], "missing required argument 'hosts'"],
    [['--certs', 'DIR'], 'missing subcommand (ca, node, client)'],
  ])('%j', async (args, message) => {
    expect(await refused(...args)).toContain(message);
  });
});

describe.skipIf(LACKS.openssl)("another program's CA", () => {
  const makeCa = (...key: string[]): string =>
    openssl(
      ...'req -x509 -nodes -keyout ca.key -out ca.crt -subj /CN=x -newkey'.split(' '),
      ...key,
    );
  const curve = (name: string): string[] => ['ec', '-pkeyopt', `ec_paramgen_curve:${name}`];

  it.each([['rsa:2048'], ['ed25519'], curve('P-384'), curve('P-521')])(
    'signs with %s %s %s',
    async (...key) => {
      makeCa(...key);
      await cert('node', 'localhost', '--certs', 'DIR');
      expect(openssl('verify', '-CAfile', 'ca.crt', 'node.crt')).toContain('OK');
    },
  );

  it('is refused if its key is of another kind', async () => {
    makeCa(...curve('secp256k1'));
    expect(await refused('node', 'localhost', '--certs', 'DIR')).toMatch(
      /^cannot sign with the secp256k1 key in DIR.ca\.key/,
    );
  });
});
