/** COPY output: rows of text fields to lines, in text or CSV format, as Postgres writes them. */
import type { Datum } from '../types/datum.ts';
import type { TextEncoding } from '../types/encoding.ts';
import type { FormatContext } from '../types/format-context.ts';
import type { SqlType } from '../types/sql-type.ts';
import { encodeText } from '../types/text-format.ts';
import { BYTE_ORDER_MARK } from './copy-lines.ts';
import type { TextCopyFormat } from './copy-options.ts';
import { escaped } from '../types/escaping.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
  '\\': '\\\\',
};

/** What COPY TO sends, in order: the header if there is one, rows, and what may stand behind them. */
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
  /** Text is the sink's to encode; in another encoding than the client's it goes as bytes. */
  readonly #isRecoded: boolean;
  readonly #line: CopyLineWriter;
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
      this.#columns.types.map((type, i) => {
        const value = values[i] ?? null;
        return value === null ? null : encodeText(type, value, this.#values);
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

/** Makes the line of a row, newline included. */
export type CopyLineWriter = (fields: readonly (string | null)[]) => string;

export function copyLineWriter(format: TextCopyFormat, columns: readonly string[]): CopyLineWriter {
  const write = format.format === 'text' ? textField(format) : csvField(format, columns);
  return (fields) => {
    const isOnly = fields.length === 1;
    return fields.map((field, i) => write(field, i, isOnly)).join(format.delimiter) + '\n';
  };
}

/** A value that begins with the character of a byte order mark is not to be taken for one where it comes first. */
function asFirstLine(line: string, format: TextCopyFormat): string {
  if (!line.startsWith(BYTE_ORDER_MARK)) return line;
  if (format.format === 'csv') return format.quote + format.quote + line;
  return '\\xEF\\xBB\\xBF' + line.slice(1);
}

/** The header line, or undefined when none is wanted. */
export function copyHeader(format: TextCopyFormat, columns: readonly string[]): string | undefined {
  if (format.header === false) return undefined;
  const plain: TextCopyFormat = { ...format, forceQuote: new Set() };
  return copyLineWriter(plain, columns)(columns);
}

type FieldWriter = (field: string | null, index: number, isOnly: boolean) => string;

function textField(format: TextCopyFormat): FieldWriter {
  const { delimiter } = format;
  const special = new RegExp(`[\\b\\f\\n\\r\\t\\v\\\\${escapeForClass(delimiter)}]`, 'g');
  return (field) => {
    if (field === null) return format.null;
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
