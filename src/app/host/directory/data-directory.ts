/**
 * Creates data directories that only their owner can read, because they contain unencrypted rows and password
 * verifiers. If an older version left a directory open to other users, its permissions are tightened at the next start.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { ConfigError } from '../../node/config.ts';
import { platform } from '../../../../base/env/node/platform.ts';

/** Permission bits of the group and of other users. As a umask it also covers the files that LevelDB creates. */
export const GROUP_AND_OTHERS = 0o077;
const OWNER_ONLY = 0o700;
/** The sticky bit, which marks a directory that is shared on purpose, such as /tmp. */
const STICKY = 0o1000;

/** The entries that Quorate creates. Anything else in the directory is the user's and keeps its mode. */
const QUORATE_ENTRY =
  /^(raft|state|metrics|lock|adding|stderr|log(\.\w+)?|node\d+|(node|cluster)\.json|cluster-id|(before|damaged|recovered)-.*)$/;

/** Creates the directory if it is missing, and removes the access of other users. */
export function makeDataDirectory(dir: string): void {
  try {
    fs.mkdirSync(dir, { recursive: true, mode: OWNER_ONLY });
    fs.accessSync(dir, fs.constants.W_OK | fs.constants.R_OK | fs.constants.X_OK);
    if (platform().hasFileModes) closeToOthers(dir);
  } catch (cause) {
    const { code = String(cause) } = cause as NodeJS.ErrnoException;
    throw new ConfigError(`cannot write to ${dir}: ${code}`);
  }
}

function closeToOthers(dir: string): void {
  for (const name of fs.readdirSync(dir)) {
    const entry = path.join(dir, name);
    if (!QUORATE_ENTRY.test(name)) continue;
    if (isTrustedLink(entry)) closeTarget(entry);
    else closeTree(entry);
  }
  if (!removeAccess(dir, fs.statSync(dir))) warnOfOpen(dir);
}

function warnOfOpen(entry: string): void {
  process.stderr.write(
    `quorate: other users can list ${entry}: use a dedicated data directory that this user owns\n`,
  );
}

/**
 * Checks that the entry is a symlink owned by this user or root. In a shared directory, another user could plant a link
 * to have the modes of unrelated files changed.
 */
function isTrustedLink(entry: string): boolean {
  const stats = fs.lstatSync(entry, { throwIfNoEntry: false });
  return stats?.isSymbolicLink() === true && [0, process.geteuid?.()].includes(stats.uid);
}

/**
 * Restricts access to a symlink's target, which the mode of the data directory does not protect. The target's contents
 * may belong to the user and keep their modes.
 */
function closeTarget(link: string): void {
  unlessUnreadable(() => {
    const stats = fs.statSync(link);
    if ((stats.isFile() || stats.isDirectory()) && !removeAccess(link, stats)) warnOfOpen(link);
  });
}

/** Restricts access to an entry recursively, without following symlinks. */
function closeTree(entry: string): void {
  unlessUnreadable(() => {
    const stats = fs.lstatSync(entry);
    if (!stats.isFile() && !stats.isDirectory()) return;
    if (!removeAccess(entry, stats) || !stats.isDirectory()) return;
    for (const name of fs.readdirSync(entry)) closeTree(path.join(entry, name));
  });
}

/**
 * Runs `work` and ignores file system errors. The node that needs a missing or unreadable entry reports it, and the
 * other nodes still start.
 */
function unlessUnreadable(work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error;
  }
}

/**
 * Removes the permissions of the group and of other users. Returns false if the entry stays open: it is shared on
 * purpose, belongs to another user, or its file system has no modes.
 */
function removeAccess(entry: string, { mode }: fs.Stats): boolean {
  if ((mode & GROUP_AND_OTHERS) === 0) return true;
  if ((mode & STICKY) !== 0) return false;
  try {
    fs.chmodSync(entry, mode & OWNER_ONLY);
    // Some file systems accept the call and keep the mode.
    return (fs.statSync(entry).mode & GROUP_AND_OTHERS) === 0;
  } catch {
    // Network and FUSE file systems refuse with many different codes.
    return false;
  }
}
