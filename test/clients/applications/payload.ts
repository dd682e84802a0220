/** Drives Payload, a content management system on Drizzle, through its local API. */
import path from 'node:path';
import process from 'node:process';
import { freePort } from '../../support/free-ports.ts';
import { FOLDER, prefixOf } from '../run/packages.ts';
import type { Application, Harness } from './harness.ts';
import { jsonApi } from './harness.ts';

export const payload: Application = {
  name: 'payload',
  from: 'npm-prefix',
  packages: ['payload@3.90.2', '@payloadcms/db-postgres@3.90.2', 'graphql@16.16.0'],
  isStrict: true,
  drive,
};

interface Post {
  readonly id: number;
  readonly title: string;
  readonly links: readonly { label: string }[];
  readonly layout: readonly { words: string }[];
}

async function drive(harness: Harness): Promise<void> {
  const port = String(await freePort());
  const server = path.join(FOLDER, 'applications/payload-server.mjs');
  const base = `http://127.0.0.1:${port}`;
  const command = [process.execPath, server, prefixOf(payload), harness.url, port];
  await harness.serve({ command }, base);
  const api = jsonApi(base);
  const call = <T = Post>(operation: string, options: object = {}): Promise<T> =>
    api('POST', operation, { collection: 'posts', ...options });
  const category = await call('create', { collection: 'categories', data: { name: 'news' } });
  const contentOf = (title: string): object => ({
    title,
    category: category.id,
    related: [category.id],
    links: [{ label: title }, { label: title }],
    layout: [{ blockType: 'quote', words: title }],
  });

  /** The last acknowledged title of each post. */
  const titles = new Map<number, string>();
  const publish = async (operation: string, title: string, id?: number): Promise<number> => {
    const post = await call(operation, { id, data: { ...contentOf(title), _status: 'published' } });
    titles.set(post.id, title);
    return post.id;
  };
  const checkPosts = async (invariant: string): Promise<void> => {
    const { docs } = await call<{ docs: Post[] }>('find', { pagination: false, depth: 0 });
    const stored = new Map(docs.map((post) => [post.id, textsOf(post)]));
    const wrong = [...new Set([...titles.keys(), ...stored.keys()])].filter(
      (id) => stored.get(id) !== Array.from({ length: 4 }, () => titles.get(id)).join(),
    );
    harness.check(invariant, wrong, []);
  };

  const ids = await harness.measure('create a post', (i) => publish('create', `post ${i}`));
  await harness.measure('save a draft of a different post', (i, client) =>
    call('update', { id: ids[client], draft: true, data: contentOf(`draft ${i}`) }),
  );
  await harness.measure('edit a different post', (i, client) =>
    publish('update', `edit ${i}`, ids[client]),
  );
  await harness.measure('find posts', (i) =>
    call('find', { where: { title: { like: String(i) } }, sort: '-updatedAt' }),
  );
  await checkPosts('every post has its last edit');
  await harness.measure('create and delete a post', async (i) => {
    const id = await publish('create', `temporary ${i}`);
    await call('delete', { id });
    titles.delete(id);
  });
  await checkPosts('only the deleted posts are gone');

  // Payload takes no lock on the jobs that it runs, so concurrent runners fail on PostgreSQL too.
  const jobs = await harness.measure('queue a job', () => call('queueJob'));
  harness.check('one runner runs every job once', await call<number>('runJobs'), jobs.length);
}

function textsOf({ title, links, layout }: Post): string {
  return [title, ...links.map(({ label }) => label), ...layout.map(({ words }) => words)].join();
}
