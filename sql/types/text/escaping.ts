/**
 * Escaping for strings of any length. A single `replace` with about ten million matches crashes the process, and nested
 * quoting doubles the quotes at each level. Long strings are therefore escaped in pieces, and their growth is limited.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { threshold } from '../../../base/thresholds.ts';

const PIECE_LENGTH = threshold('escaping.PIECE_LENGTH', 1 << 16, 1);
const ADDED_MAX = 1 << 24;

/**
 * Replaces each match of `special` with its escape. `special` must be a global pattern that matches one character or a
 * run of the same character. Throws 54000 if the string grows by more than `addedMax` characters.
 */
export function escaped(
  text: string,
  special: RegExp,
  escape: (run: string) => string,
  addedMax = ADDED_MAX,
): string {
  if (text.length <= PIECE_LENGTH.value) return text.replace(special, escape);
  let done = '';
  for (let from = 0; from < text.length;) {
    const last = from + PIECE_LENGTH.value - 1;
    const to = last + ((text.codePointAt(last) ?? 0) > 0xffff ? 2 : 1);
    done += text.slice(from, to).replace(special, escape);
    from = to;
    if (done.length - Math.min(to, text.length) <= addedMax) continue;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'value has too many characters to escape', {
      detail: `Escaping can add at most ${addedMax} characters to one value.`,
    });
  }
  return done;
}

export function doubled(run: string): string {
  return run + run;
}

export function backslashEscaped(run: string): string {
  return `\\${run.charAt(0)}`.repeat(run.length);
}
