/**
 * Header compression for HTTP/2 (RFC 7541). The decoder is complete. The encoder writes only literals, so that an
 * encoded header block is a constant that every connection can send.
 */
import { lazy } from '../../../../base/lazy.ts';
import { Http2Error } from './frames.ts';
import { decodeHuffman } from './huffman.ts';

/** Limit on the decoded headers of a request, as HTTP/2 counts them. */
export const HEADER_LIST_BYTES_MAX = 16 * 1024;
/** The protocol's default, which this server does not change. */
const TABLE_BYTES_MAX = 4096;
const FIELD_OVERHEAD_BYTES = 32;

export interface HeaderField {
  readonly name: string;
  readonly value: string;
  /** False if HTTP/2 forbids the field. It is computed once, because most fields come from a table. */
  readonly isValid: boolean;
}

const STATIC_FIELDS = `:authority|:method=GET|:method=POST|:path=/|:path=/index.html|:scheme=http|:scheme=https
:status=200|:status=204|:status=206|:status=304|:status=400|:status=404|:status=500|accept-charset
accept-encoding=gzip, deflate|accept-language|accept-ranges|accept|access-control-allow-origin|age|allow|authorization
cache-control|content-disposition|content-encoding|content-language|content-length|content-location|content-range
content-type|cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|if-range
if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|proxy-authorization|range|referer
refresh|retry-after|server|set-cookie|strict-transport-security|transfer-encoding|user-agent|vary|via|www-authenticate`;

const staticTable = lazy((): readonly HeaderField[] =>
  STATIC_FIELDS.split(/[|\n]/).map((entry) => {
    const [name = '', value = ''] = entry.split('=');
    return fieldOf(name, value);
  }),
);

