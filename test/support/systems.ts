/** Lets tests imitate another operating system, and says what this one lacks. Each entry of `LACKS` is a reason to skip. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { onTestFinished } from 'vitest';

const IS_WINDOWS = process.platform === 'win32';

export const LACKS = {
  /** Windows has access control lists instead. */
  fileModes: IS_WINDOWS,
  /** Windows cannot sync a directory, so it cannot imitate a system that does. */
  directorySync: IS_WINDOWS,
  /** On Windows, Node.js has named pipes instead. */
  unixSockets: IS_WINDOWS,
  /** Windows has neither `sh` nor signals between processes. */
  unixShell: IS_WINDOWS,
  /** Under Wine and some versions of Windows, a deleted file keeps its name until it is closed. */
  immediateUnlink: IS_WINDOWS,
  /** Windows cannot replace a file until its readers have closed it. */
  replaceOpenFile: IS_WINDOWS,
  /** Windows has no such error number. */
  quotaErrors: IS_WINDOWS,
  /** Wine fails with EMSGSIZE if one write to a socket has more than 1,024 buffers. */
  longWrites: IS_WINDOWS && process.env['WINEPREFIX'] !== undefined,
  /** Only Linux has `/dev/full`. */
  fullDevice: process.platform !== 'linux',
  /** Only Linux has `/proc`. */
  procFiles: process.platform !== 'linux',
  /** Only root can act as another user, and only Linux shows the user of a socket. */
  otherUsers: process.platform !== 'linux' || process.geteuid?.() !== 0,
  /** Only Linux opens files with O_DSYNC. The others write in the event loop, and sync separately. */
  durableDsync: process.platform !== 'linux',
  /** macOS configures only 127.0.0.1. */
  loopbackAddresses: process.platform === 'darwin',
  /** On Windows they need a privilege, and Wine 8 does not create them. */
  get symlinks(): boolean {
    return IS_WINDOWS && !canSymlink();
  },
  /** Windows comes without the program, and macOS with LibreSSL's, which has other options. */
  get openssl(): boolean {
    return !String(spawnSync('openssl', ['version']).stdout).startsWith('OpenSSL');
  },
};

function canSymlink(): boolean {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-symlink-'));
  try {
    fs.symlinkSync('target', path.join(dir, 'link'));
    return fs.lstatSync(path.join(dir, 'link')).isSymbolicLink();
  } catch {
    return false;
  } finally {
    fs.rmSync(dir, { recursive: true });
  }
}

/** Changes `process.platform` until the test ends. The test itself must imitate that system's behavior. */
export function imitate(name: NodeJS.Platform): void {
  const real = process.platform;
  Object.defineProperty(process, 'platform', { value: name });
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: real }));
}

/** Replaces the separators of Windows, so that a text with paths is the same on every system. */
export function withSlashes(text: string): string {
  return text.replaceAll(path.sep, '/');
}
