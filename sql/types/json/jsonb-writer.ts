/**
 * Builds `jsonb` values in one pass (see jsonb-node.ts for the format). A container's members are written first,
 * followed by their end offsets. Each function that writes a value returns the value's depth. Existing `jsonb` values
 * are copied as raw bytes.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import { mergeSort } from '../../../base/collections/merge-sort.ts';
import type { Work } from '../../../base/work.ts';
import { inParts } from '../../../base/work.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { compareText } from '../text/characters.ts';
import type { JsonDocument, JsonKind } from './json-document.ts';
import { MAX_JSON_DEPTH, parseJson, tooDeep } from './json-document.ts';
import { compactNumber } from './json-number.ts';
import { EXTENDED_DEPTH, JSONB_KINDS } from './jsonb-node.ts';
import type { JsonbNode } from './jsonb-node.ts';
import { threshold } from '../../../base/thresholds.ts';

/** PostgreSQL's size limit for a `jsonb` value. */
const MAX_BYTES = 2 ** 28 - 1;
const KEPT_BYTES = threshold('jsonb-writer.KEPT_BYTES', 1 << 20, 8);

/** Writes one value and returns its depth. */
export type WriteJsonb = (out: JsonbWriter) => number;
export type JsonbEntry = readonly [string, WriteJsonb];

export class JsonbWriter {
  readonly #out = new ByteWriter(1024);
  /** A stack of the members' end offsets, for all containers that are still open. */
  readonly #ends: number[] = [];

  /** Returns the `jsonb` value that `write` produces. */
  static make(write: WriteJsonb): Buffer {
    const writer = JsonbWriter.#take();
    write(writer);
    return writer.#finish();
  }

  /** Builds an array with very many elements, in steps between which the caller can yield. */
  static *makeArray<T>(elements: readonly T[], writeOf: (element: T) => WriteJsonb): Work<Buffer> {
    const writer = JsonbWriter.#take();
    let depth = 0;
    yield* inParts(elements.length, (from, to) => {
      for (const element of elements.slice(from, to)) {
        depth = Math.max(depth, writeOf(element)(writer));
        writer.#ends.push(writer.#out.length);
      }
    });
    return yield* writer.#finishLong('array', depth + 1);
  }

  /** Builds an object with very many members, in steps between which the caller can yield. */
  static *makeObject<T>(
    members: readonly T[],
    nameOf: (member: T) => string,
    writeOf: (member: T) => WriteJsonb,
  ): Work<Buffer> {
    const named: Named<T>[] = [];
    yield* inParts(members.length, (from, to) => {
      for (const member of members.slice(from, to)) named.push(withName(member, nameOf(member)));
    });
    yield* mergeSort(named, compareNames);
    const writer = JsonbWriter.#take();
    let depth = 0;
    yield* inParts(named.length, (from, to) => {
      named.slice(from, to).forEach(({ name, member }, i) => {
        if (named[from + i + 1]?.name === name) return;
        writer.#key(name, 0);
        depth = Math.max(depth, writeOf(member)(writer));
        writer.#ends.push(writer.#out.length);
      });
    });
    return yield* writer.#finishLong('object', depth + 1);
  }

