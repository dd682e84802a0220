/** Tests that the etcd port admits the same clients as the SQL port, and the life of its tokens. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import https from 'node:https';
import tls from 'node:tls';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { roleWithOid } from '../../../sql/catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../../sql/catalog/roles/roles-descriptor.ts';
import type { IssuedPair } from '../../../src/app/host/certificates/issue-certificate.ts';
import {
  issueAuthority,
  issueForClient,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import type { GrpcClient } from '../../support/etcd-wire.ts';
import { WireServer } from '../../support/etcd-wire.ts';

const NO_TOKEN = 'etcdserver: user name is empty';
const WRONG_PASSWORD = 'etcdserver: authentication failed, invalid user ID or password';
const INVALID_TOKEN = 'etcdserver: invalid auth token';
const DENIED = 'etcdserver: permission denied';
const life = { nowMs: Date.now(), days: 9 };
const authority = await issueAuthority(life);
const ca = authority.certificate;
const own = await issueForNode(authority, ['127.0.0.1'], life);
const header = { revision: 1 };

let wire: WireServer;
let client: GrpcClient;

beforeEach(async () => {
  const forClients = tls.createSecureContext({ ca, cert: own.certificate, key: own.key });
  wire = await WireServer.start({ forClients, own: new X509Certificate(own.certificate) });
  wire.handlers = {
    leaseTimeToLive: (_, { roleOid }) => {
      const role = roleWithOid(wire.local.sessions.rolesVersion() as RolesDescriptor, roleOid);
      return { header, id: 0n, ttl: 0, grantedTtl: 0, keys: [Buffer.from(role?.name ?? '?')] };
    },
    leaseKeepAlive: (responses) => ({
      onRequest: ({ id }) => void responses.send({ header, id, ttl: 1 }),
      onEnd: () => responses.end(),
    }),
  };
  await wire.sql("CREATE ROLE ann LOGIN PASSWORD 'pw-of-ann'");
  wire.useRules('host all all all scram-sha-256');
  client = wire.connect();
});

afterEach(async () => {
  await wire.close();
  expect(wire.errors).toEqual([]);
  expect(JSON.stringify(wire.local.warnings)).not.toMatch(/pw-of|YW5u/);
});

/** Returns the user as which a call runs, or its error. */
async function userOf(through: GrpcClient, token?: string): Promise<string> {
  const { message, responses } = await through.call(
    'Lease/LeaseTimeToLive',
    {},
    token === undefined ? {} : { token },
  );
  return message || String(responses[0]?.keys);
}

/** Returns the token, or the error. */
async function logIn(name = 'ann', password = 'pw-of-ann', through = client): Promise<string> {
  const { message, responses } = await through.call('Auth/Authenticate', { name, password });
  return message || String(responses[0]?.token);
}

it('serves a call without a token only while a rule trusts the default user', async () => {
  expect(await userOf(client)).toBe(NO_TOKEN);
  expect((await client.call('Auth/AuthStatus')).responses).toMatchObject([{ enabled: true }]);
  wire.useRules('host all postgres 127.0.0.1/32 trust');
  expect(await userOf(client)).toBe('postgres');
  for (const rule of [
    'host other all all',
    'host all ann all',
    'hostssl all all all',
    'host all all 10.0.0.0/8',
  ]) {
    wire.useRules(`${rule} trust`);
    expect(await userOf(client)).toBe(NO_TOKEN);
  }
});

it('issues a token only for the right password, and counts wrong ones', async () => {
  expect([await logIn('ann', 'pw-of-bob'), await logIn('nobody')]).toEqual([
    WRONG_PASSWORD,
    WRONG_PASSWORD,
  ]);
  expect(wire.local.login.wrongTries.waitMs({ version: 4, value: 0x7f000001n })).toBeGreaterThan(0);
  expect(await userOf(wire.connect(), await logIn())).toBe('ann');
});

it('refuses a token that was changed', async () => {
  await wire.sql("ALTER ROLE postgres PASSWORD 'pw-of-ann'");
  const [name, expiry, proof] = (await logIn()).split('.');
  const admin = Buffer.from('postgres').toString('base64url');
  const changed = [
    [admin, expiry, proof],
    [name, `${expiry}0`, proof],
    [name, expiry, 'A'.repeat(43)],
    ['x'],
  ];
  for (const parts of changed) expect(await userOf(client, parts.join('.'))).toBe(INVALID_TOKEN);
});

it('lets a token expire, except for renewing leases', async () => {
  const token = await logIn();
  expect(await userOf(client, token)).toBe('ann');
  wire.skewMs = 3_602_000;
  expect(await userOf(client, token)).toBe(INVALID_TOKEN);
  expect(await client.call('Lease/LeaseKeepAlive', {}, { token })).toMatchObject({ status: 0 });
});

