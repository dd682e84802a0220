/**
 * Encodes and decodes messages as etcd's JSON gateway spells them: bytes in Base64, 64-bit integers as strings, enums
 * by name, and default values omitted. A request may also give an integer or an enum as a number.
 */
import { asBuffer } from '../../../../base/bytes.ts';
import type { Field, Message, MessageType, PartCount } from './message-type.ts';
import { NESTING_MAX, PARTS_MAX, isDefault, malformed, tooManyParts } from './message-type.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const OPEN_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;
/** These bound what `JSON.parse` allocates, which happens before the parts of the request are counted. */
const CONTAINERS_MAX = 4 * PARTS_MAX;
const COMMAS_MAX = 131_072;
const PIECE_CHARS = 64 * 1024;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/gs;

/** Finds the end of each JSON object in a request body, which may arrive in any pieces. */
export class JsonScanner {
  #at = 0;
  #depth = 0;
  #containerCount = 0;
  #commaCount = 0;
  #isInString = false;

  /** False if only white space has arrived since the last object. */
  get isInObject(): boolean {
    return this.#depth > 0;
  }

  /**
   * Returns the offset after the first object, or 0 if it is incomplete. Until an object is found, `bytes` must start
   * at the same place in every call.
   */
  endOfObject(bytes: Buffer): number {
    while (this.#at < bytes.length) {
      const byte = bytes[this.#at++] ?? 0;
      if (this.#isInString) {
        if (byte === BACKSLASH) this.#at++;
        else if (byte === QUOTE) this.#isInString = false;
      } else if (byte === OPEN_BRACE) {
        if (++this.#depth > NESTING_MAX + 1 || ++this.#containerCount > CONTAINERS_MAX)
          throw tooManyParts();
      } else if (this.#depth === 0) {
        if (byte > 0x20) throw malformed('it is not a JSON object');
      } else if (byte === OPEN_BRACKET) {
        if (++this.#containerCount > CONTAINERS_MAX) throw tooManyParts();
      } else if (byte === COMMA) {
        if (++this.#commaCount > COMMAS_MAX) throw tooManyParts();
      } else if (byte === QUOTE) {
        this.#isInString = true;
      } else if (byte === CLOSE_BRACE && --this.#depth === 0) {
        const end = this.#at;
        this.#at = this.#containerCount = this.#commaCount = 0;
        return end;
      }
    }
    return 0;
  }
}

/** Decodes an object that `JsonScanner` has delimited. Throws `EtcdError` if it is malformed. */
export function decodeJson(type: MessageType, text: string, parts: PartCount): Message {
  // `JSON.parse` would round a 64-bit lease id that is written as a number.
  const exact = /[:[,]\s*-?\d{16}/.test(text)
    ? text.replace(STRING_OR_NUMBER, (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token))
    : text;
  let parsed: object;
  try {
    parsed = JSON.parse(exact) as object;
  } catch {
    // The parser's message may quote a password.
    throw malformed('it is not valid JSON');
  }
  return messageOf(type, parsed, parts);
}

/** As in protobuf, an unknown number in a list of enums is ignored. */
function messageOf(type: MessageType, object: object, parts: PartCount): Message {
  const message = type.create();
  for (const [name, value] of Object.entries(object as Message)) {
    const field = type.byJsonName.get(name);
    if (field === undefined || value === null) continue;
    if (field.isRepeated !== Array.isArray(value)) throw invalidValue(field);
    for (const element of field.isRepeated ? (value as unknown[]) : [value]) {
      if (field.isRepeated || field.kind === 'message') parts.add();
      const decoded = valueOf(field, element, parts);
      if (decoded !== undefined) type.set(message, field, decoded);
      else if (!(field.isRepeated && field.kind === 'enum' && Number.isInteger(element)))
        throw invalidValue(field);
    }
  }
  return message;
}

/** Returns undefined if the value does not fit the field. */
function valueOf(field: Field, value: unknown, parts: PartCount): unknown {
  switch (field.kind) {
    case 'message':
      if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
      return messageOf(field.type, value, parts);
    case 'enum':
      return typeof value === 'number'
        ? field.type[value]
        : field.type.find((name) => name === value);
    case 'bool':
      return typeof value === 'boolean' ? value : undefined;
    case 'string':
      return typeof value === 'string' ? value : undefined;
    case 'bytes':
      return typeof value === 'string' && isBase64(value)
        ? Buffer.from(value, 'base64')
        : undefined;
    case 'bigint':
      return integerOf(value);
    case 'int': {
      const integer = integerOf(value);
      return integer === undefined ? undefined : Number(integer);
    }
  }
}

function integerOf(value: unknown): bigint | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? BigInt(value) : undefined;
  if (typeof value !== 'string' || !/^-?\d{1,19}$/.test(value)) return undefined;
  const integer = BigInt(value);
  return BigInt.asIntN(64, integer) === integer ? integer : undefined;
}

/** Line breaks are allowed, because the `base64` program writes them. */
function isBase64(text: string): boolean {
  const bare = text.replaceAll(/[\r\n]/g, '');
  return bare.length % 4 === 0 && /^[\w+/-]*={0,2}$/.test(bare);
}

function invalidValue({ json, kind, isRepeated }: Field): Error {
  const expected = {
    message: 'an object',
    enum: 'one of the values of its enum',
    bool: 'true or false',
    string: 'a string',
    bytes: 'a string in Base64',
    bigint: 'a 64-bit integer',
    int: 'a 64-bit integer',
  }[kind];
  return malformed(
    `field "${json}" must be ${isRepeated ? `a list, each element ${expected}` : expected}`,
  );
}

/** Encodes a message as pieces outside the heap, because one long string would be copied several times. */
export class JsonEncoder {
  readonly #shared = new WeakMap<object, string>();
  #pieces: Buffer[] = [];
  #text = '';

  /** `header` replaces the message's own header. The message is enclosed in `prefix` and `suffix`. */
  encode(type: MessageType, message: object, header?: object, prefix = '', suffix = ''): Buffer[] {
    this.#text = prefix;
    try {
      this.#message(type, message as Message, header);
      this.#pieces.push(Buffer.from(this.#text + suffix));
      return this.#pieces;
    } finally {
      this.#pieces = [];
      this.#text = '';
    }
  }

  #message({ fields }: MessageType, message: Message, header?: object): void {
    let separator = '{';
    for (const field of fields) {
      const value = field.isHeader && header !== undefined ? header : message[field.property];
      const elements = field.isRepeated ? ((value ?? []) as readonly unknown[]) : undefined;
      if (elements === undefined ? isDefault(field, value) : elements.length === 0) continue;
      this.#text += `${separator}"${field.json}":`;
      separator = ',';
      if (elements === undefined) this.#value(field, value);
      else this.#list(field, elements);
    }
    this.#text += separator === '{' ? '{}' : '}';
  }

  #list(field: Field, elements: readonly unknown[]): void {
    let separator = '[';
    for (const element of elements) {
      this.#text += separator;
      separator = ',';
      this.#value(field, element);
      if (this.#text.length < PIECE_CHARS) continue;
      this.#pieces.push(Buffer.from(this.#text));
      this.#text = '';
    }
    this.#text += ']';
  }

  #value(field: Field, value: unknown): void {
    if (field.kind === 'message') this.#nested(field.type, value as Message);
    else if (field.kind === 'bytes')
      this.#text += `"${asBuffer(value as Uint8Array).toString('base64')}"`;
    else if (field.kind === 'int' || field.kind === 'bigint')
      this.#text += `"${value as number | bigint}"`;
    else this.#text += JSON.stringify(value);
  }

  /** A shared message has no lists, so its text stays in one piece. */
  #nested(type: MessageType, message: Message): void {
    if (!type.isShared) {
      this.#message(type, message);
      return;
    }
    const before = this.#text;
    let text = this.#shared.get(message);
    if (text === undefined) {
      this.#text = '';
      this.#message(type, message);
      text = this.#text;
      if (text.length < PIECE_CHARS) this.#shared.set(message, text);
    }
    this.#text = before + text;
  }
}
