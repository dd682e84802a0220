/**
 * One process per directory, whatever container or network namespace it runs in: the kernel's lock on a file (fcntl),
 * which ends with the process, however it ends. Node has no call for it, but LevelDB takes one on each database that
 * it opens. So the lock is an empty database, `lock/`, that nobody reads or writes.
 *
 * Nothing else in the directory may be changed by who does not hold it.
 */
import fs from 'node:fs';
import path from 'node:path';
import { EngineError } from '../../storage/engine/engine.ts';
import { LevelEngine } from '../../storage/engine/level-engine.ts';

export interface DirectoryLock {
  release(): Promise<void>;
}

const SMALLEST = { cacheBytes: 0, writeBufferBytes: 1 << 16, fileBytesMax: 1 << 20 };

/** The lock, or undefined when another process holds it. The directory exists. */
export async function lockDirectory(dir: string): Promise<DirectoryLock | undefined> {
  const lockDir = path.join(dir, 'lock');
  try {
    return await open(lockDir);
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    if (error.code === 'engine_locked') return undefined;
  }
  // What it holds has no meaning: damaged, it is made anew, but for the file that the kernel's lock is on.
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

/** Whether a process runs on the directory now. */
export async function isLocked(dir: string): Promise<boolean> {
  const lock = await lockDirectory(dir);
  await lock?.release();
  return lock === undefined;
}
