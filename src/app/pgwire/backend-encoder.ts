/**
 * Encodes backend messages of the PostgreSQL wire protocol 3.0 into one growing buffer, which the connection writes to
 * the socket on each flush. A message's length is filled in after its body is written.
 *
 * `mark` and `truncate` discard unflushed output. An automatic retry uses them to withdraw the results of the failed
 * run.
 */
import { assert } from '../../../base/assert.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { TextEncoding } from '../../../sql/types/text/encoding.ts';
import { UTF8 } from '../../../sql/types/text/encoding.ts';
import type { SqlType } from '../../../sql/types/sql-type.ts';
import { typeLength } from '../../../sql/types/type-registry.ts';
import { copyBytes, putUint32 } from '../../../base/bytes.ts';
import type { Notification } from '../../../sql/notifications/queue-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The properties of a result column that RowDescription reports. */
export interface ColumnDescription {
  readonly name: string;
  readonly type: SqlType;
  readonly tableId: number;
  readonly columnNumber: number;
}

export interface ErrorFields {
  readonly severity: string;
  readonly sqlState: string;
  readonly message: string;
  readonly detail?: string | undefined;
  readonly hint?: string | undefined;
  readonly internal?: { readonly query: string; readonly position: number } | undefined;
  readonly position?: number | undefined;
  readonly schema?: string | undefined;
  readonly table?: string | undefined;
  readonly column?: string | undefined;
  readonly dataType?: string | undefined;
  readonly constraint?: string | undefined;
  readonly context?: string | undefined;
  readonly routine?: string | undefined;
}

/** The output between two marks. */
export interface OutputSpan {
  readonly start: number;
  readonly end: number;
}

const INITIAL_BYTES = threshold('backend-encoder.INITIAL_BYTES', 8192, 16);
const SHORT_TEXT = threshold('backend-encoder.SHORT_TEXT', 24, 0);
const SHORT_BYTES = threshold('backend-encoder.SHORT_BYTES', 48, 0);
const VIEWS_MAX = threshold('backend-encoder.VIEWS_MAX', 16, 1);
/** A buffer that has grown beyond this size is not reused after its flush. */
const KEEP_BYTES_MAX = threshold('backend-encoder.KEEP_BYTES_MAX', 256 * 1024, 32);

const GROWN_SPARES_MAX = 16;

/** All connections share the buffers that have grown, so that an idle one keeps only its initial buffer. */
const grownSpares: Buffer[] = [];
const EMPTY = Buffer.alloc(0);
const READY_FOR_QUERY = {
  I: Buffer.from('Z\0\0\0\x05I'),
  T: Buffer.from('Z\0\0\0\x05T'),
  E: Buffer.from('Z\0\0\0\x05E'),
};
/** Maximum number of cached CommandComplete messages. */
const CACHED_TAGS_MAX = threshold('backend-encoder.CACHED_TAGS_MAX', 256, 0);
const tags = new Map<string, Buffer>();
/**
 * Encoded RowDescription messages, keyed by column list. The first cache is for all-text results, the second for
 * all-binary ones.
 */
const descriptions = [
  new WeakMap<readonly ColumnDescription[], Buffer>(),
  new WeakMap<readonly ColumnDescription[], Buffer>(),
] as const;

export class BackendEncoder {
  #buffer: Buffer = EMPTY;
  /** The buffer returned by the last `take`, which `giveBack` makes reusable. */
  #spare: Buffer | undefined;
  /** Views of the start of `#viewed`, by their length modulo `VIEWS_MAX`. */
  readonly #views = new Array<Buffer | undefined>(VIEWS_MAX.value);
  #viewed: Buffer | undefined;
  length = 0;
  #messageStart = -1;
  /** Total bytes returned by `take` so far. Marks are positions in the whole output stream. */
  #taken = 0;
  /** The client's encoding, in which all text is sent. */
  encoding: TextEncoding = UTF8;
  /** `#reported` has the parameter values last reported to the client. `#changed` has those set since then. */
  readonly #reported = new Map<string, string>();
  readonly #changed = new Map<string, string>();

  /**
   * Returns the current position in the output stream. `truncate` can discard everything after it, unless that output
   * has already been taken.
   */
  mark(): number {
    return this.#taken + this.length;
  }

  isTakenSince(mark: number): boolean {
    return this.#taken > mark;
  }

  truncate(mark: number): void {
    assert(!this.isTakenSince(mark), 'results that were sent cannot be dropped');
    this.length = mark - this.#taken;
  }

