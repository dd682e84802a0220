/**
 * Shows the progress of an import. On a terminal, one line is redrawn in place. Other outputs get a new line every ten
 * seconds.
 */

const DRAW_MS = 100;
const PRINT_MS = 10_000;

interface Output {
  readonly isTTY?: boolean;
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
    const nowMs = performance.now();
    const isTerminal = this.#output.isTTY === true;
    if (nowMs - this.#lastMs < (isTerminal ? DRAW_MS : PRINT_MS)) return;
    this.#lastMs = nowMs;
    const line =
      total === undefined
        ? `${what}: ${count} rows`
        : `${what}: ${count} of ${total} rows (${Math.floor((100 * count) / total)} %)`;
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
