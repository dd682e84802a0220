/** Prints the lines and tables of all benchmarks. Tables are Markdown, so that they can be pasted into a document. */

type Row = readonly string[];

export function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Returns a table that ends with a newline. The first row is the header. */
export function aligned(rows: readonly Row[]): string {
  const [header = [], ...body] = rows;
  const widths = header.map((_, i) => Math.max(...rows.map((row) => row[i]?.length ?? 0)));
  const rule = widths.map((width) => '-'.repeat(width));
  return [header, rule, ...body].map((row) => `${lineOf(row, widths)}\n`).join('');
}

/** Prints a header, and returns a function that prints one row. A column is as wide as its heading. */
export function startTable(header: Row): (row: Row) => void {
  process.stdout.write(aligned([header]));
  const widths = header.map(({ length }) => length);
  return (row) => print(lineOf(row, widths));
}

function lineOf(row: Row, widths: readonly number[]): string {
  return `| ${row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(' | ')} |`;
}

/** Formats counts by SQLSTATE, such as `40001: 3, 40P01: 1`. */
export function formatErrors(counts: Readonly<Record<string, number>>): string {
  const parts = Object.entries(counts).map(([state, count]) => `${state}: ${count}`);
  return parts.join(', ') || 'none';
}

/** Prints the violations of a data check, and returns the command's exit code. */
export function reportViolations(violations: readonly string[]): number {
  for (const violation of violations) print(`VIOLATED: ${violation}`);
  return violations.length === 0 ? 0 : 1;
}
