/** Order-preserving key encoding of text and bytea values. See row-key.ts for the format. */
import { ByteDecodeError, asBuffer } from '../../base/bytes.ts';
import { complementText } from './key-numbers.ts';
import type { KeyCursor } from './key-numbers.ts';

export function encodeKeyText(text: string): string {
  const isPlain = /^[\x03-\x7f]*$/.test(text);
  if (isPlain) return `\x80${text}\x01`;
  const bytes = Buffer.from(text, 'utf8').latin1Slice();
  return `\x80${bytes.replace(/[\x01\x02]/g, '\x02$&')}\x01`;
}

export function decodeKeyText(
  key: string,
  cursor: KeyCursor,
  header: number,
  mask: number,
): string {
  if (header !== 0x80) throw new ByteDecodeError('bad text in key');
  const raw = readEscaped(key, cursor, mask);
  const bytes = raw.isEscaped ? raw.text.replace(/\x02([\x01\x02])/g, '$1') : raw.text;
  return raw.isAscii ? bytes : Buffer.from(bytes, 'latin1').utf8Slice();
}

export function encodeKeyBytes(value: Uint8Array): string {
  const text = asBuffer(value).latin1Slice();
  const escaped = text.replace(
    /[\x00-\x02]/g,
    (unit) => '\x02' + String.fromCharCode(unit.charCodeAt(0) + 3),
  );
  return `\x80${escaped}\x01`;
}

export function decodeKeyBytes(
  key: string,
  cursor: KeyCursor,
  header: number,
  mask: number,
): Uint8Array {
  if (header !== 0x80) throw new ByteDecodeError('bad bytes in key');
  const raw = readEscaped(key, cursor, mask);
  const text = raw.text.replace(/\x02([\x03-\x05])/g, (_all, unit: string) =>
    String.fromCharCode(unit.charCodeAt(0) - 3),
  );
  return Buffer.from(text, 'latin1');
}

interface Escaped {
  text: string;
  isEscaped: boolean;
  isAscii: boolean;
}

/** Reads the bytes up to the terminator without unescaping them, and moves the cursor past the terminator. */
function readEscaped(key: string, cursor: KeyCursor, mask: number): Escaped {
  const start = cursor.offset;
  let isEscaped = false;
  let union = 0;
  let end = start;
  for (; ; end++) {
    if (end >= key.length) throw new ByteDecodeError('key is truncated');
    const byte = key.charCodeAt(end) ^ mask;
    if (byte === 1) break;
    union |= byte;
    if (byte !== 2) continue;
    isEscaped = true;
    end++;
    if (end >= key.length) throw new ByteDecodeError('key is truncated');
  }
  cursor.offset = end + 1;
  const slice = key.slice(start, end);
  return { text: mask === 0 ? slice : complementText(slice), isEscaped, isAscii: union < 128 };
}
