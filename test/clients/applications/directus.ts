/** Drives Directus, a content management system on Knex, through its REST API. */
import path from 'node:path';
import process from 'node:process';
import { freePort } from '../../support/free-ports.ts';
import { prefixOf } from '../run/packages.ts';
import type { Api, Application, Harness } from './harness.ts';
import { jsonApi } from './harness.ts';

export const directus: Application = {
  name: 'directus',
  from: 'npm-prefix',
  packages: ['directus@11.17.4'],
  // This native sandbox runs the scripts of flows and extensions, which the driver does not use.
  emptied: ['isolated-vm'],
  drive,
};

async function drive(harness: Harness): Promise<void> {
  const api = await start(harness);
  await createCollections(api);
  const posts = await harness.measure('create an item', (i) =>
    api<{ data: { id: number } }>('POST', 'items/post', { title: `plain ${i}` }),
  );
  const parents = await harness.measure('create an item with two children', (i) =>
    api('POST', 'items/post', { title: `parent ${i}`, comments: [{ text: 'a' }, { text: 'b' }] }),
  );
  await harness.measure('update an item', (i) =>
    api('PATCH', `items/post/${posts[i % posts.length]?.data.id}`, { title: `changed ${i}` }),
  );
  await harness.measure('update the same item', (i) =>
    api('PATCH', `items/post/${posts[0]?.data.id}`, { title: `shared ${i}` }),
  );
  await harness.measure('create a user', (i) =>
    api('POST', 'users', { email: `user${i}@example.com` }),
  );

  const { data } = await api<{ data: { comments: number[] }[] }>('GET', 'items/post?limit=-1');
  harness.check(
    'every created item has all its children',
    [0, 2].map((count) => data.filter(({ comments }) => comments.length === count).length),
    [posts.length, parents.length],
  );
}

async function start(harness: Harness): Promise<Api> {
  const port = await freePort();
  const env = {
    DB_CLIENT: 'pg',
    DB_CONNECTION_STRING: harness.url,
    HOST: '127.0.0.1',
    PORT: String(port),
    SECRET: 'a secret that only this test uses',
    ADMIN_EMAIL: 'admin@example.com',
    ADMIN_PASSWORD: 'a secret word',
    ADMIN_TOKEN: 'token',
    TELEMETRY: 'false',
    SERVE_APP: 'false',
    // The limiter answers 503 when the machine is busy.
    PRESSURE_LIMITER_ENABLED: 'false',
  };
  // The `directus` command checks for updates and then runs this file.
  const cli = path.join(prefixOf(directus), 'node_modules/@directus/api/dist/cli/run.js');
  await harness.run('migrations', { command: [process.execPath, cli, 'bootstrap'], env });
  const base = `http://127.0.0.1:${port}`;
  await harness.serve({ command: [process.execPath, cli, 'start'], env }, `${base}/server/ping`);
  return jsonApi(base, { authorization: 'Bearer token' });
}

async function createCollections(api: Api): Promise<void> {
  const schema = { is_primary_key: true, has_auto_increment: true };
  const id = { field: 'id', type: 'integer', schema };
  const comments = { field: 'comments', type: 'alias', meta: { special: ['o2m'] } };
  const collections = {
    post: [id, { field: 'title', type: 'string' }, comments],
    comment: [id, { field: 'text', type: 'string' }, { field: 'post', type: 'integer' }],
  };
  for (const [collection, fields] of Object.entries(collections)) {
    await api('POST', 'collections', { collection, schema: {}, meta: {}, fields });
  }
  await api('POST', 'relations', {
    collection: 'comment',
    field: 'post',
    related_collection: 'post',
    meta: { one_field: 'comments' },
  });
}
