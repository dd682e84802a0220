/** Finds the blocks of a manifest that overlap some spans, and reads them. Each block is verified on its own. */
import { must } from '../../base/assert.ts';
import { ByteDecodeError, ByteReader } from '../../base/bytes.ts';
import type { PackedRows } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import type { Archive } from './archive.ts';
import { DamagedFile } from './archive.ts';
import type { Version } from './blocks.ts';
import { VERSIONS, decodeRows } from './blocks.ts';
import { FileCipher, sha256 } from './encryption.ts';
import type { BlockEntry, FileEntry, Manifest } from './manifest.ts';
import { parseJson } from './manifest.ts';
import { isFileList } from './manifest-shapes.ts';

export interface Block extends BlockEntry {
  readonly file: string;
  readonly number: number;
  readonly offset: number;
  readonly cipher: FileCipher;
}

/** Returns the position of the first span that ends above the key. The spans must be in key order. */
export function spanFrom(spans: readonly Span[], key: Key): number {
  let [low, high] = [0, spans.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (must(spans[middle]).end <= key) low = middle + 1;
    else high = middle;
  }
  return low;
}

function overlaps(spans: readonly Span[], { start, end }: Span): boolean {
  const span = spans[spanFrom(spans, start)];
  return span !== undefined && span.start < end;
}

function blocksOfFile(
  { dataKey }: Pick<Manifest, 'dataKey'>,
  { name, blocks }: FileEntry,
): Block[] {
  const cipher = new FileCipher(dataKey, name);
  let end = 0;
  return blocks.map((entry, number) => {
    end += entry.storedBytes;
    return { ...entry, file: name, number, offset: end - entry.storedBytes, cipher };
  });
}

export async function readList(
  archive: Archive,
  manifest: Manifest,
  list: FileEntry,
): Promise<readonly FileEntry[]> {
  const bytes = await readBlock(archive, must(blocksOfFile(manifest, list)[0]));
  return parseJson(archive, list.name, bytes, isFileList);
}

/** Yields the data files that overlap the spans, in the order in which they were written. */
async function* filesIn(
  archive: Archive,
  manifest: Manifest,
  spans: readonly Span[],
): AsyncGenerator<FileEntry> {
  const isWanted = ({ blocks }: FileEntry): boolean => blocks.some((each) => overlaps(spans, each));
  for (const list of manifest.lists.filter(isWanted))
    yield* (await readList(archive, manifest, list)).filter(isWanted);
  yield* manifest.files.filter(isWanted);
}

export function allFiles(archive: Archive, manifest: Manifest): AsyncGenerator<FileEntry> {
  return filesIn(archive, manifest, [{ start: KEY_MIN, end: KEY_MAX }]);
}

export async function* blocksIn(
  archive: Archive,
  manifest: Manifest,
  spans: readonly Span[],
): AsyncGenerator<Block> {
  for await (const file of filesIn(archive, manifest, spans))
    yield* blocksOfFile(manifest, file).filter((block) => overlaps(spans, block));
}

/** Checks the stored bytes of a block against its checksum. */
function checkStored(archive: Archive, block: Block, stored: Buffer | undefined): Buffer {
  if (stored === undefined) throw new DamagedFile(archive, block.file, 'is missing');
  if (stored.length < block.storedBytes)
    throw new DamagedFile(archive, block.file, 'is damaged: it is too short');
  if (sha256(stored).toString('base64') !== block.sha256)
    throw damagedBlock(archive, block, 'checksum mismatch');
  return stored;
}

export function sizeOfFile({ blocks }: FileEntry): number {
  return blocks.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
}

/** Reads a whole file, and checks its size and its checksums. `onBlock` gets the stored bytes of each block. */
export async function checkFile(
  archive: Archive,
  manifest: Pick<Manifest, 'dataKey'>,
  file: FileEntry,
  onBlock?: (block: Block, stored: Buffer) => Promise<void>,
): Promise<void> {
  const { store, signal, pause } = archive;
  const size = sizeOfFile(file);
  const bytes = await store.read(file.name, { offset: 0, length: size + 1 }, signal);
  if (bytes !== undefined && bytes.length > size)
    throw new DamagedFile(archive, file.name, 'is damaged: it is too long');
  for (const block of blocksOfFile(manifest, file)) {
    const stored = checkStored(
      archive,
      block,
      bytes?.subarray(block.offset, block.offset + block.storedBytes),
    );
    await onBlock?.(block, stored);
    await pause();
    signal.throwIfAborted();
  }
}

/** Decrypts and decompresses the checked bytes of a block. */
export async function expand(archive: Archive, block: Block, stored: Buffer): Promise<Buffer> {
  const compressed = block.cipher.open(block.number, stored);
  if (compressed === undefined) throw damagedBlock(archive, block, 'authentication failed');
  return archive.ports.inflate(compressed, block.rawBytes).catch(() => {
    throw damagedBlock(archive, block, 'invalid compressed data');
  });
}

export async function readBlock(archive: Archive, block: Block): Promise<Buffer> {
  const part = { offset: block.offset, length: block.storedBytes };
  const stored = await archive.store.read(block.file, part, archive.signal);
  return expand(archive, block, checkStored(archive, block, stored));
}

export function rowsOfBlock(archive: Archive, block: Block, bytes: Buffer): PackedRows {
  return decoded(archive, block, () => decodeRows(bytes));
}

export function versionsOfBlock(archive: Archive, block: Block, bytes: Buffer): Version[] {
  return decoded(archive, block, () => {
    const versions: Version[] = [];
    for (const reader = new ByteReader(bytes); reader.remaining > 0;)
      versions.push(VERSIONS.read(reader));
    return versions;
  });
}

function decoded<T>(archive: Archive, block: Block, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw error instanceof ByteDecodeError ? damagedBlock(archive, block, error.message) : error;
  }
}

export function damagedBlock(archive: Archive, block: Block, problem: string): DamagedFile {
  return new DamagedFile(archive, block.file, `is damaged: ${problem} in block ${block.number}`);
}
