/**
 * The file in which a script's bytecode is cached (cached-script.ts).
 *
 * V8 checks only its version number, its flags and the source's length, and can crash on any other mismatch. So the
 * file's name identifies the V8 build, and its header has a checksum of the source and the rest of the file.
 */
import fs from 'node:fs';
import { crc32 } from 'node:zlib';

export interface Cache {
  readonly bytecode: Buffer;
  /** The writer's `v8.cachedDataVersionTag()`, which covers V8's flags, or `NO_TAG`. */
  readonly tag: number;
}

export const NO_TAG = 0;

/** The checksum and the tag. V8 copies bytecode that is not aligned to eight bytes. */
const HEADER_BYTES = 8;
const TAG_OFFSET = 4;
/** A node's umask would hide the file from the other users of the installation. */
const READABLE_BY_ALL = 0o644;
const MAPPED_FILES = '/proc/self/maps';

let ownBuild: string | undefined;

export function cacheFileOf(file: string): string {
  ownBuild ??= buildKeyOf(process);
  return `${file}.${process.version}-${process.platform}-${process.arch}-${ownBuild}.cache`;
}

/**
 * Identifies a build by V8's version with its patch level, the build's options, and the size of the binary that
 * contains V8. `cachedDataVersionTag` would not do: it is equal for different builds, and it depends on the CPU, so a
 * container image would lose its cache on another machine.
 */
export function buildKeyOf(node: Pick<NodeJS.Process, 'versions' | 'config' | 'execPath'>): string {
  const facts = JSON.stringify([node.versions.v8, node.config, binarySizeOf(node)]);
  return crc32(facts).toString(16).padStart(8, '0');
}

function binarySizeOf({ config, execPath }: Pick<NodeJS.Process, 'config' | 'execPath'>): number {
  try {
    // Distributions put V8 into a shared library, whose path only `/proc` tells cheaply.
    const isShared = 'node_shared' in config.variables && config.variables.node_shared === true;
    const mapped =
      isShared && fs.existsSync(MAPPED_FILES) ? fs.readFileSync(MAPPED_FILES, 'utf8') : '';
    return fs.statSync(/ (\/.*\/libnode\.so[.\d]*)$/m.exec(mapped)?.[1] ?? execPath).size;
  } catch {
    // Node's permission model can forbid these reads.
    return 0;
  }
}

/** Returns undefined if the cache is missing, damaged, or made from another source. */
export function readCache(file: string, source: Buffer): Cache | undefined {
  try {
    const bytes = fs.readFileSync(cacheFileOf(file));
    if (bytes.readUInt32LE() !== checksumOf(source, bytes)) return undefined;
    return { bytecode: bytes.subarray(HEADER_BYTES), tag: bytes.readUInt32LE(TAG_OFFSET) };
  } catch {
    return undefined;
  }
}

/** Replaces the cache atomically, because other processes may read or write it at the same time. */
export function writeCache(file: string, source: Buffer, { bytecode, tag }: Cache): void {
  const bytes = Buffer.concat([Buffer.alloc(HEADER_BYTES), bytecode]);
  bytes.writeUInt32LE(tag, TAG_OFFSET);
  bytes.writeUInt32LE(checksumOf(source, bytes));
  // Process ids are not unique among containers that share the directory.
  const temporary = `${file}.${crypto.randomUUID()}.cache`;
  try {
    fs.writeFileSync(temporary, bytes);
    fs.chmodSync(temporary, READABLE_BY_ALL);
    fs.renameSync(temporary, cacheFileOf(file));
  } finally {
    fs.rmSync(temporary, { force: true });
  }
}

function checksumOf(source: Buffer, cacheFile: Buffer): number {
  return crc32(cacheFile.subarray(TAG_OFFSET), crc32(source));
}
