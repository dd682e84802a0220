/** Tests a node's certificate directory: the errors for invalid files, and the reloading of new ones. */
import { createPrivateKey } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { IssuedPair } from '../../../src/app/host/certificates/issue-certificate.ts';
import {
  issueAuthority,
  issueForClient,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import { NodeCertificates } from '../../../base/env/node/net/node-certificates.ts';
import { silentLogger } from '../../../src/app/sim/world.ts';
import { LACKS, withSlashes } from '../../support/systems.ts';

const NOW = Date.UTC(2026, 11, 24, 12);
const DAY_MS = 86_400_000;
const HOST = '10.0.0.1';
const YEAR = { nowMs: NOW, days: 365 };
const authority = await issueAuthority({ nowMs: NOW, days: 3650 });
const node = await issueForNode(authority, [HOST, 'db1.example'], YEAR);

let dir = '';
beforeEach(() => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-certs-'));
  write('ca.crt', authority.certificate);
  writePair(node);
});
const open: NodeCertificates[] = [];
afterEach(() => {
  for (const each of open.splice(0)) each.close();
  fs.rmSync(dir, { recursive: true });
});

function write(name: string, text: string, mode = 0o600): void {
  fs.writeFileSync(path.join(dir, name), text);
  fs.chmodSync(path.join(dir, name), mode);
}

function writePair({ certificate, key }: IssuedPair): void {
  write('node.crt', certificate);
  write('node.key', key);
}

interface Watched {
  readonly certificates: NodeCertificates;
  readonly logLines: string[];
  /** Sets the wall clock to `ms`, and triggers the periodic check of the certificate files. */
  readonly lookAt: (ms: number) => Promise<void>;
}

async function watch(): Promise<Watched> {
  const logLines: string[] = [];
  const note = (_: unknown, text: string): void => void logLines.push(text);
  let nowMs = NOW;
  let due = (): void => undefined;
  const certificates = await NodeCertificates.open(dir, HOST, {
    clock: { wallMs: () => nowMs, monotonicMs: () => 0, bootMs: () => 0 },
    scheduler: {
      after: (_, fn) => {
        due = fn;
        return { cancel: () => (due = () => undefined) };
      },
      defer: () => undefined,
      deferLast: () => undefined,
      sleep: () => Promise.resolve(),
    },
    log: { ...silentLogger, info: note, warn: note },
  });
  open.push(certificates);
  const lookAt = async (ms: number): Promise<void> => {
    nowMs = ms;
    const before = due;
    due();
    while (due === before) await new Promise((resolve) => setImmediate(resolve));
  };
  return { certificates, logLines, lookAt };
}

const renewal = (): string =>
  `create a new certificate with "quorate cert node ${HOST},db1.example --certs ${dir} --overwrite"`;
const refusal = (): Promise<string> =>
  watch().then(
    () => 'opened',
    (error: unknown) => withSlashes((error as Error).message.replaceAll(dir, 'DIR')),
  );

describe('errors for unusable certificates name the file, the cause and the fix', () => {
  it.each([
    [
      'ca.crt',
      'DIR/ca.crt does not exist: copy it from the host where you created the CA, or create a CA with',
    ],
    [
      'node.crt',
      'DIR/node.crt does not exist: create it with "quorate cert node 10.0.0.1 --certs DIR"',
    ],
    [
      'node.key',
      'DIR/node.key does not exist: create it with "quorate cert node 10.0.0.1 --certs DIR"',
    ],
  ])('%s is missing', async (file, message) => {
    fs.rmSync(path.join(dir, file));
    expect(await refusal()).toContain(message);
  });

  it.each([
    ['ca.crt', 'DIR/ca.crt contains no certificate: it must be in PEM format'],
    ['node.crt', 'DIR/node.crt contains no certificate: it must be in PEM format'],
    ['node.key', 'DIR/node.key contains no private key: create it with'],
  ])('%s is not a PEM file', async (file, message) => {
    write(file, 'something else');
    expect(await refusal()).toContain(message);
  });

  it.each([
    ['ca.crt', 'x509', authority.certificate],
    ['node.crt', 'x509', node.certificate],
    ['node.key', 'pkey', node.key],
  ])('%s in binary form', async (file, command, text) => {
    const der = text.replaceAll(/-----.*-----|\n/g, '');
    fs.writeFileSync(path.join(dir, file), Buffer.from(der, 'base64'));
    expect(await refusal()).toBe(
      `DIR/${file} is in DER format: convert it to PEM with ` +
        `"openssl ${command} -inform der -in DIR/${file} -out DIR/${file}.new"`,
    );
  });

  it('a key with a password', async () => {
    const how = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'x' } as const;
    write('node.key', createPrivateKey(node.key).export(how));
    expect(await refusal()).toContain(
      'DIR/node.key is protected by a passphrase, which is not supported: remove the passphrase with ' +
        '"openssl pkey -in DIR/node.key -out DIR/node.key.new", or create it with "quorate cert node',
    );
  });

  it('a damaged certificate', async () => {
    write('node.crt', node.certificate.replace(/\n[^\n]{64}\n/, '\n'));
    expect(await refusal()).toBe('DIR/node.crt is damaged: copy it again');
  });

  it.skipIf(LACKS.fileModes)('a key that others can read', async () => {
    write('node.key', node.key, 0o644);
    expect(await refusal()).toBe(
      'DIR/node.key is accessible to other users: run "chmod 600 DIR/node.key"',
    );
  });

  it('the key of another certificate', async () => {
    write('node.key', (await issueForNode(authority, [HOST], YEAR)).key);
    expect(await refusal()).toContain('DIR/node.key does not match DIR/node.crt: copy both');
  });

  it('a different authority, even one with the same name', async () => {
    write('ca.crt', (await issueAuthority({ nowMs: NOW, days: 1 })).certificate);
    expect(await refusal()).toContain(
      'DIR/node.crt was signed by "O=Quorate, CN=authority of 2026-12-24", which is not in DIR/ca.crt: add',
    );
  });

  it("a client's certificate", async () => {
    writePair(await issueForClient(authority, 'ann', YEAR));
    expect(await refusal()).toContain('DIR/node.crt is not a node certificate');
  });

  it('the certificate of another host', async () => {
    writePair(await issueForNode(authority, ['10.0.0.2', 'db2.example'], YEAR));
    expect(await refusal()).toBe(
      'DIR/node.crt is for 10.0.0.2,db2.example, but the other nodes connect to this node as 10.0.0.1: ' +
        'create a new certificate with "quorate cert node 10.0.0.1 --certs DIR --overwrite"',
    );
  });

  it('an expired certificate, and one that is not yet valid', async () => {
    writePair(await issueForNode(authority, [HOST], { nowMs: NOW - 2 * DAY_MS, days: 1 }));
    expect(await refusal()).toBe(
      'DIR/node.crt expired on 2026-12-23 12:00 UTC, and the time on this machine is 2026-12-24 12:00 UTC: ' +
        'create a new certificate with "quorate cert node 10.0.0.1 --certs DIR --overwrite"',
    );
    writePair(await issueForNode(authority, [HOST], { nowMs: NOW + 2 * DAY_MS, days: 1 }));
    expect(await refusal()).toContain(
      'DIR/node.crt is not valid before 2026-12-25 12:00 UTC, and the time on this machine is ' +
        '2026-12-24 12:00 UTC: correct the clock, or create a new certificate',
    );
  });

  it('an authority that has expired', async () => {
    const old = await issueAuthority({ nowMs: NOW - 9 * DAY_MS, days: 8 });
    write('ca.crt', old.certificate);
    // An expired CA can still sign, but the certificate then expires together with the CA.
    writePair(await issueForNode(old, [HOST], YEAR));
    expect(await refusal()).toContain('DIR/node.crt expired on 2026-12-23 12:00 UTC');
  });
});

