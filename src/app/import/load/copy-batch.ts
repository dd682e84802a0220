/** A batch of rows in the text format of `COPY`, with the source line of each row for error messages. */
import { quoteIdentifier } from '../../../../sql/parser/print/print.ts';
import type { Row } from '../cell.ts';
import { ImportError } from '../import-error.ts';
import type { ImportPlan } from '../import-plan.ts';
import { convertRow } from '../import-plan.ts';
import { printable } from '../../terminal/printable.ts';
import { printTableName } from './target-table.ts';

/** Batches are limited in size, because each is held in memory both here and on the node. */
const CHARS_MAX = 2 * 1024 * 1024;
const ROWS_MAX = 20_000;

const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '\t': '\\t',
  '\n': '\\n',
  '\r': '\\r',
};

export class CopyBatch {
  readonly #plan: ImportPlan;
  readonly #lines: number[] = [];
  text = '';

  constructor(plan: ImportPlan) {
    this.#plan = plan;
  }

  add(row: Row): void {
    this.text += `${convertRow(this.#plan, row).map(escaped).join('\t')}\n`;
    this.#lines.push(row.line);
  }

  get rowCount(): number {
    return this.#lines.length;
  }

  get isFull(): boolean {
    return this.text.length >= CHARS_MAX || this.rowCount >= ROWS_MAX;
  }

  get statement(): string {
    const names = this.#plan.columns.map(({ name }) => quoteIdentifier(name));
    return `COPY ${printTableName(this.#plan.table)} (${names.join(', ')}) FROM STDIN`;
  }

  /** Translates a server error about a line of this batch into an error about the corresponding line of the file. */
  explain(error: unknown): Error {
    const { message, detail, where } = error as Error & { detail?: string; where?: string };
    const [, line, column] =
      /^COPY .*?, line (\d+)(?:, column (.+?)(?::|$))?/s.exec(where ?? '') ?? [];
    const fileLine = this.#lines[Number(line) - 1];
    if (fileLine === undefined) return error as Error;
    const text = detail === undefined ? message : `${message}. ${detail}`;
    return new ImportError(printable(text), { line: fileLine, column });
  }
}

function escaped(value: string | null): string {
  return value === null
    ? '\\N'
    : value.replace(/[\\\t\n\r]/g, (character) => ESCAPES[character] ?? '');
}
