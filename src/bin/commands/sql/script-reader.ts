/**
 * Reads a script line by line, in bounded memory. Bytes reach the server unchanged, so a script may set its own
 * `client_encoding`. Only UTF-16 is converted, and a byte order mark is removed.
 */
import { TextDecoder } from 'node:util';
import { QuorateError } from '../../../../base/errors.ts';

/** The limit for one line and for one statement. */
export const SCRIPT_TEXT_BYTES_MAX = 256 * 1024 * 1024;
const COPY_BATCH_BYTES = 64 * 1024;
const SIGNATURE_BYTES = 5;

/** Files that are mistaken for scripts, by their first bytes. */
const NOT_SCRIPTS: readonly (readonly [signature: string, problem: string])[] = [
  ['PGDMP', "is in pg_dump's custom format: load it with pg_restore"],
  ['\x1f\x8b', 'is compressed with gzip: pipe it through gunzip'],
  ['\x28\xb5\x2f\xfd', 'is compressed with zstd: pipe it through unzstd'],
  ['PK\x03\x04', 'is a zip archive or a workbook: unpack it, or use "quorate import"'],
  ['{\\rtf', 'is in Rich Text Format: save it as plain text'],
  ['\xff\xfe\0\0', 'is in UTF-32: save it as UTF-8'],
  ['\0\0\xfe\xff', 'is in UTF-32: save it as UTF-8'],
];

/** A problem with the input, after which the script cannot continue. */
export class ScriptError extends QuorateError<'script'> {
  override readonly name = 'ScriptError';

  constructor(problem: string) {
    super('script', problem);
  }
}

export class ScriptReader {
  /** The number of the line that was read last. */
  lineNumber = 0;
  readonly #chunks: AsyncIterator<Buffer>;
  /** The latest chunk, with one character per byte, and the position of its first unread byte. */
  #chunk = '';
  #at = 0;

  constructor(chunks: AsyncIterable<Buffer>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Returns the next line with its line break, as one character per byte. Returns undefined at the end. */
  async line(): Promise<string | undefined> {
    let line = '';
    for (;;) {
      const end = this.#chunk.indexOf('\n', this.#at) + 1;
      line += this.#take(end === 0 ? this.#chunk.length : end);
      if (line.length > SCRIPT_TEXT_BYTES_MAX) throw tooLong('line');
      if (end > 0 || !(await this.#fill())) break;
    }
    if (line === '') return undefined;
    this.lineNumber++;
    return line;
  }

  /** Yields the data of a `COPY FROM STDIN`. Text ends before a line `\.`, and binary data at the end of the input. */
  async *copyData(isBinary: boolean): AsyncGenerator<Buffer> {
    if (isBinary) {
      do yield Buffer.from(this.#take(this.#chunk.length), 'latin1');
      while (await this.#fill());
      return;
    }
    let batch = '';
    for (let line = await this.line(); line !== undefined; line = await this.line()) {
      if (/^\\\.\r?\n?$/.test(line)) break;
      batch += line;
      if (batch.length < COPY_BATCH_BYTES) continue;
      yield Buffer.from(batch, 'latin1');
      batch = '';
    }
    if (batch !== '') yield Buffer.from(batch, 'latin1');
  }

  async skipCopyData(): Promise<void> {
    const batches = this.copyData(false);
    while ((await batches.next()).done !== true);
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  #take(end: number): string {
    const text = this.#chunk.slice(this.#at, end);
    this.#at = end;
    return text;
  }

  async #fill(): Promise<boolean> {
    const next = await this.#chunks.next();
    if (next.done === true) return false;
    [this.#chunk, this.#at] = [next.value.toString('latin1'), 0];
    return true;
  }
}

export function tooLong(what: 'line' | 'statement'): ScriptError {
  return new ScriptError(`a ${what} is longer than ${SCRIPT_TEXT_BYTES_MAX / 2 ** 20} MiB`);
}

/** Yields the bytes of a text file without its byte order mark, and converts UTF-16 to UTF-8. */
export async function* textBytes(source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let head = Buffer.alloc(0);
  let convert: Converter | undefined;
  for await (const chunk of source) {
    if (convert !== undefined) {
      yield convert(chunk);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    if (head.length < SIGNATURE_BYTES && !head.includes('\n')) continue;
    convert = converterFor(head);
    yield convert(withoutMark(head));
  }
  if (convert === undefined) yield (convert = converterFor(head))(withoutMark(head));
  yield convert();
}

/** The call without bytes ends the input. */
type Converter = (bytes?: Buffer) => Buffer;

function converterFor(head: Buffer): Converter {
  const start = head.toString('latin1', 0, SIGNATURE_BYTES);
  const [, problem] = NOT_SCRIPTS.find(([signature]) => start.startsWith(signature)) ?? [];
  if (problem !== undefined) throw new ScriptError(`the input ${problem}`);
  const encoding = utf16EncodingOf(head);
  if (encoding === undefined) return (bytes) => bytes ?? Buffer.alloc(0);
  const decoder = new TextDecoder(encoding, { fatal: true });
  return (bytes) => {
    try {
      return Buffer.from(decoder.decode(bytes, { stream: bytes !== undefined }));
    } catch {
      throw new ScriptError('the input begins as UTF-16, but is damaged or cut off');
    }
  };
}

/** Without a byte order mark, UTF-16 shows in the zero bytes of its first two characters, which are ASCII in SQL. */
function utf16EncodingOf([a, b, c, d]: Buffer): string | undefined {
  if ((a === 0xff && b === 0xfe) || (a !== 0 && b === 0 && c !== 0 && d === 0)) return 'utf-16le';
  if ((a === 0xfe && b === 0xff) || (a === 0 && b !== 0 && c === 0 && d !== 0)) return 'utf-16be';
  return undefined;
}

function withoutMark(head: Buffer): Buffer {
  return head.toString('latin1', 0, 3) === '\xef\xbb\xbf' ? head.subarray(3) : head;
}
