/**
 * Tests Gitea, an application with many tables. It runs the schema migration twice, then works with repositories,
 * issues and pull requests.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';

const { host, username, pathname } = new URL(process.argv[2]);
const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'gitea-'));
const programs = path.resolve('../../node_modules/.cache/clients/gitea/bin');
const env = {
  ...process.env,
  PATH: `${programs}:${process.env.PATH}`,
  HOME: directory,
  GITEA_WORK_DIR: directory,
};
const port = await freePort();
fs.mkdirSync(path.join(directory, 'custom/conf'), { recursive: true });
fs.writeFileSync(
  path.join(directory, 'custom/conf/app.ini'),
  `
RUN_USER = ${os.userInfo().username}
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = ${process.getuid() === 0}
[database]
DB_TYPE = postgres
HOST = ${host}
NAME = ${pathname.slice(1)}
USER = ${username}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = ${port}
DISABLE_SSH = true
OFFLINE_MODE = true
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
`,
);

async function freePort() {
  const server = net.createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const found = server.address().port;
  server.close();
  return found;
}

function gitea(...command) {
  return execFileSync('gitea', command, { env, encoding: 'utf8' });
}

/**
 * Calls Gitea's API and retries on serialization conflicts. Gitea does not retry a transaction that conflicts with its
 * own background jobs.
 */
async function call(method, place, body) {
  const authorization = `Basic ${Buffer.from('ann:a secret word').toString('base64')}`;
  const headers = { authorization, 'content-type': 'application/json' };
  const url = `http://127.0.0.1:${port}/api/v1/${place}`;
  for (;;) {
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    if (response.ok) return text === '' ? undefined : JSON.parse(text);
    const isLost = response.status === 500 && text.includes('could not serialize access');
    assert.ok(isLost, `${method} ${place}: ${response.status} ${text}`);
  }
}

async function isServing() {
  return fetch(`http://127.0.0.1:${port}/api/healthz`).then(
    ({ ok }) => ok,
    () => false,
  );
}

gitea('migrate');
gitea('migrate');
const account = ['--username', 'ann', '--password', 'a secret word', '--email', 'ann@example.com'];
gitea('admin', 'user', 'create', '--admin', '--must-change-password=false', ...account);
const server = spawn('gitea', ['web'], { env, stdio: 'ignore' });
try {
  while (!(await isServing())) {
    assert.equal(server.exitCode, null, 'gitea has ended');
    await pause(100);
  }
  await call('POST', 'user/repos', {
    name: 'one',
    auto_init: true,
    default_branch: 'main',
  });
  const { id } = await call('POST', 'repos/ann/one/labels', {
    name: 'bug',
    color: '#ff0000',
  });
  for (const title of ['first', 'second', 'third']) {
    await call('POST', 'repos/ann/one/issues', { title, labels: [id] });
  }
  await call('PATCH', 'repos/ann/one/issues/2', { state: 'closed' });
  const open = await call('GET', 'repos/ann/one/issues?state=open&labels=bug');
  assert.deepEqual(
    open.map(({ title }) => title),
    ['third', 'first'],
  );

  const file = { content: btoa('hello'), branch: 'main', new_branch: 'next' };
  await call('POST', 'repos/ann/one/contents/a.txt', file);
  const pull = { title: 'change', head: 'next', base: 'main' };
  const { number } = await call('POST', 'repos/ann/one/pulls', pull);
  while (!(await call('GET', `repos/ann/one/pulls/${number}`)).mergeable) await pause(100);
  await call('POST', `repos/ann/one/pulls/${number}/merge`, { Do: 'merge' });
  const merged = await call('GET', 'repos/ann/one/contents/a.txt');
  assert.equal(atob(merged.content), 'hello');
  await call('DELETE', 'repos/ann/one');
  assert.deepEqual((await call('GET', 'repos/search?q=one')).data, []);
} finally {
  server.kill();
  await once(server, 'exit');
  fs.rmSync(directory, { recursive: true });
}
