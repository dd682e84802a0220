/**
 * The directory of `--backup-dir`, and what all its locations share: access to folders without following symbolic
 * links, the check for free space, and the removal of temporary files after a crash. Every method is one step of a
 * `FileQueue`. A folder is given by the parts of its path below the directory.
 */
import fs from 'node:fs';
import path from 'node:path';
import { reserveOf } from '../../../../cluster/space/disk-shares.ts';
import { syncDirectory } from '../../../../base/env/node/disk/directory-sync.ts';
import { BackupError } from '../../../../base/kv/backups.ts';
import { formatSize } from '../../node/memory-shares.ts';
import { errnoOf, unless } from './file-queue.ts';
import { readDiskSpace } from '../../../../base/env/node/disk/disk-space.ts';

/** No object name contains `~`, so a temporary file is never mistaken for an object. */
export const TEMPORARY_FILE = /^~[0-9a-f]{16}\.[0-9a-f]{16}\.tmp$/;
/** A temporary file that has not changed for this long is removed. If its writer is alive, that writer starts again. */
const STALE_MS = 600_000;
/** Backups stop well before the node would refuse writes, which it does at one reserve. */
const RESERVES_KEPT = 1.5;
/** Some network file systems cannot sync a directory. Their servers make its changes durable. */
const CANNOT_SYNC = ['EINVAL', 'ENOTSUP', 'ENOSYS'];
const OWNER_ONLY = 0o700;

export class BackupDirectory {
  readonly root: string;
  readonly #dataDir: string;

  constructor(root: string, dataDir: string) {
    this.root = root;
    this.#dataDir = dataDir;
  }

  pathOf(parts: readonly string[]): string {
    return path.join(this.root, ...parts);
  }

  /** Throws `bad_location` if a part of the path is a symbolic link or a file. */
  async hasFolder(folder: readonly string[]): Promise<boolean> {
    for (let depth = 1; depth <= folder.length; depth++) {
      if (!(await this.#isFolder(folder.slice(0, depth)))) return false;
    }
    return true;
  }

  async #isFolder(folder: readonly string[]): Promise<boolean> {
    const stats = await unless(['ENOENT'], fs.promises.lstat(this.pathOf(folder)));
    if (stats === undefined) return false;
    if (stats.isDirectory()) return true;
    throw wrongKindError(folder, stats.isSymbolicLink() ? 'a symbolic link' : 'not a folder');
  }

  async makeFolder(folder: readonly string[]): Promise<void> {
    await this.#makeRoot();
    for (let depth = 1; depth <= folder.length; depth++) {
      const parts = folder.slice(0, depth);
      if (await this.#isFolder(parts)) continue;
      await unless(['EEXIST'], fs.promises.mkdir(this.pathOf(parts), OWNER_ONLY));
      await this.#isFolder(parts);
    }
  }

  async #makeRoot(): Promise<void> {
    const first = await fs.promises.mkdir(this.root, { recursive: true, mode: OWNER_ONLY });
    if (first === undefined) return;
    for (let dir = this.root; dir.length >= first.length && dir !== path.dirname(dir);) {
      dir = path.dirname(dir);
      await unless([...CANNOT_SYNC, 'EACCES'], syncDirectory({ directory: dir }));
    }
  }

  /**
   * Syncs a folder and its parents. That includes folders that existed before, because the writer that created them
   * may not have synced them yet.
   */
  async sync(folder: readonly string[], file?: string): Promise<void> {
    for (let depth = folder.length; depth >= 0; depth--) {
      const directory = this.pathOf(folder.slice(0, depth));
      const change = { directory, file: depth === folder.length ? file : undefined };
      await unless([...CANNOT_SYNC, 'ENOENT'], syncDirectory(change));
    }
  }

  /** Removes the folder and its parents, as far as they are empty. */
  async prune(folder: readonly string[]): Promise<void> {
    if (!(await this.hasFolder(folder.slice(0, -1)))) {
      await this.prune(folder.slice(0, -1));
      return;
    }
    for (let depth = folder.length; depth > 0; depth--) {
      try {
        await fs.promises.rmdir(this.pathOf(folder.slice(0, depth)));
      } catch (error) {
        if (errnoOf(error) !== 'ENOENT') return;
      }
    }
  }

  async removeIfStale(file: string): Promise<void> {
    const { mtimeMs } = await fs.promises.lstat(file);
    if (Date.now() - mtimeMs > STALE_MS) await fs.promises.unlink(file);
  }

  /** Throws `store_full` if the folder shares its disk with the node's data, and the bytes would not leave enough. */
  async checkSpace(folder: readonly string[], sizeBytes: number): Promise<void> {
    const dir = this.pathOf(folder);
    const space = await readDiskSpace(this.#dataDir);
    const keptBytes = Math.ceil((reserveOf(space) * RESERVES_KEPT) / 2 ** 20) * 2 ** 20;
    if (space.sizeBytes === 0 || space.freeBytes - sizeBytes >= keptBytes) return;
    // Subvolumes, datasets and overlays of one disk have different device numbers, but report the same free space.
    const own = await readDiskSpace(dir);
    const isShared =
      Math.abs(own.freeBytes - space.freeBytes) <= 2 ** 20 ||
      (await fs.promises.stat(dir)).dev === (await fs.promises.stat(this.#dataDir)).dev;
    if (!isShared) return;
    throw new BackupError(
      'store_full',
      `the disk of --backup-dir is nearly full, and its last ${formatSize(keptBytes)} are reserved for the node's data`,
      'Free some space, or move --backup-dir to another disk.',
    );
  }
}

export function wrongKindError(parts: readonly string[], what: string): BackupError {
  return new BackupError(
    'bad_location',
    `"${parts.join('/')}" in --backup-dir is ${what}`,
    'Backups use only plain folders and files below --backup-dir. Choose another name, or change --backup-dir.',
  );
}
