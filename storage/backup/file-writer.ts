/**
 * Writes the data files and then the manifest of one full backup or segment. Compression and upload overlap with the
 * caller's work. Memory holds a few blocks, the file that is being filled, and the file that is being uploaded.
 *
 * Data files have names that no other writer uses. Each is read back and verified. The manifest is created last and
 * only if its name is free, so of two writers at most one commits.
 */
import { must } from '../../base/assert.ts';
import type { ReserveMemory } from '../../base/kv/backups.ts';
import { BackupError } from '../../base/kv/backups.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../base/span.ts';
import { keyAfter, prefixEnd } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { DamagedFile, bufferMeter, randomName, uninterruptible } from './archive.ts';
import { checkFile } from './block-reader.ts';
import type { NamedKey } from './encryption.ts';
import { FileCipher, KEY_BYTES, NONCE_BYTES, sha256, wrapKey } from './encryption.ts';
import type { BlockEntry, FileEntry, Header } from './manifest.ts';
import { encodeManifest } from './manifest.ts';
import { dataName, receiptName } from './names.ts';
import { forEachAtOnce } from './prefetch.ts';
import { threshold } from '../../base/thresholds.ts';

/** The number of blocks that may be in compression at once. */
const COMPRESSING_MAX = threshold('file-writer.COMPRESSING_MAX', 3, 1);
/** A file of highly compressible data ends at this many blocks. */
const FILE_BLOCKS_MAX = threshold('file-writer.FILE_BLOCKS_MAX', 256, 1);
/** Manifests record at most this many bytes of a block's first and last key. */
const BOUND_BYTES = threshold('file-writer.BOUND_BYTES', 128, 4);

/** The chain that a writer adds to. */
export interface ChainTarget {
  readonly chain: string;
  readonly clusterId: string;
  readonly key: NamedKey | undefined;
  /**
   * Returns the cluster version. During a rolling upgrade, an older node must be able to read and continue the chain.
   */
  readonly release: () => number;
  /** Returns the retention for a manifest's header. It can change while a segment is being written. */
  readonly keepMs?: () => number | undefined;
}

interface Compressing {
  readonly span: Span;
  readonly rawBytes: number;
  readonly result: Promise<Buffer>;
}

interface OpenFile {
  readonly name: string;
  readonly cipher: FileCipher;
  readonly blocks: BlockEntry[];
  readonly parts: Buffer[];
  bytes: number;
}

/** Another writer has committed or abandoned the manifest that this one was about to write. */
export class ManifestTaken extends BackupError {
  constructor({ store }: Archive, name: string) {
    super(
      'in_use',
      `another writer has created backup file "${name}" in "${store.location}"`,
      'Make sure that no copy of this cluster writes to the same location.',
    );
  }
}

export class FileWriter {
  readonly #archive: Archive;
  readonly #target: ChainTarget;
  readonly #manifest: string;
  readonly #attempt: string;
  readonly #dataKey: Uint8Array | undefined;
  readonly #countBlock: ReserveMemory;
  readonly #countStored: ReserveMemory;
  readonly #compressing: Compressing[] = [];
  readonly #lists: FileEntry[] = [];
  #files: FileEntry[] = [];
  #file: OpenFile | undefined;
  #upload: Promise<unknown> = Promise.resolve();
  #fileCount = 0;
  #sizeBytes = 0;
  /** True if the manifest exists or may still appear. The data files must then stay. */
  #mayBeCommitted = false;

  constructor(archive: Archive, target: ChainTarget, manifest: string) {
    this.#archive = archive;
    this.#target = target;
    this.#manifest = manifest;
    this.#attempt = randomName(archive);
    this.#dataKey = target.key && archive.randomBytes(KEY_BYTES);
    this.#countBlock = bufferMeter(archive, 2 * COMPRESSING_MAX.value * archive.sizes.blockBytes);
    this.#countStored = bufferMeter(archive, 2 * archive.sizes.fileBytes);
  }

  /** Adds a block with the keys from `first` to `last`. The caller must not modify it afterwards. */
  async add(block: Buffer, first: Key, last: Key): Promise<void> {
    const { ports, sizes, signal, pause } = this.#archive;
    signal.throwIfAborted();
    // Compression needs an output buffer of the same size.
    this.#countBlock(2 * block.length);
    const result = ports.deflate(block);
    result.catch(() => undefined);
    this.#compressing.push({ span: boundsOf(first, last), rawBytes: block.length, result });
    const isHuge = block.length > COMPRESSING_MAX.value * sizes.blockBytes;
    await this.#drain(isHuge ? 0 : COMPRESSING_MAX.value - 1);
    await pause();
  }

