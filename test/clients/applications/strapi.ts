/**
 * Drives Strapi, a content management system on Knex, through its REST API. The editors save different articles, which
 * share a few categories and tags. Strapi reports success when `COMMIT` fails, so the rows are checked after each step.
 *
 * An edit moves its article to another category. On PostgreSQL, some of those edits fail with a deadlock.
 */
import path from 'node:path';
import process from 'node:process';
import pg from 'pg';
import { freePort } from '../../support/free-ports.ts';
import { FOLDER, prefixOf } from '../run/packages.ts';
import type { Api, Application, Harness } from './harness.ts';
import { jsonApi } from './harness.ts';

export const strapi: Application = {
  name: 'strapi',
  from: 'npm-prefix',
  packages: [
    '@strapi/strapi@5.61.0',
    'react@18.3.1',
    'react-dom@18.3.1',
    'react-router-dom@6.30.6',
    'styled-components@6.7.0',
    'pg@8.23.1',
  ],
  npmFlags: ['--legacy-peer-deps'],
  isStrict: true,
  drive,
};

const EDITORS = 6;
const CATEGORIES = 3;
const TAGS = 5;
const OFFLINE = {
  STRAPI_TELEMETRY_DISABLED: 'true',
  STRAPI_DISABLE_UPDATE_NOTIFICATION: 'true',
  STRAPI_DISABLE_LICENSE_PING: 'true',
};

/** The articles whose draft and published row both have the title, a category, two tags and three components. */
const COMPLETE_ARTICLES = `SELECT document_id FROM articles a
  WHERE title = $1
    AND (SELECT count(*) FROM articles_category_lnk WHERE article_id = a.id) = 1
    AND (SELECT count(*) FROM articles_tags_lnk WHERE article_id = a.id) = 2
    AND (SELECT count(*) FROM articles_cmps WHERE entity_id = a.id) = 3
  GROUP BY document_id HAVING count(*) = 2 AND count(published_at) = 1`;

async function drive(harness: Harness): Promise<void> {
  const api = await start(harness);
  const save = async (method: string, place: string, data: object): Promise<string> =>
    (await api<{ data: { documentId: string } }>(method, place, { data })).data.documentId;
  const createAll = async (place: string, count: number): Promise<string[]> => {
    const ids: string[] = [];
    while (ids.length < count) ids.push(await save('POST', place, { name: `name ${ids.length}` }));
    return ids;
  };
  const categories = await createAll('categories', CATEGORIES);
  const tags = await createAll('tags', TAGS);
  const contentOf = (title: string, n: number): object => ({
    title,
    category: categories[n % CATEGORIES],
    tags: [tags[n % TAGS], tags[(n + 2) % TAGS]],
    links: [{ words: title }, { words: title }],
    body: [{ __component: 'parts.quote', words: title }],
  });

  const created = await harness.measure(
    'create an article',
    (i) => save('POST', 'articles', { ...contentOf('new', i), slug: `article-${i}` }),
    EDITORS,
  );
  harness.check('no new article is lost', await countArticles(harness, 'new'), created.length);
  const edited = await harness.measure(
    'edit an article',
    (i) => save('PUT', `articles/${created[i % created.length]}`, contentOf('edited', i + 1)),
    EDITORS,
  );
  harness.check('no edit is lost', await countArticles(harness, 'edited'), new Set(edited).size);
}

/** Starts Strapi, which creates its tables, and returns its content API with full access. */
async function start(harness: Harness): Promise<Api> {
  const port = String(await freePort());
  const server = path.join(FOLDER, 'applications/strapi-server.mjs');
  const base = `http://127.0.0.1:${port}`;
  const command = [process.execPath, server, prefixOf(strapi), harness.url, port];
  await harness.serve({ command, env: { NODE_ENV: 'production', ...OFFLINE } }, `${base}/_health`);
  const user = { firstname: 'Ann', email: 'ann@example.com', password: 'Only-for-test-1' };
  const login = await jsonApi(base)<{ data: { token: string } }>(
    'POST',
    'admin/register-admin',
    user,
  );
  const admin = jsonApi(base, { authorization: `Bearer ${login.data.token}` });
  const token = { name: 'editors', type: 'full-access', lifespan: null };
  const { data } = await admin<{ data: { accessKey: string } }>('POST', 'admin/api-tokens', token);
  return jsonApi(`${base}/api`, { authorization: `Bearer ${data.accessKey}` });
}

async function countArticles({ url }: Harness, title: string): Promise<number> {
  const client = new pg.Client(url);
  await client.connect();
  try {
    return (await client.query(COMPLETE_ARTICLES, [title])).rows.length;
  } finally {
    await client.end();
  }
}
