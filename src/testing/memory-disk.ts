/**
 * An in-memory disk on which every write is immediately durable. Copies are copy-on-write: they share a file's bytes
 * until one of them writes to it.
 */
import type { Disk, DiskFile } from '../base/env/disk.ts';
import { DiskError } from '../base/env/disk.ts';

interface File {
  bytes: Buffer;
  isShared: boolean;
}

export class MemoryDisk implements Disk {
  readonly #files = new Map<string, File>();

  copy(): MemoryDisk {
    const copy = new MemoryDisk();
    for (const [name, file] of this.#files) {
      file.isShared = true;
      copy.#files.set(name, { bytes: file.bytes, isShared: true });
    }
    return copy;
  }

  list(): Promise<string[]> {
    return Promise.resolve([...this.#files.keys()].sort());
  }

  open(name: string): Promise<DiskFile> {
    const file = this.#files.get(name);
    if (file === undefined) return Promise.reject(new DiskError('disk_missing', name));
    return Promise.resolve({
      name,
      size: () => Promise.resolve(file.bytes.length),
      read: (offset, length) =>
        Promise.resolve(Buffer.from(file.bytes.subarray(offset, offset + length))),
      readInto: (offset, into) => Promise.resolve(file.bytes.copy(into, 0, offset)),
      sync: () => Promise.resolve(),
      writeDurably: (offset, bytes) => {
        if (file.isShared) file.bytes = Buffer.from(file.bytes);
        file.isShared = false;
        file.bytes.set(bytes, offset);
        return Promise.resolve();
      },
      close: () => Promise.resolve(),
    });
  }

  create(name: string, sizeBytes: number): Promise<DiskFile> {
    this.#files.set(name, { bytes: Buffer.alloc(sizeBytes), isShared: false });
    return this.open(name);
  }

  replace(name: string, bytes: Uint8Array): Promise<void> {
    this.#files.set(name, { bytes: Buffer.from(bytes), isShared: false });
    return Promise.resolve();
  }

  readAll(name: string): Promise<Buffer | undefined> {
    return Promise.resolve(this.#files.get(name)?.bytes);
  }

  rename(from: string, to: string): Promise<void> {
    const file = this.#files.get(from);
    if (file === undefined) return Promise.reject(new DiskError('disk_missing', from));
    this.#files.delete(from);
    this.#files.set(to, file);
    return Promise.resolve();
  }

  remove(name: string): Promise<void> {
    this.#files.delete(name);
    return Promise.resolve();
  }
}
