/**
 * Scratch files for queries that spill to disk, in a dedicated directory. Each file is unlinked as soon as it is open,
 * so nothing is left behind however the process exits. Appends are written in the background, in call order.
 *
 * The disk also holds the database, which must not run out of space because a query sorts. Writes therefore fail when
 * the free space drops below a tenth of the disk or 1 GiB, whichever is smaller.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { MaybePromise } from '../../../maybe-promise.ts';
import type { ScratchFile, ScratchFiles } from '../../../scratch.ts';
import { ScratchError } from '../../../scratch.ts';
import { descriptors } from '../descriptors.ts';
import { isShortage } from '../shortage.ts';
import { readDiskSpace } from './disk-space.ts';

/** Backpressure threshold for the bytes waiting to be written, across all files. */
const WAITING_BYTES_MAX = 16 << 20;
/** Number of bytes written between two checks of the free space. */
const CHECK_BYTES = 64 << 20;
/** A single append up to this size stays in memory, because it is not worth opening a file. */
const UNWRITTEN_BYTES_MAX = 8 << 10;
const FREE_SHARE_MIN = 0.1;
const FREE_BYTES_ENOUGH = 2 ** 30;

/** Node.js ends the process when it collects an open handle. A file that its owner has dropped must not stop a node. */
const dropped = new FinalizationRegistry((close: () => void) => close());

interface ScratchOptions {
  readonly isEnough?: (directory: string) => Promise<boolean>;
  /** Called when a file was collected before it was closed, which is a bug in its owner. */
  readonly onDropped?: () => void;
}

export class NodeScratchFiles implements ScratchFiles {
  readonly #directory: string;
  readonly #isEnough: (directory: string) => Promise<boolean>;
  readonly #onDropped: (() => void) | undefined;
  #count = 0;
  #unchecked = CHECK_BYTES;
  #waitingBytes = 0;
  #waiters: (() => void)[] = [];

  /** Empties the directory, so no other process may be using it. */
  constructor(
    directory: string,
    { isEnough = hasEnoughFreeSpace, onDropped }: ScratchOptions = {},
  ) {
    this.#directory = directory;
    this.#isEnough = isEnough;
    this.#onDropped = onDropped;
    fs.rmSync(directory, { recursive: true, force: true });
    fs.mkdirSync(directory, { recursive: true });
  }

