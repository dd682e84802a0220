/**
 * Asks Linux why a node on this host does not answer. A node whose event loop is blocked cannot say so itself. This
 * reads only `/proc`, apart from resolving the names of the node's directories.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Blockage } from './status.ts';

/** The main thread counts as blocked if it has not run for this long. */
const SAMPLE_MS = 1000;

/** Returns undefined if the process runs, or if this user cannot inspect it. */
export async function blockageOf(dataDir: string): Promise<Blockage | undefined> {
  const pid = holderOf(dataDir);
  if (pid === undefined) return undefined;
  const before = schedulingOf(pid);
  await sleep(SAMPLE_MS);
  if (before === undefined || before !== schedulingOf(pid)) return undefined;
  const state = /^State:\s+(\w)/.exec(before)?.[1];
  if (state === 'T' || state === 't') return { kind: 'stopped', pid };
  const file = fileOfCall(pid, dataDir);
  // A network or FUSE file system can wait in an ordinary sleep. A page fault has no system call.
  return file !== undefined || state === 'D' ? { kind: 'disk', pid, file } : undefined;
}

/** Returns the process that holds the directory's lock (directory-lock.ts). */
function holderOf(dataDir: string): number | undefined {
  const lock = orUndefined(() => fs.realpathSync(path.join(dataDir, 'lock', 'LOCK')));
  if (lock === undefined) return undefined;
  const locks = readProc('locks')?.matchAll(/POSIX +ADVISORY +WRITE +(\d+)/g) ?? [];
  return [...new Set(Array.from(locks, ([, pid]) => Number(pid)))].find((pid) =>
    orUndefined(() => fs.readdirSync(`/proc/${pid}/fd`))?.some(
      (fd) => fileOf(pid, Number(fd)) === lock,
    ),
  );
}

/** Returns the main thread's state, and its counts of context switches. */
function schedulingOf(pid: number): string | undefined {
  return readProc(`${pid}/status`)
    ?.match(/^(?:State|\w+_ctxt_switches):.*/gm)
    ?.join();
}

/** Returns the node's file whose descriptor is the first argument of the pending system call. */
function fileOfCall(pid: number, dataDir: string): string | undefined {
  const fd = Number(readProc(`${pid}/syscall`)?.split(' ')[1]);
  // The smallest numbers are more likely other arguments, such as the id of a clock.
  const file = fd > 2 ? fileOf(pid, fd) : undefined;
  // Each of these can be a link to another disk.
  const dirs = ['.', 'raft', 'state'].flatMap(
    (name) => orUndefined(() => fs.realpathSync(path.join(dataDir, name))) ?? [],
  );
  return dirs.some((dir) => `${file ?? ''}/`.startsWith(`${dir}/`)) ? file : undefined;
}

function fileOf(pid: number, fd: number): string | undefined {
  return orUndefined(() => fs.readlinkSync(`/proc/${pid}/fd/${fd}`));
}

function readProc(name: string): string | undefined {
  return orUndefined(() => fs.readFileSync(`/proc/${name}`, 'latin1'));
}

function orUndefined<T>(systemCall: () => T): T | undefined {
  try {
    return systemCall();
  } catch {
    return undefined;
  }
}
