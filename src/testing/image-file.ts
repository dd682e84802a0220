/**
 * Writes an image to a file, and reads it back. The file consists of:
 *
 * 1. `MAGIC`;
 * 2. the SHA-256 of the rest;
 * 3. the SHA-256 of the build that wrote it;
 * 4. `Contents`, in MessagePack.
 *
 * Only the same build reads the fourth part, so its format may change freely. The first three must not. File access is
 * synchronous, because a test may have replaced the timers that asynchronous calls use.
 */
import { createHash, randomUUID } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { Packr } from 'msgpackr';
import { must } from '../../base/assert.ts';
import { renameNow } from '../../base/env/node/disk/rename.ts';
import { lazy } from '../../base/lazy.ts';
import { MemEngine } from '../../storage/engine/mem-engine.ts';
import { SimDisk } from '../app/sim/disk.ts';
import { checkOptions, formatValue } from './checks.ts';
import type { Image } from './cluster-runtime.ts';
import { ImageError } from './image-error.ts';
import type { Storage } from './node-run.ts';

export interface ImageName {
  readonly file: string;
  readonly key: string | undefined;
}

export interface SavedImage {
  readonly image: Image;
  /** The nodes' wall clock. A cluster that starts from the image must not begin earlier. */
  readonly wallMs: number;
}

type Entries = readonly (readonly [name: string, bytes: Buffer])[];

interface StorageContents {
  readonly files: Entries;
  readonly entries: Entries;
  readonly roster: Storage['roster'];
}

interface Contents {
  readonly key: string | undefined;
  readonly wallMs: number;
  readonly storages: readonly StorageContents[];
  readonly learned: Image['learned'];
}

const MAGIC = Buffer.from('Quorate image\n');
const HASH_BYTES = 32;
const BUILD_AT = MAGIC.length + HASH_BYTES;
const CONTENTS_AT = BUILD_AT + HASH_BYTES;
const IMAGE_BYTES_MAX = 1 << 30;
/** Engine keys are binary strings, so this is above all of them. */
const KEYS_END = '\u0100';
const SAVE_AGAIN = 'create it again with saveImage()';

/** In dist, this file imports the code of the nodes by names that contain hashes, so it identifies the build. */
const buildHash = lazy(() => hashOf(fs.readFileSync(import.meta.filename)));

/** Validates the argument that names an image. */
export function imageNameOf(given: unknown): ImageName {
  const isOptions = typeof given === 'object' && given !== null && !(given instanceof URL);
  const options = isOptions ? given : { file: given };
  checkOptions(options, ['file', 'key']);
  const { file: location, key } = options as Record<string, unknown>;
  const file = location instanceof URL ? fileURLToPath(location) : location;
  if (typeof file !== 'string' || file === '') {
    throw new TypeError('an image must be a file path, or an object such as { file, key }');
  }
  if (key !== undefined && typeof key !== 'string') {
    throw new TypeError(`the key of an image must be a string, not ${formatValue(key)}`);
  }
  return { file: path.resolve(file), key };
}

/** The image must not be raw. Readers see either the previous file or the whole new one. */
export async function writeImage({ file, key }: ImageName, saved: SavedImage): Promise<void> {
  const { image, wallMs } = saved;
  const storages = await Promise.all(image.storages.map(contentsOf));
  const contents: Contents = { key, wallMs, storages, learned: image.learned };
  const packed = new Packr({ useRecords: false }).pack(contents);
  if (CONTENTS_AT + packed.length > IMAGE_BYTES_MAX) {
    throw new RangeError(
      `image "${file}" would exceed ${IMAGE_BYTES_MAX >> 20} MiB; use less data or fewer nodes`,
    );
  }
  const bytes = Buffer.concat([MAGIC, hashOf(buildHash(), packed), buildHash(), packed]);
  const temporary = `${file}.${randomUUID()}.tmp`;
  try {
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(temporary, bytes);
    renameNow(temporary, file);
  } catch (cause) {
    if (fs.existsSync(temporary)) fs.rmSync(temporary);
    throw new Error(`cannot write image "${file}": ${(cause as Error).message}`, { cause });
  }
}

/** Without a key, an image with any key is accepted. */
export async function readImage({ file, key }: ImageName): Promise<SavedImage> {
  const refusal = (reason: ImageError['reason'], what: string): ImageError =>
    new ImageError(reason, `image "${file}" ${what}; ${SAVE_AGAIN}`);
  const bytes = bytesOf(file);
  if (bytes === undefined) throw refusal('missing', 'does not exist');
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC))
    throw refusal('damaged', 'is damaged, or is not a Quorate image');
  if (!bytes.subarray(MAGIC.length, BUILD_AT).equals(hashOf(bytes.subarray(BUILD_AT))))
    throw refusal('damaged', 'is truncated or damaged');
  if (!bytes.subarray(BUILD_AT, CONTENTS_AT).equals(buildHash()))
    throw refusal('outdated', 'was saved by another build of Quorate');
  const contents = new Packr({ useRecords: false }).unpack(bytes.subarray(CONTENTS_AT)) as Contents;
  if (key !== undefined && key !== contents.key) {
    const found = contents.key === undefined ? 'no key' : `the key "${contents.key}"`;
    throw refusal('outdated', `is outdated: it has ${found} instead of "${key}"`);
  }
  const storages = await Promise.all(contents.storages.map(storageOf));
  return { image: { storages, isRaw: false, learned: contents.learned }, wallMs: contents.wallMs };
}

/** Returns undefined if the file does not exist, and no bytes if it is too large to be an image. */
function bytesOf(file: string): Buffer | undefined {
  try {
    return fs.statSync(file).size > IMAGE_BYTES_MAX ? Buffer.alloc(0) : fs.readFileSync(file);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code === 'ENOENT') return undefined;
    throw new Error(`cannot read image "${file}": ${message}`, { cause });
  }
}

async function contentsOf({ disk, engine, roster }: Storage): Promise<StorageContents> {
  const files: [string, Buffer][] = [];
  for (const name of await disk.list()) files.push([name, must(await disk.readAll(name))]);
  const copy = engine.copy();
  await copy.open();
  return { files, entries: await copy.iterate('', KEYS_END).nextBatch(Infinity), roster };
}

async function storageOf({ files, entries, roster }: StorageContents): Promise<Storage> {
  const [disk, engine] = [new SimDisk(), new MemEngine()];
  for (const [name, bytes] of files) await disk.replace(name, bytes);
  await engine.open();
  await engine.batch(entries.map(([key, value]) => ({ key, value })));
  return { disk, engine, roster };
}

function hashOf(...parts: readonly Uint8Array[]): Buffer {
  return parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest();
}
