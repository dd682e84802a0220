/**
 * Creates data directories that only their owner can read: they contain rows and password verifiers in plain form.
 * A directory that an older version left open to other users is closed at the next start.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { ConfigError } from '../node/config.ts';

/** Permission bits of the group and of other users. As a umask it also covers the files that LevelDB creates. */
export const GROUP_AND_OTHERS = 0o077;
const OWNER_ONLY = 0o700;
const STICKY = 0o1000;

/** The entries that Quorate creates. Anything else in the directory is the user's and keeps its mode. */
const OWN_ENTRY =
  /^(raft|state|lock|adding|stderr|log(\.\w+)?|node\d+|(node|cluster)\.json|cluster-id|(before|damaged|recovered)-.*)$/;

/** Creates the directory if it is missing, and closes it to other users. */
export function makeDataDirectory(dir: string): void {
  try {
    fs.mkdirSync(dir, { recursive: true, mode: OWNER_ONLY });
    fs.accessSync(dir, fs.constants.W_OK | fs.constants.R_OK | fs.constants.X_OK);
    // Windows has access control lists instead of modes.
    if (process.platform !== 'win32') closeToOthers(dir);
  } catch (cause) {
    const { code = String(cause) } = cause as NodeJS.ErrnoException;
    throw new ConfigError(`cannot write to ${dir}: ${code}`);
  }
}

function closeToOthers(dir: string): void {
  const { mode } = fs.statSync(dir);
  if ((mode & GROUP_AND_OTHERS) === 0) return;
  for (const name of fs.readdirSync(dir)) {
    if (OWN_ENTRY.test(name)) closeTree(path.join(dir, name));
  }
  // A sticky directory, such as /tmp, is shared on purpose.
  if ((mode & STICKY) === 0 && removeAccess(dir, mode)) return;
  process.stderr.write(
    `quorate: other users can list ${dir}: give the data a directory of its own, owned by this user\n`,
  );
}

function closeTree(entry: string): void {
  const stats = fs.lstatSync(entry, { throwIfNoEntry: false });
  if (stats === undefined || !(stats.isFile() || stats.isDirectory())) return;
  if (!removeAccess(entry, stats.mode) || !stats.isDirectory()) return;
  for (const name of fs.readdirSync(entry)) closeTree(path.join(entry, name));
}

/** False if the entry is gone, belongs to another user, or is on a file system without modes. */
function removeAccess(entry: string, mode: number): boolean {
  try {
    fs.chmodSync(entry, mode & OWNER_ONLY);
    return true;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['EPERM', 'ENOTSUP', 'ENOENT'].includes(code)) return false;
    throw error;
  }
}
