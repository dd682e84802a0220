/**
 * Translates the positions in stack traces from the built code to the source, such as `sql/plan/planner.ts:123`.
 *
 * The build writes all source maps into one file (build-source-maps.mjs). Each line has a key, and the source map of a
 * *section* of a module or script. A frame needs only its section to be decoded. Decoding a script's whole map would
 * stall a node and fill its heap.
 */
import fs from 'node:fs';
import modules from 'node:module';
import type { SourceMapPayload } from 'node:module';
import path from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { packageRoot } from './package.ts';

/** The file's name in dist. */
export const MAPS_FILE = 'source-maps.txt';
export const SECTION_LINES = 500;

/**
 * The start of a frame as V8 indents it, or as Vitest prints it with the function's name. The word `at` alone can also
 * be part of the text before a frame.
 */
const FRAME_START = /(?<= {2})at (async )?|\u276f (\S+ )?/;
/** The end of a frame's location. It is in parentheses if the function has a name. */
const POSITION = /(?<=\.c?js):(\d+):(\d+)(\)?)/;
/** A line break, or its escape between the frames of a trace in a JSON string. */
const FRAME_SEPARATOR = /(\n|\\n(?= +at ))/;

/** Returns the text that precedes the source map of a line. `file` is relative to dist, and `line` counts from 0. */
export function sectionKey(file: string, line: number): string {
  return `\n${file} ${Math.floor(line / SECTION_LINES)} `;
}

export class SourceLines {
  readonly #maps: Buffer;

  constructor(file: string) {
    this.#maps = fs.readFileSync(file);
  }

  /**
   * Translates every frame in a text, which may be a JSON log. Other text and unknown frames stay as they are. A
   * translated frame loses its colors, which Vitest prints even into a pipe.
   */
  translate(text: string): string {
    return text
      .split(FRAME_SEPARATOR)
      .map((piece) => this.#translateFrame(stripVTControlCharacters(piece)) ?? piece)
      .join('');
  }

  #translateFrame(frame: string): string | undefined {
    const at = FRAME_START.exec(frame) ?? /\bat (async )?/.exec(frame);
    const position = at && POSITION.exec(frame);
    if (!at || !position) return undefined;
    const [whole, line, column, parenthesis] = position;
    const start = parenthesis === '' ? at.index + at[0].length : frame.indexOf(' (', at.index) + 2;
    if (start <= at.index || start > position.index) return undefined;
    const folders = frame.slice(start, position.index).split(/[\\/]+/);
    const dist = folders.lastIndexOf('dist');
    if (dist === -1) return undefined;
    const source = this.#find(
      folders.slice(dist + 1).join('/'),
      Number(line) - 1,
      Number(column) - 1,
    );
    if (source === undefined) return undefined;
    return `${frame.slice(0, start)}${source}${parenthesis}${frame.slice(position.index + whole.length)}`;
  }

  #find(file: string, line: number, column: number): string | undefined {
    const key = sectionKey(file, line);
    const start = this.#maps.indexOf(key);
    if (start === -1) return undefined;
    const json = this.#maps.toString(
      'utf8',
      start + key.length,
      this.#maps.indexOf('\n', start + 1),
    );
    const map = new modules.SourceMap(JSON.parse(json) as SourceMapPayload);
    const entry = map.findEntry(line % SECTION_LINES, column);
    // For a line that has no source, `findEntry` returns the entry of an earlier line.
    if (!('generatedLine' in entry) || entry.generatedLine !== line % SECTION_LINES)
      return undefined;
    return `${entry.originalSource}:${entry.originalLine + 1}`;
  }
}

/** The file does not exist before the first build. */
export function ownMapsFile(): string {
  return path.join(packageRoot(), 'dist', MAPS_FILE);
}

/**
 * Returns a function that translates the traces of this process in a text. Call this at startup. The maps are read for
 * the first text that has a trace.
 *
 * `Error.prepareStackTrace` would be the wrong place: Node's streams read the `stack` of every socket error.
 */
export function traceTranslator(file = ownMapsFile()): (text: string) => string {
  const versionOfFile = (): string | undefined => {
    const stats = fs.statSync(file, { throwIfNoEntry: false });
    return stats && `${stats.ino} ${stats.ctimeMs}`;
  };
  const version = versionOfFile();
  let lines: SourceLines | undefined;
  return (text) => {
    if (!text.includes('    at ')) return text;
    try {
      // An upgrade replaces the package while the node runs, and the new maps would give wrong lines.
      if (lines === undefined && versionOfFile() === version) lines = new SourceLines(file);
      return lines?.translate(text) ?? text;
    } catch {
      // The trace must still be printed, for example if it reports a lack of file descriptors.
      return text;
    }
  };
}
