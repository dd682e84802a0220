/**
 * Shortens SQL text for display, so that its tables and conditions stay visible. Lists such as the columns of a SELECT
 * go first: `SELECT a, ... FROM t WHERE b = 1`. Text is removed only between tokens, except at the very end, so a
 * constant never turns into SQL. This file has no imports, because the console's page uses it too.
 */

const CUT = '...';
/** A shorter list, such as the arguments of a function, is not worth its loss. */
const SAVING_MIN = 24;

/** Matches one token after its whitespace. A quoted token is matched only by its opening delimiter. */
const TOKEN =
  /(\s*)(--|\/\*|e?'|"|\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]*)?\$|[\w\x80-\uffff][\w$\x80-\uffff]*|\S)/iy;
/** These words end a list and begin the next. */
const CLAUSES = new Set(
  'select from where group having window order limit offset for union intersect except values set returning on with'.split(
    ' ',
  ),
);

interface Token {
  /** The token, after a space if it followed whitespace or a comment. */
  readonly text: string;
  /** The keyword or punctuation in lower case. Empty for a quoted token, and for a name after a dot. */
  readonly word: string;
}

/** The tokens from the first comma of a list to its end. */
interface ListTail {
  readonly from: number;
  readonly to: number;
  readonly length: number;
}

/** Returns at most `lengthMax` characters. The time is linear in the length of `sql`, which the caller must limit. */
export function shortenStatement(sql: string, lengthMax: number): string {
  if (sql.length <= lengthMax) return sql;
  const tokens = tokensOf(sql);
  const texts = tokens.map(({ text }) => text);
  const { tails, where } = outlineOf(tokens);
  let length = texts.reduce((sum, text) => sum + text.length, 0);
  // A list is longer than the lists inside it, so those come later and are found removed.
  for (const { from, to, length: removed } of tails.sort((a, b) => b.length - a.length)) {
    if (length <= lengthMax) break;
    if (texts[from] === '') continue;
    texts.fill('', from, to)[from] = `, ${CUT}`;
    length -= removed - CUT.length - 2;
  }
  const head = texts.slice(0, where);
  const conditions = texts.slice(where).join('');
  if (length <= lengthMax || conditions === '') return cutEnd(texts.join('').trim(), lengthMax);
  // Joins can also be long. They give up room to the WHERE clause, down to half of the length.
  let room = Math.max(lengthMax / 2, lengthMax - conditions.length - CUT.length - 1);
  const kept = head.filter((text) => (room -= text.length) >= 0);
  const gap = kept.length < head.length ? ` ${CUT}` : '';
  return cutEnd(`${kept.join('')}${gap}${conditions}`.trim(), lengthMax);
}

function cutEnd(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  return text.slice(0, lengthMax - CUT.length).replace(/[\ud800-\udbff]$/, '') + CUT;
}

/** Leaves out comments. An unterminated quote or comment reaches to the end of the text. */
function tokensOf(sql: string): Token[] {
  const tokens: Token[] = [];
  let isSpaced = false;
  TOKEN.lastIndex = 0;
  for (let match = TOKEN.exec(sql); match !== null; match = TOKEN.exec(sql)) {
    const [, space = '', first = ''] = match;
    const start = match.index + space.length;
    const end = endOf(sql, first, start + first.length);
    TOKEN.lastIndex = end;
    const isComment = first === '--' || first === '/*';
    isSpaced ||= isComment || space !== '';
    if (isComment) continue;
    const isWord = end === start + first.length && tokens.at(-1)?.word !== '.';
    const text = (isSpaced ? ' ' : '') + sql.slice(start, end);
    tokens.push({ text, word: isWord ? first.toLowerCase() : '' });
    isSpaced = false;
  }
  return tokens;
}

/** Returns the end of the token that begins with `first`, which ends at `from`. */
function endOf(sql: string, first: string, from: number): number {
  if (first === '/*') {
    let at = from;
    for (let depth = 1; depth > 0 && at < sql.length;) {
      const step = sql.startsWith('/*', at) ? 1 : sql.startsWith('*/', at) ? -1 : 0;
      depth += step;
      at += step === 0 ? 1 : 2;
    }
    return at;
  }
  if (first.length === 2 && first.endsWith("'")) {
    for (let at = from; at < sql.length; at++) {
      if (sql[at] === '\\' || sql.startsWith("''", at)) at++;
      else if (sql[at] === "'") return at + 1;
    }
    return sql.length;
  }
  const isQuote = first === "'" || first === '"' || (first.length > 1 && first.startsWith('$'));
  if (!isQuote && first !== '--') return from;
  const closer = isQuote ? first : '\n';
  const found = sql.indexOf(closer, from);
  return found === -1 ? sql.length : found + closer.length;
}

/** Finds the lists that may be shortened, and the first of the least nested WHERE clauses. */
function outlineOf(tokens: readonly Token[]): { tails: ListTail[]; where: number } {
  const tails: ListTail[] = [];
  const where = { at: tokens.length, depth: Infinity };
  const outer: OpenList[] = [];
  let list: OpenList = { clause: '' };
  let offset = 0;
  const endList = (to: number): void => {
    const { clause, comma } = list;
    // The lists of FROM and WITH name the tables.
    if (comma === undefined || clause === 'from' || clause === 'with') return;
    const length = offset - comma.offset;
    if (length >= SAVING_MIN) tails.push({ from: comma.at, to, length });
  };
  for (const [at, { text, word }] of tokens.entries()) {
    if (word === ',') list.comma ??= { at, offset };
    else if (word === '(' || word === '[') {
      outer.push(list);
      list = { clause: '' };
    } else if (word === ')' || word === ']') {
      endList(at);
      list = outer.pop() ?? { clause: '' };
    } else if (word === ';' || (CLAUSES.has(word) && !isOperator(tokens, at))) {
      endList(at);
      list = { clause: word };
      if (word === 'where' && outer.length < where.depth)
        Object.assign(where, { at, depth: outer.length });
    }
    offset += text.length;
  }
  endList(tokens.length);
  return { tails, where: where.at };
}

interface OpenList {
  readonly clause: string;
  comma?: { readonly at: number; readonly offset: number };
}

/** Detects `IS DISTINCT FROM`, `WITHIN GROUP`, `WITH TIME ZONE` and the `ON` of a join, which begin no clause. */
function isOperator(tokens: readonly Token[], at: number): boolean {
  const before = tokens[at - 1]?.word;
  if (tokens[at]?.word === 'with') return tokens[at + 1]?.word === 'time';
  if (tokens[at]?.word === 'on') return tokens[at + 1]?.word !== 'conflict';
  return before === 'distinct' || before === 'within';
}