  open(): ScratchFile {
    const file = path.join(this.#directory, String(++this.#count));
    return new NodeScratchFile(file, {
      begin: (bytes) => {
        this.#waitingBytes += bytes;
      },
      check: (bytes) => this.#check(bytes),
      onDropped: this.#onDropped,
      end: (bytes) => {
        this.#waitingBytes -= bytes;
        if (this.#waitingBytes > WAITING_BYTES_MAX) return;
        for (const wake of this.#waiters.splice(0)) wake();
      },
    });
  }

  whenWritten(): MaybePromise<void> {
    if (this.#waitingBytes <= WAITING_BYTES_MAX) return undefined;
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  async #check(bytes: number): Promise<void> {
    this.#unchecked += bytes;
    if (this.#unchecked < CHECK_BYTES) return;
    if (!(await this.#isEnough(this.#directory))) {
      throw new ScratchError('scratch_full', 'the disk is nearly full');
    }
    this.#unchecked = 0;
  }
}

async function hasEnoughFreeSpace(directory: string): Promise<boolean> {
  const { freeBytes, sizeBytes } = await readDiskSpace(directory);
  return freeBytes >= Math.min(FREE_BYTES_ENOUGH, sizeBytes * FREE_SHARE_MIN);
}

interface Owner {
  begin(bytes: number): void;
  check(bytes: number): Promise<void>;
  end(bytes: number): void;
  readonly onDropped: (() => void) | undefined;
}

class NodeScratchFile implements ScratchFile {
  readonly #owner: Owner;
  readonly #name: string;
  #opened: Promise<fs.promises.FileHandle> | undefined;
  /** The file's entire content, as long as it is a single small append that stays in memory. */
  #unwritten: Uint8Array | undefined;
  /** The tail of the chain of sequential writes. It rejects once any write has failed. */
  #written: Promise<void> = Promise.resolve();
  /** Appends that have not been written yet, keyed by offset. */
  readonly #waiting = new Map<number, Uint8Array>();
  /** The file descriptor, or -1 until the first write has completed. */
  #descriptor = -1;
  #writtenBytes = 0;
  #failure: ScratchError | undefined;
  #size = 0;
  #isClosed = false;

  constructor(name: string, owner: Owner) {
    this.#owner = owner;
    this.#name = name;
  }

  append(bytes: Uint8Array): void {
    const offset = this.#size;
    this.#size += bytes.length;
    if (offset === 0 && bytes.length <= UNWRITTEN_BYTES_MAX) {
      this.#unwritten = bytes;
      return;
    }
    if (this.#unwritten !== undefined) this.#writeLater(this.#unwritten, 0);
    this.#unwritten = undefined;
    this.#writeLater(bytes, offset);
  }

  #writeLater(bytes: Uint8Array, offset: number): void {
    this.#owner.begin(bytes.length);
    this.#waiting.set(offset, bytes);
    this.#written = this.#written
      .then(() => this.#write(bytes, offset))
      .catch((error: unknown) => {
        this.#failure = scratchError(error);
        throw this.#failure;
      })
      .finally(() => {
        this.#waiting.delete(offset);
        this.#owner.end(bytes.length);
      });
    // Avoid an unhandled rejection. A later read reports the failure.
    this.#written.catch(() => undefined);
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    if (this.#isClosed) throw new ScratchError('scratch_io', 'a scratch file is closed');
    const unwritten = this.#unwritten?.subarray(offset, offset + length);
    if (unwritten?.length === length) return Buffer.from(unwritten);
    try {
      await this.#written;
      const handle = await this.#opened;
      if (handle === undefined)
        throw new ScratchError('scratch_io', 'unexpected end of scratch file');
      const into = Buffer.allocUnsafeSlow(length);
      for (let done = 0; done < length;) {
        const { bytesRead } = await handle.read(into, done, length - done, offset + done);
        if (bytesRead === 0) throw new ScratchError('scratch_io', 'unexpected end of scratch file');
        done += bytesRead;
      }
      return into;
    } catch (error) {
      throw scratchError(error);
    }
  }

  readSync(offset: number, length: number): Uint8Array {
    // After closing, the descriptor number may already belong to another file.
    if (this.#isClosed) throw new ScratchError('scratch_io', 'a scratch file is closed');
    const waiting = this.#unwritten ?? this.#waiting.get(offset);
    if (waiting !== undefined) return new Uint8Array(waiting);
    if (this.#failure !== undefined && offset + length > this.#writtenBytes) throw this.#failure;
    try {
      const into = Buffer.allocUnsafeSlow(length);
      if (fs.readSync(this.#descriptor, into, 0, length, offset) === length) return into;
      throw new ScratchError('scratch_io', 'unexpected end of scratch file');
    } catch (error) {
      throw scratchError(error);
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const close = (): Promise<void> => {
      dropped.unregister(this);
      return closeHandle(this.#opened);
    };
    this.#written.then(close, close).catch(() => undefined);
  }

  async #write(bytes: Uint8Array, offset: number): Promise<void> {
    // The file was closed, so the data will never be read.
    if (this.#isClosed) return;
    await this.#owner.check(bytes.length);
    if (this.#opened === undefined) {
      this.#opened = openUnlinked(this.#name);
      dropped.register(this, closerOfDropped(this.#opened, this.#owner), this);
    }
    const handle = await this.#opened;
    for (let done = 0; done < bytes.length;) {
      const { bytesWritten } = await handle.write(bytes, done, bytes.length - done, offset + done);
      done += bytesWritten;
    }
    this.#descriptor = handle.fd;
    this.#writtenBytes = offset + bytes.length;
  }
}

async function openUnlinked(name: string): Promise<fs.promises.FileHandle> {
  const budget = descriptors();
  if (!budget.take('scratch'))
    throw new ScratchError(
      'scratch_shortage',
      `the node is near its limit of ${budget.limit} open files`,
    );
  let handle: fs.promises.FileHandle | undefined;
  try {
    handle = await fs.promises.open(name, 'wx+', 0o600);
    await fs.promises.rm(name);
    return handle;
  } catch (error) {
    budget.giveBack('scratch');
    await handle?.close();
    throw error;
  }
}

/** The result must not refer to the file, or that would never be collected. */
function closerOfDropped(opened: Promise<fs.promises.FileHandle>, owner: Owner): () => void {
  return () => {
    owner.onDropped?.();
    closeHandle(opened).catch(() => undefined);
  };
}

async function closeHandle(opened: Promise<fs.promises.FileHandle> | undefined): Promise<void> {
  await (await opened)?.close().finally(() => descriptors().giveBack('scratch'));
}

function scratchError(error: unknown): ScratchError {
  if (error instanceof ScratchError) return error;
  const isFull = error instanceof Error && 'code' in error && error.code === 'ENOSPC';
  const message = error instanceof Error ? error.message : String(error);
  if (isShortage(error)) return new ScratchError('scratch_shortage', message, {}, error);
  return new ScratchError(isFull ? 'scratch_full' : 'scratch_io', message, {}, error);
}