  /** Makes the backup durable. With `hasReceipt`, readers will notice if the manifest is lost. */
  async commit(from: Timestamp, to: Timestamp, hasReceipt: boolean): Promise<Header> {
    await this.#drain(0);
    await this.#endFile();
    await this.#upload;
    this.#archive.signal.throwIfAborted();
    const { store, signal, randomBytes } = uninterruptible(this.#archive);
    const { clusterId, key } = this.#target;
    const header: Header = {
      release: this.#target.release(),
      clusterId,
      name: this.#manifest,
      attempt: this.#attempt,
      from,
      to,
      sizeBytes: this.#sizeBytes,
      keepMs: this.#target.keepMs?.(),
      key: key && {
        name: key.name,
        wrapped: wrapKey(key.bytes, randomBytes(NONCE_BYTES), must(this.#dataKey)),
      },
    };
    const body = { lists: this.#lists, files: this.#files };
    await this.#createManifest(encodeManifest(header, body, this.#dataKey));
    // The backup is complete without its receipt.
    if (hasReceipt) await store.create(receiptName(header.name), [], signal).catch(() => false);
    return header;
  }

  /** Removes the data files, unless a manifest may refer to them. Never rejects: retention removes what is left. */
  async abandon(): Promise<void> {
    await this.#upload.catch(() => undefined);
    if (this.#mayBeCommitted) return;
    const { store, signal } = uninterruptible(this.#archive);
    const numbers = Array.from({ length: this.#fileCount }, (_, number) => number);
    await forEachAtOnce(numbers, (number) =>
      store.remove(dataName(this.#manifest, this.#attempt, number), signal),
    ).catch(() => undefined);
  }

  async #createManifest(bytes: Buffer): Promise<void> {
    const { store, signal } = uninterruptible(this.#archive);
    const name = this.#manifest;
    this.#mayBeCommitted = true;
    let failure: BackupError | undefined;
    let isCreated = false;
    try {
      isCreated = await store.create(name, [bytes], signal);
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      failure = error;
    }
    // The write may have taken effect although it failed or found the name taken.
    const found = await store.read(name, { offset: 0, length: bytes.length + 1 }, signal);
    const isStored = found?.equals(bytes) === true;
    if (isCreated && isStored) return;
    if (isCreated) throw new DamagedFile(this.#archive, name, 'differs from what was written');
    if (isStored) {
      reached('backup: an ambiguous manifest write had taken effect');
      // A failed write may be visible without being durable. A repeated one that finds the name has made it so.
      if (failure !== undefined) await store.create(name, [bytes], signal);
      return;
    }
    if (found !== undefined) reached('backup: two writers collided on a manifest');
    const isRefused = failure !== undefined && failure.code !== 'store_unavailable';
    this.#mayBeCommitted = found === undefined && !isRefused;
    throw failure ?? new ManifestTaken(this.#archive, name);
  }

  /** Moves compressed blocks to the open file until at most `left` are in compression. */
  async #drain(left: number): Promise<void> {
    while (this.#compressing.length > left) {
      const { span, rawBytes, result } = must(this.#compressing.shift());
      const compressed = await result;
      this.#countStored(compressed.length);
      const file = (this.#file ??= this.#newFile());
      append(file, compressed, span, rawBytes);
      if (
        file.bytes >= this.#archive.sizes.fileBytes ||
        file.blocks.length >= FILE_BLOCKS_MAX.value
      )
        await this.#endFile();
    }
  }

  #newFile(): OpenFile {
    const name = dataName(this.#manifest, this.#attempt, this.#fileCount++);
    return { name, cipher: new FileCipher(this.#dataKey, name), blocks: [], parts: [], bytes: 0 };
  }

  async #endFile(): Promise<void> {
    const file = this.#file;
    if (file === undefined) return;
    this.#file = undefined;
    this.#files.push(await this.#startUpload(file));
    const blocks = this.#files.flatMap((each) => each.blocks);
    if (blocks.length < this.#archive.sizes.listBlocks) return;
    const json = Buffer.from(JSON.stringify(this.#files));
    this.#files = [];
    const list = this.#newFile();
    append(list, await this.#archive.ports.deflate(json), hullOf(blocks), json.length);
    this.#lists.push(await this.#startUpload(list));
  }

  async #startUpload({ name, blocks, parts, bytes }: OpenFile): Promise<FileEntry> {
    const { store, signal } = this.#archive;
    await this.#upload;
    // No other writer uses the name, so an existing object comes from an earlier try of this call.
    this.#upload = store
      .create(name, parts, signal)
      .then(() => checkFile(this.#archive, { dataKey: this.#dataKey }, { name, blocks }));
    this.#upload.catch(() => undefined);
    this.#sizeBytes += bytes;
    return { name, blocks };
  }
}

function append(file: OpenFile, compressed: Buffer, span: Span, rawBytes: number): void {
  const stored = file.cipher.seal(file.blocks.length, compressed);
  const hash = sha256(stored).toString('base64');
  file.blocks.push({ ...span, storedBytes: stored.length, rawBytes, sha256: hash });
  file.parts.push(stored);
  file.bytes += stored.length;
}

function boundsOf(first: Key, last: Key): Span {
  // A slice of a string would keep the keys of the whole batch alive.
  const cut = (key: Key): Key =>
    Buffer.from(key.slice(0, BOUND_BYTES.value), 'latin1').latin1Slice() as Key;
  const end = last.length > BOUND_BYTES.value ? prefixEnd(cut(last)) : keyAfter(cut(last));
  return { start: cut(first), end };
}

function hullOf(spans: readonly Span[]): Span {
  let { start, end } = must(spans[0]);
  for (const span of spans) {
    if (span.start < start) start = span.start;
    if (span.end > end) end = span.end;
  }
  return { start, end };
}