const REQUEST_NAME = /^(?::(?:method|scheme|path|authority)|[a-z0-9!#$%&'*+.^_`|~-]+)$/;
const CONNECTION_NAME = /^(?:connection|proxy-connection|keep-alive|transfer-encoding|upgrade)$/;
/** The fields that do not take any value. */
const VALUES: ReadonlyMap<string, RegExp> = new Map([
  [':method', /^[\w!#$%&'*+.^`|~-]+$/],
  [':scheme', /^[a-z][a-z\d+.-]*$/i],
  [':path', /^(?:\*|\/\S*)$/],
  ['te', /^trailers$/i],
  ['content-length', /^\d{1,15}$/],
]);

function fieldOf(name: string, value: string): HeaderField {
  const isValid =
    REQUEST_NAME.test(name) &&
    !CONNECTION_NAME.test(name) &&
    !/[\0\r\n]|^[ \t]|[ \t]$/.test(value) &&
    (VALUES.get(name)?.test(value) ?? true);
  return { name, value, isValid };
}

function sizeOf({ name, value }: HeaderField): number {
  return name.length + value.length + FIELD_OVERHEAD_BYTES;
}

export class HpackDecoder {
  /** The dynamic table, oldest entry first. */
  readonly #table: HeaderField[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  #at = 0;

  /** Decodes a whole header block. After an `Http2Error`, the decoder must not be used again. */
  decode(block: Buffer): HeaderField[] {
    const fields: HeaderField[] = [];
    let listBytes = 0;
    this.#at = 0;
    while (this.#at < block.length) {
      const first = block[this.#at] ?? 0;
      if ((first & 0xe0) === 0x20) {
        if (fields.length > 0) throw invalid('changes the table size after a field');
        this.#resize(this.#integer(block, 0x1f));
        continue;
      }
      const field =
        first >= 0x80
          ? this.#lookUp(this.#integer(block, 0x7f))
          : this.#literal(block, first >= 0x40);
      listBytes += sizeOf(field);
      if (listBytes > HEADER_LIST_BYTES_MAX) throw headersTooLarge();
      fields.push(field);
    }
    return fields;
  }

  #literal(block: Buffer, isIndexed: boolean): HeaderField {
    const index = this.#integer(block, isIndexed ? 0x3f : 0x0f);
    const name = index === 0 ? this.#string(block) : this.#lookUp(index).name;
    const field = fieldOf(name, this.#string(block));
    if (isIndexed) {
      this.#table.push(field);
      this.#tableBytes += sizeOf(field);
      this.#evict();
    }
    return field;
  }

  #lookUp(index: number): HeaderField {
    const fixed = staticTable();
    const field =
      index <= fixed.length
        ? fixed[index - 1]
        : this.#table[this.#table.length + fixed.length - index];
    if (field === undefined) throw invalid('refers to a missing table entry');
    return field;
  }

  #resize(bytes: number): void {
    if (bytes > TABLE_BYTES_MAX) throw invalid('asks for too large a table');
    this.#tableBytesMax = bytes;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax) {
      const oldest = this.#table.shift();
      if (oldest === undefined) return;
      this.#tableBytes -= sizeOf(oldest);
    }
  }

  #integer(block: Buffer, prefixMask: number): number {
    let value = this.#byte(block) & prefixMask;
    if (value < prefixMask) return value;
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte(block);
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw invalid('has too large an integer');
  }

  #byte(block: Buffer): number {
    const byte = block[this.#at++];
    if (byte === undefined) throw invalid('is truncated');
    return byte;
  }

  #string(block: Buffer): string {
    const isHuffman = (block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(block, 0x7f);
    const start = this.#at;
    this.#at += length;
    if (this.#at > block.length) throw invalid('is truncated');
    return isHuffman
      ? decodeHuffman(block, start, this.#at)
      : block.toString('latin1', start, this.#at);
  }
}

/** Encodes headers whose names and values are ASCII. */
export function encodeHeaders(headers: Readonly<Record<string, string>>): Buffer {
  const parts = Object.entries(headers).map(([name, value]) => {
    const index = staticTable().findIndex((field) => field.name === name && field.value === value);
    return index >= 0
      ? String.fromCharCode(0x81 + index)
      : `\0${literalOf(name)}${literalOf(value)}`;
  });
  return Buffer.from(parts.join(''), 'latin1');
}

function literalOf(text: string): string {
  const length = [Math.min(text.length, 0x7f)];
  if (text.length >= 0x7f) {
    let rest = text.length - 0x7f;
    for (; rest >= 0x80; rest >>= 7) length.push(0x80 | (rest & 0x7f));
    length.push(rest);
  }
  return String.fromCharCode(...length) + text;
}

/** Returns whether the fields form a request: valid, with each required pseudo-header once and before the others. */
export function isRequest(fields: readonly HeaderField[]): boolean {
  let seen = 0;
  let isPastPseudo = false;
  for (const field of fields) {
    const { name, isValid } = field;
    if (!isValid) return false;
    if (!isPseudo(field)) {
      isPastPseudo = true;
      continue;
    }
    const bit = name === ':method' ? 1 : name === ':scheme' ? 2 : name === ':path' ? 4 : 8;
    if (isPastPseudo || (seen & bit) !== 0) return false;
    seen |= bit;
  }
  return (seen & 7) === 7;
}

export function isPseudo({ name }: HeaderField): boolean {
  return name.charCodeAt(0) === 0x3a;
}

/** Returns undefined if the request declares no length, and NaN if it declares different ones. */
export function contentLengthOf(fields: readonly HeaderField[]): number | undefined {
  let length: number | undefined;
  for (const { name, value } of fields) {
    if (name === 'content-length')
      length = length === undefined || length === Number(value) ? Number(value) : Number.NaN;
  }
  return length;
}

export function headersTooLarge(): Http2Error {
  return new Http2Error('ENHANCE_YOUR_CALM', 'the headers of a request are too large');
}

function invalid(problem: string): Http2Error {
  return new Http2Error('COMPRESSION_ERROR', `a header block ${problem}`);
}
