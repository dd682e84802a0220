// Names the image of the migrated database. Its key changes whenever a migration does.
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

export const migrationsFolder = path.join(import.meta.dirname, '../drizzle/migrations');

const hash = createHash('sha256');
for (const name of readdirSync(migrationsFolder).sort()) {
  if (name.endsWith('.sql'))
    hash.update(name).update(readFileSync(path.join(migrationsFolder, name)));
}

export const image = { file: 'node_modules/.cache/quorate.image', key: hash.digest('hex') };
