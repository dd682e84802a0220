/** MD5 as hexadecimal text, for the SQL function `md5` and for statement ids. MD5 is not cryptographically secure. */
import { md5 } from '@noble/hashes/legacy.js';

/** Creating a hasher costs more than hashing a short message, so one is reset to the initial state and reused. */
const INITIAL = md5.create();
const hasher = md5.create();
const digest = Buffer.alloc(md5.outputLen);

export function md5Hex(message: Uint8Array): string {
  INITIAL._cloneInto(hasher);
  hasher.update(message).digestInto(digest);
  return digest.toString('hex');
}
