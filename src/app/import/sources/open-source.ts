/**
 * Opens a file as a row source. The format is detected from the first bytes, because file extensions are unreliable.
 */
import fs from 'node:fs/promises';
import type { RowSource } from '../cell.ts';
import { ImportError } from '../import-error.ts';
import { openJsonLines } from './json-lines-source.ts';
import type { TextOptions } from './text-source.ts';
import { openText } from './text-source.ts';
import { openXlsx } from './xlsx/xlsx-source.ts';

export interface SourceOptions extends TextOptions {
  /** Sheet to import from a workbook. Defaults to the first one that is neither hidden nor empty. */
  readonly sheet?: string | undefined;
}

const ZIP = /^PK\x03\x04/;
/**
 * Matches the start of a JSON object, even after a comment line. The JSON Lines reader then reports that line as
 * invalid JSON.
 */
const JSON_OBJECT = /^(?:(?:```|\/\/|#).*\s+)?\{\s*["}]/;

/** Signatures of common unsupported formats, each with advice on how to convert the file. */
const UNSUPPORTED_FORMATS: readonly (readonly [beginning: RegExp, message: string])[] = [
  [
    /^\xd0\xcf\x11\xe0/,
    'the file is an .xls or password-protected workbook; save it as .xlsx without a password',
  ],
  [/^\x1f\x8b/, 'the file is compressed; decompress it with gunzip'],
  [
    /^<(?:table|html|!DOCTYPE|\?xml)\b/i,
    'the file is HTML or XML; export its data as CSV or .xlsx instead',
  ],
  [/^\\begin\{/, 'the file is LaTeX; export its data as CSV instead'],
  [/^%PDF/, 'the file is a PDF; export its source data as CSV or .xlsx instead'],
  [
    /^\[\s*[[{]/,
    "the file is a JSON array; convert it to one object per line, for example with jq -c '.[]'",
  ],
];

export async function openSource(file: string, options: SourceOptions): Promise<RowSource> {
  const beginning = await firstBytes(file);
  if (ZIP.test(beginning)) return openXlsx(file, options.sheet);
  if (options.sheet !== undefined) throw new ImportError('--sheet applies only to Excel workbooks');
  // Strip a byte order mark, and the zero bytes that UTF-16 adds to ASCII characters.
  const text = beginning.replace(/^(?:\xef\xbb\xbf|\xff\xfe|\xfe\xff)/, '').replaceAll('\0', '');
  const other = UNSUPPORTED_FORMATS.find(
    ([pattern]) => pattern.test(beginning) || pattern.test(text.trimStart()),
  );
  if (other !== undefined) throw new ImportError(other[1]);
  if (JSON_OBJECT.test(text.trimStart())) return openJsonLines(file, options.encoding);
  return openText(file, options);
}

async function firstBytes(file: string): Promise<string> {
  try {
    const handle = await fs.open(file);
    try {
      const { buffer, bytesRead } = await handle.read({ buffer: Buffer.alloc(256) });
      return buffer.subarray(0, bytesRead).toString('latin1');
    } finally {
      await handle.close();
    }
  } catch (error) {
    throw new ImportError(`cannot read ${file}: ${(error as Error).message}`);
  }
}
