/** Looks up passwords in libpq's password file, whose lines are `HOST:PORT:DATABASE:USER:PASSWORD`. */
import fs from 'node:fs';
import type { ConnectOptions } from './login.ts';
import { platform } from '../../../base/env/node/platform.ts';

const FIELD = String.raw`((?:\\.|[^:\\])*)`;
const ENTRY = new RegExp(`^(?!#)${Array.from({ length: 5 }, () => FIELD).join(':')}`);
const GROUP_AND_OTHERS = 0o077;

/**
 * Returns the password of the first line that matches. `*` matches anything, and `localhost` also matches a Unix socket
 * and the default host. A missing file is not an error.
 */
export function passwordInFile(
  file: string,
  { host, port, database, user }: ConnectOptions,
  warn: (text: string) => void,
): string | undefined {
  const isLocal = host.startsWith('/') || host === '127.0.0.1';
  const wanted = [isLocal ? [host, 'localhost'] : [host], [String(port)], [database], [user]];
  for (const line of readPrivate(file, warn).split(/\r?\n/)) {
    const [, ...fields] = ENTRY.exec(line) ?? [];
    const matches = (values: readonly string[], i: number): boolean =>
      fields[i] === '*' || values.includes(unescaped(fields[i] ?? ''));
    if (wanted.every(matches)) return unescaped(fields[4] ?? '') || undefined;
  }
  return undefined;
}

function readPrivate(file: string, warn: (text: string) => void): string {
  try {
    const stats = fs.statSync(file);
    if (!stats.isFile()) return '';
    const isPrivate = !platform().hasFileModes || (stats.mode & GROUP_AND_OTHERS) === 0;
    if (isPrivate) return fs.readFileSync(file, 'utf8');
    warn(`ignoring the password file ${file}, which other users can access: run chmod 600 on it`);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code !== 'ENOENT') warn(`cannot read the password file ${file}: ${String(code)}`);
  }
  return '';
}

function unescaped(field: string): string {
  return field.replaceAll(/\\(.)/g, '$1');
}
