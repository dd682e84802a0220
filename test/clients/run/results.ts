/** Writes the table of client test results into the manual. */
import fs from 'node:fs';
import path from 'node:path';
import { writeFormatted } from '../../support/formatted-file.ts';
import { ROOT } from '../../support/project-root.ts';
import type { Client } from './clients.ts';
import { CLIENTS } from './clients.ts';

const PAGE = path.join(ROOT, 'docs/guide/clients.md');
const START = '<!-- results: written by `npm run clients` -->';
const END = '<!-- end of results -->';

export interface Result {
  readonly client: Client;
  readonly version: string;
  readonly isPassed: boolean;
}

/** Updates the rows of the clients in `results`. Clients that were not run keep their existing rows. */
export function writeResults(results: readonly Result[]): void {
  const page = fs.readFileSync(PAGE, 'utf8');
  const [before = '', rest = ''] = page.split(START);
  const [table = '', after = ''] = rest.split(END);
  const rows = new Map(table.split('\n').map((line) => [line.split('|')[2]?.trim(), line]));
  for (const result of results) rows.set(result.client.title, rowOf(result));
  const lines = [
    '| language | client | version | features tested | result |',
    '| --- | --- | --- | --- | --- |',
    ...CLIENTS.flatMap(({ title }) => rows.get(title) ?? []),
  ];
  const text = `${before}${START}\n\n${lines.join('\n')}\n\n${END}${after}`;
  writeFormatted(PAGE, text);
}

function rowOf({ client, version, isPassed }: Result): string {
  const { language, title, runs } = client;
  const cells = [language, title, version, runs, isPassed ? 'passes' : 'fails'];
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
}
