// Applies the files that `prisma migrate dev` has written, in order. This needs neither a port nor Prisma's engine.
import { readFile, readdir } from 'node:fs/promises';
import type { Queryable } from 'quorate/testing';

export async function migrate(db: Queryable): Promise<void> {
  const folder = new URL('migrations/', import.meta.url);
  const entries = await readdir(folder, { withFileTypes: true });
  const names = entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);
  for (const name of names.sort()) {
    await db.query(await readFile(new URL(`${name}/migration.sql`, folder), 'utf8'));
  }
}
