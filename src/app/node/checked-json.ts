/** Small JSON files with a checksum, which detects corruption that leaves the JSON valid. */
import { crc32 } from '../../../base/checksum.ts';

export function encodeCheckedJson(value: object, indent?: number): string {
  return JSON.stringify({ ...value, checksum: checksumOf(value) }, undefined, indent) + '\n';
}

/**
 * Returns the decoded value, or undefined if the checksum is wrong or missing. Throws if the text is not valid JSON. A
 * file that operators may edit can do without a checksum.
 */
export function decodeCheckedJson(text: string, { isEditable = false } = {}): object | undefined {
  const { checksum, ...value } = JSON.parse(text) as { readonly checksum?: unknown };
  return (isEditable && checksum === undefined) || checksum === checksumOf(value)
    ? value
    : undefined;
}

function checksumOf(value: object): number {
  const bytes = Buffer.from(JSON.stringify(value));
  return crc32(bytes, 0, bytes.length);
}
