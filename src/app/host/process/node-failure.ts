/**
 * Finds out why a node has exited or cannot start. A supervised node writes its last error to the files `log` and
 * `stderr`. On a completely full disk it cannot, so the cause is inferred from the free space.
 */
import fs from 'node:fs';
import path from 'node:path';
import { diskSpaceOf } from '../../../../base/env/node/disk/disk-space.ts';
import { ConfigError } from '../../node/config.ts';
import { isShortage } from '../../../../base/env/node/shortage.ts';

const MIB = 2 ** 20;
/** With less free space, the disk counts as full. */
const FREE_BYTES_MIN = MIB;
const TAIL_BYTES = 16 << 10;
const UNKNOWN_SPACE = { freeBytes: Infinity, sizeBytes: 0 };
const NO_SPACE = /No space left on device|Disk quota exceeded|ENOSPC|EDQUOT/;

/** The sizes of a node's output files when its process started. Earlier bytes come from earlier processes. */
export interface OutputStart {
  readonly stderr: number;
  readonly log: number;
}

export interface NodeFailure {
  readonly cause: string;
  /** Set if the disk was full: the free space that the node needs before it is restarted. */
  readonly neededBytes?: number;
}

/**
 * Fails if the disk is full. A node that barely starts on a full disk would make the whole cluster refuse writes until
 * it fails again.
 */
export function checkDiskNotFull(dir: string): void {
  if (spaceOf(dir).freeBytes >= FREE_BYTES_MIN) return;
  throw new ConfigError(`No space left on device for ${dir}: less than 1 MiB is free`);
}

export function outputStartOf(dir: string): OutputStart {
  return { stderr: sizeOf(path.join(dir, 'stderr')), log: sizeOf(path.join(dir, 'log')) };
}

export function lastErrorOf(dir: string, start: OutputStart): string | undefined {
  const printed = linesSince(path.join(dir, 'stderr'), start.stderr).at(-1);
  const logged = linesSince(path.join(dir, 'log'), start.log).flatMap(fatalErrorIn).at(-1);
  // A fatal error is logged first, and then printed.
  return logged?.split('\n')[0] ?? printed?.replace(/^quorate: /, '');
}

export function failureOf(dir: string, lastWords: string | undefined): NodeFailure {
  const { freeBytes, sizeBytes } = spaceOf(dir);
  const isNamed = NO_SPACE.test(lastWords ?? '');
  if (!isNamed && freeBytes >= FREE_BYTES_MIN) {
    return { cause: lastWords ?? 'no error was reported' };
  }
  const neededBytes = freeBytes + Math.min(64 * MIB, sizeBytes / 8);
  if (isNamed && lastWords !== undefined) return { cause: lastWords, neededBytes };
  const full = `No space left on device for ${dir}`;
  return {
    cause: lastWords === undefined ? full : `${full} (last error: ${lastWords})`,
    neededBytes,
  };
}

export function hasFreeSpaceAgain(dir: string, { neededBytes }: NodeFailure): boolean {
  const { freeBytes, sizeBytes } = spaceOf(dir);
  return neededBytes !== undefined && sizeBytes > 0 && freeBytes >= neededBytes;
}

function spaceOf(dir: string): ReturnType<typeof diskSpaceOf> {
  try {
    const space = diskSpaceOf(dir);
    // Some file systems report no size at all.
    return space.sizeBytes > 0 ? space : UNKNOWN_SPACE;
  } catch {
    return UNKNOWN_SPACE;
  }
}

function fatalErrorIn(line: string): string[] {
  try {
    const { msg, error } = JSON.parse(line) as { msg?: unknown; error?: unknown };
    return msg === 'node: cannot go on' && typeof error === 'string' ? [error] : [];
  } catch {
    // The line is truncated or is not JSON.
    return [];
  }
}

/** Returns 0 if the file is missing or inaccessible. */
function sizeOf(file: string): number {
  try {
    return fs.statSync(file).size;
  } catch {
    return 0;
  }
}

function linesSince(file: string, offset: number): string[] {
  const size = sizeOf(file);
  const from = Math.max(offset, size - TAIL_BYTES);
  if (from >= size) return [];
  const tail = Buffer.alloc(size - from);
  let fd: number | undefined;
  try {
    fd = fs.openSync(file, 'r');
    fs.readSync(fd, tail, 0, tail.length, from);
  } catch (error) {
    if (isShortage(error)) return [];
    throw error;
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
  return tail
    .toString()
    .split('\n')
    .filter((line) => line !== '');
}
