/** Validates the options of COPY by PostgreSQL's rules and fills in their defaults. */
import type { CopyOptions, Copy } from '../../parser/ast/ast-statement.ts';
import { SqlError, invalidParameterValue, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { decodeBigint } from '../../types/modules/integers.ts';
import type { TextEncoding } from '../../types/text/encoding.ts';
import { UTF8, encodingName, textEncoding } from '../../types/text/encoding.ts';

export interface BinaryCopyFormat {
  readonly format: 'binary';
  readonly encoding: TextEncoding;
}

export interface TextCopyFormat {
  readonly format: 'text' | 'csv';
  readonly delimiter: string;
  readonly null: string;
  readonly header: boolean | 'match';
  readonly encoding: TextEncoding;
  readonly quote: string;
  readonly escape: string;
  /** The names of the FORCE_QUOTE columns, or '*' for all. CSV only. */
  readonly forceQuote: '*' | ReadonlySet<string>;
  readonly forceNotNull: '*' | ReadonlySet<string>;
  readonly forceNull: '*' | ReadonlySet<string>;
  /** The text that stands for a column's default value. */
  readonly default?: string | undefined;
  /** Set by ON_ERROR ignore. */
  readonly skipping?: Skipping | undefined;
  /** The number of lines that precede this input, if it continues another. Errors count them. */
  readonly linesBefore?: number;
}

export interface Skipping {
  readonly rowsMax: number;
  readonly verbosity: CopyOptions['logVerbosity'];
}

export type CopyFormat = TextCopyFormat | BinaryCopyFormat;

/**
 * Validates the options and returns the format. `encoding` is the client's encoding, which applies unless the ENCODING
 * option is given.
 */
export function resolveCopyOptions(
  options: CopyOptions,
  direction: Copy['direction'],
  encoding: TextEncoding = UTF8,
): CopyFormat {
  const format = options.format ?? 'text';
  const dataEncoding = options.encoding === undefined ? encoding : encodingOf(options.encoding);
  const skipping = skippingOf(options, direction);
  if (format === 'binary') {
    checkBinary(options, direction);
    return { format, encoding: dataEncoding };
  }
  const isCsv = format === 'csv';
  const delimiter = options.delimiter ?? (isCsv ? ',' : '\t');
  const nullText = options.null ?? (isCsv ? '' : '\\N');
  const quote = options.quote ?? '"';
  checkDelimiter(delimiter, isCsv);
  checkNull(nullText, delimiter);
  checkCsvOnly(options, isCsv, direction);
  if (isCsv) checkCsv(delimiter, nullText, quote, options.escape ?? quote);
  if (options.header === 'match' && direction === 'to') {
    throw new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      'cannot use "match" with HEADER in COPY TO',
    );
  }
  const resolved = {
    format,
    delimiter,
    null: nullText,
    header: options.header ?? false,
    encoding: dataEncoding,
    quote,
    escape: options.escape ?? quote,
    forceQuote: namesOf(options.forceQuote),
    forceNotNull: namesOf(options.forceNotNull),
    forceNull: namesOf(options.forceNull),
    default: options.default,
    skipping,
  };
  if (options.default !== undefined) checkDefault(options.default, resolved, direction);
  return resolved;
}

function namesOf(columns: CopyOptions['forceQuote']): '*' | ReadonlySet<string> {
  return columns === '*' ? '*' : new Set(columns.map(({ name }) => name));
}

function skippingOf(
  { onError, rejectLimit, logVerbosity }: CopyOptions,
  direction: Copy['direction'],
): Skipping | undefined {
  if (onError !== undefined && direction === 'to')
    throw invalidParameterValue('COPY ON_ERROR cannot be used with COPY TO');
  const rowsMax = rejectLimit === undefined ? Infinity : Number(decodeBigint(rejectLimit));
  if (rowsMax <= 0)
    throw invalidParameterValue(`REJECT_LIMIT (${rowsMax}) must be greater than zero`);
  if (onError === 'ignore') return { rowsMax, verbosity: logVerbosity };
  if (rejectLimit === undefined) return undefined;
  throw invalidParameterValue('COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE');
}