it.each([
  ["ALTER ROLE ann PASSWORD 'new'", INVALID_TOKEN, WRONG_PASSWORD],
  ['DROP ROLE ann', INVALID_TOKEN, WRONG_PASSWORD],
  ['ALTER ROLE ann RENAME TO bob', INVALID_TOKEN, WRONG_PASSWORD],
  ['ALTER ROLE ann NOLOGIN', INVALID_TOKEN, WRONG_PASSWORD],
  ["ALTER ROLE ann VALID UNTIL '2001-01-01'", INVALID_TOKEN, WRONG_PASSWORD],
  ['REVOKE CONNECT ON DATABASE postgres FROM PUBLIC', DENIED, DENIED],
])('ends calls and streams after %s', async (change, ofCall, ofLogin) => {
  const token = await logIn();
  const stream = client.open('Lease/LeaseKeepAlive', { token });
  const withheld = client.open('Lease/LeaseTimeToLive', { token });
  await wire.sql('CREATE ROLE unrelated');
  stream.send({});
  await stream.untilResponses(1);
  await wire.sql(change);
  stream.send({});
  expect(await stream.result).toMatchObject({ message: ofCall, responses: { length: 1 } });
  withheld.send({});
  withheld.raw.end();
  expect(await withheld.result).toMatchObject({ message: ofCall, responses: [] });
  expect([await userOf(client, token), await logIn()]).toEqual([ofCall, ofLogin]);
});

it('refuses a call whose user name has passed to another role since its headers', async () => {
  wire.useRules('hostssl all all all cert');
  const { certificate: cert, key } = await issueForClient(authority, 'ann', life);
  const ann = wire.connect({ ca, cert, key });
  const withheld = ann.open('Lease/LeaseTimeToLive');
  expect(await userOf(ann)).toBe('ann');
  await wire.sql('DROP ROLE ann; CREATE ROLE ann LOGIN SUPERUSER');
  withheld.send({});
  withheld.raw.end();
  expect(await withheld.result).toMatchObject({ message: DENIED, responses: [] });
});

it('applies reloaded rules to tokens and idle streams', async () => {
  const token = await logIn();
  const stream = client.open('Lease/LeaseKeepAlive', { token });
  expect(await userOf(client, token)).toBe('ann');
  expect(await client.call('Cluster/MemberList')).toMatchObject({ status: 0 });
  wire.useRules('hostssl all all all scram-sha-256');
  expect([await userOf(client, token), await logIn(), (await stream.result).message]).toEqual([
    DENIED,
    DENIED,
    DENIED,
  ]);
  expect(await client.call('Cluster/MemberList')).toMatchObject({ message: DENIED });
  expect(await userOf(wire.connect({ ca }), token)).toBe('ann');
  wire.useRules('host all ann all reject\nhost all all all trust');
  expect(await userOf(client, token)).toBe(DENIED);
});

it('admits the user that a valid client certificate names', async () => {
  const token = await logIn();
  const showing = ({ certificate: cert, key }: IssuedPair) => wire.connect({ ca, cert, key });
  const ann = showing(await issueForClient(authority, 'ann', life));
  const bob = showing(await issueForClient(authority, 'bob', life));
  const forged = showing(await issueForClient(await issueAuthority(life), 'ann', life));
  expect(await userOf(ann)).toBe(NO_TOKEN);
  wire.useRules('hostssl all all all cert');
  expect([await userOf(ann), await userOf(bob), await userOf(forged)]).toEqual([
    'ann',
    DENIED,
    NO_TOKEN,
  ]);
  expect(await userOf(bob, token)).toBe(DENIED);
  wire.useRules('hostssl all all all scram-sha-256 clientcert=verify-ca');
  expect([await userOf(bob, token), await userOf(forged, token)]).toEqual(['ann', DENIED]);
});

it('under the built-in rules, refuses unknown names and asks for every password', async () => {
  wire.useRules(undefined);
  await wire.sql('CREATE ROLE bob LOGIN');
  const userOfCertificate = async (name: string): Promise<string> => {
    const { certificate: cert, key } = await issueForClient(authority, name, life);
    return userOf(wire.connect({ ca, cert, key }));
  };
  expect(await userOf(client)).toBe('postgres');
  const names = ['bob', 'ann', 'nobody'];
  expect(await Promise.all(names.map(userOfCertificate))).toEqual(['bob', NO_TOKEN, DENIED]);
  await wire.sql("ALTER ROLE postgres PASSWORD 'pw-of-postgres'");
  expect([await userOf(client), await userOfCertificate('quorate')]).toEqual([NO_TOKEN, NO_TOKEN]);
  expect(await userOf(client, await logIn('postgres', 'pw-of-postgres'))).toBe('postgres');
});

it('refuses calls without a token if the bootstrap superuser cannot log in', async () => {
  wire.useRules(undefined);
  const { certificate: cert, key } = await issueForClient(authority, 'quorate', life);
  const alias = wire.connect({ ca, cert, key });
  expect(await userOf(alias)).toBe('postgres');
  await wire.sql('ALTER ROLE postgres NOLOGIN');
  expect([await userOf(client), await userOf(alias)]).toEqual([DENIED, DENIED]);
});

it('serves the JSON gateway to a TLS client that offers both protocols', async () => {
  const options = {
    ca,
    ALPNProtocols: ['h2', 'http/1.1'],
    headers: { authorization: await logIn() },
    agent: false,
  };
  const request = https.request(`https://127.0.0.1:${wire.server.port}/v3/lease/timetolive`, {
    method: 'POST',
    ...options,
  });
  const [response] = await once(request.end(), 'response');
  expect([response.socket.alpnProtocol, response.statusCode]).toEqual(['http/1.1', 200]);
  response.resume();
});
