/**
 * Shows the progress of an import, a backup or a restore. On a terminal, one line is redrawn in place. Other outputs
 * get a new line every ten seconds.
 */

import { printable } from './printable.ts';

const DRAW_MS = 100;
const PRINT_MS = 10_000;
const BAR_WIDTH = 24;
const MIB = 1 << 20;

interface Output {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export class ProgressLine {
  readonly #output: Output;
  readonly #startMs = performance.now();
  #lastMs = this.#startMs;
  #isDrawn = false;

  constructor(output: Output) {
    this.#output = output;
  }

  /** Updates the progress line, with rate limiting. `total` is undefined until the number of rows is known. */
  show(what: string, count: number, total?: number): void {
    if (!this.#isDue()) return;
    this.#draw(
      total === undefined
        ? `${what}: ${count} rows`
        : `${what}: ${count} of ${total} rows (${Math.floor((100 * count) / total)} %)`,
    );
  }

  /** Like `show`, with a bar on a terminal. `totalBytes` is an estimate, or 0 if it is unknown. */
  showBytes(what: string, doneBytes: number, totalBytes: number): void {
    if (!this.#isDue()) return;
    const done = (doneBytes / MIB).toFixed(1);
    if (totalBytes <= 0) {
      this.#draw(`${what}: ${done} MiB`);
      return;
    }
    const percent = Math.min(99, Math.floor((100 * doneBytes) / totalBytes));
    const total = (Math.max(doneBytes, totalBytes) / MIB).toFixed(1);
    const filled = '#'.repeat(Math.round((percent * BAR_WIDTH) / 100));
    const bar = this.#output.isTTY === true ? `[${filled.padEnd(BAR_WIDTH, '-')}] ` : '';
    this.#draw(`${what}: ${bar}${done} of about ${total} MiB (${percent} %)`);
  }

  /** Like `show`, with any text. On a terminal it is cut to one line. */
  showText(text: string): void {
    if (this.#isDue()) this.#draw(printable(text).slice(0, (this.#output.columns ?? Infinity) - 1));
  }

  #isDue(): boolean {
    return performance.now() - this.#lastMs >= (this.#output.isTTY === true ? DRAW_MS : PRINT_MS);
  }

  #draw(line: string): void {
    const isTerminal = this.#output.isTTY === true;
    this.#lastMs = performance.now();
    this.#output.write(isTerminal ? `\r${line}\x1b[K` : `${line}\n`);
    this.#isDrawn = isTerminal;
  }

  /** Prints a message on a line of its own. */
  print(text: string): void {
    this.clear();
    this.#output.write(`${text}\n`);
  }

  /** Erases the progress line. Call it before printing anything else. */
  clear(): void {
    if (this.#isDrawn) this.#output.write('\r\x1b[K');
    this.#isDrawn = false;
  }
}
