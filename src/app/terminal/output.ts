/** Writes text for the user of a command, and measures it in the columns of a terminal. */
import process from 'node:process';
import { eastAsianWidth } from 'get-east-asian-width';
import { printable } from './printable.ts';

export function warn(text: string): void {
  process.stderr.write(`quorate: ${printable(text)}\n`);
}

/** Escapes the characters that could control a terminal, and keeps line breaks and tabs. */
export function printableLines(text: string): string {
  return text.replaceAll(/[^\n\t]+/g, printable);
}

export function displayWidth(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  let width = 0;
  for (const character of text) {
    if (/[\p{Mn}\p{Me}\p{Cf}]/u.test(character)) continue;
    width += eastAsianWidth(character.codePointAt(0) ?? 0);
  }
  return width;
}

/** Pads the cells of each column to the same width. */
export function alignColumns(rows: readonly (readonly string[])[]): string[][] {
  const widths = (rows[0] ?? []).map((_, i) =>
    rows.reduce((width, row) => Math.max(width, displayWidth(row[i] ?? '')), 0),
  );
  return rows.map((row) =>
    row.map((cell, i) => cell + ' '.repeat((widths[i] ?? 0) - displayWidth(cell))),
  );
}
