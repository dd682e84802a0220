/** Opens a text file: delimited text such as CSV and TSV, the text format of `COPY`, or a printed table. */
import type { RowSource } from '../cell.ts';
import type { Dialect } from './delimited-text.ts';
import { DelimitedText } from './delimited-text.ts';
import { describeSeparator, detectSeparator, separatorNamed } from './separator.ts';
import { decodedText, detectEncoding } from './text-encoding.ts';
import { openCopyText } from './copy-text-source.ts';
import { findPrintedTable } from './printed/find-table.ts';
import { openPrinted } from './printed/printed-source.ts';

/** Size of the sample at the start of the file from which the separator is detected. */
const SAMPLE_CHARS = 256 * 1024;

export interface TextOptions {
  readonly encoding?: string | undefined;
  readonly separator?: string | undefined;
  readonly quotes?: Dialect['quotes'];
  readonly escapes?: 'copy' | 'none' | undefined;
  readonly header?: number | undefined;
}

export async function openText(file: string, options: TextOptions): Promise<RowSource> {
  const encoding = await detectEncoding(file, options.encoding);
  const { sample, isWhole } = await beginningOf(file, encoding);
  const { escapes, quotes, header } = options;
  const chosen = options.separator === undefined ? undefined : separatorNamed(options.separator);
  if (escapes === 'copy') return openCopyText(file, encoding, chosen ?? '\t');
  const printed = chosen === undefined ? findPrintedTable(sample) : undefined;
  if (printed !== undefined && (header ?? printed.namesLine) === printed.namesLine)
    return openPrinted(file, encoding, printed);
  const separator = detectSeparator(sample, isWhole, options);
  const dialect = { separator: separator.character, quotes };
  return {
    description: `${encoding}, ${describeSeparator(separator)}`,
    separator: separator.character,
    mayHaveEscapes: escapes === undefined && ['\t', '|', ''].includes(separator.character),
    async *rows() {
      const hasDirective = separator.skippedChars > 0;
      const text = new DelimitedText(dialect, hasDirective ? 2 : 1);
      let skippedChars = separator.skippedChars;
      for await (const piece of decodedText(file, encoding)) {
        yield text.push(piece.slice(skippedChars));
        skippedChars = Math.max(0, skippedChars - piece.length);
      }
      yield text.end();
    },
  };
}

async function beginningOf(
  file: string,
  encoding: string,
): Promise<{ sample: string; isWhole: boolean }> {
  let sample = '';
  for await (const piece of decodedText(file, encoding)) {
    sample += piece;
    if (sample.length >= SAMPLE_CHARS) return { sample, isWhole: false };
  }
  return { sample, isWhole: true };
}
