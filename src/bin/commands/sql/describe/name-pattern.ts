/**
 * The name patterns of psql, such as `sales.order*` or `"Orders"`. Outside double quotes, letters are folded to lower
 * case, `*` and `?` are wildcards, a dot follows the schema, and other syntax of regular expressions keeps its meaning.
 */
import { QuorateError } from '../../../../../base/errors.ts';
import { quoteForMessage } from '../../../../app/terminal/printable.ts';

/** Regular expressions for the server. A part that the pattern omits is undefined. */
export interface NamePattern {
  readonly schema?: string | undefined;
  readonly name?: string | undefined;
}

const TOKEN = /"((?:[^"]|"")*)"|./gsu;
const WILDCARDS: Readonly<Record<string, string>> = { '*': '.*', '?': '.', $: '\\$' };

export function parsePattern(text: string, hasSchema: boolean): NamePattern {
  if (text === '') return {};
  const invalid = (problem: string): Error =>
    new QuorateError('pattern', `invalid pattern ${quoteForMessage(text)}: ${problem}`);
  let schema: string | undefined;
  let part = '';
  for (const [token, quoted] of text.matchAll(TOKEN)) {
    if (token === '"') throw invalid('add the closing double quote');
    if (/^\s/.test(token)) throw invalid('put a name with spaces in double quotes');
    if (quoted !== undefined) {
      // `RegExp.escape` writes `ab` as `\x61b`, which PostgreSQL reads as one character.
      part += quoted.replaceAll('""', '"').replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
    } else if (token !== '.') {
      part += WILDCARDS[token] ?? (/[A-Z]/.test(token) ? token.toLowerCase() : token);
    } else if (hasSchema && schema === undefined) {
      [schema, part] = [`^(${part})$`, ''];
    } else throw invalid(`it has too many dots; use ${hasSchema ? 'NAME or SCHEMA.NAME' : 'NAME'}`);
  }
  return { schema, name: `^(${part})$` };
}
