/**
 * Tests TLS for SQL clients: negotiation, client certificate authentication, and the errors for invalid certificates.
 */
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import tls from 'node:tls';
import { serialize } from 'pg-protocol';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  issueAuthority,
  issueForClient,
  issueForNode,
} from '../../../../src/app/host/certificates/issue-certificate.ts';
import type { IssuedPair } from '../../../../src/app/host/certificates/issue-certificate.ts';
import { NodeCertificates } from '../../../../base/env/node/net/node-certificates.ts';
import { startTls } from '../../../../base/env/node/net/tcp-dialer.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { silentLogger } from '../../../../src/app/sim/world.ts';
import { RawClient, fieldsOf } from '../../../e2e/raw-client.ts';
import type { LocalServer } from '../../../support/local-server.ts';
import { startLocalServer } from '../../../support/local-server.ts';
import { until } from '../../../support/process-cluster.ts';

const HOST = '127.0.0.1';
const RULES = `
host    all postgres ${HOST}/32 trust
hostssl all ann      ${HOST}/32 scram-sha-256
hostssl all eve      ${HOST}/32 scram-sha-256 clientcert=verify-ca
hostssl all all      ${HOST}/32 cert
`;
const DAY_MS = 86_400_000;
const life = { nowMs: Date.now(), days: 9 };
const authority = await issueAuthority(life);
const outsider = await issueAuthority(life);

let dir: string;
let certificates: NodeCertificates;
let server: LocalServer;

beforeAll(async () => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-tls-'));
  const own = await issueForNode(authority, [HOST, 'db.example'], life);
  const files = {
    'ca.crt': authority.certificate,
    'node.crt': own.certificate,
    'node.key': own.key,
  };
  for (const [name, text] of Object.entries(files)) {
    fs.writeFileSync(path.join(dir, name), text, { mode: 0o600 });
  }
  const ports = { clock: nodeClock, scheduler: nodeScheduler, log: silentLogger };
  certificates = await NodeCertificates.open(dir, HOST, ports);
  server = await startLocalServer({ rules: RULES, certificates });
  const admin = new pg.Client({ host: HOST, port: server.port, user: 'postgres' });
  await admin.connect();
  await admin.query("CREATE ROLE ann LOGIN PASSWORD 'x'; CREATE ROLE eve LOGIN PASSWORD 'x'");
  await admin.query('CREATE ROLE bob LOGIN');
  await admin.end();
});

afterAll(async () => {
  await server.close();
  certificates.close();
  fs.rmSync(dir, { recursive: true });
});

const trusted: tls.ConnectionOptions = { ca: authority.certificate };
const shown = ({ certificate: cert, key }: IssuedPair): tls.ConnectionOptions => ({
  ...trusted,
  cert,
  key,
});

/** Connects, and returns the connection's row of `pg_stat_ssl`, or the error if the connection fails. */
async function seen(user: string, ssl: tls.ConnectionOptions | false): Promise<string> {
  const login = { host: HOST, port: server.port, database: 'db', user, password: 'x' };
  const client = new pg.Client({ ...login, ssl, enableChannelBinding: true });
  try {
    await client.connect();
    const { rows } = await client.query<{ seen: string }>(
      `SELECT concat_ws(' ', ssl, version, client_dn) AS seen
       FROM pg_stat_ssl WHERE pid = pg_backend_pid()`,
    );
    return rows[0]?.seen ?? '';
  } catch (error) {
    const { code, message, detail } = error as pg.DatabaseError;
    return [code, message, detail].filter((part) => part !== undefined).join(' | ');
  } finally {
    await client.end();
  }
}