  static #take(): JsonbWriter {
    const writer = free.pop() ?? new JsonbWriter();
    writer.#out.reset();
    writer.#ends.length = 0;
    return writer;
  }

  /** Closes a large top-level array or object whose members have been written, and returns the finished value. */
  *#finishLong(kind: 'array' | 'object', depth: number): Work<Buffer> {
    const width = this.#widthOf(0);
    yield* inParts(this.#ends.length, (from, to) => this.#writeEnds(from, to, width));
    this.#writeTail(kind, 0, width, depth);
    return this.#finish();
  }

  #finish(): Buffer {
    if (this.#out.length > KEPT_BYTES.value) return this.#out.view();
    if (free.length === 0) free.push(this);
    return this.#out.copy();
  }

  scalar(kind: 'null' | 'false' | 'true'): number {
    return this.#end(kind);
  }

  string(text: string): number {
    this.#out.utf8(text);
    return this.#end('string');
  }

  /** Writes a number that is given in JSON syntax. */
  number(text: string): number {
    this.#out.utf8(compactNumber(text));
    return this.#end('number');
  }

  copy(node: JsonbNode): number {
    node.copyTo(this.#out);
    return node.depth;
  }

  array(elements: Iterable<WriteJsonb>): number {
    const start = this.#out.length;
    const mark = this.#ends.length;
    let depth = 0;
    for (const write of elements) {
      depth = Math.max(depth, write(this));
      this.#ends.push(this.#out.length - start);
    }
    return this.#close('array', mark, depth + 1);
  }

  /** Writes an object. The entries may be in any order. If a key is duplicated, the last entry wins. */
  object(entries: readonly JsonbEntry[]): number {
    const start = this.#out.length;
    const mark = this.#ends.length;
    let depth = 0;
    for (const [key, write] of inOrder(entries, ([name]) => name)) {
      this.#key(key, start);
      depth = Math.max(depth, write(this));
      this.#ends.push(this.#out.length - start);
    }
    return this.#close('object', mark, depth + 1);
  }

  /** Writes an object with the members of two others. If both have a key, the right one wins. */
  merged(left: JsonbNode, right: JsonbNode): number {
    const start = this.#out.length;
    const mark = this.#ends.length;
    let depth = 0;
    for (let i = 0, j = 0; i < left.count || j < right.count;) {
      const order =
        i === left.count ? 1 : j === right.count ? -1 : left.compareStoredKeys(i, right, j);
      const source = order < 0 ? left : right;
      const at = order < 0 ? i : j;
      source.copyKeyTo(at, this.#out);
      this.#ends.push(this.#out.length - start);
      depth = Math.max(depth, this.copy(source.valueAt(at)));
      this.#ends.push(this.#out.length - start);
      if (order <= 0) i++;
      if (order >= 0) j++;
    }
    return this.#close('object', mark, depth + 1);
  }

  /** Writes a node of a parsed JSON text. It is equivalent to `array` and `object`, but needs no closure per member. */
  part(document: JsonDocument, node: number): number {
    const kind = document.kindOf(node);
    if (kind === 'string') return this.string(document.stringOf(node));
    if (kind === 'number') return this.number(document.sourceOf(node));
    if (kind !== 'array' && kind !== 'object') return this.scalar(kind);
    const start = this.#out.length;
    const mark = this.#ends.length;
    let depth = 0;
    let members = document.members(node);
    const isObject = kind === 'object';
    if (isObject) members = inOrder(members, (at) => document.stringOf(at));
    for (const at of members) {
      if (isObject) this.#key(document.stringOf(at), start);
      depth = Math.max(depth, this.part(document, isObject ? at + 1 : at));
      this.#ends.push(this.#out.length - start);
    }
    return this.#close(kind, mark, depth + 1);
  }

  #key(name: string, start: number): void {
    this.#out.utf8(name);
    this.#ends.push(this.#out.length - start);
  }

  #end(kind: JsonKind): number {
    this.#out.u8(JSONB_KINDS.indexOf(kind));
    this.#checkSize('value');
    return 0;
  }

  /** Writes the trailer of a container. Its members' end offsets are the entries of `#ends` from index `mark` on. */
  #close(kind: 'array' | 'object', mark: number, depth: number): number {
    const width = this.#widthOf(mark);
    this.#writeEnds(mark, this.#ends.length, width);
    return this.#writeTail(kind, mark, width, depth);
  }

  #widthOf(mark: number): number {
    const last = this.#ends.length > mark ? (this.#ends.at(-1) ?? 0) : 0;
    return last < 256 ? 0 : last < 65536 ? 1 : 2;
  }

  #writeEnds(from: number, to: number, width: number): void {
    for (let i = from; i < to; i++) this.#integer(this.#ends[i] ?? 0, width);
  }

  #integer(value: number, width: number): void {
    if (width === 0) this.#out.u8(value);
    else if (width === 1) this.#out.u16(value);
    else this.#out.u32(value);
  }

  #writeTail(kind: 'array' | 'object', mark: number, width: number, depth: number): number {
    if (depth > MAX_JSON_DEPTH) throw tooDeep();
    const out = this.#out;
    const members = this.#ends.length - mark;
    this.#ends.length = mark;
    this.#integer(kind === 'array' ? members : members / 2, width);
    if (depth >= EXTENDED_DEPTH) out.u16(depth);
    out.u8(JSONB_KINDS.indexOf(kind) | (width << 3) | (Math.min(depth, EXTENDED_DEPTH) << 5));
    this.#checkSize(kind === 'array' ? 'array elements' : 'object elements');
    return depth;
  }

  #checkSize(what: string): void {
    if (this.#out.length <= MAX_BYTES) return;
    throw new SqlError(
      SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
      `total size of jsonb ${what} exceeds the maximum of ${MAX_BYTES} bytes`,
    );
  }
}

/**
 * The pool of idle writers. A writer is removed while in use, because building one value can involve building another.
 */
const free: JsonbWriter[] = [];

interface Named<T> {
  readonly member: T;
  readonly name: string;
  /** Length of the name in UTF-8 bytes. */
  readonly size: number;
}

function withName<T>(member: T, name: string): Named<T> {
  return { member, name, size: Buffer.byteLength(name, 'utf8') };
}

function compareNames(a: Named<unknown>, b: Named<unknown>): number {
  return a.size - b.size || compareText(a.name, b.name);
}

/** Sorts members into `jsonb` key order. If a key is duplicated, only its last member is kept. */
function inOrder<T>(members: readonly T[], nameOf: (member: T) => string): readonly T[] {
  if (members.length < 2) return members;
  const named = members.map((member) => withName(member, nameOf(member)));
  const isRising = named.every((each, i) => {
    const before = named[i - 1];
    return before === undefined || compareNames(before, each) < 0;
  });
  if (isRising) return members;
  named.sort(compareNames);
  return named.filter(({ name }, i) => named[i + 1]?.name !== name).map(({ member }) => member);
}

export function parseJsonb(text: string): Buffer {
  return JsonbWriter.make(writeJson(text));
}

/** Parses a JSON text and returns a function that writes it as part of a `jsonb` value. */
export function writeJson(text: string): WriteJsonb {
  const document = parseJson(text);
  return (out) => out.part(document, 0);
}
