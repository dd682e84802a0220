/** Formats rows as lines for COPY TO in the text and CSV formats, as PostgreSQL does. */
import type { Datum } from '../../types/datum.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { textEncoderFor } from '../../types/text-format.ts';
import { BYTE_ORDER_MARK } from './copy-lines.ts';
import type { TextCopyFormat } from './copy-options.ts';
import { escaped } from '../../types/text/escaping.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
  '\\': '\\\\',
};

/** The output of COPY TO, in order: an optional header, the rows, and an optional trailer. */
export interface CopyOutput {
  header(): string | Uint8Array | undefined;
  row(values: readonly Datum[]): string | Uint8Array;
  end(): string | Uint8Array | undefined;
}

interface Columns {
  readonly names: readonly string[];
  readonly types: readonly SqlType[];
}

export class TextCopyWriter implements CopyOutput {
  readonly #columns: Columns;
  readonly #format: TextCopyFormat;
  readonly #values: FormatContext;
  /**
   * True if the COPY encoding differs from the client's. Lines are then returned as bytes. Otherwise the caller encodes
   * the strings.
   */
  readonly #isRecoded: boolean;
  readonly #line: CopyLineWriter;
  readonly #encoders: readonly ReturnType<typeof textEncoderFor>[];
  #isFirst = true;

  constructor(
    columns: Columns,
    format: TextCopyFormat,
    values: FormatContext,
    clientEncoding: TextEncoding,
  ) {
    this.#columns = columns;
    this.#format = format;
    this.#values = values;
    this.#encoders = columns.types.map(textEncoderFor);
    this.#isRecoded = format.encoding !== clientEncoding;
    this.#line = copyLineWriter(format, columns.names);
  }

  header(): string | Uint8Array | undefined {
    const header = copyHeader(this.#format, this.#columns.names);
    if (header === undefined) return undefined;
    this.#isFirst = false;
    return this.#encoded(header);
  }

  row(values: readonly Datum[]): string | Uint8Array {
    const line = this.#line(
      this.#encoders.map((encode, i) => {
        const value = values[i] ?? null;
        return value === null ? null : encode(value, this.#values);
      }),
    );
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    return this.#encoded(isFirst ? asFirstLine(line, this.#format) : line);
  }

  end(): undefined {
    return undefined;
  }

  #encoded(line: string): string | Uint8Array {
    return this.#isRecoded ? this.#format.encoding.encode(line) : line;
  }
}

/** Formats a row as a line, including the newline. */
export type CopyLineWriter = (fields: readonly (string | null)[]) => string;

export function copyLineWriter(format: TextCopyFormat, columns: readonly string[]): CopyLineWriter {
  const write = format.format === 'text' ? textField(format) : csvField(format, columns);
  return (fields) => {
    const isOnly = fields.length === 1;
    let line = '';
    for (let i = 0; i < fields.length; i++)
      line += (i === 0 ? '' : format.delimiter) + write(fields[i] ?? null, i, isOnly);
    return line + '\n';
  };
}

/** Escapes a U+FEFF at the start of the first line, so that a reader does not mistake it for a byte order mark. */
function asFirstLine(line: string, format: TextCopyFormat): string {
  if (!line.startsWith(BYTE_ORDER_MARK)) return line;
  if (format.format === 'csv') return format.quote + format.quote + line;
  return '\\xEF\\xBB\\xBF' + line.slice(1);
}

/** Returns the header line, or undefined if the HEADER option is off. */
export function copyHeader(format: TextCopyFormat, columns: readonly string[]): string | undefined {
  if (format.header === false) return undefined;
  const plain: TextCopyFormat = { ...format, forceQuote: new Set() };
  return copyLineWriter(plain, columns)(columns);
}

type FieldWriter = (field: string | null, index: number, isOnly: boolean) => string;

function textField(format: TextCopyFormat): FieldWriter {
  const { delimiter } = format;
  const special = new RegExp(`[\\b\\f\\n\\r\\t\\v\\\\${escapeForClass(delimiter)}]`, 'g');
  // Most fields need no escape, and a test is cheaper than a replacement that finds nothing.
  const anySpecial = new RegExp(special.source);
  return (field) => {
    if (field === null) return format.null;
    if (!anySpecial.test(field)) return field;
    return escaped(field, special, (c) => ESCAPES[c] ?? `\\${c}`, Infinity);
  };
}

function csvField(format: TextCopyFormat, columns: readonly string[]): FieldWriter {
  const { delimiter, quote, escape, forceQuote } = format;
  const special = new RegExp(`[\\n\\r${escapeForClass(delimiter)}${escapeForClass(quote)}]`);
  const inQuotes = new RegExp(`[${escapeForClass(quote)}${escapeForClass(escape)}]`, 'g');
  return (field, index, isOnly) => {
    if (field === null) return format.null;
    const isQuoted =
      field === format.null ||
      (isOnly && field === '\\.') ||
      special.test(field) ||
      forceQuote === '*' ||
      forceQuote.has(columns[index] ?? '');
    return isQuoted ? quote + escaped(field, inQuotes, (c) => escape + c, Infinity) + quote : field;
  };
}

function escapeForClass(c: string): string {
  return /[\\\]^-]/.test(c) ? `\\${c}` : c;
}
