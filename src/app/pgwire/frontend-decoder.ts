/**
 * Incrementally splits a client's byte stream into messages of the PostgreSQL wire protocol 3.0. It is fed chunks as
 * they arrive, and returns only complete messages. A message's length is validated before its body is buffered, and
 * every field is bounds-checked.
 *
 * A framing error throws `ProtocolError`, because later messages can no longer be found. A malformed message body
 * throws `SqlError`, and the next message can still be read.
 *
 * Byte arrays in messages are views of the input chunks. A consumer that keeps one must copy it.
 */
import { copyBytes, utf8Text } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/errors.ts';
import { protocolOf } from '../../../base/wrong-port.ts';
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { TextEncoding } from '../../../sql/types/text/encoding.ts';
import { UTF8, decodeUtf8 } from '../../../sql/types/text/encoding.ts';
import { ALLOCATED_SHARE_MAX, heapHasRoomFor, heapSizeBytes } from '../../../base/heap-gauge.ts';
import { allocationFailure } from '../../../sql/errors/out-of-memory.ts';
import { threshold } from '../../../base/thresholds.ts';

export class ProtocolError extends QuorateError<'08P01'> {
  override readonly name = 'ProtocolError';

  constructor(message: string) {
    super('08P01', message);
  }
}

export type StartupMessage =
  | {
      readonly kind: 'startup';
      /** The minor version of protocol 3 that the client requests. */
      readonly minorVersion: number;
      readonly parameters: ReadonlyMap<string, string>;
    }
  | { readonly kind: 'ssl' }
  | { readonly kind: 'gssenc' }
  /** The client opened with something other than a PostgreSQL packet: a direct TLS handshake, or an HTTP request. */
  | { readonly kind: 'tls' }
  | { readonly kind: 'http' }
  | { readonly kind: 'cancel'; readonly processId: number; readonly secret: Buffer };

/**
 * The parameter values of a message, which lie in `bytes` from `start` to `end`. Each is an int32 length, -1 for NULL,
 * followed by that many bytes. The lengths have been checked. A view of each value would cost more than decoding it.
 */
export interface WireValues {
  readonly count: number;
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

const NO_VALUES: WireValues = { count: 0, bytes: Buffer.alloc(0), start: 0, end: 0 };

export type FrontendMessage =
  | { readonly kind: 'query'; readonly text: string }
  | {
      readonly kind: 'parse';
      readonly name: string;
      readonly text: string;
      readonly typeOids: readonly number[];
    }
  | {
      readonly kind: 'bind';
      readonly portal: string;
      readonly statement: string;
      readonly formats: readonly number[];
      readonly values: WireValues;
      readonly resultFormats: readonly number[];
    }
  | { readonly kind: 'describe'; readonly what: 'S' | 'P'; readonly name: string }
  | { readonly kind: 'execute'; readonly portal: string; readonly maxRows: number }
  | { readonly kind: 'close'; readonly what: 'S' | 'P'; readonly name: string }
  | { readonly kind: 'sync' }
  | { readonly kind: 'flush' }
  | { readonly kind: 'terminate' }
  | { readonly kind: 'copyData'; readonly bytes: Buffer }
  | { readonly kind: 'copyDone' }
  | { readonly kind: 'copyFail'; readonly message: string }
  | {
      readonly kind: 'functionCall';
      readonly oid: number;
      readonly formats: readonly number[];
      readonly values: WireValues;
      readonly resultFormat: number;
    };

/** Size limit of a startup packet. It is far below `MESSAGE_BYTES_MAX`, which applies after login. */
const STARTUP_BYTES_MAX = 10_000;
/** Size limit of a SASL message during password authentication. */
const SASL_BYTES_MAX = 1024;
export const MESSAGE_BYTES_MAX = 128 * 1024 * 1024;
/** A message needs twice its size. */
const MESSAGE_HEAP_FRACTION = ALLOCATED_SHARE_MAX / 2;
/** The chunks of a message are collected in a list if at least this much of it has yet to arrive. */
const COLLECTED_BYTES_MIN = threshold('frontend-decoder.COLLECTED_BYTES_MIN', 64 * 1024, 1);

const SSL_REQUEST = 80877103;
const CANCEL_REQUEST = 80877102;
const GSSENC_REQUEST = 80877104;

/**
 * The first two bytes of a TLS handshake. They cannot start a startup packet, because the length would be too large.
 */
const TLS_HANDSHAKE = 0x1603;
const COPY_DATA = 0x64;
const PARSE = 0x50;
const BIND = 0x42;
const EXECUTE = 0x45;
const DESCRIBE = 0x44;
const SYNC_TYPE = 0x53;
/** Describe, Flush and Sync. */
const PASSED_OVER: readonly number[] = [0x44, 0x48, 0x53];

interface PeekedExecution {
  readonly bind: Extract<FrontendMessage, { kind: 'bind' }>;
  /** The last Parse message before it. */
  readonly unnamed: Extract<FrontendMessage, { kind: 'parse' }> | undefined;
  readonly isAfterSync: boolean;
}

export class FrontendDecoder {
  #buffer: Buffer = Buffer.alloc(0);
  #offset = 0;
  /** Chunks of a long message, concatenated once it is complete. */
  #parts: Buffer[] = [];
  #partsBytes = 0;
  #partsWanted = 0;
  /**
   * A long message for which the node has too little memory. Its bytes are discarded as they arrive, and then `next`
   * throws.
   */
  #refused: { readonly type: number; readonly error: SqlError | undefined } | undefined;
  /** Counts the long messages that have begun. */
  longCount = 0;
  /** Type byte of the last message consumed, even if it could not be decoded. */
  lastType = 0;
  /** True if `next` has consumed the last byte received. False does not imply that a complete message has arrived. */
  isDrained = false;
  readonly #reader = new MessageReader(this.#buffer, 0, 0, UTF8);
  /** The client's encoding, in which all text arrives. */
  encoding: TextEncoding = UTF8;

