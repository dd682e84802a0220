/** Turns a user's pgbench script, and the SQL that creates its tables, into a workload. It has no data check. */
import { QuorateError } from '../../base/errors.ts';
import type { ScriptItem } from '../../src/app/client/statement-splitter.ts';
import { StatementSplitter } from '../../src/app/client/statement-splitter.ts';
import { SeededRandom } from '../driver/random.ts';
import { readText } from '../result-file.ts';
import type { Workload } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import { scriptClient } from './pgbench-script.ts';

const STRING_OR_COMMENT = /('[^']*')|--.*|\/\*[^]*?\*\//g;
const DEFINITION = /(?:\\set|\bas) +(\w+)/gi;
const VARIABLE = /'[^']*'|::|:(\w+)/g;

/** Throws if a file cannot be read, or if the script uses syntax that the driver lacks. */
export function userScript(file: string, initFile: string | undefined): Workload {
  const body = readText(file)
    .replace(STRING_OR_COMMENT, (_, text?: string) => text ?? ' ')
    .trim();
  if (body.replace(/\\set.*|[\s;]/g, '') === '')
    throw new QuorateError('config', `${file} contains no SQL statement`);
  if (/^\s*(?:begin|start)\b/im.test(body) && !/\b(?:commit|end|rollback|abort)\b/i.test(body))
    throw new QuorateError('config', `${file} ends inside a transaction; add COMMIT`);
  // As in pgbench, the last statement needs no semicolon.
  const end = /(?:;|\\.*)$/.test(body) ? '' : ';';
  const textOf = (index: number): string =>
    `\\set scale 1\n\\set client_id ${index}\n${body}${end}`;
  const client: Workload['client'] = (index, random) =>
    scriptClient({ name: 'script', text: textOf(index) }, 'prepared', random);
  client(0, new SeededRandom(1));
  checkVariables(file, textOf(0));
  const statements = initFile === undefined ? [] : statementsOf(readText(initFile));
  return {
    name: 'script',
    load: async (session) => {
      for (const { text, line } of statements) {
        await session.query(text).catch((error: unknown) => {
          if (!(error instanceof SqlFailure)) throw error;
          throw new QuorateError('config', `${initFile}, line ${line}: ${error.message}`);
        });
      }
    },
    client,
    check: () => Promise.resolve([]),
  };
}

/** The driver would send NULL for an undefined variable, and the benchmark would measure statements without effect. */
function checkVariables(file: string, text: string): void {
  const defined = new Set(Array.from(text.matchAll(DEFINITION), ([, name]) => name));
  for (const [, name] of text.matchAll(VARIABLE)) {
    if (name === undefined || defined.has(name)) continue;
    const hint = 'define it with \\set, or with AS and \\gset';
    throw new QuorateError('config', `${file} uses the undefined variable :${name}; ${hint}`);
  }
}

function statementsOf(text: string): ScriptItem[] {
  const splitter = new StatementSplitter();
  const items = text.split(/(?<=\n)/).flatMap((line, i) => [...splitter.push(line, i + 1)]);
  return [...items, ...splitter.finish()];
}
