/**
 * What each operating system needs to make changes in a directory durable. The platform is a parameter, so that all
 * three ways can be tested on any system.
 *
 * - Linux and macOS: fsync of the directory.
 * - Windows cannot sync a directory (EPERM). NTFS journals directory entries, and syncing a file flushes the journal,
 *   so a renamed file is synced again under its new name.
 * - On macOS fsync(2) leaves the data in the drive's cache. Node's fsync uses F_FULLFSYNC, which flushes the whole
 *   cache, but LevelDB's does not: `driveCacheFlush` makes up for that.
 */
import fs from 'node:fs';
import process from 'node:process';
import { despiteShortage } from '../shortage.ts';

type Platform = typeof process.platform;

interface SyncTarget {
  readonly path: string;
  readonly flags: string;
}

export interface DirectoryChange {
  readonly directory: string;
  /** The file that was created or renamed, if there is one. */
  readonly file?: string | undefined;
}

export async function syncDirectory(
  change: DirectoryChange,
  platform: Platform = process.platform,
): Promise<void> {
  const target = targetOf(change, platform);
  if (target === undefined) return;
  const handle = await despiteShortage(() => fs.promises.open(target.path, target.flags));
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export function syncDirectoryNow(
  change: DirectoryChange,
  platform: Platform = process.platform,
): void {
  const target = targetOf(change, platform);
  if (target === undefined) return;
  const fd = fs.openSync(target.path, target.flags);
  try {
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/**
 * Returns the flush that must follow a synced LevelDB write in `directory`, or undefined if LevelDB's own sync is
 * enough.
 */
export function driveCacheFlush(
  directory: string,
  platform: Platform = process.platform,
): (() => Promise<void>) | undefined {
  return platform === 'darwin' ? () => syncDirectory({ directory }, platform) : undefined;
}

function targetOf(
  { directory, file }: DirectoryChange,
  platform: Platform,
): SyncTarget | undefined {
  if (platform !== 'win32') return { path: directory, flags: 'r' };
  // FlushFileBuffers needs a handle with write access.
  return file === undefined ? undefined : { path: file, flags: 'r+' };
}
