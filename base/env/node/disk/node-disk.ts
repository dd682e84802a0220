/**
 * The disk port on one directory of the real file system. The caller must hold the directory lock (directory-lock.ts),
 * so that no other process uses it.
 *
 * Files are created atomically: they are written and synced under a temporary name, then renamed, and then the
 * directory is synced. Temporary files left by a crash are removed at the next open, and those left by a full disk
 * immediately. `create` really writes its zeros, because a preallocated file sustains twice the sync rate of one that
 * still has to allocate blocks.
 *
 * `sync` and `writeDurably` block the event loop as long as the disk is fast (sync-mode.ts), because using the thread
 * pool would cost more. A failed sync is reported and never retried: the kernel may have dropped the dirty pages, and a
 * second attempt would succeed without writing them. Opening and reading wait for the end of a shortage (shortage.ts).
 *
 * On Linux, `open` uses O_DSYNC, so that one system call does the work of a write and an fdatasync, including the flush
 * of the drive's cache. On other systems that flag guarantees less (platform.ts), so two calls are made.
 */
import fs from 'node:fs';
import { promisify } from 'node:util';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { assert } from '../../../assert.ts';
import type { Disk, DiskErrorCode, DiskFile } from '../../disk.ts';
import { DiskError } from '../../disk.ts';
import { syncDirectory } from './directory-sync.ts';
import { isOutOfSpace } from './disk-space.ts';
import { SyncMode } from './sync-mode.ts';
import { despiteShortage } from '../shortage.ts';
import { platform } from '../platform.ts';
import { rename } from './rename.ts';

const TEMPORARY_SUFFIX = '.part';
const ZEROS = Buffer.alloc(1 << 20);

const fdatasync = promisify(fs.fdatasync);

/**
 * Closes the files that a caller has dropped after a failure, such as a corrupt log. Node.js would otherwise throw an
 * uncaught error when it collects their handles, which would end the process before it has handled the first failure.
 */
const ABANDONED = new FinalizationRegistry<fs.promises.FileHandle>(
  (handle) => void handle.close().catch(() => undefined),
);

type Mode = Pick<SyncMode, 'next' | 'note'>;

export class NodeDisk implements Disk {
  readonly #directory: string;
  readonly #mode: Mode;

  /** Returns a disk whose syncs never block the event loop, for files that no client waits for. */
  static inBackground(directory: string): NodeDisk {
    return new NodeDisk(directory, { next: () => false, note: () => undefined });
  }

  /** Creates the directory if necessary, and removes leftover temporary files. */
  constructor(
    directory: string,
    mode: Mode = new SyncMode(() => performance.eventLoopUtilization()),
  ) {
    this.#mode = mode;
    this.#directory = directory;
    try {
      fs.mkdirSync(directory, { recursive: true, mode: 0o700 });
      for (const name of fs.readdirSync(directory)) {
        if (name.endsWith(TEMPORARY_SUFFIX)) fs.rmSync(path.join(directory, name), { force: true });
      }
    } catch (error) {
      throw diskError(`open directory ${directory}`, error);
    }
  }

