/**
 * Renames a file or a directory. On Windows that fails while another process has the target open (platform.ts), as a
 * supervisor, an editor or a virus scanner may. The rename is then repeated for a limited time.
 */
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { platform } from '../platform.ts';

const IN_USE_CODES: readonly unknown[] = ['EPERM', 'EBUSY', 'EACCES'];
const RETRY_MS = 20;
const WAIT_MAX_MS = 60_000;
const BLOCK_MAX_MS = 5000;

export async function rename(from: string, to: string): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    try {
      await fs.promises.rename(from, to);
      return;
    } catch (error) {
      if (!isInUse(error) || waitedMs >= WAIT_MAX_MS) throw error;
    }
    await sleep(RETRY_MS);
  }
}

/** Like `rename`, but blocks the thread, and therefore gives up sooner. */
export function renameNow(from: string, to: string): void {
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    try {
      fs.renameSync(from, to);
      return;
    } catch (error) {
      if (!isInUse(error) || waitedMs >= BLOCK_MAX_MS) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
  }
}

function isInUse(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return !platform().canReplaceOpenFile && IN_USE_CODES.includes(code);
}