  push(chunk: Buffer): void {
    this.isDrained = false;
    if (this.#partsWanted > 0) {
      this.#pushPart(chunk);
      return;
    }
    if (this.#offset === this.#buffer.length) this.#buffer = chunk;
    else this.#buffer = Buffer.concat([this.#buffer.subarray(this.#offset), chunk]);
    this.#offset = 0;
  }

  #pushPart(chunk: Buffer): void {
    this.#partsBytes += chunk.length;
    const beyond = this.#partsBytes - this.#partsWanted;
    // A complete message needs twice its size: it is copied into one buffer, and then decoded into strings.
    const needed = beyond < 0 ? chunk.length : 2 * this.#partsWanted;
    if (this.#refused === undefined && !heapHasRoomFor(needed))
      this.refuseLong(allocationFailure(this.#partsWanted));
    if (this.#refused === undefined) this.#parts.push(chunk);
    if (beyond < 0) return;
    this.#buffer =
      this.#refused === undefined
        ? Buffer.concat(this.#parts, this.#partsBytes)
        : chunk.subarray(chunk.length - beyond);
    this.#offset = 0;
    this.#parts = [];
    this.#partsBytes = 0;
    this.#partsWanted = 0;
  }

  /** The size of the unfinished long message, or 0 if there is none or it has been refused. */
  get longBytes(): number {
    return this.#refused === undefined ? this.#partsWanted : 0;
  }

  /** The bytes of a long message that have yet to arrive. */
  get missingBytes(): number {
    return this.#partsWanted - this.#partsBytes;
  }

  /** The type byte of that long message. */
  get longType(): number {
    return this.#parts[0]?.[0] ?? 0;
  }

  /** Discards the unfinished long message, if there is one. `next` throws `error` in its place, or else omits it. */
  refuseLong(error?: SqlError): void {
    if (this.longBytes === 0) return;
    this.#refused = { type: this.longType, error };
    this.#parts = [];
  }

  /** Copies the unconsumed input, so that an idle connection does not keep the buffer of a long message alive. */
  dropConsumed(): void {
    this.#buffer = Buffer.from(this.#buffer.subarray(this.#offset));
    this.#offset = 0;
    this.#reader.moveTo(this.#buffer, 0, 0, this.encoding);
  }

  /** Returns the number of bytes received but not yet consumed as messages. */
  bufferedBytes(): number {
    return this.#buffer.length - this.#offset + this.#partsBytes;
  }

  /** Checks whether a complete message has arrived, without consuming it. */
  hasMessage(): boolean {
    const available = this.#buffer.length - this.#offset;
    if (this.#partsWanted > 0 || available < 5) return false;
    return available > this.#buffer.readUInt32BE(this.#offset + 1);
  }

  /** Removes and returns all buffered bytes, for input that belongs to another protocol such as TLS. */
  takeRest(): Buffer {
    const rest = this.#buffer.subarray(this.#offset);
    this.#offset = this.#buffer.length;
    return rest;
  }

  /** Returns the next startup-phase packet, or undefined if it is not complete yet. */
  nextStartup(): StartupMessage | undefined {
    if (this.#buffer.length - this.#offset < 4) return undefined;
    const length = this.#buffer.readUInt32BE(this.#offset);
    if (length < 8 || length > STARTUP_BYTES_MAX) {
      if (length >>> 16 === TLS_HANDSHAKE) return { kind: 'tls' };
      if (protocolOf(this.#buffer.subarray(this.#offset)) === 'http') return { kind: 'http' };
      throw new ProtocolError('invalid length of startup packet');
    }
    if (this.#buffer.length - this.#offset < length) return undefined;
    const body = this.#buffer.subarray(this.#offset + 4, this.#offset + length);
    this.#offset += length;
    return decodeStartup(body);
  }

  /**
   * Returns a reader for the next SASL message, or undefined if it is not complete yet. Throws on any other message
   * type.
   */
  nextSaslMessage(): SaslReader | undefined {
    const available = this.#buffer.length - this.#offset;
    const type = this.#buffer[this.#offset];
    if (available === 0 || type === undefined) return undefined;
    if (type !== 0x70) {
      throw new ProtocolError(`expected SASL response, got message type ${type}`);
    }
    if (available < 5) return undefined;
    const length = this.#buffer.readUInt32BE(this.#offset + 1);
    if (length < 4 || length > SASL_BYTES_MAX) throw new ProtocolError('invalid message length');
    if (available < length + 1) return undefined;
    const start = this.#offset + 5;
    this.#offset += length + 1;
    return new MessageReader(this.#buffer, start, this.#offset, UTF8);
  }

  next(mergesCopyData = true): FrontendMessage | undefined {
    const available = this.#buffer.length - this.#offset;
    if (this.#partsWanted > 0) return undefined;
    if (this.#refused !== undefined) {
      const { type, error } = this.#refused;
      this.#refused = undefined;
      this.lastType = type;
      if (error !== undefined) throw error;
    }
    if (available < 5) return undefined;
    const length = this.#buffer.readUInt32BE(this.#offset + 1);
    if (length < 4 || length > MESSAGE_BYTES_MAX) throw new ProtocolError('invalid message length');
    if (available < length + 1) {
      this.#awaitLong(length + 1);
      return undefined;
    }
    const type = this.#buffer[this.#offset] ?? 0;
    const end = this.#offset + 1 + length;
    if (mergesCopyData && type === COPY_DATA && this.#copyDataEnd(end) !== undefined)
      return this.#takeCopyData();
    const start = this.#offset + 5;
    this.#offset = end;
    this.lastType = type;
    this.isDrained = end === this.#buffer.length;
    if (type === SYNC_TYPE && start === end) return SYNC;
    if (type === EXECUTE && end === start + 5 && this.#buffer.readUIntBE(start, 5) === 0)
      return EXECUTE_UNNAMED;
    if (
      type === DESCRIBE &&
      end === start + 2 &&
      this.#buffer.readUInt16BE(start) === UNNAMED_PORTAL
    )
      return DESCRIBE_UNNAMED;
    const reader = this.#reader;
    reader.moveTo(this.#buffer, start, end, this.encoding);
    const message = decodeMessage(type, reader);
    reader.end();
    return message;
  }

  /** Merges all consecutive buffered CopyData messages into one, because many clients send a message per row. */
  #takeCopyData(): FrontendMessage {
    let size = 0;
    for (let at = this.#offset, end; (end = this.#copyDataEnd(at)) !== undefined; at = end)
      size += end - at - 5;
    const bytes = Buffer.allocUnsafe(size);
    for (
      let at = 0, end;
      (end = this.#copyDataEnd(this.#offset)) !== undefined;
      this.#offset = end
    ) {
      at = copyBytes(this.#buffer, this.#offset + 5, end, bytes, at);
    }
    this.lastType = COPY_DATA;
    return { kind: 'copyData', bytes };
  }

  /** Returns the end offset of the CopyData message at `at`, or undefined if no complete one starts there. */
  #copyDataEnd(at: number): number | undefined {
    const buffer = this.#buffer;
    if (at + 5 > buffer.length || buffer[at] !== COPY_DATA) return undefined;
    const end = at + 1 + buffer.readUInt32BE(at + 1);
    return end >= at + 5 && end <= buffer.length ? end : undefined;
  }

  /** Checks whether the next message is a complete Sync, without consuming it. */
  isSyncNext(): boolean {
    return (
      this.#partsWanted === 0 &&
      this.#buffer.length - this.#offset >= 5 &&
      this.#buffer[this.#offset] === SYNC_TYPE
    );
  }

  /**
   * Peeks at the messages after a Bind. Returns `plain` for Execute and Sync on the unnamed portal, and `described` if
   * a Describe precedes them. Returns undefined for anything else, or if they have not fully arrived.
   */
  statementAhead(): 'plain' | 'described' | undefined {
    if (this.#isNext(EXECUTE_SYNC)) return 'plain';
    return this.#isNext(DESCRIBE_EXECUTE_SYNC) ? 'described' : undefined;
  }

  /** Returns false if the buffered input is too short for the rest of this statement and the start of another. */
  mayHaveStatementBehind(): boolean {
    return this.#buffer.length - this.#offset > REST_BYTES.described;
  }

  /**
   * Checks whether a complete Bind comes next, without consuming anything. If `behind` is given, it first skips the
   * messages that `statementAhead` found.
   */
  isBindAhead(behind: 'plain' | 'described' | undefined): boolean {
    if (this.#partsWanted > 0) return false;
    const at = this.#offset + (behind === undefined ? 0 : REST_BYTES[behind]);
    const available = this.#buffer.length - at;
    if (available < 5 || this.#buffer[at] !== BIND) return false;
    return available > this.#buffer.readUInt32BE(at + 1);
  }

  /**
   * Yields the buffered Bind messages whose portals are executed next, without consuming anything. It passes over
   * Describe, Flush, Sync and the Parse of an unnamed statement, and stops at any other message. It must be finished or
   * dropped before the next `push`.
   */
  *peekExecutions(): Generator<PeekedExecution, void> {
    const buffer = this.#buffer;
    let bind: PeekedExecution['bind'] | undefined;
    let unnamed: PeekedExecution['unnamed'];
    let isAfterSync = false;
    const reader = new MessageReader(buffer, 0, 0, this.encoding);
    for (let at = this.#offset; at + 5 <= buffer.length;) {
      const type = buffer[at] ?? 0;
      const start = at + 5;
      const end = at + 1 + buffer.readUInt32BE(at + 1);
      if (end < start || end > buffer.length) return;
      at = end;
      isAfterSync ||= type === SYNC_TYPE;
      if (PASSED_OVER.includes(type)) continue;
      if (bind === undefined ? type !== BIND && type !== PARSE : type !== EXECUTE) return;
      reader.moveTo(buffer, start, end, this.encoding);
      const message = tryDecode(type, reader);
      if (message?.kind === 'bind') bind = message;
      else if (message?.kind === 'parse' && message.name === '') unnamed = message;
      else if (message?.kind === 'execute' && message.portal === bind?.portal) {
        yield { bind, unnamed, isAfterSync };
        bind = undefined;
      } else return;
    }
  }

  #isNext(bytes: Buffer): boolean {
    const at = this.#offset;
    const end = at + bytes.length;
    if (this.#partsWanted > 0 || end > this.#buffer.length) return false;
    // Every Bind gets here, and for so few bytes a loop is much faster than `Buffer.compare`.
    for (let i = 0; i < bytes.length; i++) if (this.#buffer[at + i] !== bytes[i]) return false;
    return true;
  }

  /**
   * Starts collecting the chunks of a long message in a list, so that they are concatenated once and not on every
   * arrival.
   */
  #awaitLong(length: number): void {
    const rest = this.#buffer.subarray(this.#offset);
    if (length - rest.length < COLLECTED_BYTES_MIN.value) return;
    this.#parts = [rest];
    this.#partsBytes = rest.length;
    this.#partsWanted = length;
    this.longCount++;
    // The message may wait for its turn, so only one that can never fit is refused now.
    if (length > heapSizeBytes() * MESSAGE_HEAP_FRACTION)
      this.refuseLong(allocationFailure(length));
    this.#buffer = Buffer.alloc(0);
    this.#reader.moveTo(this.#buffer, 0, 0, this.encoding);
    this.#offset = 0;
  }
}

/** Returns undefined for a malformed message. Its error is reported when the message is consumed. */
function tryDecode(type: number, reader: MessageReader): FrontendMessage | undefined {
  try {
    return decodeMessage(type, reader);
  } catch (error) {
    if (error instanceof SqlError || error instanceof ProtocolError) return undefined;
    throw error;
  }
}

/** The bytes of an Execute for the unnamed portal with no row limit, followed by a Sync. */
const EXECUTE_SYNC = Buffer.from('45000000090000000000' + '5300000004', 'hex');
const DESCRIBE_EXECUTE_SYNC = Buffer.concat([Buffer.from('44000000065000', 'hex'), EXECUTE_SYNC]);
const REST_BYTES = { plain: EXECUTE_SYNC.length, described: DESCRIBE_EXECUTE_SYNC.length };

/** Reader for a SASL message. The caller decodes the fields, because they depend on the stage of the exchange. */
export type SaslReader = Pick<MessageReader, 'string' | 'int32' | 'rest' | 'end'>;

/** Up to this length, a loop finds the end of a string faster than a native search. */
const SHORT_NAME_BYTES = threshold('frontend-decoder.SHORT_NAME_BYTES', 32, 0);

/** The lists of format codes that select text for every value, by their length. */
const ALL_TEXT: readonly (readonly number[])[] = Array.from({ length: 33 }, (_, count) =>
  new Array<number>(count).fill(0),
);
const NO_TYPES: readonly number[] = [];

class MessageReader {
  #buffer: Buffer;
  #offset: number;
  #end: number;
  #encoding: TextEncoding;

  constructor(buffer: Buffer, offset: number, end: number, encoding: TextEncoding) {
    this.#buffer = buffer;
    this.#offset = offset;
    this.#end = end;
    this.#encoding = encoding;
  }

  moveTo(buffer: Buffer, offset: number, end: number, encoding: TextEncoding): void {
    this.#buffer = buffer;
    this.#offset = offset;
    this.#end = end;
    this.#encoding = encoding;
  }

  byte(): number {
    if (this.#offset >= this.#end) throw tooShort();
    return this.#buffer[this.#offset++] ?? 0;
  }

  uint16(): number {
    const at = this.#offset;
    if (at + 2 > this.#end) throw tooShort();
    this.#offset += 2;
    return ((this.#buffer[at] ?? 0) << 8) | (this.#buffer[at + 1] ?? 0);
  }

  int32(): number {
    if (this.#offset + 4 > this.#end) throw tooShort();
    const value = this.#buffer.readInt32BE(this.#offset);
    this.#offset += 4;
    return value;
  }

  bytes(length: number): Buffer {
    if (length < 0 || this.#offset + length > this.#end) throw tooShort();
    const value = this.#buffer.subarray(this.#offset, this.#offset + length);
    this.#offset += length;
    return value;
  }

  rest(): Buffer {
    return this.bytes(this.#end - this.#offset);
  }

  /** Reads a count and that many format codes. */
  formatCodes(): readonly number[] {
    const count = this.uint16();
    const end = this.#offset + 2 * count;
    let at = this.#offset;
    while (at < end && this.#buffer[at] === 0) at++;
    const known = at === end && end <= this.#end ? ALL_TEXT[count] : undefined;
    if (known !== undefined) {
      this.#offset = end;
      return known;
    }
    const codes = new Array<number>(count);
    for (let i = 0; i < count; i++) codes[i] = this.formatCode();
    return codes;
  }

  formatCode(): number {
    const code = this.uint16();
    if (code > 1) throw new SqlError('22023', `unsupported format code: ${(code << 16) >> 16}`);
    return code;
  }

  values(): WireValues {
    const count = this.uint16();
    if (count === 0) return NO_VALUES;
    const start = this.#offset;
    let end = start;
    for (let left = count; left > 0; left--) {
      if (end + 4 > this.#end) throw tooShort();
      const length = this.#buffer.readInt32BE(end);
      end += 4 + Math.max(0, length);
      if (length < -1 || end > this.#end) throw tooShort();
    }
    this.#offset = end;
    return { count, bytes: this.#buffer, start, end };
  }

  /** Reads a NUL-terminated string. */
  string(): string {
    const start = this.#offset;
    // The names of statements and portals are mostly empty or short, and ASCII is the same in all encodings.
    for (let at = start; at < this.#end && at <= start + SHORT_NAME_BYTES.value; at++) {
      const byte = this.#buffer[at] ?? 0;
      if (byte > 0x7f) break;
      if (byte === 0) {
        this.#offset = at + 1;
        return at === start ? '' : utf8Text(this.#buffer, start, at);
      }
    }
    const end = this.#buffer.indexOf(0, start);
    if (end < 0 || end >= this.#end) throw malformed('invalid string in message');
    this.#offset = end + 1;
    if (this.#encoding !== UTF8) return this.#encoding.decode(this.#buffer, start, end);
    const text = this.#buffer.utf8Slice(start, end);
    return text.includes('\ufffd') ? decodeUtf8(this.#buffer, start, end) : text;
  }

  end(): void {
    if (this.#offset !== this.#end) throw malformed('invalid message format');
  }
}

/** Creates the error for a malformed message body. It fails the statement but keeps the connection open. */
function malformed(message: string): SqlError {
  return new SqlError('08P01', message);
}

function tooShort(): SqlError {
  return malformed('insufficient data left in message');
}

function decodeStartup(body: Buffer): StartupMessage {
  const code = body.readUInt32BE(0);
  if (code === SSL_REQUEST) return { kind: 'ssl' };
  if (code === GSSENC_REQUEST) return { kind: 'gssenc' };
  if (code === CANCEL_REQUEST) {
    if (body.length < 12) throw new ProtocolError('invalid cancel request');
    return { kind: 'cancel', processId: body.readInt32BE(4), secret: body.subarray(8) };
  }
  if (code >>> 16 !== 3) {
    const wanted = `${code >>> 16}.${code & 0xffff}`;
    throw new SqlError(
      '0A000',
      `unsupported frontend protocol ${wanted}: server supports 3.0 to 3.0`,
    );
  }
  const reader = new MessageReader(body, 4, body.length, UTF8);
  const parameters = new Map<string, string>();
  for (let name = reader.string(); name !== ''; name = reader.string()) {
    parameters.set(name, reader.string());
  }
  reader.end();
  return { kind: 'startup', minorVersion: code & 0xffff, parameters };
}

const SYNC: FrontendMessage = { kind: 'sync' };
/** Its body is five zero bytes: an empty portal name, and no row limit. */
const EXECUTE_UNNAMED: FrontendMessage = { kind: 'execute', portal: '', maxRows: 0 };

/** The body of a Describe for the unnamed portal: `P` and an empty name. */
const UNNAMED_PORTAL = 0x5000;
const DESCRIBE_UNNAMED: FrontendMessage = { kind: 'describe', what: 'P', name: '' };

function decodeMessage(type: number, reader: MessageReader): FrontendMessage {
  switch (type) {
    case 0x51: // Q
      return { kind: 'query', text: reader.string() };
    case 0x50: // P
      return decodeParse(reader);
    case 0x42: // B
      return {
        kind: 'bind',
        portal: reader.string(),
        statement: reader.string(),
        formats: reader.formatCodes(),
        values: reader.values(),
        resultFormats: reader.formatCodes(),
      };
    case 0x44: // D
      return { kind: 'describe', what: targetOf(reader, 'DESCRIBE'), name: reader.string() };
    case 0x45: // E
      return { kind: 'execute', portal: reader.string(), maxRows: Math.max(0, reader.int32()) };
    case 0x43: // C
      return { kind: 'close', what: targetOf(reader, 'CLOSE'), name: reader.string() };
    case 0x53: // S
      return SYNC;
    case 0x48: // H
      return { kind: 'flush' };
    case 0x58: // X
      return { kind: 'terminate' };
    case 0x64: // d
      return { kind: 'copyData', bytes: reader.rest() };
    case 0x63: // c
      return { kind: 'copyDone' };
    case 0x66: // f
      return { kind: 'copyFail', message: reader.string() };
    case 0x46: // F
      return {
        kind: 'functionCall',
        oid: reader.int32() >>> 0,
        formats: reader.formatCodes(),
        values: reader.values(),
        resultFormat: reader.formatCode(),
      };
    default:
      throw new ProtocolError(`invalid frontend message type ${type}`);
  }
}

function targetOf(reader: MessageReader, message: string): 'S' | 'P' {
  const byte = reader.byte();
  if (byte === 0x53) return 'S';
  if (byte === 0x50) return 'P';
  throw malformed(`invalid ${message} message subtype ${byte}`);
}

function decodeParse(reader: MessageReader): FrontendMessage {
  const name = reader.string();
  const text = reader.string();
  const count = reader.uint16();
  if (count === 0) return { kind: 'parse', name, text, typeOids: NO_TYPES };
  const typeOids = new Array<number>(count);
  for (let i = 0; i < count; i++) typeOids[i] = reader.int32() >>> 0;
  return { kind: 'parse', name, text, typeOids };
}
