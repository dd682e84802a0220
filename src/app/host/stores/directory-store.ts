/**
 * The store of a `file:NAME` location. An object is written to a temporary file in the location's folder, synced, and
 * then given its name with a hard link, which fails if the name exists. Several nodes may share the directory.
 */
import { createHash, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ObjectStore, StoredObject } from '../../../../base/env/object-store.ts';
import type { BackupLocation } from '../../../../base/kv/backup-location.ts';
import {
  checkFolderName,
  checkObjectName,
  isObjectName,
} from '../../../../base/kv/backup-location.ts';
import { BackupError } from '../../../../base/kv/backups.ts';
import type { BackupDirectory } from './backup-directory.ts';
import { TEMPORARY_FILE, wrongKindError } from './backup-directory.ts';
import { groupsOf, sizeOfParts } from './byte-pieces.ts';
import type { FileQueue, FileSteps } from './file-queue.ts';
import { errnoOf, unless } from './file-queue.ts';

/** The bytes of one step. Each is synced, so a slow disk does not look stalled and the log's syncs are not held up. */
const STEP_BYTES = 4 << 20;
const STEP_ENTRIES = 64;
/** A write starts again if another process removes its temporary file or an empty folder that it needs. */
const ATTEMPTS_MAX = 10;
const RETRY_MS = 20;
const SWEEP_EVERY_MS = 300_000;
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS', 'EXDEV', 'EMLINK', 'EISDIR'];

export class DirectoryStore implements ObjectStore {
  readonly location: string;
  readonly #top: readonly string[];
  readonly #directory: BackupDirectory;
  readonly #queue: FileQueue;
  #sweptMs = -Infinity;

  constructor(location: BackupLocation, directory: BackupDirectory, queue: FileQueue) {
    this.location = location.canonical;
    this.#top = location.path.split('/');
    this.#directory = directory;
    this.#queue = queue;
  }

  async create(name: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<boolean> {
    const { folder, file } = this.#placeOf(name);
    const directory = this.#directory;
    return this.#call('write', name, signal, async (steps) => {
      await this.#sweep(steps);
      for (let attempt = 1; ; attempt++) {
        try {
          const isTaken = await steps.run(
            async () => (await directory.hasFolder(folder)) && exists(file),
          );
          const isCreated = !isTaken && (await this.#write(name, parts, steps));
          // An existing object is synced too, because the caller may take it for the result of its own earlier try.
          await steps.run(() => directory.sync(folder, file));
          return isCreated;
        } catch (error) {
          await steps.cleanUp(() => directory.prune(folder));
          if (!['ENOENT', 'ESTALE'].includes(errnoOf(error)) || attempt === ATTEMPTS_MAX) {
            throw error;
          }
          await sleep(Math.random() * RETRY_MS * attempt);
        }
      }
    });
  }

