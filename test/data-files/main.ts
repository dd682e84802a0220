/**
 * Regenerates the JSON files in the `data` folders: `npm run data -- URL [FILE...]`. The URL names an empty database of
 * a PostgreSQL 15 on this machine, because some tables come from the files of its installation. Review the diff.
 * Some files also need the URL of a PostgreSQL 18, after the first.
 */
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import pg from 'pg';
import { writeFormatted } from '../support/formatted-file.ts';
import { must } from '../../base/assert.ts';
import { CATALOG_FILES } from './catalog-files.ts';
import { rowsOf } from './data-file.ts';
import { KERNEL_FILES } from './kernel-files.ts';
import { TEXT_FILES } from './text-files.ts';
import { ZONE_FILES } from './zone-files.ts';
import { COLLATION_FILE } from './collation-file.ts';

const FILES = [...CATALOG_FILES, ...KERNEL_FILES, ...TEXT_FILES, ...ZONE_FILES, COLLATION_FILE];

const [url, ...names] = process.argv.slice(2);
const newerClient = names[0]?.includes('://') === true ? new pg.Client(names.shift()) : undefined;
const newer = (): pg.Client =>
  must(newerClient, 'add the URL of a PostgreSQL 18 after the first URL');
if (url === undefined || names.some((name) => !FILES.some((file) => file.name === name))) {
  console.error(
    `usage: npm run data -- URL [URL_OF_18] [${FILES.map(({ name }) => name).join(' | ')}]...`,
  );
  process.exit(2);
}

const paths = ['sql', 'src', 'base'].flatMap((dir) =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((name) => path.join(dir, name)),
);

const client = new pg.Client(url);
await client.connect();
try {
  await newerClient?.connect();
  const [share] = await rowsOf<{ setting: string }>(
    client,
    `SELECT setting FROM pg_config WHERE name = 'SHAREDIR' AND version() LIKE 'PostgreSQL 15.%'`,
  );
  const { setting } = must(share, 'the server is not PostgreSQL 15');
  const sharedFile = (name: string): string => readFileSync(path.join(setting, name), 'utf8');
  for (const file of FILES.filter(
    ({ name }) => (names.length === 0 && name !== COLLATION_FILE.name) || names.includes(name),
  )) {
    const { name, about, source, license } = file;
    const filepath = must(
      paths.find((each) => each.endsWith(path.join(path.sep, 'data', name))),
      `create an empty ${name} in a data folder first`,
    );
    const regenerate = `npm run data -- URL ${name}`;
    const data = await file.generate({ client, newer, sharedFile });
    const json = JSON.stringify({ about, source, license, regenerate, data }, null, 2);
    writeFormatted(filepath, json);
    console.log(filepath);
  }
} finally {
  await client.end();
  await newerClient?.end();
}
