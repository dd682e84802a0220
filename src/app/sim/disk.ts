/**
 * The in-memory disk of the simulator and of `quorate/testing`. It can inject faults. A crash loses or tears unsynced
 * writes at random. Writes and syncs can be made to fail, bits can be flipped, and bytes erased.
 *
 * Durability is tracked per file. Creating, renaming and removing a file are atomic and immediately durable.
 * `beforeChange` can delay a rename or removal.
 */
import { copyOf } from '../../../base/bytes.ts';
import type { Disk, DiskFile } from '../../../base/env/disk.ts';
import { DiskError } from '../../../base/env/disk.ts';
import type { Random } from '../../../base/env/env.ts';
import type { Delay } from './world.ts';

interface Write {
  readonly offset: number;
  readonly bytes: Buffer;
}

interface File {
  durable: Buffer;
  current: Buffer;
  /** Writes that are not durable yet, in the order in which they were made. */
  unsynced: Write[];
  /** Whether the buffers may be shared, with each other or with another disk. They are copied before a change. */
  isShared: boolean;
}

function fileOf(bytes: Buffer): File {
  return { durable: bytes, current: bytes, unsynced: [], isShared: true };
}

function unshare(file: File): void {
  if (!file.isShared) return;
  file.durable = Buffer.from(file.durable);
  file.current = Buffer.from(file.current);
  file.isShared = false;
}

/** Applies a write to a file's contents. Files do not grow, so bytes past the end are dropped. */
function put({ offset, bytes }: Write, contents: Buffer): void {
  if (offset + bytes.length <= contents.length) contents.set(bytes, offset);
  else bytes.copy(contents, offset);
}

export class SimDisk implements Disk {
  readonly #files = new Map<string, File>();
  failSyncs = false;
  failWrites = false;
  syncs = 0;
  /** Incremented by each crash or restart. Writes and syncs through handles from an earlier epoch never complete. */
  #epoch = 0;
  /** Lets a test delay syncs: each sync waits for the returned promise. */
  beforeSync: () => Promise<void> = () => Promise.resolve();
  /** Delays the completion of a read, after its data has been copied. */
  afterRead: Delay = () => undefined;
  /** Delays a rename or removal. If it returns undefined, the changes happen immediately and in call order. */
  beforeChange: Delay = () => undefined;

  /** Returns a new disk with this disk's durable contents. The copy is copy-on-write. */
  copy(): SimDisk {
    const copy = new SimDisk();
    for (const [name, file] of this.#files) {
      file.isShared = true;
      copy.#files.set(name, fileOf(file.durable));
    }
    return copy;
  }

  list(): Promise<string[]> {
    return Promise.resolve([...this.#files.keys()].sort());
  }

  open(name: string): Promise<DiskFile> {
    const file = this.#files.get(name);
    if (file === undefined) return Promise.reject(new DiskError('disk_missing', name));
    return Promise.resolve(this.#handle(name, file));
  }

  create(name: string, sizeBytes: number): Promise<DiskFile> {
    const file = fileOf(Buffer.alloc(sizeBytes));
    this.#files.set(name, file);
    return Promise.resolve(this.#handle(name, file));
  }

  replace(name: string, bytes: Uint8Array): Promise<void> {
    this.#files.set(name, fileOf(Buffer.from(bytes)));
    return Promise.resolve();
  }

  readAll(name: string): Promise<Buffer | undefined> {
    return Promise.resolve(this.#files.get(name)?.current);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#change(() => {
      const file = this.#files.get(from);
      if (file === undefined) throw new DiskError('disk_missing', from);
      this.#files.delete(from);
      this.#files.set(to, file);
    });
  }

  remove(name: string): Promise<void> {
    return this.#change(() => void this.#files.delete(name));
  }

  async #change(act: () => void): Promise<void> {
    const epoch = this.#epoch;
    const delay = this.beforeChange();
    if (delay !== undefined) await delay;
    // The calling process has crashed, so the call never completes.
    if (epoch !== this.#epoch) return new Promise(() => undefined);
    act();
    return undefined;
  }

  /** Simulates a process exit without a power failure. All writes stay readable, whether or not they were synced. */
  restart(): void {
    this.#epoch++;
    this.failSyncs = false;
    this.failWrites = false;
  }

  /** Simulates a power failure. Each unsynced write survives with probability `keepRate`, either whole or torn. */
  crash(random: Random, keepRate: number): void {
    this.#epoch++;
    for (const file of this.#files.values()) {
      unshare(file);
      for (const { offset, bytes } of file.unsynced) {
        if (random.next() >= keepRate) continue;
        const from = random.next() < 0.5 ? 0 : random.int(0, bytes.length);
        const to = random.next() < 0.5 ? bytes.length : random.int(from, bytes.length);
        bytes.copy(file.durable, offset + from, from, to);
      }
      file.unsynced = [];
      file.current = Buffer.from(file.durable);
    }
    this.failSyncs = false;
    this.failWrites = false;
  }

  flipBit(name: string, offset: number, bit = 0): void {
    for (const bytes of this.#contents(name)) bytes[offset] = (bytes[offset] ?? 0) ^ (1 << bit);
  }

  /** Overwrites part of a file with zeros. */
  erase(name: string, offset: number, length: number): void {
    for (const bytes of this.#contents(name)) bytes.fill(0, offset, offset + length);
  }

  #contents(name: string): Buffer[] {
    const file = this.#files.get(name);
    if (file === undefined) return [];
    unshare(file);
    return [file.durable, file.current];
  }

  #write(file: File, offset: number, bytes: Uint8Array): Write {
    if (this.failWrites) throw new DiskError('disk_full', 'write failed');
    const write = { offset, bytes: copyOf(bytes) };
    unshare(file);
    put(write, file.current);
    // A page cache does not keep overwritten unsynced data. Update the earlier writes so that a crash cannot bring that
    // data back.
    for (const earlier of file.unsynced) file.current.copy(earlier.bytes, 0, earlier.offset);
    file.unsynced.push(write);
    return write;
  }

  /**
   * Makes `writes` durable. `epoch` is that of the file handle: if its process has crashed since, the call never
   * completes.
   */
  async #sync(file: File, writes: readonly Write[], epoch: number): Promise<void> {
    await this.beforeSync();
    if (epoch !== this.#epoch) return new Promise(() => undefined);
    // As on Linux, the writes are marked clean even if the sync fails, so a second sync will not write them.
    file.unsynced = file.unsynced.filter((write) => !writes.includes(write));
    if (this.failSyncs) throw new DiskError('disk_io', 'sync failed');
    this.syncs++;
    unshare(file);
    for (const write of writes) put(write, file.durable);
    return undefined;
  }

  #handle(name: string, file: File): DiskFile {
    const epoch = this.#epoch;
    return {
      name,
      size: () => Promise.resolve(file.current.length),
      read: async (offset, length) => {
        const found = Buffer.from(file.current.subarray(offset, offset + length));
        await this.afterRead();
        return found;
      },
      readInto: async (offset, into) => {
        const length = file.current.copy(into, 0, offset);
        await this.afterRead();
        return length;
      },
      sync: () => this.#sync(file, [...file.unsynced], epoch),
      writeDurably: async (offset, bytes) => {
        if (epoch !== this.#epoch) return new Promise(() => undefined);
        return this.#sync(file, [this.#write(file, offset, bytes)], epoch);
      },
      close: () => Promise.resolve(),
    };
  }
}
