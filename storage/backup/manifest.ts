/**
 * A manifest describes one full backup or one segment, and its creation commits it. It consists of a header, which is
 * one line of JSON, a body, and the SHA-256 of both. The body is JSON that lists the files and their blocks. It
 * contains keys, so it is encrypted like a block, with the header as additional authenticated data.
 *
 * Every later format must begin with the same `{"format":N` and end with the same checksum, so that this release can
 * tell it from a damaged file.
 */
import { BackupError } from '../../base/kv/backups.ts';
import type { Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { RELEASE_VERSION } from '../../base/version.ts';
import type { Archive } from './archive.ts';
import { DamagedFile, newerFormat } from './archive.ts';
import { FileCipher, sha256, unwrapKey } from './encryption.ts';
import { isBody, isHeader } from './manifest-shapes.ts';

/** Format 2 allows references in the versions of a segment (newest-versions.ts). */
export const BACKUP_FORMAT = 2;
const CHECKSUM_BYTES = 32;
/** A larger object is not read. The manifest of a full backup grows by about 300 kB per terabyte. */
const MANIFEST_BYTES_MAX = 16 << 20;

export interface Header {
  /** The cluster version at the time of writing. Older releases refuse the manifest. */
  readonly release: number;
  readonly clusterId: string;
  /** The manifest's own name, which shows if it has been renamed. */
  readonly name: string;
  /** The random part of the names of its data files. */
  readonly attempt: string;
  /** A segment has the versions in `(from, to]`. For a full backup, both are its timestamp. */
  readonly from: Timestamp;
  readonly to: Timestamp;
  /** The size of the data files. */
  readonly sizeBytes: number;
  /** The retention that was last set for the location. A job that is started again keeps at least this much. */
  readonly keepMs?: number | undefined;
  readonly key?: { readonly name: string; readonly wrapped: string } | undefined;
}

/** The span contains all keys of the block. It may overlap those of its neighbors, because long keys are cut. */
export interface BlockEntry extends Span {
  readonly storedBytes: number;
  readonly rawBytes: number;
  /** The hash of the stored bytes, in base64. */
  readonly sha256: string;
}

/** A file is the concatenation of its blocks. */
export interface FileEntry {
  readonly name: string;
  readonly blocks: readonly BlockEntry[];
}

export interface Body {
  /** File lists, which keep the manifest of a large backup small. Each has one block: `FileEntry[]` as JSON. */
  readonly lists: readonly FileEntry[];
  /** The files that follow those in the lists. */
  readonly files: readonly FileEntry[];
}

export interface Manifest extends Header, Body {
  readonly dataKey: Uint8Array | undefined;
}

/** A manifest as a listing shows it. */
export interface ManifestFile {
  readonly name: string;
  readonly sizeBytes?: number;
}

export function encodeManifest(
  header: Header,
  body: Body,
  dataKey: Uint8Array | undefined,
): Buffer {
  const line = Buffer.from(`${JSON.stringify({ format: BACKUP_FORMAT, ...header })}\n`);
  const sealed = new FileCipher(dataKey, header.name).seal(
    0,
    Buffer.from(JSON.stringify(body)),
    line,
  );
  const content = Buffer.concat([line, sealed]);
  return Buffer.concat([content, sha256(content)]);
}

async function readChecked(
  archive: Archive,
  { name, sizeBytes = MANIFEST_BYTES_MAX }: ManifestFile,
): Promise<{ header: Header; line: Buffer; sealed: Buffer }> {
  const part = { offset: 0, length: Math.max(1, Math.min(sizeBytes, MANIFEST_BYTES_MAX)) };
  const bytes = await archive.store.read(name, part, archive.signal);
  if (bytes === undefined) throw new DamagedFile(archive, name, 'is missing');
  const content = bytes.subarray(0, -CHECKSUM_BYTES);
  if (!sha256(content).equals(bytes.subarray(-CHECKSUM_BYTES)))
    throw new DamagedFile(archive, name, 'is damaged: checksum mismatch');
  const format = Number(/^\{"format":(\d+)/.exec(content.toString('latin1', 0, 20))?.[1]);
  if (format > BACKUP_FORMAT) throw newerThanFormat(archive, name, format);
  if (!(format >= 1)) throw new DamagedFile(archive, name, 'is not a manifest');
  const line = content.subarray(0, content.indexOf('\n') + 1);
  const header = parseJson(archive, name, line, isHeader);
  if (header.release > RELEASE_VERSION) {
    const what = `was written by release ${header.release}, but this is release ${RELEASE_VERSION}`;
    throw newerFormat(archive, name, what);
  }
  if (header.name !== name)
    throw new DamagedFile(archive, name, `is damaged: it is a copy of "${header.name}"`);
  return { header, line, sealed: content.subarray(line.length) };
}

export function newerThanFormat(archive: Archive, name: string, format: number): BackupError {
  const what = `has format ${format}, but this release reads only formats up to ${BACKUP_FORMAT}`;
  return newerFormat(archive, name, what);
}

export function parseJson<T>(
  archive: Archive,
  name: string,
  bytes: Buffer,
  isValid: (value: unknown) => value is T,
): T {
  let value: unknown;
  try {
    value = JSON.parse(bytes.toString());
  } catch {
    throw new DamagedFile(archive, name, 'is damaged: invalid JSON');
  }
  if (isValid(value)) return value;
  throw new DamagedFile(archive, name, 'is damaged: a field is missing or invalid');
}

/** Reads the part of a manifest that needs no key. It is checksummed but not authenticated. */
export async function readHeader(archive: Archive, file: ManifestFile): Promise<Header> {
  return (await readChecked(archive, file)).header;
}

function checkRestorable({ store, clusterVersion }: Archive, { name, release }: Header): void {
  if (clusterVersion === undefined || release <= clusterVersion) return;
  throw new BackupError(
    'newer_format',
    `backup file "${name}" in "${store.location}" needs cluster version ${release}, but the cluster version is ${clusterVersion}`,
    'Upgrade every node, and run "quorate upgrade finalize".',
  );
}

/** Reads whole manifests, and loads each key once. */
export class ManifestReader {
  readonly #archive: Archive;
  readonly #keyName: string | undefined;
  readonly #keys = new Map<string, Promise<Uint8Array>>();

  /** `keyName` replaces the name that an encrypted manifest has recorded. */
  constructor(archive: Archive, keyName?: string) {
    this.#archive = archive;
    this.#keyName = keyName;
  }

  async read(file: ManifestFile): Promise<Manifest> {
    const archive = this.#archive;
    const { header, line, sealed } = await readChecked(archive, file);
    checkRestorable(archive, header);
    const dataKey = header.key && (await this.#unwrap(header.key));
    const plain = new FileCipher(dataKey, file.name).open(0, sealed, line);
    if (plain === undefined)
      throw new DamagedFile(archive, file.name, 'is damaged: authentication failed');
    const { lists, files } = parseJson(archive, file.name, plain, isBody);
    return { ...header, lists, files, dataKey };
  }

  async #unwrap(recorded: NonNullable<Header['key']>): Promise<Uint8Array> {
    const name = this.#keyName ?? recorded.name;
    const loading = this.#keys.getOrInsertComputed(name, () => this.#archive.ports.key(name));
    const dataKey = unwrapKey(await loading, recorded.wrapped);
    if (dataKey !== undefined) return dataKey;
    throw new BackupError(
      'wrong_key',
      `key "${name}" does not decrypt the backup in "${this.#archive.store.location}"`,
      `The backup was taken with a key named "${recorded.name}". Configure that key on this node, and pass its name with the option "key" if it has another name here.`,
    );
  }
}

/** An unencrypted manifest has no authentication, so anyone could have added it to an encrypted chain. */
export function notLikeChain(archive: Archive, name: string): DamagedFile {
  return new DamagedFile(archive, name, 'is not encrypted like the rest of its chain');
}

export function notEncrypted({ store }: Archive, keyName: string, file: string): BackupError {
  return new BackupError(
    'not_encrypted',
    `key "${keyName}" was given, but backup file "${file}" in "${store.location}" is not encrypted`,
    'Omit the option "key" if you expect an unencrypted backup.',
  );
}
