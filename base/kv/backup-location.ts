/**
 * Parses the locations that statements name: `file:NAME` and `s3://bucket/prefix`. Paths use a small alphabet without
 * escapes, so a path means the same to a file system and in a URL, and cannot lead to a parent directory.
 */
import { BackupError } from './backups.ts';

export type BackupLocation =
  | { readonly kind: 'file'; readonly canonical: string; readonly path: string }
  | {
      readonly kind: 's3';
      readonly canonical: string;
      readonly bucket: string;
      /** Has no slash at either end. It is empty for the root of the bucket. */
      readonly path: string;
    };

/** Leaves room for the names of objects within the 1024 bytes of an S3 key. */
const LOCATION_CHARS_MAX = 512;
/** File systems allow 255 bytes for a name. */
const PART = /^(?!\.\.?$)[\w.-]{1,200}$/;
const BUCKET = /^(?!.*\.\.)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;

const FORMS_HINT =
  "Use 'file:NAME' for a folder below --backup-dir, or 's3://bucket/prefix' for a bucket at --backup-s3-endpoint.";
const PATH_HINT =
  'The parts of a path consist of up to 200 letters, digits, ".", "_" and "-", and cannot be "." or "..".';

/** Throws `bad_location`. The canonical form has a lower-case scheme and no trailing slash. */
export function parseBackupLocation(text: string): BackupLocation {
  if (text.length > LOCATION_CHARS_MAX) {
    const message = `backup location is longer than ${LOCATION_CHARS_MAX} characters`;
    throw new BackupError('bad_location', message, 'Choose a shorter name.');
  }
  if (/[@?#]/.test(text)) {
    throw new BackupError(
      'bad_location',
      'backup location must not contain credentials or parameters',
      'Configure them on the nodes, with --backup-s3-endpoint and --backup-s3-credentials.',
    );
  }
  const [, scheme, rest = ''] = /^(file:|s3:\/\/)(.*)$/is.exec(text) ?? [];
  if (scheme === undefined) throw invalid(text, 'unknown kind of location', FORMS_HINT);
  const parts = rest.replace(/\/+$/, '').split('/');
  const isFile = scheme.toLowerCase() === 'file:';
  if (isFile && (rest === '' || rest.startsWith('/'))) {
    const hint = "Name a folder below --backup-dir, as in 'file:nightly'.";
    throw invalid(text, rest === '' ? 'the name is missing' : 'the path is absolute', hint);
  }
  const bucket = isFile ? undefined : parts.shift();
  if (bucket !== undefined && !BUCKET.test(bucket)) {
    const hint =
      'A bucket name consists of 3 to 63 lower-case letters, digits, "." and "-". The server is set by --backup-s3-endpoint.';
    throw invalid(text, 'the bucket name is not valid', hint);
  }
  if (!parts.every((part) => PART.test(part))) {
    throw invalid(text, 'the path is not valid', PATH_HINT);
  }
  const path = parts.join('/');
  return bucket === undefined
    ? { kind: 'file', canonical: `file:${path}`, path }
    : { kind: 's3', canonical: `s3://${[bucket, ...parts].join('/')}`, bucket, path };
}

/** Returns false for an invalid text. */
export function isSameLocation(text: string, canonical: string): boolean {
  try {
    return parseBackupLocation(text).canonical === canonical;
  } catch {
    return false;
  }
}

/** Quotes the text only if it cannot contain a password or a control character. */
function invalid(text: string, why: string, hint: string): BackupError {
  const quoted = /^(\w+:(?=\/)|file:)?[\w./\\%~ -]*$/i.test(text) ? ` "${text}"` : '';
  return new BackupError('bad_location', `invalid backup location${quoted}: ${why}`, hint);
}

export function isObjectName(name: string): boolean {
  return name.split('/').every((part) => PART.test(part));
}

/** Throws `damaged`, because an invalid name can only have been read from a backup's own files. */
export function checkObjectName(location: string, name: string): void {
  if (isObjectName(name)) return;
  throw new BackupError(
    'damaged',
    `backup in "${location}" refers to an invalid file name: ${JSON.stringify(name.slice(0, 200))}`,
    'The backup was modified or is damaged. Use another backup.',
  );
}

/** A folder is empty, or a name followed by `/`. */
export function checkFolderName(location: string, folder: string): void {
  if (folder !== '') checkObjectName(location, folder.endsWith('/') ? folder.slice(0, -1) : '');
}

export function unknownKeyError(name: string): BackupError {
  return new BackupError(
    'wrong_key',
    `backup key "${name}" is not configured on this node`,
    'Start every node with --backup-key NAME=FILE.',
  );
}
