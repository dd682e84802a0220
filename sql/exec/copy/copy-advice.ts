/**
 * Builds the hints for COPY FROM errors: what is probably wrong with the data, and how to fix it. Files saved by people
 * and spreadsheets often have unexpected separators, number or date formats, encodings, or lines that are not data.
 * These heuristics only produce hints and warnings. They never affect how the data is read.
 */
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isNumericCategory } from '../../types/type-registry.ts';
import type { TextCopyFormat } from './copy-options.ts';
import { fieldsOfLine } from './copy-reader.ts';

interface Source {
  readonly format: TextCopyFormat;
  readonly table: string;
  /** The columns that COPY reads, in input order. */
  readonly columns: readonly { readonly name: string; readonly type: SqlType }[];
}

export interface CopyProblem extends Source {
  /** The header line that the HEADER option skipped, if any. */
  readonly header: string | undefined;
  readonly line: number;
  readonly text: string;
  /** The value that could not be parsed as its column's type, if any. */
  readonly value: { readonly text: string; readonly type: SqlType } | undefined;
}

const SEPARATORS: readonly (readonly [separator: string, name: string, shown: string])[] = [
  [';', 'semicolons', "';'"],
  ['\t', 'tabs', "E'\\t'"],
  ['|', 'bars', "'|'"],
  [',', 'commas', "','"],
];
const NO_VALUE = /^(|n\/?a|nan|null|nil|none|-+|\?|\.|unknown|missing)$/i;
const SPREADSHEET_ERROR = /^#(DIV\/0!|N\/A|NAME\?|NULL!|NUM!|REF!|VALUE!)$/;
const NUMBER = /^[+-]?(\d+(?:\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;
const NAMES_SHOWN_MAX = 30;

export function adviceOn(problem: CopyProblem): string | undefined {
  const { format, columns, header, line, text, value } = problem;
  const fields = fieldsOfLine(text, format);
  if (text.trim() === '') return `Line ${line} is empty. Remove it.`;
  if (fields !== undefined && areNames(fields, columns)) {
    if (line > 1) return `Line ${line} contains the column names. Remove the lines above it.`;
    return header === undefined
      ? 'The first line contains the column names. Use the HEADER option.'
      : adviceOnMatch(header, problem);
  }
  return (
    otherSeparator(problem) ??
    (header === undefined ? undefined : otherColumns(header, problem)) ??
    (value === undefined ? undefined : (quotes(value.text, format) ?? adviceOnValue(value))) ??
    (fields?.length === columns.length + 1 && (fields.at(-1) ?? '') === ''
      ? 'The line ends with a delimiter. Remove the trailing delimiter.'
      : undefined)
  );
}

/** Returns the hint for a header line that HEADER MATCH rejects. */
function adviceOnMatch(header: string, source: Source): string {
  return (
    otherColumns(header, source) ??
    (fieldsOfLine(header, source.format)?.length === source.columns.length
      ? 'The names differ only in case or spacing. Use HEADER without MATCH.'
      : 'The line ends with a delimiter. Remove the trailing delimiter.')
  );
}

/**
 * Returns a warning about a suspicious header line after a successful COPY. `isData` checks whether the line could be a
 * data row.
 */
export function warningForHeader(
  problem: Source,
  header: string,
  isData: (fields: readonly (string | null)[]) => boolean,
): { readonly message: string; readonly hint: string } | undefined {
  const fields = fieldsOfLine(header, problem.format);
  const { columns, table } = problem;
  if (fields?.length !== columns.length) return undefined;
  const names = fields.map(folded);
  const known = columns.map(({ name }) => folded(name));
  if (names.every((name, i) => name === known[i])) return undefined;
  if (new Set(names).size === names.length && names.every((name) => known.includes(name))) {
    return {
      message:
        'the column order of the header differs from the order in which COPY reads the columns',
      hint: `If the header is correct, use ${columnList(table, names, problem.columns)}.`,
    };
  }
  if (names.some((name) => known.includes(name)) || !isData(fields)) return undefined;
  return {
    message: 'the first line looks like data, and was skipped as the header',
    hint: 'If the data has no header, omit the HEADER option.',
  };
}

/**
 * Returns the hint for a row that was parsed but could not be inserted. `isEmpty` means that all of its values are
 * NULL.
 */
export function adviceOnRow(
  source: Source,
  header: string | undefined,
  line: number,
  isEmpty: boolean,
): string | undefined {
  if (!isEmpty) return undefined;
  const advice = header === undefined ? undefined : otherColumns(header, source);
  return advice ?? `Line ${line} has no values. Remove it.`;
}

/** Returns the hint for bytes that are invalid in the input's encoding. */
export function adviceOnBytes(bytes: Uint8Array, format: TextCopyFormat): string | undefined {
  const hasMark =
    (bytes[0] === 0xff && bytes[1] === 0xfe) || (bytes[0] === 0xfe && bytes[1] === 0xff);
  const zeros = bytes.reduce((count, byte) => (byte === 0 ? count + 1 : count), 0);
  if (hasMark || zeros * 3 > bytes.length) {
    return 'The data looks like UTF-16, which Windows programs call "Unicode". Save it as UTF-8.';
  }
  if (zeros > 0) return 'Text cannot contain the NUL character (0x00). Remove it.';
  if (format.encoding.name !== 'UTF8') return undefined;
  return (
    'The data is not valid UTF-8. Save it as UTF-8, or specify its encoding, ' +
    "such as ENCODING 'WIN1252' for Western European Windows files."
  );
}

function otherSeparator({ format, columns, text }: CopyProblem): string | undefined {
  const count = columns.length;
  if (count < 2 || fieldsOfLine(text, format)?.length === count) return undefined;
  const csv: TextCopyFormat = { ...format, format: 'csv', quote: '"', escape: '"' };
  for (const [delimiter, name, shown] of SEPARATORS) {
    if (delimiter === format.delimiter && format.format === 'csv') continue;
    if (fieldsOfLine(text, { ...csv, delimiter })?.length !== count) continue;
    if (format.format === 'csv') {
      return `The fields are separated by ${name}. Use the option DELIMITER ${shown}.`;
    }
    const rest = delimiter === ',' ? '' : `, DELIMITER ${shown}`;
    return `The data looks like CSV. Use FORMAT csv${rest}.`;
  }
  return undefined;
}

/** Returns a hint if the header names different columns than COPY reads, or does not look like a header. */
function otherColumns(header: string, { format, table, columns }: Source): string | undefined {
  const fields = fieldsOfLine(header, format) ?? [];
  const names = fields.map(folded);
  const known = new Set(columns.map(({ name }) => folded(name)));
  const unknown = names.filter((name) => !known.has(name));
  if (unknown.length === names.length) {
    const filled = fields.filter((field) => field !== null).length;
    if (fields.length === columns.length && filled > 1) return undefined;
    return (
      'The first line is skipped as the header, but does not contain the column names. ' +
      'If it is a title, remove it.'
    );
  }
  if (unknown.length > 0) {
    if (unknown.every((name) => name === '')) return undefined;
    const shown = unknown.filter((name) => name !== '').slice(0, NAMES_SHOWN_MAX);
    return `The header has columns that COPY does not read: ${shown.map((name) => `"${name}"`).join(', ')}.`;
  }
  const isSame =
    names.length === columns.length && columns.every(({ name }, i) => folded(name) === names[i]);
  if (isSame || new Set(names).size < names.length) return undefined;
  return `The header does not match the columns that COPY reads. Use ${columnList(table, names, columns)}.`;
}

/** Returns a hint if a value is quoted, because the text format treats quotes as data. */
function quotes(value: string, { format, delimiter }: TextCopyFormat): string | undefined {
  if (format === 'csv' || !/^"|"$/.test(value)) return undefined;
  const shown = delimiter === '\t' ? "E'\\t'" : `'${delimiter}'`;
  return `The values are quoted, as in CSV. Use the options FORMAT csv, DELIMITER ${shown}.`;
}

function adviceOnValue({ text, type }: { text: string; type: SqlType }): string | undefined {
  const plain = text.trim();
  if (SPREADSHEET_ERROR.test(plain))
    return 'The value is an error code from a spreadsheet formula.';
  if (NO_VALUE.test(plain)) {
    return `If "${text}" represents a missing value, use the option NULL '${text.replaceAll("'", "''")}'.`;
  }
  if (isNumericCategory(type)) return adviceOnNumber(plain, type);
  return type.name === 'date' || type.name.startsWith('timestamp')
    ? adviceOnDate(plain)
    : undefined;
}

function adviceOnNumber(text: string, type: SqlType): string | undefined {
  if (NUMBER.test(text)) {
    return /^int|oid/.test(type.name) && /[.e]/i.test(text)
      ? 'The column has an integer type. Save the numbers without a fractional part.'
      : undefined;
  }
  if (
    /^[+-]?\d{1,3}([ ,.'’\u00a0\u202f]\d{3})+([.,]\d+)?$/.test(text) &&
    !/^[+-]?\d+[.]\d+$/.test(text)
  ) {
    return 'The number contains thousands separators. Save it without them.';
  }
  if (/^[+-]?\d*,\d+$/.test(text)) {
    return 'The number has a decimal comma. Save it with a decimal point.';
  }
  return /\d/.test(text)
    ? 'The value contains characters that are not part of a number.'
    : undefined;
}

function adviceOnDate(text: string): string | undefined {
  if (/^\d{5}([.,]\d+)?$/.test(text)) {
    return 'The value looks like a spreadsheet serial date. Format the column as a date, such as 2024-12-31.';
  }
  const [, day, month] = /^(\d{1,2})[./-](\d{1,2})[./-]\d{2,4}\b/.exec(text) ?? [];
  if (Number(day) <= 12 || Number(month) > 12 || day === undefined) return undefined;
  return "The date has the day before the month. Run SET datestyle = 'ISO, DMY' before COPY.";
}

/**
 * Checks whether the fields look like column names. A majority must match, so that one differing name does not prevent
 * detection.
 */
function areNames(fields: readonly (string | null)[], columns: Source['columns']): boolean {
  const known = new Set(columns.map(({ name }) => folded(name)));
  const count = fields.filter((field) => field !== null && known.has(folded(field))).length;
  return count * 2 > Math.max(fields.length, columns.length);
}

function columnList(table: string, names: readonly string[], columns: Source['columns']): string {
  const list = names.map(
    (name) => columns.find((column) => folded(column.name) === name)?.name ?? name,
  );
  const shown = list.slice(0, NAMES_SHOWN_MAX).map(quoteIdentifier).join(', ');
  return `COPY ${quoteIdentifier(table)} (${shown}${list.length > NAMES_SHOWN_MAX ? ', ...' : ''})`;
}

function folded(name: string | null): string {
  return (name ?? '').trim().toLowerCase();
}