  /**
   * Returns the bytes written since the last `take`. The caller owns them until it calls `giveBack`, which is optional.
   */
  take(): Buffer {
    assert(this.#messageStart < 0, 'the current message is incomplete');
    const bytes = this.#viewOf(this.length);
    this.#taken += this.length;
    this.length = 0;
    this.#spare = this.#buffer.length > KEEP_BYTES_MAX.value ? undefined : this.#buffer;
    this.#buffer = EMPTY;
    return bytes;
  }

  /**
   * Takes the output before `mark`, and the later `spans`, which must be in order. The rest stays buffered and now
   * follows them in the stream, so all marks become invalid.
   */
  takeAhead(mark: number, spans: readonly OutputSpan[]): Buffer {
    const [buffer, base, last] = [this.#buffer, this.#taken, this.mark()];
    const taken = [{ start: base, end: mark }, ...spans];
    const bytes = Buffer.concat(
      taken.map(({ start, end }) => buffer.subarray(start - base, end - base)),
    );
    this.length = 0;
    for (const [i, { end }] of taken.entries())
      this.length += buffer.copy(buffer, this.length, end - base, (spans[i]?.start ?? last) - base);
    this.#taken += bytes.length;
    return bytes;
  }

  /** Responses have the same few lengths again and again, and creating a view takes longer than writing one of them. */
  #viewOf(length: number): Buffer {
    if (this.#buffer.length !== INITIAL_BYTES.value) return this.#buffer.subarray(0, length);
    if (this.#viewed !== this.#buffer) {
      this.#viewed = this.#buffer;
      this.#views.fill(undefined);
    }
    const known = this.#views[length % VIEWS_MAX.value];
    if (known?.length === length) return known;
    return (this.#views[length % VIEWS_MAX.value] = this.#buffer.subarray(0, length));
  }

  /** Signals that the bytes of the last `take` are no longer in use, so that their buffer can be reused. */
  giveBack(): void {
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare === undefined) return;
    if (spare.length <= INITIAL_BYTES.value) {
      if (this.length === 0) this.#buffer = spare;
    } else if (grownSpares.length < GROWN_SPARES_MAX) grownSpares.push(spare);
  }

  /* ---------- message parts ---------- */

  begin(type: number): void {
    if (this.length + 5 > this.#buffer.length) this.#reserve(5);
    this.#buffer[this.length] = type;
    this.#messageStart = this.length + 1;
    this.length += 5;
  }

  end(): void {
    putUint32(this.#buffer, this.#messageStart, this.length - this.#messageStart);
    this.#messageStart = -1;
  }

  /** Discards a partly written message, if there is one. */
  abandon(): void {
    if (this.#messageStart < 0) return;
    this.length = this.#messageStart - 1;
    this.#messageStart = -1;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#buffer[this.length++] = value;
  }

  int16(value: number): void {
    if (this.length + 2 > this.#buffer.length) this.#reserve(2);
    this.length = this.#buffer.writeInt16BE(value, this.length);
  }

  #uint16(value: number): void {
    this.#reserve(2);
    this.length = this.#buffer.writeUInt16BE(value, this.length);
  }

  int32(value: number): void {
    this.#reserve(4);
    this.length = this.#buffer.writeInt32BE(value, this.length);
  }

  uint32(value: number): void {
    this.#reserve(4);
    this.length = putUint32(this.#buffer, this.length, value);
  }

  raw(bytes: Uint8Array): void {
    if (this.length + bytes.length > this.#buffer.length) this.#reserve(bytes.length);
    const buffer = this.#buffer;
    const at = this.length;
    // For a few bytes, a loop is faster than the native `set` call.
    if (bytes.length > SHORT_BYTES.value) buffer.set(bytes, at);
    else for (let i = 0; i < bytes.length; i++) buffer[at + i] = bytes[i] ?? 0;
    this.length = at + bytes.length;
  }

  rawPart(bytes: Buffer, start: number, end: number): void {
    this.#reserve(end - start);
    this.length = copyBytes(bytes, start, end, this.#buffer, this.length);
  }

  string(text: string): void {
    if (this.encoding !== UTF8) {
      this.raw(this.encoding.encode(text));
      this.byte(0);
      return;
    }
    const size = Buffer.byteLength(text, 'utf8');
    this.#reserve(size + 1);
    this.#buffer.utf8Write(text, this.length);
    this.length += size;
    this.#buffer[this.length++] = 0;
  }

  /** Writes a value in text format: its length, then its bytes in the client's encoding. */
  textValue(text: string): void {
    const worst = text.length * 3;
    if (this.length + worst + 4 > this.#buffer.length) this.#reserve(worst + 4);
    // Short ASCII text is copied without a native call.
    if (text.length <= SHORT_TEXT.value) {
      const buffer = this.#buffer;
      const start = this.length + 4;
      let count = 0;
      for (; count < text.length && text.charCodeAt(count) < 128; count++)
        buffer[start + count] = text.charCodeAt(count);
      if (count === text.length) {
        this.length = buffer.writeUInt32BE(count, this.length) + count;
        return;
      }
    }
    if (this.encoding !== UTF8) {
      const bytes = this.encoding.encode(text);
      this.int32(bytes.length);
      this.raw(bytes);
      return;
    }
    const size = this.#buffer.utf8Write(text, this.length + 4);
    this.length = putUint32(this.#buffer, this.length, size) + size;
  }

  /** Writes an integer like `textValue`. The usual ones need no string. */
  integerValue(value: number | bigint): void {
    const number = Number(value);
    if (number < 0 || number > 0x7fffffff) {
      this.textValue(value.toString());
      return;
    }
    let digits = 1;
    for (let limit = 10; number >= limit; limit *= 10) digits++;
    if (this.length + 4 + digits > this.#buffer.length) this.#reserve(4 + digits);
    const buffer = this.#buffer;
    const start = putUint32(buffer, this.length, digits);
    this.length = start + digits;
    for (let at = this.length, rest = number | 0; at > start; rest = (rest / 10) | 0)
      buffer[--at] = 0x30 + (rest % 10);
  }

  /** Writes a value that is already encoded in chunks, preceded by its total length. */
  chunkedValue(pieces: readonly Uint8Array[]): void {
    const size = pieces.reduce((sum, { length }) => sum + length, 0);
    this.#reserve(size + 4);
    this.int32(size);
    for (const piece of pieces) this.raw(piece);
  }

  /** Makes room for `count` more bytes. The writers that every statement uses call it only if there is none. */
  #reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.#buffer.length) return;
    let size = Math.max(INITIAL_BYTES.value, this.#buffer.length * 2);
    while (size < needed) size *= 2;
    const spare =
      size > INITIAL_BYTES.value && size <= KEEP_BYTES_MAX.value ? grownSpares.pop() : undefined;
    const grown =
      spare !== undefined && spare.length >= size ? spare : Buffer.allocUnsafeSlow(size);
    this.#buffer.copy(grown, 0, 0, this.length);
    this.#buffer = grown;
  }

  /* ---------- messages ---------- */

  /**
   * Writes NegotiateProtocolVersion, for a client that asked for a minor version above 3.0 or for unknown protocol
   * options.
   */
  negotiateVersion(unknownOptions: readonly string[]): void {
    this.begin(0x76);
    this.int32(3 << 16);
    this.int32(unknownOptions.length);
    for (const name of unknownOptions) this.string(name);
    this.end();
  }

  authenticationOk(): void {
    this.begin(0x52);
    this.int32(0);
    this.end();
  }

  /**
   * Writes a SASL authentication message. Step 10 lists the mechanisms, 11 continues the exchange, and 12 finishes it.
   */
  sasl(step: 10 | 11 | 12, data: readonly string[]): void {
    this.begin(0x52);
    this.int32(step);
    if (step !== 10) this.raw(Buffer.from(data.join(''), 'latin1'));
    else for (const mechanism of [...data, '']) this.string(mechanism);
    this.end();
  }

  backendKeyData(processId: number, secret: Uint8Array): void {
    this.begin(0x4b);
    this.int32(processId);
    this.raw(secret);
    this.end();
  }

  parameterStatus(name: string, value: string): void {
    this.#reported.set(name, value);
    this.begin(0x53);
    this.string(name);
    this.string(value);
    this.end();
  }

  /** Queues a ParameterStatus message. As in PostgreSQL, it is sent just before the next ReadyForQuery. */
  parameterChanged(name: string, value: string): void {
    this.#changed.set(name, value);
  }

  notification({ processId, channel, payload }: Notification): void {
    this.begin(0x41);
    this.int32(processId);
    this.string(channel);
    this.string(payload);
    this.end();
  }

  readyForQuery(status: keyof typeof READY_FOR_QUERY): void {
    if (this.#changed.size > 0) {
      for (const [name, value] of this.#changed) {
        if (this.#reported.get(name) !== value) this.parameterStatus(name, value);
      }
      this.#changed.clear();
    }
    this.raw(READY_FOR_QUERY[status]);
  }

  /** Writes RowDescription. The encoded message is cached by the identity of `columns`, which a cached plan reuses. */
  rowDescription(columns: readonly ColumnDescription[], formats: readonly number[]): void {
    if (formats.length > 1 || this.encoding !== UTF8) {
      this.#describeRow(columns, formats);
      return;
    }
    const known = descriptions[formats[0] === 1 ? 1 : 0];
    const bytes = known.get(columns);
    if (bytes !== undefined) {
      this.raw(bytes);
      return;
    }
    const start = this.length;
    this.#describeRow(columns, formats);
    known.set(columns, this.#copyFrom(start));
  }

  #describeRow(columns: readonly ColumnDescription[], formats: readonly number[]): void {
    this.begin(0x54);
    this.int16(columns.length);
    columns.forEach((column, i) => {
      this.string(column.name);
      this.uint32(column.tableId);
      this.int16(column.columnNumber);
      this.uint32(column.type.oid);
      this.int16(typeLength(column.type));
      this.int32(column.type.modifier);
      this.int16(formatOf(formats, i));
    });
    this.end();
  }

  parameterDescription(types: readonly SqlType[]): void {
    this.begin(0x74);
    this.#uint16(types.length);
    for (const type of types) this.uint32(type.oid);
    this.end();
  }

  commandComplete(tag: string): void {
    const known = tags.get(tag);
    if (known !== undefined) {
      this.raw(known);
      return;
    }
    const start = this.length;
    this.begin(0x43);
    this.string(tag);
    this.end();
    if (tags.size < CACHED_TAGS_MAX.value) tags.set(tag, this.#copyFrom(start));
  }

  #copyFrom(start: number): Buffer {
    return Buffer.from(this.#buffer.subarray(start, this.length));
  }

  copyResponse(type: 'G' | 'H' | 'W', isBinary: boolean, columnCount: number): void {
    this.begin(type.charCodeAt(0));
    this.byte(isBinary ? 1 : 0);
    this.int16(columnCount);
    for (let i = 0; i < columnCount; i++) this.int16(isBinary ? 1 : 0);
    this.end();
  }

  /** Writes CopyData. A string is converted to the client's encoding, and bytes are sent unchanged. */
  copyData(data: string | Uint8Array): void {
    this.begin(0x64);
    if (typeof data !== 'string') this.raw(data);
    else if (this.encoding !== UTF8) this.raw(this.encoding.encode(data));
    else {
      this.#reserve(data.length * 3);
      this.length += this.#buffer.utf8Write(data, this.length);
    }
    this.end();
  }

  /**
   * Writes a message without a body: `1` ParseComplete, `2` BindComplete, `3` CloseComplete, `n` NoData, `s`
   * PortalSuspended, `I` EmptyQueryResponse or `c` CopyDone.
   */
  empty(type: string): void {
    if (this.length + 5 > this.#buffer.length) this.#reserve(5);
    const buffer = this.#buffer;
    const at = this.length;
    buffer[at] = type.charCodeAt(0);
    buffer[at + 1] = 0;
    buffer[at + 2] = 0;
    buffer[at + 3] = 0;
    buffer[at + 4] = 4;
    this.length = at + 5;
  }

  /** Writes an ErrorResponse (`E`) or a NoticeResponse (`N`). */
  report(type: 'E' | 'N', fields: ErrorFields): void {
    this.begin(type.charCodeAt(0));
    this.#field('S', fields.severity);
    this.#field('V', fields.severity);
    this.#field('C', fields.sqlState);
    this.#field('M', fields.message);
    this.#field('D', fields.detail);
    this.#field('H', fields.hint);
    this.#field('P', fields.position === undefined ? undefined : String(fields.position));
    this.#field('p', fields.internal?.position.toString());
    this.#field('q', fields.internal?.query);
    this.#field('W', fields.context);
    this.#field('s', fields.schema);
    this.#field('t', fields.table);
    this.#field('c', fields.column);
    this.#field('d', fields.dataType);
    this.#field('n', fields.constraint);
    this.#field('R', fields.routine);
    this.byte(0);
    this.end();
  }

  #field(code: string, value: string | undefined): void {
    if (value === undefined) return;
    this.byte(code.charCodeAt(0));
    // A NUL would end the field early and garble the rest.
    const text = value.includes('\0') ? value.replaceAll('\0', '\\0') : value;
    try {
      this.string(text);
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      // The error must reach the client even if its encoding cannot represent some of the characters.
      this.string(text.replaceAll(/[^\x01-\x7f]/gu, '?'));
    }
  }
}

/**
 * Returns the format code of one column or parameter, by the rules of the Bind message. An empty list means text, a
 * single code applies to all, and otherwise each has its own code.
 */
export function formatOf(formats: readonly number[], index: number): number {
  if (formats.length === 0) return 0;
  return (formats.length === 1 ? formats[0] : formats[index]) ?? 0;
}
