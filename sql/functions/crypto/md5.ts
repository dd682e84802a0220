/** MD5 as hexadecimal text, for the SQL function `md5` and for statement ids. MD5 is not cryptographically secure. */
import { md5 } from '@noble/hashes/legacy.js';

export function md5Hex(message: Uint8Array): string {
  return Buffer.from(md5(message)).toString('hex');
}
