/**
 * Ensures that only one process uses a data directory, across containers and network namespaces. It relies on an
 * `fcntl` file lock, which the kernel releases however the process exits. Node.js has no API for such locks, but
 * LevelDB takes one on each database that it opens. So the lock is an empty database, `lock/`, that is never read or
 * written.
 *
 * Only the holder of the lock may change anything else in the directory.
 */
import fs from 'node:fs';
import path from 'node:path';
import { EngineError } from '../../../../storage/engine/engine.ts';
import { LevelEngine } from '../../../../storage/engine/level-engine.ts';

export interface DirectoryLock {
  release(): Promise<void>;
}

const SMALLEST = { cacheBytes: 0, writeBufferBytes: 1 << 16, fileBytesMax: 1 << 20 };

/** Locks an existing directory. Returns undefined if another process holds the lock. */
export async function lockDirectory(dir: string): Promise<DirectoryLock | undefined> {
  const lockDir = path.join(dir, 'lock');
  try {
    return await open(lockDir);
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    if (error.code === 'engine_locked') return undefined;
  }
  // The lock database is damaged. Its content is irrelevant, so recreate it, keeping only the file that the kernel
  // locks.
  for (const name of fs.readdirSync(lockDir)) {
    if (name !== 'LOCK') fs.rmSync(path.join(lockDir, name), { recursive: true });
  }
  return open(lockDir);
}

async function open(lockDir: string): Promise<DirectoryLock> {
  const engine = new LevelEngine(lockDir, { ...SMALLEST, openFilesMax: 100 });
  await engine.open();
  return { release: () => engine.close() };
}

/** Returns true if a process is currently running on the directory. */
export async function isLocked(dir: string): Promise<boolean> {
  const lock = await lockDirectory(dir);
  await lock?.release();
  return lock === undefined;
}
