/**
 * Makes changes in a directory durable. Linux and macOS sync the directory. Windows cannot (platform.ts), but NTFS
 * journals directory entries, and syncing a file flushes the journal. So a renamed file is synced again under its new
 * name.
 */
import fs from 'node:fs';
import { platform } from '../platform.ts';
import { despiteShortage } from '../shortage.ts';

interface SyncTarget {
  readonly path: string;
  readonly flags: string;
}

export interface DirectoryChange {
  readonly directory: string;
  /** The file that was created or renamed, if there is one. */
  readonly file?: string | undefined;
}

export async function syncDirectory(change: DirectoryChange): Promise<void> {
  const target = targetOf(change);
  if (target === undefined) return;
  const handle = await despiteShortage(() => fs.promises.open(target.path, target.flags));
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export function syncDirectoryNow(change: DirectoryChange): void {
  const target = targetOf(change);
  if (target === undefined) return;
  const fd = fs.openSync(target.path, target.flags);
  try {
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

function targetOf({ directory, file }: DirectoryChange): SyncTarget | undefined {
  if (platform().canSyncDirectory) return { path: directory, flags: 'r' };
  // FlushFileBuffers needs a handle with write access.
  return file === undefined ? undefined : { path: file, flags: 'r+' };
}