describe('active certificates', () => {
  it('may be signed by any of several authorities', async () => {
    const other = await issueAuthority({ nowMs: NOW, days: 10 });
    write('ca.crt', other.certificate + authority.certificate);
    const { certificates } = await watch();
    expect(certificates.status).toEqual({ expiresMs: NOW + 365 * DAY_MS, warning: undefined });
    writePair(await issueForNode(other, [HOST], YEAR));
    await certificates.reload();
    expect(certificates.status.expiresMs).toBe(NOW + 10 * DAY_MS);
  });

  it('are reloaded from new files, while invalid files are ignored and logged once', async () => {
    const { certificates, logLines, lookAt } = await watch();
    const { forPeers, forClients } = certificates;
    await lookAt(NOW + 1);
    expect(certificates.forPeers).toBe(forPeers);

    const next = await issueForNode(authority, [HOST, 'db1.example'], { nowMs: NOW, days: 500 });
    write('node.crt', next.certificate);
    await lookAt(NOW + 2);
    await lookAt(NOW + 60_000);
    expect(certificates.forPeers).toBe(forPeers);
    const { warning } = certificates.status;
    expect(warning).toBe(
      `${dir}${path.sep}node.key does not match ${dir}${path.sep}node.crt: copy both files again, or ${renewal()}; ` +
        'the previous certificates stay in use until 2027-12-24 12:00 UTC',
    );
    expect(logLines).toEqual([`certificates: ${warning}`]);

    write('node.key', next.key);
    await lookAt(NOW + 3);
    expect(certificates.forPeers).not.toBe(forPeers);
    expect(certificates.forClients).not.toBe(forClients);
    expect(certificates.own.fingerprint256).not.toBe('');
    expect(certificates.status).toEqual({ expiresMs: NOW + 500 * DAY_MS, warning: undefined });
    expect(logLines.slice(1)).toEqual(['certificates: loaded the new certificate files']);
  });

  it('warn daily from 30 days before expiry, and on expiry', async () => {
    const { certificates, logLines, lookAt } = await watch();
    await lookAt(NOW + 335 * DAY_MS);
    expect(certificates.status.warning).toBeUndefined();
    await lookAt(NOW + 335 * DAY_MS + 1);
    await lookAt(NOW + 335 * DAY_MS + 2);
    await lookAt(NOW + 364 * DAY_MS);
    await lookAt(NOW + 365 * DAY_MS);
    const on = 'on 2027-12-24 12:00 UTC';
    expect(logLines).toEqual([
      `certificates: ${dir}${path.sep}node.crt expires in 29 days, ${on}: ${renewal()}`,
      `certificates: ${dir}${path.sep}node.crt expires in 1 day, ${on}: ${renewal()}`,
      `certificates: ${dir}${path.sep}node.crt expired ${on}, and the time on this machine is 2027-12-24 12:00 UTC: ` +
        `${renewal()}; new connections have no valid certificate until this is fixed`,
    ]);
  });
});
