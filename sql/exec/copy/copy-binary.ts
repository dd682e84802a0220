/**
 * Reads and writes PostgreSQL's binary COPY format. The header has a signature, flags and the length of a header
 * extension. Each row has a field count, followed by the length and bytes of each field. A field count of -1 ends the
 * data.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import { SqlError, badCopyFormat } from '../../errors/sql-error.ts';
import { binaryDecoderFor, binaryEncoderFor } from '../../types/binary-format.ts';
import type { Datum } from '../../types/datum.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { withCopyContext } from './copy-errors.ts';
import type { CopyInput, CopyPlace, CopyRow, CopySource } from './copy-input.ts';
import { RECORD_BYTES_MAX, tooLong } from './copy-lines.ts';
import type { BinaryCopyFormat } from './copy-options.ts';
import type { CopyOutput } from './copy-writer.ts';
import { threshold } from '../../../base/thresholds.ts';

const SIGNATURE = Buffer.from('PGCOPY\n\xff\r\n\0', 'latin1');
const FLAGS_AT = SIGNATURE.length;
/** The offset of the header extension's length. No extensions are defined. */
const LENGTH_AT = FLAGS_AT + 4;
const HEADER_BYTES = LENGTH_AT + 4;
/** Header flag of old PostgreSQL versions: each row begins with an OID. */
const HAS_OIDS = 1 << 16;
/** The header flags that a reader must reject if it does not understand them. */
const CRITICAL = 0xffff0000;
const FIRST_BYTES = threshold('copy-binary.FIRST_BYTES', 1 << 16, 8);

export class BinaryCopyInput implements CopyInput {
  readonly #source: CopySource;
  readonly #decoders: readonly ReturnType<typeof binaryDecoderFor>[];
  #buffer = Buffer.allocUnsafe(FIRST_BYTES.value);
  /** The unread bytes of `#buffer` are those from `#start` to `#end`. */
  #start = 0;
  #end = 0;
  #isComplete = false;
  #hasHeader = false;
  #isOver = false;
  #line = 0;
  /** The name of the column being read, for error messages. */
  #column: string | undefined;

  constructor(source: CopySource, { encoding }: BinaryCopyFormat) {
    this.#source = source;
    this.#decoders = source.columns.map(({ type }) => binaryDecoderFor(type, encoding));
  }

  push(chunk: Uint8Array): void {
    const kept = this.#buffer.subarray(this.#start, this.#end);
    if (this.#end + chunk.length > this.#buffer.length) {
      let size = this.#buffer.length;
      while (size < kept.length + chunk.length) size *= 2;
      const buffer = size === this.#buffer.length ? this.#buffer : Buffer.allocUnsafe(size);
      buffer.set(kept);
      this.#buffer = buffer;
      this.#start = 0;
      this.#end = kept.length;
    }
    this.#buffer.set(chunk, this.#end);
    this.#end += chunk.length;
  }

  finish(): void {
    this.#isComplete = true;
  }

