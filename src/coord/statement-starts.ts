/**
 * Finds the statements in a text that control the transaction. It follows the server's rules for quotes and comments,
 * and does not have to be exact about invalid SQL, because the server runs no statement of a text with a syntax error.
 */

const WORD = /[A-Za-z_\x80-\uffff][\w$\x80-\uffff]*/y;
const DOLLAR_QUOTE = /\$(?:[A-Za-z_\x80-\uffff][\w\x80-\uffff]*)?\$/y;
const BLANK = /[ \t\n\r\f\v]+|--[^\n\r]*/y;
/** A string continues after a line break, and keeps its kind of escapes. */
const CONTINUATION = /[ \t\f\v]*[\n\r](?:[ \t\n\r\f\v]|--[^\n]*\n)*'/y;
/** Enough for SET TRANSACTION with all its modes. */
const START_TOKENS = 16;

const ENDS = /^(commit|end|abort|rollback(?! ((work|transaction) )?to )|prepare transaction ') /;
const ROUTINE = /^create (or replace )?(function|procedure) /;
const ISOLATION =
  /^set (?:local |session )?transaction .*?\bisolation level (serializable|repeatable read|read (?:un)?committed) /;

/** Whether the text has a COMMIT, a ROLLBACK other than to a savepoint, or one of their synonyms. */
export function endsTransaction(text: string): boolean {
  if (!/commit|end|abort|rollback|prepare/i.test(text)) return false;
  for (const start of statementStarts(text)) if (ENDS.test(start)) return true;
  return false;
}

/** Returns the isolation level if the text begins with a SET TRANSACTION that names one. */
export function isolationLevelOf(text: string): string | undefined {
  if (!/isolation/i.test(text)) return undefined;
  const [first = ''] = statementStarts(text);
  return ISOLATION.exec(first)?.[1];
}

/** Yields the first tokens of each statement, each followed by a space. */
function* statementStarts(text: string): Generator<string> {
  let [start, count, depth, previous] = ['', 0, 0, ''];
  // The body of a routine, BEGIN ATOMIC ... END, contains semicolons.
  let isInBody = false;
  for (const token of tokensOf(text)) {
    if (token === ';' && !isInBody) {
      if (count > 0) yield start;
      [start, count, depth] = ['', 0, 0];
    } else if (count++ < START_TOKENS) start += `${token} `;
    if (token === '(') depth++;
    if (token === ')') depth--;
    if (isInBody) isInBody = token !== 'end' || (previous !== ';' && previous !== 'atomic');
    else
      isInBody = token === 'atomic' && previous === 'begin' && depth === 0 && ROUTINE.test(start);
    previous = token;
  }
  if (count > 0) yield start;
}

/** Yields words in lower case, a quote for any quoted text, and every other character by itself. */
function* tokensOf(text: string): Generator<string> {
  for (let at = 0; at < text.length;) {
    const blank = matchAt(BLANK, text, at);
    const word = matchAt(WORD, text, at);
    const tag = matchAt(DOLLAR_QUOTE, text, at);
    const char = text.charAt(at);
    if (blank !== undefined) at += blank.length;
    else if (text.startsWith('/*', at)) at = endOfComment(text, at);
    else if ((word === 'e' || word === 'E') && text[at + 1] === "'") {
      at = endOfEscapeString(text, at + 2);
      yield "'";
    } else if (word !== undefined) {
      at += word.length;
      yield word.toLowerCase();
    } else if (tag !== undefined || char === "'" || char === '"') {
      // A doubled quote reads as two strings, which hide the same characters.
      const quote = tag ?? char;
      const end = text.indexOf(quote, at + quote.length);
      at = end < 0 ? text.length : end + quote.length;
      yield "'";
    } else {
      at++;
      yield char;
    }
  }
}

function matchAt(pattern: RegExp, text: string, at: number): string | undefined {
  pattern.lastIndex = at;
  return pattern.exec(text)?.[0];
}

function endOfComment(text: string, start: number): number {
  let depth = 0;
  for (let at = start; at < text.length; at++) {
    const change = text.startsWith('/*', at) ? 1 : text.startsWith('*/', at) ? -1 : 0;
    if (change === 0) continue;
    at++;
    if ((depth += change) === 0) return at + 1;
  }
  return text.length;
}

function endOfEscapeString(text: string, from: number): number {
  for (let at = from; at < text.length; at++) {
    if (text[at] === '\\' || text.startsWith("''", at)) at++;
    else if (text[at] === "'") {
      const continuation = matchAt(CONTINUATION, text, at + 1);
      if (continuation === undefined) return at + 1;
      at += continuation.length;
    }
  }
  return text.length;
}
