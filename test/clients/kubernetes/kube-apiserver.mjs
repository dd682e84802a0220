/**
 * Tests Kubernetes' API server, which keeps all its objects in etcd. It listens only on loopback, and its argument is
 * the list of the nodes' etcd endpoints. Config maps go through its watch cache, and secrets straight to the store.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import https from 'node:https';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import readline from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';

const HOST = '127.0.0.1';
const RUN_MAX_MS = 300_000;
const PROGRAM = path.resolve('../../node_modules/.cache/clients/kube-apiserver/bin/kube-apiserver');
const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'kube-apiserver-'));
const at = (name) => path.join(directory, name);
const token = randomUUID();
const port = await freePort();
const signal = AbortSignal.timeout(RUN_MAX_MS);

async function freePort() {
  const listener = net.createServer().listen(0, HOST);
  await once(listener, 'listening');
  const found = listener.address().port;
  await new Promise((resolve) => listener.close(resolve));
  return found;
}

async function send(method, place, body) {
  const request = https.request({
    host: HOST,
    port,
    method,
    path: place,
    signal,
    agent: false,
    ca: fs.readFileSync(at('apiserver.crt')),
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
  });
  request.end(body && JSON.stringify(body));
  return (await once(request, 'response'))[0];
}

async function call(status, method, place, body) {
  const response = await send(method, place, body);
  const answer = await json(response);
  assert.equal(response.statusCode, status, `${method} ${place}: ${JSON.stringify(answer)}`);
  return answer;
}

async function untilFound(place) {
  for (;;) {
    const response = await send('GET', place).catch(() => undefined);
    if (response?.resume().statusCode === 200) return;
    assert.equal(server.exitCode, null, 'kube-apiserver has ended');
    await pause(200, undefined, { signal });
  }
}

/** Creates, lists, updates and deletes objects, and checks that a watch sees exactly these changes. */
async function exercise(place, make) {
  const names = Array.from({ length: 12 }, (_, i) => `item-${String(i).padStart(2, '0')}`);
  const { resourceVersion } = (await call(200, 'GET', place)).metadata;
  const watch = await send('GET', `${place}?watch=1&resourceVersion=${resourceVersion}`);
  const created = [];
  for (const name of names) created.push(await call(201, 'POST', place, make({ name })));
  assert.equal((await call(409, 'POST', place, make({ name: names[0] }))).reason, 'AlreadyExists');

  // The later pages come from the snapshot of the first one, so they still have the deleted object.
  let page = await call(200, 'GET', `${place}?limit=5`);
  const pages = [page.items];
  await call(200, 'DELETE', `${place}/${names[11]}`);
  while (page.metadata.continue) {
    const next = encodeURIComponent(page.metadata.continue);
    page = await call(200, 'GET', `${place}?limit=5&continue=${next}`);
    pages.push(page.items);
  }
  assert.deepEqual(
    pages.map((items) => items.map(({ metadata }) => metadata.name)),
    [names.slice(0, 5), names.slice(5, 10), names.slice(10)],
  );
  await call(404, 'GET', `${place}/${names[11]}`);

  const labeled = (state) => make({ ...created[0].metadata, labels: { state } });
  await call(200, 'PUT', `${place}/${names[0]}`, labeled('new'));
  assert.equal(
    (await call(409, 'PUT', `${place}/${names[0]}`, labeled('stale'))).reason,
    'Conflict',
  );
  await call(200, 'DELETE', `${place}/${names[0]}`);

  const expected = names.map((name) => `ADDED ${name}`);
  expected.push(`DELETED ${names[11]}`, `MODIFIED ${names[0]}`, `DELETED ${names[0]}`);
  const events = [];
  for await (const line of readline.createInterface({ input: watch })) {
    const { type, object } = JSON.parse(line);
    if (events.push(`${type} ${object.metadata.name}`) === expected.length) break;
  }
  watch.on('error', () => undefined).destroy();
  assert.deepEqual(events, expected);
}

const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
fs.writeFileSync(at('accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
fs.writeFileSync(at('tokens.csv'), `${token},admin,admin,system:masters\n`);
const flags = {
  'etcd-servers': process.argv[2],
  'bind-address': HOST,
  'advertise-address': HOST,
  'secure-port': port,
  // The default reconciler refuses a loopback address.
  'endpoint-reconciler-type': 'none',
  'cert-dir': directory,
  'token-auth-file': at('tokens.csv'),
  'service-account-issuer': `https://${HOST}:${port}`,
  'service-account-key-file': at('accounts.key'),
  'service-account-signing-key-file': at('accounts.key'),
  'service-cluster-ip-range': '10.0.0.0/24',
  'watch-cache-sizes': 'secrets#0',
};
const log = fs.openSync(at('log'), 'w');
const server = spawn(
  PROGRAM,
  Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
  // The user's environment could name a proxy or another cluster.
  { env: { HOME: directory }, stdio: ['ignore', log, log] },
);
const exited = once(server, 'exit');
try {
  await untilFound('/readyz');
  await call(201, 'POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
  for (const resource of ['configmaps', 'secrets'])
    await exercise(`/api/v1/namespaces/shop/${resource}`, (metadata) => ({
      metadata,
      data: { a: 'Yg==' },
    }));

  const schema = { openAPIV3Schema: { type: 'object', properties: { size: { type: 'integer' } } } };
  await call(201, 'POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'widgets.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  const widgets = '/apis/example.com/v1/namespaces/shop/widgets';
  await untilFound(widgets);
  await exercise(widgets, (metadata) => ({
    apiVersion: 'example.com/v1',
    kind: 'Widget',
    metadata,
    size: 3,
  }));
} catch (error) {
  console.error(fs.readFileSync(at('log'), 'utf8').split('\n').slice(-30).join('\n'));
  throw error;
} finally {
  server.kill('SIGKILL');
  await exited;
  fs.rmSync(directory, { recursive: true });
}
