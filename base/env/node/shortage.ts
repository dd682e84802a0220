/** Recognizes and outlasts a temporary shortage of file descriptors, kernel memory or processes. */
import fs from 'node:fs';
import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const CODES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS', 'EAGAIN'];
/** After a failure of one of these calls, the state of the file is unknown, whatever the cause. */
const WRITING_CALLS: readonly unknown[] = ['write', 'fsync', 'fdatasync', 'close'];
/** LevelDB reports only the text of an error. A write or a sync cannot fail with these. */
const NO_DESCRIPTOR = /Too many open files|No file descriptors available/;
const RETRY_MS = 100;
const BLOCK_MAX_MS = 10_000;
/** LevelDB may open a log, a table to write, a table to read and its directory at once. */
const PROBED_DESCRIPTORS = 4;

/** Also examines the error's causes. */
export function isShortage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { code, syscall } = error as NodeJS.ErrnoException;
  if (WRITING_CALLS.includes(syscall)) return false;
  return CODES.includes(code) || NO_DESCRIPTOR.test(error.message) || isShortage(error.cause);
}

/** Repeats a call that opens or reads a file for as long as a shortage lasts. Never pass a write or a sync. */
export async function despiteShortage<T>(call: () => Promise<T> | T): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isShortage(error)) throw error;
    }
    await sleep(RETRY_MS);
  }
}

/**
 * Like `despiteShortage`, but blocks the thread. It gives up after `BLOCK_MAX_MS`, because a blocked process frees none
 * of its own descriptors.
 */
function despiteShortageSync<T>(call: () => T): T {
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    try {
      return call();
    } catch (error) {
      if (!isShortage(error) || waitedMs >= BLOCK_MAX_MS) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
  }
}

/** Resolves once the process can open a few files. For a library that cannot recover from a failed open. */
function whenFilesCanOpen(): Promise<void> {
  return despiteShortage(() => {
    const opened: number[] = [];
    try {
      while (opened.length < PROBED_DESCRIPTORS) opened.push(fs.openSync(os.devNull, 'r'));
    } catch (error) {
      // A sandbox may have no null device.
      if (isShortage(error)) throw error;
    } finally {
      for (const fd of opened) fs.closeSync(fd);
    }
  });
}

export const SHORTAGE_WAITS = {
  isShortage,
  despiteShortage,
  despiteShortageSync,
  whenFilesCanOpen,
};

/** Returns a function that takes a measurement, or returns the previous one during a shortage. */
export function lastKnown<T>(measure: () => T): () => T {
  let known = measure();
  return () => {
    try {
      known = measure();
    } catch (error) {
      if (!isShortage(error)) throw error;
    }
    return known;
  };
}
