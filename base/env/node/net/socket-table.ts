/** Reads Linux's table of TCP sockets, which has one line for each socket of the network namespace (proc_net(5)). */
import fs from 'node:fs/promises';

const FILES = ['/proc/self/net/tcp', '/proc/self/net/tcp6'];

let running: Promise<unknown> = Promise.resolve();
let next: Promise<string> | undefined;

/**
 * Returns a table that was read after the call. It is empty on other systems. The kernel walks all its sockets for each
 * reading, so concurrent callers share one. A line can be missing if the table changes meanwhile.
 */
export function readSocketTable(): Promise<string> {
  if (next === undefined) {
    next = running.then(async () => {
      next = undefined;
      return (await Promise.all(FILES.map(readIfPresent))).join('');
    });
    running = next.catch(() => undefined);
  }
  return next;
}

async function readIfPresent(file: string): Promise<string> {
  try {
    return await fs.readFile(file, 'latin1');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  }
}
