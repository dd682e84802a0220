/**
 * Validates the JSON of manifests and file lists. A checksum shows only that a file is as it was written, and the
 * writer may have been another program. Unknown fields are allowed, because a later release may add some.
 */
import type { Body, FileEntry, Header } from './manifest.ts';
import { parseDataName, parseManifestName } from './names.ts';

/** A data file ends at a few megabytes plus one row, and is read into one buffer. */
const FILE_BYTES_MAX = 2 ** 31 - 1;

type Fields = Readonly<Record<string, unknown>>;

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}

function isCount(value: unknown, max = Number.MAX_SAFE_INTEGER): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= max;
}

function areTexts(...values: readonly unknown[]): boolean {
  return values.every((value) => typeof value === 'string');
}

/** The times must agree with the name, from which a listing takes them. */
export function isHeader(value: unknown): value is Header {
  const { release, clusterId, name, attempt, from, to, sizeBytes, keepMs, key } = fieldsOf(value);
  if (!areTexts(clusterId, name, attempt) || !isCount(release) || !isCount(sizeBytes)) return false;
  if (key !== undefined && !areTexts(fieldsOf(key).name, fieldsOf(key).wrapped)) return false;
  if (keepMs !== undefined && typeof keepMs !== 'number') return false;
  const parsed = parseManifestName(name as string);
  if (parsed === undefined || from !== parsed.ts || !isCount(to)) return false;
  return parsed.kind === 'full' ? to === parsed.ts : to > parsed.ts;
}

export function isBody(value: unknown): value is Body {
  const { lists, files } = fieldsOf(value);
  return isFileList(lists) && isFileList(files);
}

export function isFileList(value: unknown): value is readonly FileEntry[] {
  return Array.isArray(value) && value.every(isFile);
}

function isFile(value: unknown): boolean {
  const { name, blocks } = fieldsOf(value);
  if (typeof name !== 'string' || parseDataName(name) === undefined) return false;
  if (!Array.isArray(blocks)) return false;
  let fileBytes = 0;
  for (const block of blocks) {
    const { start, end, sha256, storedBytes, rawBytes } = fieldsOf(block);
    if (!areTexts(start, end, sha256) || !isCount(rawBytes, FILE_BYTES_MAX)) return false;
    if (!isCount(storedBytes) || storedBytes === 0) return false;
    fileBytes += storedBytes;
  }
  return fileBytes > 0 && fileBytes <= FILE_BYTES_MAX;
}
