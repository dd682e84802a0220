/** Reads the web console's static files from the build output. */
import fs from 'node:fs/promises';
import path from 'node:path';
import { packageRoot } from '../package.ts';

/**
 * Returns a file's content, or undefined if it does not exist. The caller must ensure that `name` has no directory
 * part.
 */
export async function consoleFile(name: string): Promise<string | undefined> {
  try {
    return await fs.readFile(path.join(packageRoot(), 'dist/src/app/console/page', name), 'utf8');
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENAMETOOLONG') return undefined;
    throw error;
  }
}
