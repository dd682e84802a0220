/**
 * A Strapi site whose articles have drafts, a unique slug, a category, tags, components and a dynamic zone. The
 * arguments are the directory where Strapi is installed, the database URL and the HTTP port. Strapi reads its project
 * from files, so they are first written to the working directory.
 */
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import process from 'node:process';

const [prefix, url, port] = process.argv.slice(2);
const secret = 'a secret that only this test uses';
const text = { type: 'string' };

function write(file, content) {
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, typeof content === 'string' ? content : JSON.stringify(content));
}

function defineCollection(name, pluralName, attributes, options = {}) {
  write(`src/api/${name}/content-types/${name}/schema.json`, {
    kind: 'collectionType',
    collectionName: pluralName,
    info: { singularName: name, pluralName, displayName: name },
    options,
    attributes,
  });
  const factories = { controllers: 'Controller', routes: 'Router', services: 'Service' };
  for (const [folder, kind] of Object.entries(factories)) {
    write(
      `src/api/${name}/${folder}/${name}.js`,
      `module.exports = require('@strapi/strapi').factories.createCore${kind}('api::${name}.${name}');`,
    );
  }
}

function relationTo(name, relation, side) {
  return { type: 'relation', relation, target: `api::${name}.${name}`, ...side };
}

fs.symlinkSync(path.join(prefix, 'node_modules'), 'node_modules');
fs.mkdirSync('public/uploads', { recursive: true });
write('favicon.png', '');
write('package.json', { name: 'site', dependencies: {}, strapi: { telemetryDisabled: true } });
write('config/database.json', {
  connection: { client: 'postgres', connection: { connectionString: url } },
});
write('config/server.json', {
  host: '127.0.0.1',
  port: Number(port),
  app: { keys: [secret] },
  logger: { updates: { enabled: false } },
});
write('config/admin.json', {
  serveAdminPanel: false,
  autoOpen: false,
  ai: { enabled: false },
  auth: { secret },
  apiToken: { salt: secret },
  transfer: { token: { salt: secret } },
  secrets: { encryptionKey: secret },
});
for (const name of ['link', 'quote']) {
  write(`src/components/parts/${name}.json`, {
    collectionName: `${name}s`,
    info: { displayName: name },
    attributes: { words: text },
  });
}
defineCollection('category', 'categories', {
  name: text,
  articles: relationTo('article', 'oneToMany', { mappedBy: 'category' }),
});
defineCollection('tag', 'tags', {
  name: text,
  articles: relationTo('article', 'manyToMany', { mappedBy: 'tags' }),
});
defineCollection(
  'article',
  'articles',
  {
    title: text,
    slug: { type: 'uid', targetField: 'title' },
    category: relationTo('category', 'manyToOne', { inversedBy: 'articles' }),
    tags: relationTo('tag', 'manyToMany', { inversedBy: 'articles' }),
    links: { type: 'component', component: 'parts.link', repeatable: true },
    body: { type: 'dynamiczone', components: ['parts.link', 'parts.quote'] },
  },
  { draftAndPublish: true },
);

await createRequire(`${prefix}/`)('@strapi/strapi').createStrapi().start();
