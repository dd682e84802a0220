/**
 * A Payload site whose posts have drafts, a localized field, relationships, an array and blocks. The arguments are the
 * directory where Payload is installed, the database URL and the HTTP port.
 */
import { createRequire } from 'node:module';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { serveOperations } from './operations.mjs';

const [prefix, url, port] = process.argv.slice(2);
const load = (name) => import(pathToFileURL(createRequire(`${prefix}/`).resolve(name)).href);
const { buildConfig, getPayload } = await load('payload');
const { postgresAdapter } = await load('@payloadcms/db-postgres');

const text = (name) => ({ name, type: 'text' });
const posts = {
  slug: 'posts',
  versions: { drafts: true },
  fields: [
    { ...text('title'), localized: true },
    { name: 'category', type: 'relationship', relationTo: 'categories' },
    { name: 'related', type: 'relationship', relationTo: 'categories', hasMany: true },
    { name: 'links', type: 'array', fields: [text('label')] },
    { name: 'layout', type: 'blocks', blocks: [{ slug: 'quote', fields: [text('words')] }] },
  ],
};

let jobsRun = 0;
function countJob() {
  jobsRun++;
  return { output: {} };
}

const payload = await getPayload({
  config: buildConfig({
    secret: 'a secret that only this test uses',
    telemetry: false,
    typescript: { autoGenerate: false },
    admin: { importMap: { autoGenerate: false } },
    db: postgresAdapter({ pool: { connectionString: url } }),
    localization: { locales: ['en', 'de'], defaultLocale: 'en' },
    collections: [{ slug: 'categories', fields: [text('name')] }, posts],
    jobs: { tasks: [{ slug: 'count', handler: countJob }] },
  }),
});

serveOperations(port, {
  create: (options) => payload.create(options),
  update: (options) => payload.update(options),
  find: (options) => payload.find(options),
  delete: (options) => payload.delete(options),
  queueJob: () => payload.jobs.queue({ task: 'count', input: {} }),
  async runJobs() {
    while (!(await payload.jobs.run({ silent: true })).noJobsRemaining);
    return jobsRun;
  },
});