describe('a client', async () => {
  it('gets an encrypted connection if it requests one', async () => {
    expect(await seen('ann', trusted)).toBe('t TLSv1.3');
    expect(await seen('ann', { ...trusted, maxVersion: 'TLSv1.2' })).toBe('t TLSv1.2');
    expect(await seen('postgres', false)).toBe('f');
  });

  it('is rejected without TLS when the rules require it', async () => {
    expect(await seen('ann', false)).toBe(
      `28000 | no pg_hba.conf entry for host "${HOST}", user "ann", database "db", no encryption`,
    );
  });

  it('aborts if it does not trust the authority or expects another host name', async () => {
    expect(await seen('ann', { ca: outsider.certificate })).toContain('SELF_SIGNED_CERT_IN_CHAIN');
    const other = { ...trusted, servername: 'other.example' };
    expect(await seen('ann', other)).toContain('ERR_TLS_CERT_ALTNAME_INVALID');
    expect(await seen('ann', { ...trusted, servername: 'db.example' })).toBe('t TLSv1.3');
  });

  it('authenticates with a certificate when a rule requires one', async () => {
    expect(await seen('bob', shown(await issueForClient(authority, 'bob', life)))).toBe(
      't TLSv1.3 /CN=bob',
    );
    const ofBob = shown(await issueForClient(authority, 'bob', life));
    expect(await seen('eve', ofBob)).toBe('t TLSv1.3 /CN=bob');
    expect(await seen('nobody', shown(await issueForClient(authority, 'nobody', life)))).toBe(
      '28000 | role "nobody" does not exist',
    );
  });

  const invalid = '28000 | connection requires a valid client certificate';
  it.each([
    ['none', undefined, invalid],
    [
      'that of another role',
      await issueForClient(authority, 'ann', life),
      '28000 | certificate authentication failed for user "bob" | The certificate was issued for "ann".',
    ],
    [
      "a node's",
      await issueForNode(authority, [HOST], life),
      '28000 | certificate authentication failed for user "bob" | The certificate was issued for no role.',
    ],
    [
      'one of another authority',
      await issueForClient(outsider, 'bob', life),
      // OpenSSL words the reason. Nothing may follow it, such as Node.js's advice on its own flags.
      expect.stringMatching(/^28000 .* is not valid: [a-z ]*(verify|issuer)[a-z ]*\.$/),
    ],
    [
      'one that has expired',
      await issueForClient(authority, 'bob', { nowMs: Date.now() - 9 * DAY_MS, days: 1 }),
      `${invalid} | The certificate is not valid: certificate has expired.`,
    ],
  ])('that presents %s is rejected with an explanation', async (_what, pair, answer) => {
    expect(await seen('bob', pair === undefined ? trusted : shown(pair))).toEqual(answer);
  });

  it('can reconnect with its previous TLS session', async () => {
    let session: Buffer | undefined;
    for (let i = 0; i < 2; i++) {
      const socket = tls.connect({ ...direct(), ALPNProtocols: ['postgresql'], session });
      socket.on('session', (given) => (session = given));
      socket.write(serialize.startup({ user: 'ann', database: 'db' }));
      const [answer] = (await socket.iterator().next()).value as Buffer;
      expect(answer).toBe('R'.charCodeAt(0));
      socket.destroy();
    }
  });
});

const direct = (): tls.ConnectionOptions => ({ ...trusted, host: HOST, port: server.port });

/** Returns everything that the server sends to a client that starts TLS directly, without an SSLRequest. */
async function answerTo(options: tls.ConnectionOptions): Promise<string> {
  const socket = tls.connect({ ...direct(), ...options });
  socket.write(serialize.startup({ user: 'postgres', database: 'db' }));
  socket.write(serialize.end());
  const got = await Array.fromAsync<Buffer>(socket);
  return Buffer.concat(got).toString('latin1');
}

describe('direct TLS negotiation', () => {
  it('is accepted only from clients that offer the postgresql ALPN protocol', async () => {
    expect(await answerTo({ ALPNProtocols: ['postgresql'] })).toContain('server_version');
    const login = { host: HOST, port: server.port, user: 'postgres', ssl: trusted };
    const client = new pg.Client({ ...login, sslnegotiation: 'direct' });
    await client.connect();
    await client.end();
    expect(await answerTo({})).toContain('without ALPN protocol negotiation extension');
    await expect(answerTo({ ALPNProtocols: ['h2'] })).rejects.toThrow('no application protocol');
    // The client can see the alert before the server sees that its write has ended.
    await until('the warning', () => JSON.stringify(server.warnings).includes('no application'));
    expect(server.warnings.at(-1)).toMatchObject({
      address: HOST,
      reason: 'TLS handshake failed: no application protocol',
    });
  });
});

it('an outgoing connection reports an untrusted server without advice on how to start Node.js', async () => {
  const { certificate: cert, key } = await issueForNode(outsider, [HOST], life);
  const untrusted = tls.createServer({ cert, key }).listen(0, HOST);
  await once(untrusted, 'listening');
  const socket = net.connect((untrusted.address() as net.AddressInfo).port, HOST);
  const [error] = await once(startTls(socket, HOST, { ca: authority.certificate }), 'error');
  untrusted.close();
  expect(error).toMatchObject({ code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' });
  expect((error as Error).message).not.toContain('Node.js');
});

it('rejects unencrypted data sent after the SSL request', async () => {
  const client = await RawClient.open({ host: HOST, sqlPort: server.port });
  const startup = serialize.startup({ user: 'postgres', database: 'db' });
  client.send(Buffer.concat([serialize.requestSsl(), startup]));
  const [error] = await client.closed();
  expect(fieldsOf(error!.body)).toMatchObject({
    S: 'FATAL',
    C: '08P01',
    M: 'received unencrypted data after SSL request',
  });
});

it('the server can close a client that stalls in the TLS handshake', async () => {
  const other = await startLocalServer({ certificates });
  const client = await RawClient.open({ host: HOST, sqlPort: other.port });
  client.send(serialize.requestSsl());
  while (client.buffered < 1) await new Promise((resolve) => setImmediate(resolve));
  await other.close();
  expect((await client.rest()).toString()).toBe('S');
});

it('a result of megabytes arrives whole', async () => {
  const login = { host: HOST, port: server.port, user: 'postgres', ssl: trusted };
  const client = new pg.Client(login);
  await client.connect();
  const { rows } = await client.query<{ t: string }>(
    'SELECT repeat(chr(65 + i % 26), 10000) AS t FROM generate_series(0, 999) AS i',
  );
  expect(rows).toHaveLength(1000);
  for (const [i, { t }] of rows.entries()) {
    expect(t).toBe(String.fromCharCode(65 + (i % 26)).repeat(10_000));
  }
  await client.end();
});
