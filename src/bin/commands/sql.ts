/**
 * `quorate sql`: a minimal SQL shell for machines without psql. Statements end with `;`. With `-c`, it runs the given
 * SQL and exits.
 */
import process from 'node:process';
import readline from 'node:readline/promises';
import type { QueryResult, WireClient } from '../../app/client/wire-client.ts';
import { connectTo, describeError } from './client-connection.ts';

export async function runSql(url: string, command: string | undefined): Promise<number> {
  const client = await connectTo(url);
  try {
    if (command !== undefined) return (await runText(client, command)) ? 0 : 1;
    return await shell(client);
  } finally {
    client.close();
  }
}

async function shell(client: WireClient): Promise<number> {
  const isTerminal = process.stdin.isTTY;
  const lines = readline.createInterface({ input: process.stdin, output: process.stderr });
  let text = '';
  let isGood = true;
  lines.setPrompt('quorate=> ');
  if (isTerminal) lines.prompt();
  for await (const line of lines) {
    if (text === '' && /^\s*(\\q|exit|quit)\s*$/.test(line)) break;
    text += line + '\n';
    if (line.trimEnd().endsWith(';')) {
      isGood = (await runText(client, text)) && isGood;
      text = '';
    }
    lines.setPrompt(text === '' ? 'quorate=> ' : 'quorate-> ');
    if (isTerminal) lines.prompt();
  }
  if (text.trim() !== '') isGood = (await runText(client, text)) && isGood;
  lines.close();
  return isGood ? 0 : 1;
}

async function runText(client: WireClient, text: string): Promise<boolean> {
  try {
    for (const result of await client.query(text)) printResult(result);
    return true;
  } catch (error) {
    process.stderr.write(`${describeError(error)}\n`);
    return false;
  }
}

export function printResult(result: QueryResult): void {
  for (const piece of result.copied) process.stdout.write(piece);
  if (result.columns.length === 0) {
    process.stdout.write(`${result.tag}\n`);
    return;
  }
  const cells = [result.columns, ...result.rows.map((row) => row.map((cell) => cell ?? ''))];
  const widths = result.columns.map((_, i) =>
    cells.reduce((width, row) => Math.max(width, row[i]?.length ?? 0), 0),
  );
  const line = (row: readonly string[]): string =>
    row.map((cell, i) => ` ${cell.padEnd(widths[i] ?? 0)} `).join('|');
  process.stdout.write(`${line(result.columns)}\n`);
  process.stdout.write(`${widths.map((width) => '-'.repeat(width + 2)).join('+')}\n`);
  for (const row of cells.slice(1)) process.stdout.write(`${line(row)}\n`);
  const count = result.rows.length;
  process.stdout.write(`(${count} row${count === 1 ? '' : 's'})\n`);
}
