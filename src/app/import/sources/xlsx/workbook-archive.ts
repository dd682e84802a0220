/**
 * Streams the parts of a workbook, which is a zip archive of XML documents. The uncompressed size is limited to guard
 * against zip bombs.
 */
import { SaxesParser } from 'saxes';
import type { Entry, ZipFile } from 'yauzl';
import { openPromise } from 'yauzl';
import { ImportError } from '../../import-error.ts';
import { quoteForMessage } from '../../../terminal/printable.ts';

const PARTS_MAX = 10_000;
/** Maximum compression ratio. Real sheets are repetitive, but do not compress this well. */
const COMPRESSION_RATIO_MAX = 250;
/** The compression ratio is not checked for parts up to this uncompressed size. */
const SMALL_BYTES = 64 * 1024 * 1024;
/** Maximum length of an XML text node. It is about 500 times Excel's limit for one cell. */
const TEXT_CHARS_MAX = 16 * 1024 * 1024;

/** Receives SAX-style events in document order. Element names have no namespace prefix. */
export interface XmlListener {
  open(name: string, attributes: Readonly<Record<string, string>>): void;
  text?(text: string): void;
  close?(name: string): void;
}

export class WorkbookArchive {
  readonly #zip: ZipFile;
  readonly #entries: ReadonlyMap<string, Entry>;

  private constructor(zip: ZipFile, entries: ReadonlyMap<string, Entry>) {
    this.#zip = zip;
    this.#entries = entries;
  }

  static async open(file: string): Promise<WorkbookArchive> {
    try {
      const zip = await openPromise(file, { lazyEntries: true, autoClose: false });
      const entries = new Map<string, Entry>();
      if (zip.entryCount > PARTS_MAX) throw new Error(`it has too many parts (${zip.entryCount})`);
      for await (const entry of zip.eachEntry()) entries.set(keyOf(entry.fileName), entry);
      return new WorkbookArchive(zip, entries);
    } catch (error) {
      throw new ImportError(`the workbook cannot be opened: ${(error as Error).message}`);
    }
  }

  has(name: string): boolean {
    return this.#entries.has(keyOf(name));
  }

  /**
   * Parses a part into `listener`, and yields the listener after each chunk. `bytesMax` limits the part's uncompressed
   * size.
   */
  async *read<L extends XmlListener>(
    name: string,
    listener: L,
    bytesMax: number,
  ): AsyncIterable<L> {
    const entry = this.#entries.get(keyOf(name));
    if (entry === undefined)
      throw new ImportError(`the workbook is missing the part ${quoteForMessage(name)}`);
    checkSize(entry, bytesMax);
    const parser = parserFor(listener);
    const decoder = new TextDecoder();
    let textChars = 0;
    try {
      // The size check cannot be evaded: the zip stream fails if a part is larger than its declared size.
      for await (const bytes of await this.#zip.openReadStreamPromise(entry)) {
        const piece = decoder.decode(bytes as Buffer, { stream: true });
        textChars = piece.includes('<') ? 0 : textChars + piece.length;
        if (textChars > TEXT_CHARS_MAX)
          throw new Error('it contains a text or tag that is too long');
        parser.write(piece);
        yield listener;
      }
      parser.close();
    } catch (error) {
      if (error instanceof ImportError) throw error;
      const { message } = error as Error;
      throw new ImportError(
        `the workbook's part ${quoteForMessage(name)} cannot be read: ${message}`,
      );
    }
    yield listener;
  }

  async readAll(name: string, listener: XmlListener, bytesMax: number): Promise<void> {
    const pieces = this.read(name, listener, bytesMax)[Symbol.asyncIterator]();
    while ((await pieces.next()).done !== true);
  }

  close(): void {
    this.#zip.close();
  }
}

/** Part names are case-insensitive. */
function keyOf(name: string): string {
  return name.toLowerCase();
}

function checkSize({ fileName, uncompressedSize, compressedSize }: Entry, bytesMax: number): void {
  const isBomb =
    uncompressedSize > SMALL_BYTES && uncompressedSize > COMPRESSION_RATIO_MAX * compressedSize;
  if (uncompressedSize <= bytesMax && !isBomb) return;
  const size = Math.ceil(uncompressedSize / 1024 / 1024);
  throw new ImportError(
    `the workbook's part ${quoteForMessage(fileName)} would decompress to ${size} MB, which exceeds the limit; save the sheet as CSV`,
  );
}

function parserFor(listener: XmlListener): SaxesParser {
  const parser = new SaxesParser();
  parser.on('opentag', ({ name, attributes }) => listener.open(localName(name), attributes));
  parser.on('text', (text) => listener.text?.(text));
  parser.on('cdata', (text) => listener.text?.(text));
  parser.on('closetag', ({ name }) => listener.close?.(localName(name)));
  return parser;
}

function localName(name: string): string {
  return name.slice(name.indexOf(':') + 1);
}