  list(): Promise<string[]> {
    return attempt('list', async () => {
      const entries = await despiteShortage(() =>
        fs.promises.readdir(this.#directory, { withFileTypes: true }),
      );
      const files = entries.filter(
        (entry) => entry.isFile() && !entry.name.endsWith(TEMPORARY_SUFFIX),
      );
      return files.map((entry) => entry.name).sort();
    });
  }

  open(name: string, isReadOnly = false): Promise<DiskFile> {
    return attempt(`open ${name}`, async () => {
      const { O_RDONLY, O_RDWR, O_DSYNC } = fs.constants;
      const hasDsync = platform().hasDurableDsync;
      const flags = isReadOnly ? O_RDONLY : O_RDWR | (hasDsync ? O_DSYNC : 0);
      const handle = await despiteShortage(() => fs.promises.open(this.#path(name), flags));
      return new NodeDiskFile(name, { handle, hasDsync }, this.#mode);
    });
  }

  create(name: string, sizeBytes: number): Promise<DiskFile> {
    return attempt(`create ${name}`, async () => {
      const handle = await this.#writeAtomically(name, async (file) => {
        for (let offset = 0; offset < sizeBytes; offset += ZEROS.length) {
          await writeFully(file, ZEROS.subarray(0, sizeBytes - offset), offset);
        }
      });
      return new NodeDiskFile(name, { handle, hasDsync: false }, this.#mode);
    });
  }

  replace(name: string, bytes: Uint8Array): Promise<void> {
    return attempt(`replace ${name}`, async () => {
      const handle = await this.#writeAtomically(name, (file) => writeFully(file, bytes, 0));
      await handle.close();
    });
  }

  readAll(name: string): Promise<Buffer | undefined> {
    return attempt(`read ${name}`, async () => {
      try {
        return await despiteShortage(() => fs.promises.readFile(this.#path(name)));
      } catch (error) {
        if (errnoOf(error) === 'ENOENT') return undefined;
        throw error;
      }
    });
  }

  rename(from: string, to: string): Promise<void> {
    return attempt(`rename ${from} to ${to}`, async () => {
      await rename(this.#path(from), this.#path(to));
      await this.#syncDirectory(to);
    });
  }

  remove(name: string): Promise<void> {
    return attempt(`remove ${name}`, async () => {
      await fs.promises.rm(this.#path(name), { force: true });
      await this.#syncDirectory();
    });
  }

  /** Writes a file under a temporary name, syncs it and renames it. Returns the open handle. */
  async #writeAtomically(
    name: string,
    fill: (handle: fs.promises.FileHandle) => Promise<void>,
  ): Promise<fs.promises.FileHandle> {
    const passing = this.#path(name) + TEMPORARY_SUFFIX;
    const handle = await despiteShortage(() => fs.promises.open(passing, 'w+', 0o600));
    try {
      await fill(handle);
      await handle.sync();
      await rename(passing, this.#path(name));
      await this.#syncDirectory(name);
      return handle;
    } catch (error) {
      await handle.close();
      // Free the partial file's disk space. The temporary name is already gone if the rename succeeded.
      await fs.promises.rm(passing, { force: true }).catch(() => undefined);
      throw error;
    }
  }

  #syncDirectory(newName?: string): Promise<void> {
    const file = newName === undefined ? undefined : this.#path(newName);
    return syncDirectory({ directory: this.#directory, file });
  }

  #path(name: string): string {
    assert(/^[\w-][\w.-]*$/.test(name), () => `not a file name: ${name}`);
    return path.join(this.#directory, name);
  }
}

class NodeDiskFile implements DiskFile {
  readonly name: string;
  readonly #handle: fs.promises.FileHandle;
  readonly #hasDsync: boolean;
  readonly #mode: Mode;
  /** The calls in the thread pool that use the descriptor without its handle. `close` must wait for them. */
  readonly #running: Promise<void>[] = [];

  constructor(
    name: string,
    file: { handle: fs.promises.FileHandle; hasDsync: boolean },
    mode: Mode,
  ) {
    this.name = name;
    this.#handle = file.handle;
    this.#hasDsync = file.hasDsync;
    this.#mode = mode;
    ABANDONED.register(this, file.handle);
  }

  size(): Promise<number> {
    return attempt(`size of ${this.name}`, async () => (await this.#handle.stat()).size);
  }

  async read(offset: number, length: number): Promise<Buffer> {
    const out = Buffer.allocUnsafeSlow(length);
    return out.subarray(0, await this.readInto(offset, out));
  }

  readInto(offset: number, into: Buffer): Promise<number> {
    return attempt(`read ${this.name}`, async () => {
      let filled = 0;
      while (filled < into.length) {
        const rest = into.length - filled;
        const { bytesRead } = await despiteShortage(() =>
          this.#handle.read(into, filled, rest, offset + filled),
        );
        if (bytesRead === 0) break;
        filled += bytesRead;
      }
      return filled;
    });
  }

  #write(offset: number, bytes: Uint8Array): void {
    try {
      let written = 0;
      while (written < bytes.length) {
        written += fs.writeSync(
          this.#handle.fd,
          bytes,
          written,
          bytes.length - written,
          offset + written,
        );
      }
    } catch (error) {
      throw diskError(`write ${this.name}`, error);
    }
  }

  sync(): Promise<void> {
    return attempt(`sync ${this.name}`, () => this.#sync());
  }

  #sync(): Promise<void> {
    if (!this.#mode.next()) return this.#inPool(fdatasync(this.#handle.fd));
    this.#timed(() => fs.fdatasyncSync(this.#handle.fd));
    return Promise.resolve();
  }

  writeDurably(offset: number, bytes: Uint8Array): Promise<void> {
    return attempt(`write and sync ${this.name}`, () => this.#writeDurably(offset, bytes));
  }

  #writeDurably(offset: number, bytes: Uint8Array): Promise<void> {
    if (!this.#hasDsync) {
      this.#write(offset, bytes);
      return this.#sync();
    }
    if (!this.#mode.next()) return this.#inPool(writeFully(this.#handle, bytes, offset));
    this.#timed(() => this.#write(offset, bytes));
    return Promise.resolve();
  }

  #inPool(call: Promise<void>): Promise<void> {
    const forget = (): void => void this.#running.splice(this.#running.indexOf(call), 1);
    this.#running.push(call);
    call.then(forget, forget);
    return call;
  }

  #timed(sync: () => void): void {
    const startMs = performance.now();
    sync();
    this.#mode.note(performance.now() - startMs);
  }

  async close(): Promise<void> {
    while (this.#running.length > 0) await Promise.allSettled(this.#running);
    return attempt(`close ${this.name}`, () => this.#handle.close());
  }
}

/** `FileHandle.write` would allocate two typed arrays outside the heap for every call. */
function writeFully(handle: fs.promises.FileHandle, bytes: Uint8Array, at: number): Promise<void> {
  return new Promise((resolve, reject) => {
    fs.write(handle.fd, bytes, 0, bytes.length, at, (error, written) => {
      if (error !== null) reject(error);
      else if (written === bytes.length) resolve();
      else resolve(writeFully(handle, bytes.subarray(written), at + written));
    });
  });
}

async function attempt<T>(what: string, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    throw diskError(what, error);
  }
}

const CODES: Readonly<Record<string, DiskErrorCode>> = {
  ENOENT: 'disk_missing',
  ENOSPC: 'disk_full',
  EDQUOT: 'disk_full',
};

function diskError(what: string, error: unknown): unknown {
  const errno = errnoOf(error);
  // Pass through errors that do not come from the file system, such as an existing `DiskError` or a bug.
  if (errno === undefined || error instanceof DiskError) return error;
  return new DiskError(CODES[errno] ?? 'disk_io', `cannot ${what}: ${errno}`, {}, error);
}

function errnoOf(error: unknown): string | undefined {
  const code = (error as { code?: unknown } | null | undefined)?.code;
  if (typeof code === 'string' && /^E[A-Z0-9]+$/.test(code)) return code;
  return isOutOfSpace(error) ? 'EDQUOT' : undefined;
}