function checkDefault(text: string, format: TextCopyFormat, direction: Copy['direction']): void {
  if (/[\r\n]/.test(text))
    throw invalidParameterValue(
      'COPY default representation cannot use newline or carriage return',
    );
  if (direction === 'to') throw notSupported('COPY DEFAULT cannot be used with COPY TO');
  if (text.includes(format.delimiter))
    throw notSupported('COPY delimiter character must not appear in the DEFAULT specification');
  if (format.format === 'csv' && text.includes(format.quote))
    throw notSupported('CSV quote character must not appear in the DEFAULT specification');
  if (text === format.null)
    throw notSupported('NULL specification and DEFAULT specification cannot be the same');
}

function encodingOf(text: string): TextEncoding {
  const name = encodingName(text);
  if (name === undefined) {
    const isUtf16 = /^(utf|ucs)\W?(16|2)/i.test(text);
    throw new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      'argument to option "encoding" must be a valid encoding name',
      { hint: isUtf16 ? 'UTF-16 is not supported. Save the file as UTF-8.' : undefined },
    );
  }
  const encoding = textEncoding(name);
  if (encoding !== undefined) return encoding;
  throw notSupported(`COPY in encoding "${name}" is not supported`, 'Save the file as UTF-8.');
}

function checkBinary(options: CopyOptions, direction: Copy['direction']): void {
  const given = { DELIMITER: options.delimiter, NULL: options.null, DEFAULT: options.default };
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `cannot specify ${name} in BINARY mode`);
  }
  if (options.header !== undefined && options.header !== false) {
    throw notSupported('cannot specify HEADER in BINARY mode');
  }
  checkCsvOnly(options, false, direction);
  if (options.onError === 'ignore')
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'only ON_ERROR STOP is allowed in BINARY mode');
}

function checkDelimiter(delimiter: string, isCsv: boolean): void {
  if (!isOneByte(delimiter)) {
    throw notSupported('COPY delimiter must be a single one-byte character');
  }
  if (delimiter === '\n' || delimiter === '\r') {
    throw invalidParameterValue('COPY delimiter cannot be newline or carriage return');
  }
  if (!isCsv && /[\\.a-z0-9]/.test(delimiter)) {
    throw invalidParameterValue(`COPY delimiter cannot be "${delimiter}"`);
  }
}

function checkNull(nullText: string, delimiter: string): void {
  if (/[\r\n]/.test(nullText)) {
    throw invalidParameterValue('COPY null representation cannot use newline or carriage return');
  }
  if (nullText.includes(delimiter)) {
    throw invalidParameterValue(
      'COPY delimiter character must not appear in the NULL specification',
    );
  }
}

function checkCsvOnly(options: CopyOptions, isCsv: boolean, direction: Copy['direction']): void {
  const hasForceQuote = options.forceQuote === '*' || options.forceQuote.length > 0;
  if (!isCsv) {
    if (options.quote !== undefined) throw notSupported('COPY quote available only in CSV mode');
    if (options.escape !== undefined) throw notSupported('COPY escape available only in CSV mode');
    if (hasForceQuote) throw notSupported('COPY force quote available only in CSV mode');
    if (options.forceNotNull.length > 0) {
      throw notSupported('COPY force not null available only in CSV mode');
    }
    if (options.forceNull.length > 0) {
      throw notSupported('COPY force null available only in CSV mode');
    }
  }
  if (hasForceQuote && direction === 'from') {
    throw notSupported('COPY force quote only available using COPY TO');
  }
  if (direction === 'to') {
    if (options.forceNotNull.length > 0) {
      throw notSupported('COPY force not null only available using COPY FROM');
    }
    if (options.forceNull.length > 0) {
      throw notSupported('COPY force null only available using COPY FROM');
    }
  }
}

function checkCsv(delimiter: string, nullText: string, quote: string, escape: string): void {
  if (!isOneByte(quote)) throw notSupported('COPY quote must be a single one-byte character');
  if (!isOneByte(escape)) throw notSupported('COPY escape must be a single one-byte character');
  if (delimiter === quote)
    throw invalidParameterValue('COPY delimiter and quote must be different');
  if (nullText.includes(quote)) {
    throw invalidParameterValue('CSV quote character must not appear in the NULL specification');
  }
}

function isOneByte(text: string): boolean {
  return text.length === 1 && text.charCodeAt(0) < 128;
}