  async #write(name: string, parts: readonly Uint8Array[], steps: FileSteps): Promise<boolean> {
    const { folder, file } = this.#placeOf(name);
    const directory = this.#directory;
    const prefix = `~${createHash('sha256').update(name).digest('hex').slice(0, 16)}.`;
    const own = `${prefix}${randomBytes(8).toString('hex')}.tmp`;
    const temporary = directory.pathOf([...this.#top, own]);
    let leftBytes = sizeOfParts(parts);
    const handle = await steps.run(async () => {
      await directory.makeFolder(this.#top);
      return fs.promises.open(temporary, 'wx', 0o600);
    });
    try {
      for (const group of groupsOf(parts, STEP_BYTES)) {
        await steps.run(async () => {
          await directory.checkSpace(this.#top, leftBytes);
          await writeAll(handle, group);
          leftBytes -= sizeOfParts(group);
          if (leftBytes > 0) await handle.datasync();
        });
      }
      return await steps.run(async () => {
        await handle.sync();
        await handle.close();
        await directory.makeFolder(folder);
        try {
          await fs.promises.link(temporary, file);
          return true;
        } catch (error) {
          if (errnoOf(error) === 'EEXIST') return false;
          if (!NO_HARD_LINKS.includes(errnoOf(error))) throw error;
          return renameIfAbsent(temporary, prefix, file);
        }
      });
    } finally {
      await steps.cleanUp(() => handle.close());
      await steps.cleanUp(() => fs.promises.unlink(temporary));
    }
  }

  /** Removes the temporary files that crashed writers have left in this location. */
  async #sweep(steps: FileSteps): Promise<void> {
    if (performance.now() - this.#sweptMs < SWEEP_EVERY_MS) return;
    this.#sweptMs = performance.now();
    for (const { name } of await steps.run(() => this.#entriesOf(this.#top))) {
      if (!TEMPORARY_FILE.test(name)) continue;
      const file = this.#directory.pathOf([...this.#top, name]);
      await steps.cleanUp(() => this.#directory.removeIfStale(file));
    }
  }

  async read(
    name: string,
    { offset, length }: { readonly offset: number; readonly length: number },
    signal: AbortSignal,
  ): Promise<Buffer | undefined> {
    const { folder, file } = this.#placeOf(name);
    // Without O_NONBLOCK, opening a named pipe would wait forever.
    const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
    return this.#call('read', name, signal, async (steps) => {
      const handle = await steps.run(async () => {
        if (!(await this.#directory.hasFolder(folder))) return undefined;
        const stats = await unless(['ENOENT'], fs.promises.lstat(file));
        if (stats === undefined || stats.isDirectory()) return undefined;
        if (!stats.isFile()) throw wrongKindError([...this.#top, name], 'not a plain file');
        return unless(['ENOENT'], fs.promises.open(file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
      });
      if (handle === undefined) return undefined;
      try {
        const { size } = await steps.run(() => handle.stat());
        const content = Buffer.allocUnsafe(Math.max(0, Math.min(length, size - offset)));
        for (let at = 0; at < content.length;) {
          const count = Math.min(STEP_BYTES, content.length - at);
          const { bytesRead } = await steps.run(() => handle.read(content, at, count, offset + at));
          if (bytesRead === 0) return content.subarray(0, at);
          at += bytesRead;
        }
        return content;
      } finally {
        await steps.cleanUp(() => handle.close());
      }
    });
  }

  async *list(folder: string, signal: AbortSignal): AsyncIterable<StoredObject> {
    checkFolderName(this.location, folder);
    const step = <T>(work: () => Promise<T>): Promise<T> =>
      this.#call('list', folder, signal, (steps) => steps.run(work));
    const parts = [...this.#top, ...folder.split('/').slice(0, -1)];
    // With its slash, a folder sorts as the names below it do.
    const names = (await step(() => this.#entriesOf(parts)))
      .filter((entry) => isObjectName(entry.name) && (entry.isFile() || entry.isDirectory()))
      .map((entry) => folder + entry.name + (entry.isDirectory() ? '/' : ''))
      .sort();
    for (let at = 0; at < names.length; at += STEP_ENTRIES) {
      const batch = names.slice(at, at + STEP_ENTRIES);
      const sizes = await step(() => this.#sizesOf(batch));
      for (const name of batch) {
        const sizeBytes = sizes.get(name);
        if (name.endsWith('/')) yield* this.list(name, signal);
        else if (sizeBytes !== undefined) yield { name, sizeBytes };
      }
    }
  }

  async #entriesOf(folder: readonly string[]): Promise<readonly fs.Dirent[]> {
    if (!(await this.#directory.hasFolder(folder))) return [];
    const dir = this.#directory.pathOf(folder);
    return (await unless(['ENOENT'], fs.promises.readdir(dir, { withFileTypes: true }))) ?? [];
  }

  async #sizesOf(names: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const sizes = new Map<string, number>();
    for (const name of names.filter((each) => !each.endsWith('/'))) {
      const stats = await unless(['ENOENT'], fs.promises.lstat(this.#placeOf(name).file));
      if (stats !== undefined) sizes.set(name, stats.size);
    }
    return sizes;
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    const { folder, file } = this.#placeOf(name);
    await this.#call('remove', name, signal, async (steps) => {
      await this.#sweep(steps);
      await steps.run(async () => {
        if (!(await this.#directory.hasFolder(folder))) return;
        // Only Linux tells the attempt to unlink a folder from a denied one.
        const stats = await unless(['ENOENT'], fs.promises.lstat(file));
        if (stats?.isDirectory() === false) await unless(['ENOENT'], fs.promises.unlink(file));
        // After a crash, a manifest must not reappear without the files that were removed after it.
        await this.#directory.sync(folder);
        await this.#directory.prune(folder);
      });
    });
  }

  #placeOf(name: string): { readonly folder: readonly string[]; readonly file: string } {
    checkObjectName(this.location, name);
    const parts = [...this.#top, ...name.split('/')];
    return { folder: parts.slice(0, -1), file: this.#directory.pathOf(parts) };
  }

  async #call<T>(
    verb: string,
    name: string,
    signal: AbortSignal,
    work: (steps: FileSteps) => Promise<T>,
  ): Promise<T> {
    try {
      return await this.#queue.call(work, signal);
    } catch (error) {
      signal.throwIfAborted();
      throw storeError(`could not ${verb} "${this.location}/${name}"`, this.#directory.root, error);
    }
  }
}

async function exists(file: string): Promise<boolean> {
  return (await unless(['ENOENT'], fs.promises.lstat(file))) !== undefined;
}

/** `writev` may write only a part without failing, for example when the disk fills up. The next call then fails. */
async function writeAll(
  handle: fs.promises.FileHandle,
  pieces: readonly Uint8Array[],
): Promise<void> {
  const { bytesWritten } = await handle.writev([...pieces]);
  if (bytesWritten < sizeOfParts(pieces)) {
    await handle.writeFile(Buffer.concat(pieces).subarray(bytesWritten));
  }
}

/**
 * Replaces the hard link on a file system that has none. A rename overwrites, so the writer first removes the temporary
 * files of all other writers of the same name, which start with `prefix`. Each of those writers has then either renamed
 * its file already, which the check sees, or will fail to rename it. Unlike a lock file, this survives crashes.
 */
async function renameIfAbsent(temporary: string, prefix: string, file: string): Promise<boolean> {
  const { dir, base } = path.parse(temporary);
  for (const name of await fs.promises.readdir(dir)) {
    if (name === base || !name.startsWith(prefix)) continue;
    await unless(['ENOENT'], fs.promises.unlink(path.join(dir, name)));
  }
  if (await exists(file)) return false;
  await fs.promises.rename(temporary, file);
  return true;
}

function storeError(what: string, root: string, cause: unknown): BackupError {
  if (cause instanceof BackupError) {
    return new BackupError(cause.code, `${what}: ${cause.message}`, cause.hint);
  }
  const errno = errnoOf(cause);
  if (['ENOSPC', 'EDQUOT', 'EFBIG'].includes(errno)) {
    const hint = `Free some space in ${root}, or raise its limits.`;
    return new BackupError('store_full', `${what}: no space is left (${errno})`, hint, cause);
  }
  if (['EACCES', 'EPERM', 'EROFS'].includes(errno)) {
    const hint = `The user that runs the node must be able to read and write ${root}.`;
    return new BackupError('store_denied', `${what}: permission denied (${errno})`, hint, cause);
  }
  const hint = `Check that ${root} is a directory, and that its file system is mounted and responds.`;
  return new BackupError('store_unavailable', `${what}: ${(cause as Error).message}`, hint, cause);
}