  next(): CopyRow | undefined {
    if (!this.#hasHeader && !this.#readHeader()) return undefined;
    try {
      if (!this.#isOver) return this.#readRow();
      this.#expectNothing();
      return undefined;
    } catch (error) {
      throw error instanceof SqlError ? this.withLocation(error) : error;
    }
  }

  withLocation(error: SqlError): SqlError {
    const where = this.#column === undefined ? '' : `, column ${this.#column}`;
    return withCopyContext(this.#source.table, error, `line ${this.#line}${where}`);
  }

  withRowLocation(error: SqlError, { line }: CopyPlace): SqlError {
    return withCopyContext(this.#source.table, error, `line ${line}`);
  }

  warning(): undefined {
    return undefined;
  }

  /** Reads the file header. Returns false if more input is needed. */
  #readHeader(): boolean {
    const unknown = 'COPY file signature not recognized';
    const known = this.#buffer.subarray(this.#start, Math.min(this.#end, FLAGS_AT));
    if (!known.equals(SIGNATURE.subarray(0, known.length))) throw badCopyFormat(unknown);
    if (!this.#hasOrEnds(FLAGS_AT, unknown)) return false;
    if (!this.#hasOrEnds(LENGTH_AT, 'invalid COPY file header (missing flags)')) return false;
    const flags = this.#buffer.readUInt32BE(FLAGS_AT);
    if ((flags & HAS_OIDS) !== 0) throw badCopyFormat('invalid COPY file header (WITH OIDS)');
    if ((flags & CRITICAL) !== 0)
      throw badCopyFormat('unrecognized critical flags in COPY file header');
    const missing = 'invalid COPY file header (missing length)';
    if (!this.#hasOrEnds(HEADER_BYTES, missing)) return false;
    const extension = this.#buffer.readInt32BE(LENGTH_AT);
    if (extension < 0) throw badCopyFormat(missing);
    const end = HEADER_BYTES + extension;
    if (!this.#hasOrEnds(end, 'invalid COPY file header (wrong length)')) return false;
    this.#start += end;
    this.#hasHeader = true;
    return true;
  }

  #readRow(): CopyRow | undefined {
    // The end marker is optional, as it is in PostgreSQL.
    if (this.#isComplete && this.#start === this.#end) return undefined;
    if (!this.#hasOrEnds(2)) return undefined;
    const { columns } = this.#source;
    const count = this.#buffer.readInt16BE(this.#start);
    this.#line++;
    if (count === -1) {
      this.#start += 2;
      this.#isOver = true;
      this.#expectNothing();
      return undefined;
    }
    if (count !== columns.length) {
      throw badCopyFormat(`row field count is ${count}, expected ${columns.length}`);
    }
    const fields = this.#fields(columns);
    if (fields === undefined) {
      this.#line--;
      return undefined;
    }
    const values = columns.map(({ name }, i): Datum => {
      const field = fields[i] ?? null;
      this.#column = name;
      return field === null ? null : (this.#decoders[i]?.(field) ?? null);
    });
    this.#column = undefined;
    return { line: this.#line, values };
  }

  /** Splits the next row into its fields. Returns undefined if more input is needed. */
  #fields(columns: CopySource['columns']): (Buffer | null)[] | undefined {
    const places: (readonly [from: number, to: number] | undefined)[] = [];
    let at = 2;
    for (const { name } of columns) {
      this.#column = name;
      if (!this.#hasOrEnds(at + 4)) return undefined;
      const length = this.#buffer.readInt32BE(this.#start + at);
      at += 4;
      if (length < -1) throw badCopyFormat('invalid field size');
      if (length === -1) {
        places.push(undefined);
        continue;
      }
      if (!this.#hasOrEnds(at + length)) return undefined;
      places.push([at, at + length]);
      at += length;
    }
    // Copy the row, because the buffer is reused.
    const row = Buffer.from(this.#buffer.subarray(this.#start, this.#start + at));
    this.#start += at;
    return places.map((place) => (place === undefined ? null : row.subarray(...place)));
  }

  #expectNothing(): void {
    if (this.#start < this.#end) throw badCopyFormat('received copy data after EOF marker');
  }

  /**
   * Checks that `count` unread bytes are available. Returns false if more input is needed, and throws if the input has
   * ended.
   */
  #hasOrEnds(count: number, message = 'unexpected EOF in COPY data'): boolean {
    if (this.#end - this.#start >= count) return true;
    if (count > RECORD_BYTES_MAX) throw tooLong(false);
    if (this.#isComplete) throw badCopyFormat(message);
    return false;
  }
}

/** Writes rows in the binary format. As in PostgreSQL, the file header is sent together with the first row. */
export class BinaryCopyWriter implements CopyOutput {
  readonly #encoders: readonly ReturnType<typeof binaryEncoderFor>[];
  readonly #encoding: TextEncoding;
  readonly #out = new ByteWriter(1024);
  #isBegun = false;

  constructor(types: readonly SqlType[], encoding: TextEncoding) {
    this.#encoders = types.map(binaryEncoderFor);
    this.#encoding = encoding;
  }

  header(): undefined {
    return undefined;
  }

  row(values: readonly Datum[]): Uint8Array {
    const out = this.#begin();
    out.u8(this.#encoders.length >> 8);
    out.u8(this.#encoders.length & 255);
    this.#encoders.forEach((encode, i) => {
      const value = values[i] ?? null;
      if (value === null) {
        out.u32(0xffffffff);
        return;
      }
      const start = out.beginSized();
      encode(value, out, this.#encoding);
      out.endSized(start);
    });
    return out.view();
  }

  end(): Uint8Array {
    const out = this.#begin();
    out.u8(255);
    out.u8(255);
    return out.view();
  }

  #begin(): ByteWriter {
    this.#out.reset();
    if (!this.#isBegun) {
      this.#out.raw(SIGNATURE);
      this.#out.u32(0);
      this.#out.u32(0);
    }
    this.#isBegun = true;
    return this.#out;
  }
}
